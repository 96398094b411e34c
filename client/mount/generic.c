/* See generic.h. Layer 7. */
#include "generic.h"

#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"

#define FUSE_WITH_NOSYMFOLLOW 317
#define STATVFS_NOSYMFOLLOW   0x2000UL /* glibc 2.36 lacks ST_NOSYMFOLLOW */

static const struct {
    const char *on;
    const char *off;
    unsigned long flag;
    unsigned long statvfs_flag;
} FLAGS[] = {
    {"ro", "rw", MS_RDONLY, ST_RDONLY},
    {"nosuid", "suid", MS_NOSUID, ST_NOSUID},
    {"nodev", "dev", MS_NODEV, ST_NODEV},
    {"noexec", "exec", MS_NOEXEC, ST_NOEXEC},
    {"sync", "async", MS_SYNCHRONOUS, ST_SYNCHRONOUS},
    {"nosymfollow", "symfollow", MS_NOSYMFOLLOW, STATVFS_NOSYMFOLLOW},
};
#define FLAG_COUNT (sizeof(FLAGS) / sizeof(FLAGS[0]))

/* Each list is of words that end with a space. */
static const char SWITCHES[] = "noatime dirsync allow_other allow_root auto_unmount ";
static const char LABELS[] = "context fscontext defcontext rootcontext ";
/* With these, mount(8) adds the flags that `user` implies, or those of the table of mounts. */
static const char IMPLYING[] = "user users owner group user_id ";
static const char IGNORED[] =
    /* for mount(8) itself, which also adds the flags that `user` implies */
    "defaults auto noauto nofail _netdev user users nouser owner noowner group nogroup comment "
    "helper uhelper silent loud "
    /* from the table of mounts, at a remount */
    "user_id group_id seclabel "
    /* reading never changes atime, and the master keeps the times and the change counter */
    "atime diratime nodiratime relatime norelatime strictatime nostrictatime lazytime nolazytime "
    "iversion noiversion "
    /* always in effect */
    "default_permissions nonempty use_ino big_writes hard intr nomand acl user_xattr "
    /* the mount chooses its request sizes */
    "max_read max_write ";

static const struct {
    const char *names;
    const char *refusal;
} REFUSED[] = {
    {"uid gid umask fmask dmask ", "files keep their own owners and modes; use idmap= instead of"},
    {"fsname subtype ", "gfsctl finds the cluster by the mount's source and type; remove"},
    {"direct_io kernel_cache auto_cache noac actimeo attr_timeout entry_timeout negative_timeout ",
     "the master keeps the caches coherent; use lookupcache= or remove"},
    {"soft timeo ", "use timeout= instead of"},
    {"setuid drop_privileges ", "run gfs-mount as the intended user instead of using"},
    {"mand ", "locks are advisory; remove"},
    {"blkdev blksize ", "the mount has no block device; remove"},
};

static bool is_among(const char *word, const char *words)
{
    size_t len = strlen(word);
    for (const char *at = words; *at != '\0'; at = strchr(at, ' ') + 1) {
        if (strcspn(at, " ") == len && strncmp(at, word, len) == 0) {
            return true;
        }
    }
    return false;
}

static const char *pass_on(const char *name, const char *value, char **inout_kernel)
{
    size_t bytes = strlen(name) + (value != NULL ? strlen(value) : 0) + sizeof("=");
    char *option = need_memory(bytes);
    snprintf(option, bytes, "%s%s%s", name, value != NULL ? "=" : "", value != NULL ? value : "");
    int result = fuse_opt_add_opt_escaped(inout_kernel, option);
    free(option);
    return result == 0 ? NULL : "out of memory at";
}

const char *generic_take(const char *name, const char *value, struct generic_flags *flags,
                         char **inout_kernel)
{
    size_t row = 0;
    while (row < FLAG_COUNT && strcmp(name, FLAGS[row].on) != 0 &&
           strcmp(name, FLAGS[row].off) != 0) {
        row++;
    }
    if ((row < FLAG_COUNT || is_among(name, SWITCHES)) && !mounts_is_on(value)) {
        return "only the value 'on' is valid for";
    }
    if (row < FLAG_COUNT) {
        unsigned long flag = FLAGS[row].flag;
        bool is_on = strcmp(name, FLAGS[row].on) == 0;
        flags->contested |= !is_on && value != NULL ? flags->on & flag : 0;
        flags->on = is_on ? flags->on | flag : flags->on & ~flag;
        flags->off = is_on ? flags->off & ~flag : flags->off | flag;
        bool is_known = flag != MS_NOSYMFOLLOW || fuse_version() >= FUSE_WITH_NOSYMFOLLOW;
        return is_known ? pass_on(name, NULL, inout_kernel) : NULL;
    }
    if (is_among(name, SWITCHES)) {
        return pass_on(name, NULL, inout_kernel);
    }
    if (is_among(name, LABELS)) {
        return value != NULL ? pass_on(name, value, inout_kernel) : "missing value of";
    }
    for (size_t i = 0; i < sizeof(REFUSED) / sizeof(REFUSED[0]); i++) {
        if (is_among(name, REFUSED[i].names)) {
            return REFUSED[i].refusal;
        }
    }
    flags->has_implied |= is_among(name, IMPLYING);
    bool is_ignored = name[0] == '\0' || is_among(name, IGNORED) || strncasecmp(name, "x-", 2) == 0;
    return is_ignored ? NULL : "unknown mount option";
}

const char *generic_next_restriction(struct generic_flags *flags)
{
    for (size_t i = 0; i < FLAG_COUNT && !flags->has_implied; i++) {
        if (flags->contested & FLAGS[i].flag) {
            flags->contested &= ~FLAGS[i].flag;
            return FLAGS[i].on;
        }
    }
    return NULL;
}

bool generic_after_mount(const struct generic_flags *flags, const char *mountpoint)
{
    struct mount_attr attr = {.attr_set = MOUNT_ATTR_NOSYMFOLLOW};
    if (!(flags->on & MS_NOSYMFOLLOW) || fuse_version() >= FUSE_WITH_NOSYMFOLLOW ||
        mount_setattr(AT_FDCWD, mountpoint, AT_NO_AUTOMOUNT, &attr, sizeof(attr)) == 0) {
        return true;
    }
    log_plain("gfs-mount: nosymfollow: %s; it needs libfuse 3.17, or root and Linux 5.14",
              strerror(errno));
    return false;
}

bool generic_remount(const struct generic_flags *flags, const char *mountpoint, bool is_helper,
                     bool is_fake)
{
    struct mounts_entry entry;
    if (!mounts_find_at(mountpoint, &entry)) {
        log_plain("gfs-mount: cannot remount %s: no cluster is mounted there", mountpoint);
        return false;
    }
    struct statvfs now;
    if (statvfs(mountpoint, &now) == 0) { /* which also waits for the data of closed files */
        unsigned long kept = 0;
        for (size_t i = 0; i < FLAG_COUNT; i++) {
            kept |= now.f_flag & FLAGS[i].statvfs_flag ? FLAGS[i].flag : 0;
        }
        if (is_helper) {
            kept &= MS_NOSUID | MS_NODEV; /* the defaults, which fstab need not list */
        }
        unsigned long wanted = (kept & ~flags->off) | flags->on;
        if (is_fake || mount(NULL, mountpoint, NULL, MS_REMOUNT | wanted, NULL) == 0) {
            return true;
        }
    }
    log_plain("gfs-mount: cannot remount %s: %s", mountpoint,
              errno == EBUSY ? "files are open for writing" : strerror(errno));
    return false;
}
