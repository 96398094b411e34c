/*
 * source: the file that a copy reads, local or in the cluster, as a sequence of data and holes.
 * It keeps a fingerprint of what it has returned, and source_verify detects a file that changed
 * during the copy. All functions print their failures.
 */
#ifndef GFSCTL_SOURCE_H
#define GFSCTL_SOURCE_H

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"
#include "modes.h"

struct source {
    const struct ctl *ctl;
    const char *name;      /* for messages; borrowed */
    int fd;                /* local; else -1 */
    struct gfs_file *file; /* in the cluster; else NULL */
    bool is_stream;        /* has no size, and is read once: standard input, a pipe, a device */
    bool finds_holes;      /* the caller may clear it, to get holes as zeros */

    struct progress *progress; /* the caller may set it: wiped before an error is printed */

    /* When it was opened. */
    uint64_t size_bytes;
    int64_t mtime_ms;
    uint32_t mode;        /* permissions without the special bits */
    struct stat st;       /* local */
    bool is_fresh;        /* local: changed so recently that another change may not show in `st` */
    struct gfs_attr attr; /* in the cluster */
    struct modes_acl acl; /* only after source_read_acl */

    uint64_t offset;                      /* of the next piece */
    uint32_t crc;                         /* of the bytes before `offset`; only for printing */
    struct auth_fingerprint *fingerprint; /* of the same bytes; NULL: they are never verified */

    char *buffer;
    size_t buffer_bytes;
    struct gfs_extent *extents; /* in the cluster; NULL: not fetched yet */
    size_t extent_count, extent_next;
};

struct source_piece {
    uint64_t offset;
    uint64_t len_bytes; /* 0: the end */
    const char *data;   /* NULL: a hole; valid until the next call */
};

/* Closes take_fd on failure too. */
enum ctl_exit source_open_fd(const struct ctl *ctl, int take_fd, const char *name,
                             struct source *ret_source);
/* A path that the user named, or "-" for standard input. */
enum ctl_exit source_open_local(const struct ctl *ctl, const char *path, struct source *ret_source);
/* Reads the file up to its present size, not what is appended later. */
enum ctl_exit source_open_cluster(const struct ctl *ctl, const char *path,
                                  struct source *ret_source);
/* For a copy that will lack the ACL, which then limits its mode. */
enum ctl_exit source_read_acl(struct source *source);
void source_close(struct source *source);
/* Opens the file that the first operand leads to, and runs `use` on it. */
enum ctl_exit source_with_operand(const struct ctl *ctl,
                                  enum ctl_exit (*use)(struct source *source));

/* The next piece before `end`. Fails silently when the user interrupts. */
enum ctl_exit source_next(struct source *source, uint64_t end, struct source_piece *ret_piece);
/* Takes the first run of blocks that are not all zeros off *rest. False: there is none. Blocks are
 * aligned in the file. */
bool source_take_nonzero(struct source_piece *rest, size_t block_bytes,
                         struct source_piece *ret_run);
/* Reads on to `end`, or to the end of the file, only for the fingerprint. */
enum ctl_exit source_sum(struct source *source, uint64_t end);
/* REQUIRES, for the rest: not a stream. */
enum ctl_exit source_rewind(struct source *source);
/* Continues after the bytes that `head` has returned, and takes over its fingerprint. */
enum ctl_exit source_continue(struct source *source, struct source *head);
/* Before the first piece: keeps the fingerprint of gfs_fingerprint instead of a faster, keyed one.
 */
void source_use_sha256(struct source *source);
/* Whether the bytes returned so far have this fingerprint. */
bool source_matches(const struct source *source, const uint8_t digest[GFS_FINGERPRINT_BYTES]);
/* After the last piece: fails if the pieces may be a mix of two versions of the file. */
enum ctl_exit source_verify(struct source *source);

#endif
