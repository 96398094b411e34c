/* options: the command line of gfs-mount, which is also the one that mount(8) passes. Floor 7. */
#ifndef MOUNT_OPTIONS_H
#define MOUNT_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "generic.h"

struct options {
    const char *master;
    const char *credential; /* NULL: the library's default */
    const char *http;       /* NULL: no metrics */
    const char *subdir;
    const char *mountpoint;
    int64_t at_ms; /* 0: the present */
    uint32_t connect_timeout_ms;
    int failure_status; /* the exit status if mounting fails */
    bool is_helper;     /* it runs as mount.gfs */
    bool is_fake;       /* mount -f: do everything but mount */
    bool is_sloppy;     /* mount -s: ignore unknown options */
    char *kernel;       /* the options for libfuse, separated by commas; free it */
    struct generic_flags flags;
    bool is_remount;
    bool is_upgrade;
    uint32_t timeout_ms;
    uint64_t memory_bytes; /* of unsynced data */
    const char *cache_dir; /* NULL: no disk cache */
    uint64_t cache_bytes;
    uint32_t read_ahead_bytes;
    bool async_close;
    bool async, writeback;     /* each includes those before it */
    bool has_small_inodes;     /* ino32 */
    bool caches_missing_names; /* lookupcache=all */
    bool caches_no_names;      /* lookupcache=none */
    bool shows_cluster_ids;    /* idmap=none */
    bool shares_with_group;    /* share_group */
    bool caches_shared;
    bool is_exclusive;
    bool foreground;
    bool allow_other;
};

/* Texts point into argv, which is modified. Exits after --help or an error. */
void options_parse(int argc, char **argv, struct options *ret_options);
/* Before mounting: makes this process and its successors find the credential without a path that
 * leads through the mount point. */
void options_pin_credential(struct options *options);

#endif
