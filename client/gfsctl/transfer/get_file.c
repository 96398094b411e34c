#include "get_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base.h"
#include "part.h"

#define GET_BLOCK_BYTES 4096u /* the smallest hole */

/* ---- the target ---- */

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

enum ctl_exit get_make_dirs(const struct ctl *ctl, const char *path)
{
    char *prefix = ctl_join(path, "");
    enum ctl_exit result = CTL_OK;
    for (char *slash = strchr(prefix + 1, '/'); slash && result == CTL_OK;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        int error = mkdir(prefix, 0777) == 0 ? 0 : errno;
        if (error && !is_directory(prefix)) {
            result = ctl_fail(ctl, "%s: %s", prefix, strerror(error == EEXIST ? ENOTDIR : error));
        }
        *slash = '/';
    }
    free(prefix);
    return result;
}

enum ctl_exit get_prepare_target(const struct ctl *ctl, const char *local, bool *ret_is_dir)
{
    enum ctl_exit result = CTL_OK;
    if (is_directory(local)) {
        *ret_is_dir = true;
    } else if (ctl_ends_in_slash(local)) {
        result = get_make_dirs(ctl, local);
        *ret_is_dir = true;
    } else if (ctl->number > 0 || !*local) {
        result = ctl_fail(ctl, "%s: no such local directory; end it with / to create it", local);
    } else {
        *ret_is_dir = false;
    }
    if (result != CTL_OK) {
        ctl_give_up(ctl); /* every other source would fail in the same way */
    }
    return result;
}

/* ---- the data ---- */

/* Returns the errno. */
static int write_sparse(int fd, struct source_piece piece)
{
    struct source_piece run;
    int error = 0;
    while (!error && source_take_nonzero(&piece, GET_BLOCK_BYTES, &run)) {
        error = lseek(fd, (off_t)run.offset, SEEK_SET) < 0
                    ? errno
                    : sink_write_all(fd, run.data, run.len_bytes);
    }
    return error;
}

static enum ctl_exit get_copy(struct source *source, const struct sink *sink, bool is_sparse,
                              bool shows_progress)
{
    struct progress progress;
    struct source_piece piece;
    enum ctl_exit result;
    int error = 0;
    source->finds_holes &= is_sparse;
    progress_begin(&progress, shows_progress && source->ctl->shows_progress,
                   ctl_basename(source->name), source->size_bytes);
    /* cppcheck-suppress autoVariables ; it is reset below */
    source->progress = &progress;
    while ((result = source_next(source, UINT64_MAX, &piece)) == CTL_OK && piece.len_bytes > 0) {
        error = is_sparse ? write_sparse(sink->fd, piece)
                          : sink_write_all(sink->fd, piece.data, piece.len_bytes);
        if (error) {
            break;
        }
        progress_update(&progress, source->offset);
    }
    if (result == CTL_OK && !error && is_sparse &&
        ftruncate(sink->fd, (off_t)source->offset) != 0) {
        error = errno;
    }
    source->progress = NULL;
    progress_end(&progress, source->offset, result != CTL_OK || error);
    return error ? sink_fail(source->ctl, sink, error) : result;
}

enum ctl_exit get_to_stdout(struct source *source, bool shows_progress)
{
    auth_fingerprint_free(source->fingerprint); /* what was printed cannot be taken back */
    source->fingerprint = NULL;
    return get_copy(source, &sink_stdout, false, shows_progress);
}

/* The source's permissions, for a copy that has no ACL. */
static uint32_t plain_mode(const struct source *source)
{
    return modes_limit_acl(source->mode, source->acl, (struct modes_acl){0});
}

/* Before any data is written: takes from a regular file the read access that the source lacks. */
static int restrict_in_place(int fd, const struct stat *st, const struct source *source)
{
    const struct modes_old limit = {.exists = true, .mode = plain_mode(source)};
    uint32_t mode = modes_limit(st->st_mode & ALLPERMS, &limit);
    bool is_done = mode == (st->st_mode & ALLPERMS) || fchmod(fd, mode) == 0;
    return is_done && ftruncate(fd, 0) == 0 ? 0 : errno;
}

enum ctl_exit get_into(struct source *source, const char *local)
{
    struct stat st = {0};
    /* The old contents are discarded first, and may be the only copy. */
    if (source->file && stat(local, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0) {
        enum gfs_err err = gfs_check_replicas(source->ctl->fs, source->name);
        if (err == GFS_ERR_NO_REPLICA || err == GFS_ERR_CORRUPT) {
            return ctl_fail_gfs(source->ctl, err, NULL);
        }
    }
    /* O_CREAT only for dangling links: Linux refuses it for other users' pipes in /tmp. */
    int create = access(local, F_OK) ? O_CREAT : 0;
    struct sink sink = {open(local, O_WRONLY | O_CLOEXEC | create, plain_mode(source)), local};
    int error = sink.fd < 0 || fstat(sink.fd, &st) != 0 ? errno : 0;
    bool is_regular = S_ISREG(st.st_mode);
    if (is_regular) {
        error = restrict_in_place(sink.fd, &st, source);
    }
    enum ctl_exit result =
        error ? sink_fail(source->ctl, &sink, error) : get_copy(source, &sink, is_regular, true);
    if (result == CTL_OK && is_regular) {
        result = source_verify(source);
    }
    if (result == CTL_OK && fsync(sink.fd) < 0 && errno != EINVAL) { /* a pipe or device */
        result = sink_fail(source->ctl, &sink, errno);
    }
    if (sink.fd >= 0) {
        close(sink.fd);
    }
    return result;
}

#define TEMPORARY_MARK ".gfsget."

pid_t get_temporary_owner(const char *name)
{
    const char *numbers = "";
    for (const char *at = name; *at != '\0' && (at = strstr(at + 1, TEMPORARY_MARK)) != NULL;) {
        numbers = at + strlen(TEMPORARY_MARK);
    }
    bool matches = name[0] == '.' && numbers[strspn(numbers, "0123456789.")] == '\0';
    long pid = matches ? strtol(numbers, NULL, 10) : 0;
    return pid <= INT_MAX ? (pid_t)pid : 0;
}

void get_temporary_begin(struct get_temporary *temporary, struct local_name take_target,
                         const char *target_path, unsigned worker)
{
    const char *name = ctl_basename(target_path);
    char *path = NULL;
    struct stat st;
    /* Long names may share a prefix, and processes in containers a pid. */
    for (unsigned number = worker;
         path == NULL ||
         fstatat(take_target.dir_fd, take_target.dir_fd == AT_FDCWD ? path : ctl_basename(path),
                 &st, AT_SYMLINK_NOFOLLOW) == 0;
         number += JOBS_WORKERS) {
        free(path);
        path = ctl_format("%.*s.%.200s" TEMPORARY_MARK "%d%s%.0u", (int)(name - target_path),
                          target_path, name, (int)getpid(), number > 0 ? "." : "", number);
    }
    *temporary = (struct get_temporary){take_target, target_path, worker, path,
                                        take_target.dir_fd == AT_FDCWD ? path : ctl_basename(path)};
    interrupt_set_temporary(worker, path);
}

enum ctl_exit get_temporary_fill(const struct get_temporary *temporary, struct source *source,
                                 bool shows_progress, int *ret_fd)
{
    const struct sink sink = {openat(temporary->target.dir_fd, temporary->name,
                                     O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR),
                              temporary->target_path};
    if (sink.fd < 0) {
        return sink_fail(source->ctl, &sink, errno);
    }
    if (get_copy(source, &sink, true, shows_progress) != CTL_OK ||
        source_verify(source) != CTL_OK || interrupt_pending()) {
        close(sink.fd);
        return CTL_FAILED;
    }
    *ret_fd = sink.fd;
    return CTL_OK;
}

/* remove: it was not renamed. */
static void temporary_release(struct get_temporary *temporary, bool remove)
{
    if (remove) {
        (void)unlinkat(temporary->target.dir_fd, temporary->name, 0);
    }
    interrupt_set_temporary(temporary->worker, NULL);
    free(temporary->path);
    local_name_close(&temporary->target);
}

enum ctl_exit get_temporary_end(const struct ctl *ctl, struct get_temporary *temporary,
                                enum ctl_exit result)
{
    const struct local_name *target = &temporary->target;
    if (result == CTL_OK &&
        renameat(target->dir_fd, temporary->name, target->dir_fd, target->name) != 0) {
        result = sink_fail(ctl, &(struct sink){-1, temporary->target_path}, errno);
    }
    temporary_release(temporary, result != CTL_OK);
    return result;
}

uint32_t get_limit_mode(int fd, uint32_t mode, const struct modes_old *old)
{
    struct stat st;
    bool is_same_group = old->exists && fstat(fd, &st) == 0 && st.st_gid == old->gid;
    return is_same_group ? modes_limit(mode, old) : modes_limit_other_group(mode, old);
}

/* Gives the complete file its permissions and renames it to `local`, durably. */
static enum ctl_exit get_publish(const struct source *source, int fd, const char *temporary,
                                 const char *local)
{
    struct modes_old old = {0};
    struct stat st;
    uint32_t mode = plain_mode(source) & ~ctl_umask();
    if (lstat(local, &st) == 0 && S_ISREG(st.st_mode)) {
        old = (struct modes_old){.exists = true, .mode = st.st_mode, .gid = st.st_gid};
        const struct modes_acl lost = modes_read_local_acl(-1, local),
                               now = modes_read_local_acl(fd, NULL);
        mode = modes_limit_acl(mode, lost, now);
        free(lost.data);
        free(now.data);
    }
    /* Some file systems have no permissions. On others a failure leaves the file private. */
    (void)fchmod(fd, get_limit_mode(fd, mode, &old));
    /* EINVAL: the file system cannot sync a directory. */
    bool is_durable = fsync(fd) == 0 && rename(temporary, local) == 0 &&
                      (whole_file_sync_name(local) || errno == EINVAL);
    return is_durable ? CTL_OK : sink_fail(source->ctl, &(struct sink){fd, local}, errno);
}

enum ctl_exit get_to_file(struct source *source, const char *local)
{
    const struct local_name target = {.dir_fd = AT_FDCWD, .name = local};
    struct get_temporary temporary;
    int fd = -1;
    get_temporary_begin(&temporary, target, local, 0);
    enum ctl_exit result = get_temporary_fill(&temporary, source, true, &fd);
    if (result == CTL_OK) {
        result = get_publish(source, fd, temporary.path, local);
        close(fd);
    }
    temporary_release(&temporary, result != CTL_OK);
    return result;
}

enum ctl_exit get_staged(struct source *source, const char *local)
{
    const struct local_name target = {.dir_fd = AT_FDCWD, .name = local};
    struct get_temporary temporary;
    struct source staged;
    int fd = -1;
    get_temporary_begin(&temporary, target, local, 0);
    enum ctl_exit result = get_temporary_fill(&temporary, source, true, &fd);
    if (result == CTL_OK) {
        result = source_open_local(source->ctl, temporary.path, &staged);
    }
    if (result == CTL_OK) {
        staged.mode = plain_mode(source);
        /* Without space for both, the complete copy takes the place of the damaged file. */
        if (get_into(&staged, local) != CTL_OK) {
            result = get_publish(source, fd, temporary.path, local);
        }
        source_close(&staged);
    }
    if (fd >= 0) {
        close(fd);
    }
    temporary_release(&temporary, true);
    return result;
}

/* ---- get --resume ----
 * The bytes go to the part (part.h), which stays when we are stopped. The next run continues at its
 * end, and finally compares the whole part's fingerprint with that of the file in the cluster. If
 * they differ, the part was of another file, or was damaged by a crash, and everything is fetched
 * anew.
 */

/* The part's name is predictable, so it must not be a link or another user's file. */
static enum ctl_exit open_part(const struct ctl *ctl, const char *part, int *ret_fd)
{
    struct stat st, named;
    enum ctl_exit result = CTL_OK;
    bool is_foreign = lstat(part, &named) == 0 && named.st_uid != geteuid();
    int fd = open(part, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0 ? errno != ELOOP : fstat(fd, &st) != 0) {
        result = ctl_fail(ctl, "%s: %s", part, strerror(errno));
    } else if (fd < 0 || !S_ISREG(st.st_mode) || st.st_nlink > 1 || is_foreign) {
        result = ctl_fail(ctl, "%s: not a partial file of an earlier get; remove it", part);
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0 || lstat(part, &named) != 0 ||
               st.st_ino != named.st_ino) {
        /* Another get holds the lock, or has just renamed the part. */
        result = ctl_fail(ctl, "%s: another get is writing to it; wait for it to finish", part);
    }
    if (result == CTL_OK) {
        (void)fchmod(fd, S_IRUSR | S_IWUSR); /* some file systems have no permissions */
        *ret_fd = fd;
    } else if (fd >= 0) {
        close(fd);
    }
    return result;
}

static enum ctl_exit start_over(struct source *source, const struct sink *part)
{
    return ftruncate(part->fd, 0) == 0 ? source_rewind(source)
                                       : sink_fail(source->ctl, part, errno);
}

/* Positions the source after what the part already holds. A part older than the file is emptied. */
static enum ctl_exit find_begin(struct source *source, const struct sink *part)
{
    struct source held;
    if (source_open_fd(source->ctl, fcntl(part->fd, F_DUPFD_CLOEXEC, 0), part->name, &held) !=
        CTL_OK) {
        return CTL_FAILED;
    }
    enum ctl_exit result;
    if (held.size_bytes > source->size_bytes || held.mtime_ms < source->mtime_ms) {
        result = start_over(source, part);
    } else {
        source_use_sha256(&held);
        result = source_sum(&held, held.size_bytes) == CTL_OK ? source_continue(source, &held)
                                                              : CTL_FAILED;
    }
    source_close(&held);
    return result;
}

static enum ctl_exit fetch(struct source *source, const struct sink *part)
{
    uint64_t size;
    uint8_t digest[GFS_FINGERPRINT_BYTES];
    source_use_sha256(source);
    enum ctl_exit result = find_begin(source, part);
    bool is_resumed = source->offset > 0;
    if (result == CTL_OK) {
        result = get_copy(source, part, true, true);
    }
    if (result != CTL_OK || !is_resumed) {
        return result;
    }
    enum gfs_err err = gfs_fingerprint(source->ctl->fs, source->name, digest, &size);
    if (err != GFS_OK) {
        return ctl_fail_gfs(source->ctl, err, NULL);
    }
    if (source_matches(source, digest)) {
        return CTL_OK;
    }
    return start_over(source, part) == CTL_OK ? get_copy(source, part, true, true) : CTL_FAILED;
}

enum ctl_exit get_resume(struct source *source, const char *local)
{
    char *name = part_path(local);
    struct sink part = {-1, name};
    enum ctl_exit result = open_part(source->ctl, name, &part.fd);
    if (result == CTL_OK) {
        bool is_complete = fetch(source, &part) == CTL_OK && source_verify(source) == CTL_OK &&
                           !interrupt_pending();
        result = is_complete ? get_publish(source, part.fd, name, local) : CTL_FAILED;
        close(part.fd);
    }
    free(name);
    return result;
}
