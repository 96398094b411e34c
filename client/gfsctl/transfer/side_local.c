/* The local side of a copy. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"
#include "get_file.h"
#include "side.h"

/* All names are read first: they have to be sorted. */
struct local_dir {
    int fd;
    char *path;
    struct dirent **names;
    int count, next;
};

static bool has_xattrs(const struct local_name *name)
{
    char names[1024];
    ssize_t len = local_xattr_get(name, NULL, names, sizeof names);
    for (ssize_t at = 0; at < len; at += (ssize_t)strlen(names + at) + 1) {
        if (side_copies_xattr(names + at)) {
            return true;
        }
    }
    return len < 0 && (errno == ERANGE || errno == E2BIG);
}

static bool describe(const struct local_name *name, struct side_entry *ret_entry)
{
    struct stat st;
    if (fstatat(name->dir_fd, name->name, &st, name->at_flags) != 0) {
        return false;
    }
    ret_entry->kind = side_kind_of(st.st_mode);
    ret_entry->size_bytes = (uint64_t)st.st_size;
    ret_entry->mtime = st.st_mtim;
    ret_entry->ctime_ms = file_time_ms(st.st_ctim);
    ret_entry->id = (struct side_id){st.st_dev, st.st_ino};
    ret_entry->nlink = (uint32_t)st.st_nlink;
    ret_entry->has_xattrs = has_xattrs(name);
    ret_entry->format = st.st_mode & S_IFMT;
    ret_entry->rdev = st.st_rdev;
    ret_entry->mode = st.st_mode & ALLPERMS;
    ret_entry->uid = st.st_uid;
    ret_entry->gid = st.st_gid;
    return true;
}

static enum ctl_exit fail(const struct side *side, const char *path)
{
    return sink_fail(side->ctl, &(struct sink){-1, path}, errno);
}

/* As open(2). */
static int open_path(const struct side *side, const char *path, int flags)
{
    struct local_name name;
    if (!local_name_open(side->root, path, &name)) {
        return -1;
    }
    int fd = openat(name.dir_fd, name.name, flags | name.open_flags);
    local_name_close(&name);
    return fd;
}

static void identify(const struct side *side, uint32_t *ret_uid, uint32_t *ret_gid)
{
    *ret_uid = geteuid();
    *ret_gid = getegid();
}

static enum ctl_exit look(const struct side *side, const char *path, struct side_entry *ret_entry)
{
    struct local_name name = LOCAL_NAME_CLOSED;
    *ret_entry = (struct side_entry){.kind = SIDE_NOTHING};
    bool is_found = local_name_open(side->root, path, &name) && describe(&name, ret_entry);
    local_name_close(&name);
    return is_found || errno == ENOENT ? CTL_OK : fail(side, path);
}

static int is_below(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int in_byte_order(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static void *open_dir(const struct side *side, const char *path)
{
    struct dirent **names = NULL;
    int fd = open_path(side, path, O_RDONLY | O_DIRECTORY);
    int count = fd < 0 ? -1 : scandirat(fd, ".", &names, is_below, in_byte_order);
    if (count < 0) {
        ctl_fail(side->ctl, "%s: %s", path, strerror(errno));
        if (fd >= 0)
            close(fd);
        return NULL;
    }
    struct local_dir *dir = ctl_alloc(sizeof *dir);
    *dir = (struct local_dir){.fd = fd,
                              .path = ctl_escape(path, false),
                              .names = names,
                              .count = count};
    return dir;
}

static enum ctl_exit next(const struct side *side, void *of_dir, struct side_entry *ret_entry)
{
    struct local_dir *dir = of_dir;
    *ret_entry = (struct side_entry){0};
    if (dir->next == dir->count)
        return CTL_OK;
    ret_entry->name = dir->names[dir->next++]->d_name;
    const struct local_name name = {dir->fd, ret_entry->name, AT_SYMLINK_NOFOLLOW, O_NOFOLLOW};
    if (!describe(&name, ret_entry)) {
        ctl_fail(side->ctl, "%s/%s: %s", dir->path, ret_entry->name, strerror(errno));
        ret_entry->kind = SIDE_UNKNOWN;
    }
    return CTL_OK;
}

static void close_dir(void *of_dir)
{
    struct local_dir *dir = of_dir;
    for (int i = 0; i < dir->count; i++)
        free(dir->names[i]);
    free(dir->names);
    free(dir->path);
    close(dir->fd);
    free(dir);
}

static enum ctl_exit make_dir(const struct side *side, const char *path, uint32_t mode)
{
    struct local_name name = LOCAL_NAME_CLOSED;
    /* mkdir applies the umask and ignores the set-id bits. */
    bool is_made = local_name_open(side->root, path, &name) &&
                   mkdirat(name.dir_fd, name.name, S_IRWXU) == 0 && local_name_chmod(&name, mode);
    local_name_close(&name);
    if (!is_made) {
        return fail(side, path);
    }
    local_root_open(side->root); /* this may have been the root */
    return CTL_OK;
}

/* As futimens takes them; the access time is left alone. */
static void make_times(struct timespec mtime, struct timespec ret_times[2])
{
    ret_times[0] = (struct timespec){.tv_nsec = UTIME_OMIT};
    ret_times[1] = mtime;
}

static bool needs_owner(const struct side_entry *wanted)
{
    return wanted->uid != GFS_OWNER_KEEP || wanted->gid != GFS_OWNER_KEEP;
}

/* The time comes first, since the new mode may lock us out. */
static bool apply_attr(const struct local_name *name, const struct side_entry *wanted,
                       const struct side_entry *now)
{
    struct timespec times[2];
    uint32_t mode = wanted->mode;
    make_times(wanted->mtime, times);
    if (!file_time_rounds_to(now->mtime, wanted->mtime) &&
        utimensat(name->dir_fd, name->name, times, name->at_flags) != 0) {
        return false;
    }
    if (wanted->kind == SIDE_LINK || mode == now->mode) {
        return true;
    }
    if (needs_owner(wanted) &&
        fchownat(name->dir_fd, name->name, wanted->uid, wanted->gid, name->at_flags) != 0) {
        mode &= ~SIDE_SET_ID_BITS;
    }
    return local_name_chmod(name, mode);
}

static enum ctl_exit set_attr(const struct side *side, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now)
{
    struct local_name name = LOCAL_NAME_CLOSED;
    bool is_set = local_name_open(side->root, path, &name) && apply_attr(&name, wanted, now);
    local_name_close(&name);
    return is_set ? CTL_OK
                  : ctl_fail(side->ctl, "%s: cannot set its time and permissions: %s", path,
                             strerror(errno));
}

static enum ctl_exit finish(const struct side *side, const char *path)
{
    int fd = open_path(side, path, O_RDONLY | O_DIRECTORY);
    enum ctl_exit result = CTL_OK;
    if (fd < 0 && errno == EACCES) {
        sync(); /* the directory's final mode locks us out */
    } else if (fd < 0 || syncfs(fd) != 0) {
        result =
            ctl_fail(side->ctl, "%s: copied, but not on stable storage: %s", path, strerror(errno));
    }
    if (fd >= 0)
        close(fd);
    return result;
}

static enum ctl_exit remove_all(const struct side *side, const char *path)
{
    struct local_name name = LOCAL_NAME_CLOSED;
    bool is_removed = local_name_open(side->root, path, &name) && local_name_remove(&name);
    local_name_close(&name);
    return is_removed || errno == ENOENT
               ? CTL_OK
               : ctl_fail(side->ctl, "%s: cannot remove it: %s", path, strerror(errno));
}

/* The name may have become a link or a FIFO since it was listed: neither is opened for reading. */
static enum ctl_exit open_file(const struct side *side, const char *path, struct source *ret_source)
{
    struct source source;
    int fd = open_path(side, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (source_open_fd(side->ctl, fd, path, &source) != CTL_OK) {
        return CTL_FAILED;
    }
    if (source.is_stream) {
        source_close(&source);
        return ctl_fail(side->ctl, "%s: changed its type during the copy, and was not copied",
                        path);
    }
    *ret_source = source;
    return CTL_OK;
}

static char *read_link(const struct side *side, const char *path)
{
    struct local_name name;
    char target[PATH_MAX + 1];
    ssize_t len = -1;
    if (local_name_open(side->root, path, &name)) {
        len = readlinkat(name.dir_fd, name.name, target, PATH_MAX);
        local_name_close(&name);
    }
    if (len < 0) {
        fail(side, path);
        return NULL;
    }
    target[len] = '\0';
    return ctl_escape(target, false);
}

static bool fingerprint(const struct side *side, const char *path,
                        uint8_t ret_digest[GFS_FINGERPRINT_BYTES])
{
    const struct side *silent = SIDE_SILENT(side);
    struct source source;
    if (open_file(silent, path, &source) != CTL_OK) {
        return false;
    }
    source_use_sha256(&source);
    bool is_read = source_sum(&source, UINT64_MAX) == CTL_OK &&
                   auth_fingerprint_get(source.fingerprint, ret_digest);
    source_close(&source);
    return is_read;
}

static bool apply_file_attr(int fd, const struct side_file *file)
{
    struct timespec times[2];
    uint32_t mode = file->wanted.mode;
    make_times(file->wanted.mtime, times);
    if (needs_owner(&file->wanted) && fchown(fd, file->wanted.uid, file->wanted.gid) != 0) {
        mode &= ~SIDE_SET_ID_BITS;
    }
    return fchmod(fd, get_limit_mode(fd, mode, &file->old)) == 0 && futimens(fd, times) == 0;
}

/* Each name is made under a temporary one and renamed, so that it never appears half-made. */
static bool begin_temporary(const struct side *side, const struct side_file *file,
                            struct get_temporary *ret_temporary)
{
    struct local_name name;
    if (!local_name_open(side->root, file->path, &name)) {
        (void)fail(side, file->path);
        return false;
    }
    get_temporary_begin(ret_temporary, name, file->path, file->worker);
    return true;
}

/* `finish` makes all files durable at once. */
static enum ctl_exit write_file(const struct side *side, const struct side_file *file,
                                struct source *source)
{
    struct get_temporary temporary;
    int fd = -1;
    if (!begin_temporary(side, file, &temporary)) {
        return CTL_FAILED;
    }
    enum ctl_exit result = get_temporary_fill(&temporary, source, false, &fd);
    if (result == CTL_OK) {
        result = apply_file_attr(fd, file) ? CTL_OK : fail(side, file->path);
        close(fd);
    }
    return get_temporary_end(side->ctl, &temporary, result);
}

static enum ctl_exit write_link(const struct side *side, const struct side_file *file,
                                const char *target)
{
    struct get_temporary temporary;
    struct timespec times[2];
    if (!begin_temporary(side, file, &temporary)) {
        return CTL_FAILED;
    }
    make_times(file->wanted.mtime, times);
    int dir_fd = temporary.target.dir_fd;
    bool is_made = symlinkat(target, dir_fd, temporary.name) == 0 &&
                   utimensat(dir_fd, temporary.name, times, AT_SYMLINK_NOFOLLOW) == 0;
    return get_temporary_end(side->ctl, &temporary, is_made ? CTL_OK : fail(side, file->path));
}

/* For a call that has just failed. */
static enum side_result refuse_or_fail(const struct side *side, const char *path)
{
    if (errno == EOPNOTSUPP || errno == EPERM || errno == EACCES || errno == EXDEV ||
        errno == EMLINK || errno == E2BIG || errno == ERANGE || errno == EINVAL ||
        errno == ENODATA || errno == ENOSYS) {
        return SIDE_REFUSED;
    }
    (void)fail(side, path);
    return SIDE_FAILED;
}

/* Renames a temporary special file or hard link to its name, if it was made. Keeps errno. */
static enum side_result end_temporary(const struct side *side, struct get_temporary *temporary,
                                      bool is_made)
{
    enum side_result result = is_made ? SIDE_DONE : refuse_or_fail(side, temporary->target_path);
    int error = errno;
    if (get_temporary_end(side->ctl, temporary, is_made ? CTL_OK : CTL_FAILED) != CTL_OK &&
        is_made) {
        result = SIDE_FAILED;
    }
    errno = error;
    return result;
}

static enum side_result write_special(const struct side *side, const struct side_file *file)
{
    const struct side_entry now = {.mtime = FILE_TIME_UNKNOWN, .mode = 0};
    struct get_temporary temporary;
    if (!begin_temporary(side, file, &temporary)) {
        return SIDE_FAILED;
    }
    struct local_name made = temporary.target;
    made.name = temporary.name;
    bool is_made = mknodat(made.dir_fd, made.name, file->wanted.format, file->wanted.rdev) == 0 &&
                   apply_attr(&made, &file->wanted, &now);
    return end_temporary(side, &temporary, is_made);
}

static enum side_result write_hard_link(const struct side *side, const struct side_file *file,
                                        const char *existing)
{
    struct local_name from;
    struct get_temporary to;
    enum side_result result = SIDE_FAILED;
    if (!local_name_open(side->root, existing, &from)) {
        return refuse_or_fail(side, existing);
    }
    if (begin_temporary(side, file, &to)) {
        bool is_made = linkat(from.dir_fd, from.name, to.target.dir_fd, to.name, 0) == 0;
        result = end_temporary(side, &to, is_made);
    }
    local_name_close(&from);
    return result;
}

/* The value of an attribute; with `xattr` NULL, the list of names. Sets errno. */
static bool read_xattr(const struct side *side, const char *path, const char *xattr,
                       struct side_bytes *ret_bytes)
{
    char buffer[XATTR_SIZE_MAX];
    struct local_name name;
    if (!local_name_open(side->root, path, &name)) {
        return false;
    }
    ssize_t len = local_xattr_get(&name, xattr, buffer, sizeof buffer);
    local_name_close(&name);
    if (len >= 0) {
        ret_bytes->data = memcpy(ctl_alloc((size_t)len + 1), buffer, (size_t)len);
        ret_bytes->len_bytes = (size_t)len;
    }
    return len >= 0;
}

static bool list_xattrs(const struct side *side, const char *path, struct side_bytes *ret_names)
{
    return read_xattr(side, path, NULL, ret_names) || fail(side, path) == CTL_OK;
}

static enum side_result get_xattr(const struct side *side, const char *path, const char *xattr,
                                  struct side_bytes *ret_value)
{
    return read_xattr(side, path, xattr, ret_value) ? SIDE_DONE : refuse_or_fail(side, path);
}

/* ext4 reports ENOSPC for attributes that exceed one block. */
static enum side_result set_xattr(const struct side *side, const char *path, const char *xattr,
                                  const char *value, size_t len_bytes)
{
    struct local_name name = LOCAL_NAME_CLOSED;
    bool is_set = local_name_open(side->root, path, &name) &&
                  local_xattr_set(&name, xattr, value, len_bytes) == 0;
    local_name_close(&name);
    if (is_set) {
        return SIDE_DONE;
    }
    return errno == ENOSPC ? SIDE_REFUSED : refuse_or_fail(side, path);
}

static char *explain(const char *path)
{
    return ctl_format("%s: %s", path, strerror(errno));
}

const struct side_ops side_local = {
    .identify = identify,
    .look = look,
    .open_dir = open_dir,
    .next = next,
    .close_dir = close_dir,
    .make_dir = make_dir,
    .finish = finish,
    .set_attr = set_attr,
    .remove = remove_all,
    .fingerprint = fingerprint,
    .open_file = open_file,
    .read_link = read_link,
    .write_file = write_file,
    .write_link = write_link,
    .write_special = write_special,
    .write_hard_link = write_hard_link,
    .list_xattrs = list_xattrs,
    .get_xattr = get_xattr,
    .set_xattr = set_xattr,
    .explain = explain,
};
