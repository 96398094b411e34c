/* File system operations as data, and how a Linux directory performs them. For fs_model.h. */
#ifndef TESTS_UNIT_FS_OPS_H
#define TESTS_UNIT_FS_OPS_H

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FS_BASES       5U /* base 0 is the top directory */
#define FS_PATH_BYTES  2048U
#define FS_TEXT_BYTES  1024U
#define FS_NAMES_MAX   16U        /* in one listing */
#define FS_SET_TIMES_S 1000000000 /* times that a test sets are earlier, the clock is later */

enum fs_kind {
    /* About a name. */
    FS_CREATE,
    FS_MKNOD,
    FS_MKDIR,
    FS_SYMLINK,
    FS_LINK,
    FS_UNLINK,
    FS_RMDIR,
    FS_RENAME,
    /* About an inode: an empty path is the base itself. */
    FS_SET_BASE,
    FS_STAT,
    FS_READDIR,
    FS_READLINK,
    FS_CHMOD,
    FS_UTIMENS,
    FS_TRUNCATE,
    FS_SETXATTR,
    FS_REMOVEXATTR,
    FS_GETXATTR,
    FS_LISTXATTR,
    FS_KINDS,
};

struct fs_path {
    unsigned base;
    char text[FS_PATH_BYTES];
};

struct fs_op {
    enum fs_kind kind;
    struct fs_path path;
    struct fs_path to; /* LINK, RENAME. SET_BASE: only `base`, the one to set */
    bool follows;      /* a link at the end of `path`, where Linux has that choice */
    unsigned flags;    /* O_EXCL, RENAME_*, XATTR_* */
    uint32_t mode;     /* MKNOD: with the format */
    uint64_t length_bytes;
    struct timespec times[2]; /* as for utimensat */
    const char *name;         /* of an attribute; SYMLINK: the target */
    const uint8_t *value;
    size_t value_bytes;
};

struct fs_result {
    int error;
    char text[FS_TEXT_BYTES]; /* what the operation returned, in a form that can be compared */
};

__attribute__((format(printf, 2, 3))) static inline void fs_add(struct fs_result *result,
                                                                const char *format, ...)
{
    size_t used = strlen(result->text);
    va_list args;
    va_start(args, format);
    vsnprintf(result->text + used, sizeof(result->text) - used, format, args);
    va_end(args);
}

static inline void fs_add_time(struct fs_result *result, const char *name, struct timespec time)
{
    if (time.tv_sec < FS_SET_TIMES_S) {
        fs_add(result, " %s=%lld.%09ld", name, (long long)time.tv_sec, time.tv_nsec);
    } else {
        fs_add(result, " %s=recent", name);
    }
}

/* The size of a directory differs between file systems, and so does when a read sets atime. */
static inline void fs_add_stat(struct fs_result *result, const struct fs_op *op,
                               const struct stat *st)
{
    fs_add(result, "mode=%06o nlink=%u size=%lld", (unsigned)st->st_mode, (unsigned)st->st_nlink,
           S_ISDIR(st->st_mode) ? 0 : (long long)st->st_size);
    fs_add_time(result, "mtime", st->st_mtim);
    if (op->kind == FS_UTIMENS && op->times[0].tv_nsec != UTIME_OMIT) {
        fs_add_time(result, "atime", st->st_atim);
    }
}

static inline void fs_add_value(struct fs_result *result, const uint8_t *value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        fs_add(result, "%02x", value[i]);
    }
}

struct fs_names {
    size_t count;
    char names[FS_NAMES_MAX][NAME_MAX + 1];
};

static inline void fs_names_add(struct fs_names *names, const void *name, size_t bytes)
{
    if (names->count == FS_NAMES_MAX) {
        abort();
    }
    snprintf(names->names[names->count++], NAME_MAX + 1, "%.*s", (int)bytes, (const char *)name);
}

static inline int fs_names_compare(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* In order, each followed by a slash. */
static inline void fs_add_names(struct fs_result *result, struct fs_names *names)
{
    qsort(names->names, names->count, sizeof(names->names[0]), fs_names_compare);
    for (size_t i = 0; i < names->count; i++) {
        fs_add(result, "%s/", names->names[i]);
    }
}

/* ---- a Linux directory --------------------------------------------------------------------- */

struct fs_posix {
    int bases[FS_BASES]; /* O_PATH descriptors */
};

/* All bases begin as the directory itself. */
static inline bool fs_posix_init(struct fs_posix *fs, const char *dir)
{
    bool is_open = true;
    for (unsigned i = 0; i < FS_BASES; i++) {
        fs->bases[i] = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
        is_open &= fs->bases[i] >= 0;
    }
    return is_open;
}

static inline void fs_posix_release(struct fs_posix *fs)
{
    for (unsigned i = 0; i < FS_BASES; i++) {
        close(fs->bases[i]);
    }
}

/* An O_PATH descriptor, or -1 with errno. */
static inline int fs_posix_open(const struct fs_posix *fs, const struct fs_path *path, bool follows)
{
    int base = fs->bases[path->base];
    return path->text[0] == '\0'
               ? fcntl(base, F_DUPFD_CLOEXEC, 0)
               : openat(base, path->text, O_PATH | O_CLOEXEC | (follows ? 0 : O_NOFOLLOW));
}

static inline int fs_posix_create(int base, const struct fs_op *op)
{
    int flags = O_CREAT | O_NONBLOCK | O_CLOEXEC | (op->follows ? 0 : O_NOFOLLOW);
    int fd = openat(base, op->path.text, flags | (int)op->flags, op->mode);
    if (fd < 0) {
        return errno == ENXIO ? 0 : -1; /* a socket was found, but cannot be opened */
    }
    return close(fd);
}

/* These return -1 with errno, as system calls do. */
static inline int fs_posix_name(const struct fs_posix *fs, const struct fs_op *op)
{
    int base = fs->bases[op->path.base];
    int to_base = fs->bases[op->to.base];
    const char *path = op->path.text;
    switch (op->kind) {
    case FS_CREATE:
        return fs_posix_create(base, op);
    case FS_MKNOD:
        return mknodat(base, path, op->mode, 0);
    case FS_MKDIR:
        return mkdirat(base, path, op->mode);
    case FS_SYMLINK:
        return symlinkat(op->name, base, path);
    case FS_LINK:
        return linkat(base, path, to_base, op->to.text, op->follows ? AT_SYMLINK_FOLLOW : 0);
    case FS_RENAME:
        return renameat2(base, path, to_base, op->to.text, op->flags);
    default:
        return unlinkat(base, path, op->kind == FS_RMDIR ? AT_REMOVEDIR : 0);
    }
}

static inline int fs_posix_stat(int fd, const struct fs_op *op, struct fs_result *result)
{
    struct stat st;
    int status = fstat(fd, &st);
    if (status == 0) {
        fs_add_stat(result, op, &st);
    }
    return status;
}

static inline int fs_posix_list(const char *path, struct fs_result *result)
{
    struct fs_names names = {0};
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return -1;
    }
    for (const struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            fs_names_add(&names, entry->d_name, strlen(entry->d_name));
        }
    }
    fs_add_names(result, &names);
    return closedir(dir);
}

/* Only ftruncate sets mtime on every file system. */
static inline int fs_posix_truncate(const char *path, off_t length_bytes)
{
    if (truncate(path, length_bytes) < 0) {
        return -1;
    }
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    return fd < 0 ? -1 : ftruncate(fd, length_bytes) | close(fd);
}

/* Security modules may add attributes of their own. */
static inline int fs_posix_list_xattrs(const char *path, struct fs_result *result)
{
    struct fs_names names = {0};
    char list[FS_TEXT_BYTES];
    ssize_t bytes = listxattr(path, list, sizeof(list));
    for (ssize_t at = 0; at < bytes; at += (ssize_t)strlen(list + at) + 1) {
        if (strncmp(list + at, "user.", strlen("user.")) == 0) {
            fs_names_add(&names, list + at, strlen(list + at));
        }
    }
    fs_add_names(result, &names);
    return bytes < 0 ? -1 : 0;
}

static inline int fs_posix_inode(struct fs_posix *fs, int fd, const struct fs_op *op,
                                 struct fs_result *result)
{
    char path[32]; /* leads to the inode itself, even if that is a link */
    uint8_t value[FS_TEXT_BYTES / 2];
    ssize_t bytes = 0;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    switch (op->kind) {
    case FS_SET_BASE:
        return dup3(fd, fs->bases[op->to.base], O_CLOEXEC) < 0 ? -1 : 0;
    case FS_STAT:
        return fs_posix_stat(fd, op, result);
    case FS_READDIR:
        return fs_posix_list(path, result);
    case FS_READLINK:
        bytes = readlinkat(fd, "", result->text, sizeof(result->text) - 1);
        errno = errno == ENOENT ? EINVAL : errno; /* how an empty path says "not a link" */
        return bytes < 0 ? -1 : 0;
    case FS_CHMOD:
        return chmod(path, op->mode) < 0 ? -1 : fs_posix_stat(fd, op, result);
    case FS_UTIMENS:
        return utimensat(AT_FDCWD, path, op->times, 0) < 0 ? -1 : fs_posix_stat(fd, op, result);
    case FS_TRUNCATE:
        return fs_posix_truncate(path, (off_t)op->length_bytes);
    case FS_SETXATTR:
        return setxattr(path, op->name, op->value, op->value_bytes, (int)op->flags);
    case FS_REMOVEXATTR:
        return removexattr(path, op->name);
    case FS_GETXATTR:
        bytes = getxattr(path, op->name, value, sizeof(value));
        fs_add_value(result, value, bytes > 0 ? (size_t)bytes : 0);
        return bytes < 0 ? -1 : 0;
    default:
        return fs_posix_list_xattrs(path, result);
    }
}

/* arg: a struct fs_posix. REQUIRES: a zeroed result, and umask 0. */
static inline void fs_posix_apply(void *arg, const struct fs_op *op, struct fs_result *result)
{
    if (op->kind < FS_SET_BASE) {
        result->error = fs_posix_name(arg, op) < 0 ? errno : 0;
        return;
    }
    int fd = fs_posix_open(arg, &op->path, op->follows);
    result->error = fd < 0 || fs_posix_inode(arg, fd, op, result) < 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
}

#endif
