#include "local_xattr.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PROC_FDS   "/proc/self/fd"
#define PATH_BYTES (PATH_MAX + 64)

bool local_xattr_is_available(void)
{
    return access(PROC_FDS, F_OK) == 0;
}

/* A path for the functions that follow no link in the last component. The root is a directory that
 * may be named through a link, which the trailing slash follows. */
static const char *path_of(const struct local_name *name, char buffer[PATH_BYTES])
{
    if (name->dir_fd == AT_FDCWD) {
        (void)snprintf(buffer, PATH_BYTES, "%s/", name->name);
    } else {
        (void)snprintf(buffer, PATH_BYTES, PROC_FDS "/%d/%s", name->dir_fd, name->name);
    }
    return buffer;
}

static ssize_t checked(ssize_t result)
{
    if (result < 0 && errno == ENOENT) {
        errno = local_xattr_is_available() ? ENOENT : EOPNOTSUPP;
    }
    return result;
}

ssize_t local_xattr_list(const struct local_name *name, char *list, size_t size_bytes)
{
    char buffer[PATH_BYTES];
    return checked(llistxattr(path_of(name, buffer), list, size_bytes));
}

ssize_t local_xattr_get(const struct local_name *name, const char *xattr, void *value,
                        size_t size_bytes)
{
    char buffer[PATH_BYTES];
    return checked(lgetxattr(path_of(name, buffer), xattr, value, size_bytes));
}

int local_xattr_set(const struct local_name *name, const char *xattr, const void *value,
                    size_t len_bytes)
{
    char buffer[PATH_BYTES];
    const char *path = path_of(name, buffer);
    return (int)checked(value ? lsetxattr(path, xattr, value, len_bytes, 0)
                              : lremovexattr(path, xattr));
}
