/*
 * side: one of the two trees that put -r, get -r and mirror compare and copy between: local
 * directories, or those of the cluster. All functions print their failures.
 */
#ifndef GFSCTL_SIDE_H
#define GFSCTL_SIDE_H

#include "client/gfsctl/core/core.h"

enum side_kind {
    SIDE_NOTHING, /* no such name */
    SIDE_FILE,
    SIDE_DIR,
    SIDE_LINK, /* symbolic */
    SIDE_OTHER,
    SIDE_UNKNOWN, /* it is there, but cannot be looked at */
};

#define SIDE_TIME_UNKNOWN INT64_MIN

struct side_entry {
    const char *name; /* valid until the next entry of its directory; NULL: there are no more */
    enum side_kind kind;
    uint64_t size_bytes;
    int64_t mtime_ms;
    uint32_t mode;
};

/* A file that is to be copied. */
struct side_file {
    const char *from, *to;
    uint64_t size_bytes;
    int64_t mtime_ms;
    uint32_t mode;
    bool is_link;    /* symbolic */
    unsigned worker; /* of jobs.h */
};

struct side {
    /* Follows symbolic links. Without a name. */
    enum ctl_exit (*look)(const struct ctl *ctl, const char *path, struct side_entry *ret_entry);
    /* The entries of a directory in byte order. NULL: it cannot be read. */
    void *(*open_dir)(const struct ctl *ctl, const char *path);
    enum ctl_exit (*next)(const struct ctl *ctl, void *dir, struct side_entry *ret_entry);
    void (*close_dir)(void *dir);
    /* *ret_mode: the permissions it has while things are put into it. */
    enum ctl_exit (*make_dir)(const struct ctl *ctl, const char *path, uint32_t mode,
                              uint32_t *ret_mode);
    /* Once all is done: makes it durable. */
    enum ctl_exit (*finish)(const struct ctl *ctl, const char *path);

    /* The rest may be called from any thread. */
    /* Sets the wanted mtime and permissions where they differ from `now`. */
    enum ctl_exit (*set_attr)(const struct ctl *ctl, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now);
    /* A directory with all below it. */
    enum ctl_exit (*remove)(const struct ctl *ctl, const char *path);
    /* CRC-32C of a file's bytes, or of a symbolic link's target. Prints nothing: on failure the
     * caller copies the file, and the copy reports the error. */
    bool (*crc)(const struct ctl *ctl, const char *path, bool is_link, uint32_t *ret_crc);
    /* Copies a file of the other side to this one, with its time. An existing one is replaced. */
    enum ctl_exit (*take)(const struct ctl *ctl, const struct side_file *file, uint64_t *ret_bytes);
};

extern const struct side side_local;
extern const struct side side_cluster;

#endif
