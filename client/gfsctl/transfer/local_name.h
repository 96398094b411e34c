/*
 * local_name: reaches a local path without following symbolic links below the directory that the
 * user named. The path is opened component by component with O_NOFOLLOW, and operations use the
 * parent's descriptor, so a link that appears during the run cannot redirect them either.
 */
#ifndef GFSCTL_LOCAL_NAME_H
#define GFSCTL_LOCAL_NAME_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The directory that the user named. It may itself be a link. */
struct local_root {
    const char *path; /* borrowed */
    int fd;           /* -1: not open, and only the root itself can be reached */
};

/* The arguments for openat, fstatat and the like. */
struct local_name {
    int dir_fd;
    const char *name; /* points into the path */
    int at_flags;     /* AT_SYMLINK_NOFOLLOW, or 0 for the root */
    int open_flags;   /* O_CLOEXEC, with O_NOFOLLOW below the root */
};

#define LOCAL_NAME_CLOSED ((struct local_name){.dir_fd = -1})

/* Opens the root if it exists and is not open yet. */
void local_root_open(struct local_root *root);
void local_root_close(struct local_root *root);

/* The functions below return false with errno set. */
/* REQUIRES: `path` is the root's, or was made from it by ctl_join. */
bool local_name_open(const struct local_root *root, const char *path, struct local_name *ret_name);
/* Keeps errno. */
void local_name_close(struct local_name *name);
bool local_name_chmod(const struct local_name *name, uint32_t mode);
/* Removes a file or a whole tree, read-only directories included. A missing one is no error. */
bool local_name_remove(const struct local_name *name);

/* Extended attributes. The functions are those of xattr(7), which has no forms with a directory
 * descriptor, so they reach the directory through /proc/self/fd. Without /proc, all fail with
 * EOPNOTSUPP. */
/* xattr NULL: the list of names. */
ssize_t local_xattr_get(const struct local_name *name, const char *xattr, void *value,
                        size_t size_bytes);
/* value NULL: removes it. */
int local_xattr_set(const struct local_name *name, const char *xattr, const void *value,
                    size_t len_bytes);
bool local_xattr_is_available(void);

#endif
