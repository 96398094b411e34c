/*
 * disk_watch: whether the disk still answers. Floor 5, pure: time is an argument.
 *
 * Three lanes: the committer, the storage threads, the background threads. If a lane has work and
 * has finished nothing for hang_ms, the disk counts as hung. One slow read while others finish is
 * not a hang: it blocks only its own thread. The hang ends when the lane makes progress.
 */
#ifndef CHUNKSERVER_DISK_WATCH_H
#define CHUNKSERVER_DISK_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#define DISK_WATCH_LANES    3u
#define DISK_WATCH_PAUSE_MS 1000u

struct disk_lane {
    uint64_t begun; /* in all, so far */
    uint64_t ended;
};

struct disk_watch {
    uint64_t hang_ms;
    uint64_t ticked_ms;
    struct {
        uint64_t ended;    /* when last looked at */
        uint64_t since_ms; /* when the lane was last idle or made progress */
    } lanes[DISK_WATCH_LANES];
};

void disk_watch_init(struct disk_watch *watch, uint64_t hang_ms, uint64_t now_ms);
/*
 * Call before each disk_watch_hangs, several times a second. A gap of DISK_WATCH_PAUSE_MS or more
 * means that the process was stopped or starved, and does not count against the disk.
 */
void disk_watch_tick(struct disk_watch *watch, uint64_t now_ms);
/* To be asked a few times within hang_ms. */
bool disk_watch_hangs(struct disk_watch *watch, const struct disk_lane lanes[DISK_WATCH_LANES],
                      uint64_t now_ms);

#endif
