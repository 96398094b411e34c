/* gfs_watch_open and its companions. Layer 6. */
#include "watch.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/reply/reply_module.h"
#include "gfs_watch.h"

#define WAIT_MS 2000U /* the most that the master holds a request */

struct gfs_watch {
    struct gfs *fs;
    Gfs__WatchReply *page;
    size_t next;
    uint64_t cursor;
    char path[];
};

enum gfs_err watch_read(struct gfs *fs, const char *path, const Gfs__WatchRequest *msg,
                        Gfs__WatchReply **ret_page)
{
    const struct call call = {.type = GFS_MSG_WATCH,
                              .msg = &msg->base,
                              .what = "watch",
                              .path = path,
                              .budget_ms = fs->opts.timeout_ms + WAIT_MS};
    return newer_call_copy(fs, &call, "events", ret_page);
}

static enum gfs_err read_page(struct gfs_watch *watch, bool waits)
{
    Gfs__WatchRequest msg = GFS__WATCH_REQUEST__INIT;
    Gfs__WatchReply *page = NULL;
    msg.path = call_bytes(watch->path);
    msg.cursor = watch->page != NULL ? watch->page->cursor : watch->cursor;
    msg.view = watch->page != NULL ? watch->page->view : 0;
    msg.waits = waits;
    enum gfs_err err = watch_read(watch->fs, watch->path, &msg, &page);
    if (err == GFS_OK) {
        gfs__watch_reply__free_unpacked(watch->page, NULL);
        watch->page = page;
        watch->next = 0;
    }
    return err;
}

enum gfs_err gfs_watch_open(struct gfs *fs, const char *path, uint64_t cursor,
                            struct gfs_watch **ret_watch)
{
    enum gfs_err err = call_check_path("watch", path);
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_watch *watch = calloc(1, sizeof(*watch) + strlen(path) + 1);
    if (watch == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "watch %s: out of memory", path);
    }
    watch->fs = fs;
    watch->cursor = cursor;
    memcpy(watch->path, path, strlen(path) + 1);
    err = read_page(watch, false);
    if (err != GFS_OK) {
        free(watch);
        return err;
    }
    *ret_watch = watch;
    return GFS_OK;
}

enum gfs_err gfs_watch_next(struct gfs_watch *watch, bool waits, struct gfs_change *ret_change,
                            size_t change_size)
{
    for (bool has_asked = false; watch->next == watch->page->n_events; has_asked = true) {
        if (has_asked && !watch->page->more) {
            return failure_set(GFS_ERR_WOULD_BLOCK, "watch %s: there is no new event", watch->path);
        }
        enum gfs_err err = read_page(watch, waits);
        if (err != GFS_OK) {
            return err;
        }
    }
    const Gfs__ChangeEvent *event = watch->page->events[watch->next++];
    struct gfs_change change;
    (void)reply_change(&change, &event->base); /* it only borrows */
    copy_sized(ret_change, change_size, &change, sizeof(change));
    return GFS_OK;
}

uint64_t gfs_watch_cursor(const struct gfs_watch *watch)
{
    const Gfs__WatchReply *page = watch->page;
    return watch->next < page->n_events ? page->events[watch->next]->number - 1 : page->cursor;
}

void gfs_watch_close(struct gfs_watch *watch)
{
    if (watch != NULL) {
        gfs__watch_reply__free_unpacked(watch->page, NULL);
        free(watch);
    }
}
