/*
 * The bytes go to the part (part.h), which stays when we are stopped. The next run continues at its
 * end, and finally compares the whole part's fingerprint with that of the file in the cluster. If
 * they differ, the part was of another file, or was damaged by a crash, and everything is fetched
 * anew.
 */
#include "get_resume.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "get_file.h"
#include "part.h"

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
        result = get_copy_sparse(source, part, true);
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
    return start_over(source, part) == CTL_OK ? get_copy_sparse(source, part, true) : CTL_FAILED;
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
