#include "long_call.h"

#include <string.h>
#include <sys/param.h>

#include "common/loop/loop.h"
#include "gfs_progress.h"

#define TRIES 3U /* only a retry learns of progress, so there must be time left for one */

static _Thread_local void (*watcher)(const char *text);

void long_call_watch(void (*on_progress)(const char *text))
{
    watcher = on_progress;
}

uint32_t long_call_try_ms(enum gfs_msg type, const struct retry *retry, uint32_t timeout_ms)
{
    uint32_t left_ms = retry_left_ms(retry, loop_now_ms());
    bool is_long = type == GFS_MSG_SNAPSHOT || type == GFS_MSG_ARCHIVE_SNAPSHOT;
    return is_long ? MIN(left_ms, timeout_ms / TRIES + 1) : left_ms;
}

void long_call_note(enum gfs_err err, const char *detail, struct retry *retry, uint32_t timeout_ms)
{
    if (err != GFS_ERR_BUSY || strncmp(detail, GFS_IN_PROGRESS, strlen(GFS_IN_PROGRESS)) != 0) {
        return;
    }
    retry_init(retry, loop_now_ms(), timeout_ms);
    retry->is_uncertain = true;
    if (watcher != NULL) {
        watcher(detail + strlen(GFS_IN_PROGRESS));
    }
}
