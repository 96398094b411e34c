/* Events about the files below a directory: docs/reference/watch.md. */
#ifndef GFS_WATCH_H
#define GFS_WATCH_H

#include "gfs.h"

#ifdef __cplusplus
extern "C" {
#endif

enum gfs_change_kind {
    GFS_CHANGE_CREATED,
    GFS_CHANGE_MODIFIED,
    GFS_CHANGE_ATTRIBUTES,
    GFS_CHANGE_REMOVED,
    GFS_CHANGE_MOVED_FROM,
    GFS_CHANGE_MOVED_TO,
    GFS_CHANGE_DELETE_MARKER,
    GFS_CHANGE_VERSION_REMOVED,
    GFS_CHANGE_DISABLED,
};
struct gfs_change {
    uint64_t cursor; /* to go on after this event */
    int64_t time_ms;
    enum gfs_change_kind kind;
    uint32_t format; /* the bits of S_IFMT */
    uint64_t inode;
    uint64_t size_bytes;
    const char *path; /* the texts are valid until the next call for this watch */
    const char *version;
    const char *user;
    bool is_incomplete; /* files below it have changed too, without events of their own */
    const char *etag;   /* of a regular file, as in S3; empty if it has left. Since 0.6.0 */
};
#define GFS_WATCH_NOW    0U
#define GFS_WATCH_OLDEST 1U
struct gfs_watch;
/* Reads the events below a directory after a cursor, for any user who may list it. A watch is for
 * one thread at a time. EVENTS_OFF: it lacks the policy. EVENTS_LOST: some are no longer kept. */
GFS_API enum gfs_err gfs_watch_open(struct gfs *fs, const char *path, uint64_t cursor,
                                    struct gfs_watch **ret_watch) GFS_MUST_CHECK;
/* WOULD_BLOCK: there is no new event; with `waits`, after up to a second. It may be called again
 * after any error. */
GFS_API enum gfs_err gfs_watch_next(struct gfs_watch *watch, bool waits,
                                    struct gfs_change *ret_change,
                                    size_t change_size) GFS_MUST_CHECK;
/* Where a later watch can go on. It also advances while only other directories change. */
GFS_API uint64_t gfs_watch_cursor(const struct gfs_watch *watch);
GFS_API void gfs_watch_close(struct gfs_watch *watch);

#ifdef __cplusplus
}
#endif

#endif
