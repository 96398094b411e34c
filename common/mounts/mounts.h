/*
 * mounts: finds the mount of a cluster that contains a local path. It reads only the kernel's table
 * of mounts, so a mount that hangs cannot block it. It also finds disks that should be mounted and
 * are not. Door of common/mounts. Floor 2.
 *
 * The source of a mount is the URL of its directory, gfs://MASTERS/PATH.
 */
#ifndef COMMON_MOUNTS_H
#define COMMON_MOUNTS_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/types.h>

#define MOUNTS_SUBTYPE   "gfs"
#define MOUNTS_URL_BYTES (2 * PATH_MAX)
#define MOUNTS_WHY_BYTES 256

/* Reading it waits for closed files, and then fails with ENODATA. Unlike statfs and fsync, that
 * needs no answer from the master, so an idle mount of an unreachable cluster can be unmounted. */
#define MOUNTS_DRAIN_XATTR "system.gfs.drain"

/* `gfsctl warmup` calls it on an open file of a mount, with an offset. The result has
 * enum cache_warm_flags for the CACHE_WARM_BYTES from there. */
#define CACHE_WARM_IOCTL _IOW(0xB7, 0x67, uint64_t)
#define CACHE_WARM_BYTES (4U << 20)
/* Gives cache_size, on a file or directory. */
#define CACHE_SIZE_IOCTL _IOR(0xB7, 0x68, uint64_t)

enum cache_warm_flags {
    CACHE_WARM_FETCHED = 1,  /* some of it was added. The others say why some was not: */
    CACHE_WARM_UNSTABLE = 2, /* a writer may be at work */
    CACHE_WARM_ENCRYPTED = 4,
    CACHE_WARM_UNSUPPORTED = 8, /* by the master */
    CACHE_WARM_DISK = 16,       /* it is full or bypassed */
};

struct mounts_entry {
    char point[PATH_MAX];
    char url[MOUNTS_URL_BYTES]; /* of the directory that appears at `point` */
};

/* False: the path is on another kind of file system.
 * REQUIRES: it is absolute, without "." and "..", symbolic links and doubled slashes. */
bool mounts_find(const char *path, struct mounts_entry *ret_entry);
/* Whether any cluster is mounted. */
bool mounts_exist(void);
/* Whether a cluster is mounted exactly there. */
bool mounts_find_at(const char *point, struct mounts_entry *ret_entry);
/* The first mount of the file system with that device number. */
bool mounts_find_device(dev_t number, struct mounts_entry *ret_entry);
/* Whether `path` is `dir` or lies below it. */
bool mounts_is_within(const char *path, const char *dir);
/* Whether the path lies on a mount point that /etc/fstab or a systemd mount unit names, and that is
 * not mounted. The path need not exist. Unlike the other functions, this one accesses it. */
bool mounts_is_missing(const char *path, char ret_why[MOUNTS_WHY_BYTES]);

/* Cuts the next mount option off a list, and returns its name. NULL: there is none. *ret_value is
 * NULL unless the option has "=". */
char *mounts_next_option(char **inout_list, char **ret_value);
/* Whether that value, which may be NULL, turns a switch such as `ro` on. */
bool mounts_is_on(const char *value);

#endif
