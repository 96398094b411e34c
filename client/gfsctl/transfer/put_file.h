/*
 * put_file: a local file, or standard input, into the cluster. The file is written without a name
 * and gets it, complete and durable, in one step (GFS_OPEN_ATOMIC): whatever ends us before that
 * leaves nothing under the name.
 */
#ifndef GFSCTL_PUT_FILE_H
#define GFSCTL_PUT_FILE_H

#include "client/gfsctl/core/core.h"

struct put_source {
    int fd;
    const char *name; /* for people */
    bool is_regular;
    uint64_t size_bytes; /* of a regular file when it was opened */
    int64_t mtime_ms;
    uint32_t mode;
};

/* What has been read and sent. */
struct put_sum {
    uint64_t bytes;
    uint32_t crc; /* CRC-32C */
    struct progress progress;
};

#define PUT_HINT_EXISTS "somebody made it meanwhile; use --force to replace it"

/* local: "-" is standard input. Any thread. Both print their failures. */
enum ctl_exit put_open_source(const struct ctl *ctl, const char *local,
                              struct put_source *ret_source);
/* With --force an existing file is replaced. */
enum ctl_exit put_store(const struct ctl *ctl, const struct put_source *source, const char *target,
                        bool shows_progress, struct put_sum *ret_sum);

/* ---- the parts of it ---- */
struct gfs_create_options put_create_options(const struct ctl *ctl,
                                             const struct put_source *source);
/* Copies up to max_bytes more of the source to the file's position; adds to *sum. */
enum ctl_exit put_copy(const struct ctl *ctl, const struct put_source *source,
                       struct gfs_file *file, uint64_t max_bytes, struct put_sum *sum);
/* Checks the bytes read against the source's size when it was opened. */
enum ctl_exit put_check_whole(const struct ctl *ctl, const struct put_source *source,
                              const struct put_sum *sum);

#endif
