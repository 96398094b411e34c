/* Whether the disk still answers. See the header. */
#include "disk_watch.h"

#include <string.h>

void disk_watch_init(struct disk_watch *watch, uint64_t hang_ms, uint64_t now_ms)
{
    memset(watch, 0, sizeof *watch);
    watch->hang_ms = hang_ms;
    watch->ticked_ms = now_ms;
    for (unsigned i = 0; i < DISK_WATCH_LANES; i++)
        watch->lanes[i].since_ms = now_ms;
}

void disk_watch_tick(struct disk_watch *watch, uint64_t now_ms)
{
    uint64_t gap_ms = now_ms - watch->ticked_ms;

    watch->ticked_ms = now_ms;
    for (unsigned i = 0; gap_ms >= DISK_WATCH_PAUSE_MS && i < DISK_WATCH_LANES; i++) {
        watch->lanes[i].since_ms += gap_ms;
    }
}

bool disk_watch_hangs(struct disk_watch *watch, const struct disk_lane lanes[DISK_WATCH_LANES],
                      uint64_t now_ms)
{
    bool hangs = false;

    for (unsigned i = 0; i < DISK_WATCH_LANES; i++) {
        if (lanes[i].begun == lanes[i].ended || lanes[i].ended != watch->lanes[i].ended) {
            watch->lanes[i].ended = lanes[i].ended;
            watch->lanes[i].since_ms = now_ms;
        }
        hangs = hangs || now_ms - watch->lanes[i].since_ms >= watch->hang_ms;
    }
    return hangs;
}
