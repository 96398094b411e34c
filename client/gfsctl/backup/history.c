#include "history.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/archive/archive.h"
#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"
#include "common/subprocess/subprocess.h"
#include "series.h"

#define DATE_PATTERN "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]"
/* A copy has this name while it is made or deleted, so every dated one is complete. */
#define PARTIAL ".gfs-partial-copy"

static bool run(const char *const *argv)
{
    int status = 1;
    return subprocess_run(argv[0], argv, NULL, NULL, &status) == 0 && status == 0;
}

static bool remove_tree(const char *path)
{
    return run((const char *const[]){"rm", "-rf", "--one-file-system", "--", path, NULL});
}

/* It changes whenever a run reaches its end. 0: there is none. */
static ino_t manifest_inode(const char *archive)
{
    struct stat st;
    char *path = ctl_join(archive, ARCHIVE_DIR "/" MANIFEST_NAME);
    ino_t inode = stat(path, &st) == 0 ? st.st_ino : 0;
    free(path);
    return inode;
}

/* A file with many names may have reached the file system's limit of links, and is then copied.
 * The manifest shows whether there are links at all. */
static bool link_store(const char *store, const char *partial)
{
    return run((const char *const[]){"cp", "-al", "--", store, partial, NULL}) ||
           (manifest_inode(partial) != 0 &&
            run((const char *const[]){"cp", "-an", "--", store, partial, NULL}));
}

/* The archive is complete with ARCHIVE_DIR. Its visible files are a convenience, and users choose
 * their paths, which may be too long for cp. */
static bool link_copy(const struct ctl *ctl, const char *current, const char *partial)
{
    struct stat st;
    if (stat(current, &st) != 0 || mkdir(partial, S_IRWXU) != 0) {
        return false;
    }
    char *store = ctl_join(current, ARCHIVE_DIR);
    char *mark = ctl_join(partial, ARCHIVE_DIR "/" ARCHIVE_DATED);
    bool is_done = link_store(store, partial) && whole_file_replace(mark, 0600, "\n", 1);
    free(store);
    free(mark);
    if (is_done && !run((const char *const[]){"find", "-H", current, "-mindepth", "1", "-maxdepth",
                                              "1", "!", "-name", ARCHIVE_DIR, "-exec", "cp", "-alt",
                                              partial, "--", "{}", "+", NULL})) {
        ctl_fail(ctl, "warning: some files are in today's copy, but are not visible in it");
    }
    (void)chmod(partial, st.st_mode & ACCESSPERMS);
    return is_done;
}

/* A second run on one day adds no copy, and so displaces none. */
static bool add_copy(const struct ctl *ctl, const char *dir, int dir_fd, const char *current,
                     const char *partial)
{
    char date[16], name[SERIES_NAME_BYTES];
    struct series copies;
    struct tm parts = {0};
    strftime(date, sizeof date, "%F", localtime_r(&(time_t){time(NULL)}, &parts));
    if (!series_load(dir, DATE_PATTERN, &copies)) {
        return false;
    }
    bool has_it =
        copies.count > 0 && strstr(ctl_basename(copies.paths[copies.count - 1]), date) != NULL;
    series_next_name(&copies, date, name);
    series_release(&copies);
    return has_it || (link_copy(ctl, current, partial) && syncfs(dir_fd) == 0 &&
                      renameat(dir_fd, PARTIAL, dir_fd, name) == 0 && syncfs(dir_fd) == 0);
}

static bool prune(const struct ctl *ctl, const char *dir, const char *partial, uint64_t keep)
{
    struct series copies;
    if (!series_load(dir, DATE_PATTERN, &copies)) {
        return false;
    }
    bool is_done = true;
    for (size_t i = 0; is_done && copies.count - i > keep; i++) {
        /* A restore holds this lock on the copy that it reads. */
        char *store = ctl_join(copies.paths[i], ARCHIVE_DIR);
        int fd = open(store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
            ctl_fail(ctl, "note: %s is in use, so it stays", copies.paths[i]);
        } else {
            is_done = rename(copies.paths[i], partial) == 0 && remove_tree(partial);
        }
        if (fd >= 0) {
            close(fd);
        }
        free(store);
    }
    series_release(&copies);
    return is_done;
}

static enum ctl_exit mirror_to(const struct ctl *mirror, const char *current, int dir_fd)
{
    struct statvfs disk;
    uint64_t reserve_bytes =
        fstatvfs(dir_fd, &disk) == 0 ? series_reserve_bytes(disk.f_blocks * disk.f_frsize) : 0;
    data_keep_free(reserve_bytes);
    interrupt_install();
    enum ctl_exit result = archive_run((struct archive_operand){mirror, "/", false},
                                       (struct archive_operand){mirror, current, true});
    if (result != CTL_OK && fstatvfs(dir_fd, &disk) == 0 &&
        disk.f_bavail * disk.f_frsize < reserve_bytes) {
        ctl_fail(mirror,
                 "%s of the archive's disk stays free; delete old copies, or use a larger disk",
                 OUT_SIZE(reserve_bytes));
    }
    return result;
}

static enum ctl_exit update(const struct ctl *ctl, const char *dir, int dir_fd, uint64_t keep)
{
    struct ctl mirror = *ctl;
    mirror.options[CTL_OPTION_DELETE] = true;
    mirror.go_on = CTL_GO_ON_TREE;
    char *current = ctl_join(dir, ARCHIVE_CURRENT), *partial = ctl_join(dir, PARTIAL);
    enum ctl_exit result = CTL_OK;
    ino_t before = manifest_inode(current);
    if (archive_contains(current)) {
        result = ctl_fail(ctl,
                          "%s is an archive, or inside one; to go on with that archive, move it to "
                          "NEW/" ARCHIVE_CURRENT " and name NEW",
                          dir);
    } else if (!remove_tree(partial)) {
        result = ctl_fail(ctl, "cannot delete %s", partial);
    } else {
        result = mirror_to(&mirror, current, dir_fd);
    }
    /* A file that cannot be copied does not end the history of the others, but an old copy may have
     * its last good version. */
    bool has_ended =
        result == CTL_OK || (manifest_inode(current) != before && !interrupt_pending());
    if ((has_ended && keep > 0 && !add_copy(ctl, dir, dir_fd, current, partial)) ||
        (result == CTL_OK && !prune(ctl, dir, partial, keep))) {
        result = ctl_fail(ctl, "%s is updated, but its copies are not%s", current,
                          history_count(dir) == 0
                              ? "; on a file system without hard links, pass --keep 0"
                              : "");
    }
    free(current);
    free(partial);
    return result;
}

size_t history_count(const char *dir)
{
    struct series copies = {0};
    size_t count = series_load(dir, DATE_PATTERN, &copies) ? copies.count : 0;
    series_release(&copies);
    return count;
}

enum ctl_exit history_run(const struct ctl *ctl, const char *dir)
{
    const char *count = ctl->values[CTL_OPTION_KEEP], *limit = ctl->values[CTL_OPTION_BWLIMIT];
    uint64_t keep = UINT64_MAX, rate = 0;
    char why[MOUNTS_WHY_BYTES], path[PATH_MAX];
    struct mounts_entry mount;
    if ((count != NULL && number_count(ctl, "--keep", count, 0, UINT16_MAX, &keep) != CTL_OK) ||
        (limit != NULL && number_size(ctl, "--bwlimit", limit, INT64_MAX, &rate) != CTL_OK)) {
        return CTL_USAGE;
    }
    bwlimit_set(rate);
    if (mounts_is_missing(dir, why)) {
        return ctl_fail(ctl, "%s", why);
    }
    if ((mkdir(dir, 0700) != 0 && errno != EEXIST) || realpath(dir, path) == NULL) {
        return ctl_fail(ctl, "cannot create %s: %s", dir, strerror(errno));
    }
    if (mounts_find(path, &mount)) {
        return ctl_fail(ctl, "%s is on the mount of a cluster; choose a disk outside it", dir);
    }
    /* cp and rm inherit the lock, because they may outlive this process. NFS locks no directory. */
    int fd = open(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return ctl_fail(ctl, "%s: %s", dir, strerror(errno));
    }
    enum ctl_exit result = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
                               ? ctl_fail(ctl, "%s: another gfsctl backup is using it", dir)
                               : update(ctl, path, fd, keep);
    close(fd);
    return result;
}
