#include "local_name.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static void close_keeping_errno(int fd)
{
    int error = errno;
    if (fd >= 0) {
        close(fd);
    }
    errno = error;
}

void local_root_open(struct local_root *root)
{
    if (root->fd < 0) {
        root->fd = open(root->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    }
}

void local_root_close(struct local_root *root)
{
    close_keeping_errno(root->fd);
    root->fd = -1;
}

static struct local_name name_in(int dir_fd, const char *name)
{
    return (struct local_name){dir_fd, name, AT_SYMLINK_NOFOLLOW, O_NOFOLLOW | O_CLOEXEC};
}

static int open_component(int dir_fd, const char *start, size_t len)
{
    char component[NAME_MAX + 1];
    if (len > NAME_MAX) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(component, start, len);
    component[len] = '\0';
    return openat(dir_fd, component, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

bool local_name_open(const struct local_root *root, const char *path, struct local_name *ret_name)
{
    size_t root_len = strlen(root->path);
    assert(strncmp(path, root->path, root_len) == 0);
    const char *rest = path + root_len + strspn(path + root_len, "/");
    if (!*rest) {
        *ret_name = (struct local_name){AT_FDCWD, path, 0, O_CLOEXEC};
        return true;
    }
    errno = ENOENT;
    int fd = root->fd < 0 ? -1 : fcntl(root->fd, F_DUPFD_CLOEXEC, 0);
    for (const char *slash = strchr(rest, '/'); fd >= 0 && slash; slash = strchr(rest, '/')) {
        int below = open_component(fd, rest, (size_t)(slash - rest));
        close_keeping_errno(fd);
        fd = below;
        rest = slash + 1;
    }
    if (fd >= 0) {
        *ret_name = name_in(fd, rest);
    }
    return fd >= 0;
}

void local_name_close(struct local_name *name)
{
    close_keeping_errno(name->dir_fd);
    name->dir_fd = -1;
}

bool local_name_chmod(const struct local_name *name, uint32_t mode)
{
    if (fchmodat(name->dir_fd, name->name, mode, name->at_flags) == 0) {
        return true;
    }
    if (errno != EOPNOTSUPP) {
        return false;
    }
    /* glibc needs /proc for AT_SYMLINK_NOFOLLOW. */
    int fd = openat(name->dir_fd, name->name, O_RDONLY | O_NONBLOCK | name->open_flags);
    bool is_done = fd >= 0 && fchmod(fd, mode) == 0;
    close_keeping_errno(fd);
    return is_done;
}

/* Removes all it can. Returns the first errno, or 0. */
static int remove_entries(const struct local_name *name)
{
    int fd = openat(name->dir_fd, name->name, O_RDONLY | O_DIRECTORY | name->open_flags);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir) {
        close_keeping_errno(fd);
        return errno;
    }
    int error = 0;
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
        const struct local_name below = name_in(fd, entry->d_name);
        bool is_dots = !strcmp(below.name, ".") || !strcmp(below.name, "..");
        if (!is_dots && !local_name_remove(&below) && !error) {
            error = errno;
        }
    }
    closedir(dir);
    return error;
}

bool local_name_remove(const struct local_name *name)
{
    struct stat st;
    assert(name->at_flags == AT_SYMLINK_NOFOLLOW);
    if (fstatat(name->dir_fd, name->name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno == ENOENT;
    }
    if (!S_ISDIR(st.st_mode)) {
        return unlinkat(name->dir_fd, name->name, 0) == 0 || errno == ENOENT;
    }
    if ((st.st_mode & S_IRWXU) != S_IRWXU) {
        (void)local_name_chmod(name, (st.st_mode & ALLPERMS) | S_IRWXU); /* the removal will tell */
    }
    int error = remove_entries(name);
    if (unlinkat(name->dir_fd, name->name, AT_REMOVEDIR) == 0 || errno == ENOENT) {
        return true;
    }
    errno = error ? error : errno;
    return false;
}

/* ---- extended attributes ---- */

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

ssize_t local_xattr_get(const struct local_name *name, const char *xattr, void *value,
                        size_t size_bytes)
{
    char buffer[PATH_BYTES];
    const char *path = path_of(name, buffer);
    return checked(xattr ? lgetxattr(path, xattr, value, size_bytes)
                         : llistxattr(path, value, size_bytes));
}

int local_xattr_set(const struct local_name *name, const char *xattr, const void *value,
                    size_t len_bytes)
{
    char buffer[PATH_BYTES];
    const char *path = path_of(name, buffer);
    return (int)checked(value ? lsetxattr(path, xattr, value, len_bytes, 0)
                              : lremovexattr(path, xattr));
}
