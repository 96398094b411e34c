/* daemon: the data directory's lock and stamp, and readiness. */
#include "daemon.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "common/seal/seal.h"
#include "log.h"
#include "log_journal.h"

#define DAEMON_DETAIL_BYTES 256
#define DAEMON_STAMP_BYTES  1024
#define DAEMON_PATH_BYTES   (4096 + 16)
#define DAEMON_LOCK_NAME    "LOCK"
#define DAEMON_STAMP_NAME   "STAMP"
#define DAEMON_ENCRYPTED    "encrypted" /* there only when it is */
#define DAEMON_STAMP_TMP    "STAMP.tmp"

static enum gfs_err daemon_fail(enum gfs_err err, const char *what, const char *path,
                                char *ret_detail)
{
    snprintf(ret_detail, DAEMON_DETAIL_BYTES, "%s %.150s: %s", what, path, strerror(errno));
    return err;
}

static void daemon_path(const struct daemon_dir *dir, const char *name, char *ret_path)
{
    snprintf(ret_path, DAEMON_PATH_BYTES, "%s/%s", dir->path, name);
}

/* A directory that is in use already stays usable, whatever the machine's configuration says. */
static bool daemon_lacks_disk(const char *path, char *ret_detail)
{
    char stamp[DAEMON_PATH_BYTES];

    snprintf(stamp, sizeof(stamp), "%s/" DAEMON_STAMP_NAME, path);
    return access(stamp, F_OK) != 0 && mounts_is_missing(path, ret_detail);
}

/* Makes the directory; its entry in the parent is durable when this returns. */
enum gfs_err daemon_dir_make(const char *path, char *ret_detail)
{
    struct stat st;

    if (daemon_lacks_disk(path, ret_detail)) {
        return GFS_ERR_LOCAL;
    }
    if (mkdir(path, 0750) < 0) {
        if (errno != EEXIST || stat(path, &st) < 0)
            return daemon_fail(GFS_ERR_LOCAL, "cannot create directory", path, ret_detail);
        if (!S_ISDIR(st.st_mode)) {
            errno = ENOTDIR;
            return daemon_fail(GFS_ERR_LOCAL, "cannot use", path, ret_detail);
        }
        return GFS_OK;
    }
    if (!whole_file_sync_name(path))
        return daemon_fail(GFS_ERR_LOCAL, "cannot sync the parent directory", path, ret_detail);
    return GFS_OK;
}

enum gfs_err daemon_dir_look(const char *path, char *ret_detail)
{
    char copy[DAEMON_PATH_BYTES];
    struct stat st;

    if (daemon_lacks_disk(path, ret_detail)) {
        return GFS_ERR_LOCAL;
    }
    snprintf(copy, sizeof(copy), "%s", path);
    const char *above = dirname(copy);
    if (stat(path, &st) < 0 &&
        (errno != ENOENT || access(above, W_OK | X_OK) < 0 || stat(above, &st) < 0))
        return daemon_fail(GFS_ERR_LOCAL, "cannot create directory", path, ret_detail);
    if (!S_ISDIR(st.st_mode)) {
        errno = ENOTDIR;
        return daemon_fail(GFS_ERR_LOCAL, "cannot use", path, ret_detail);
    }
    return GFS_OK;
}

/* Whether the directory holds anything but what we, or mkfs, put into a fresh one. */
static bool daemon_is_foreign(const char *path)
{
    static const char *const ours[] = {".",
                                       "..",
                                       "lost+found",
                                       DAEMON_LOCK_NAME,
                                       DAEMON_STAMP_NAME,
                                       DAEMON_STAMP_TMP,
                                       DAEMON_RECOVER_NAME,
                                       DAEMON_KEY_NAME};
    DIR *entries = opendir(path);
    enum gfs_err err = GFS_OK;
    const char *name;
    bool foreign = false;

    if (!entries)
        return true;
    while (!foreign && (err = dir_next(entries, &name)) == GFS_OK && name) {
        foreign = true;
        for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
            if (strcmp(name, ours[i]) == 0)
                foreign = false;
    }
    closedir(entries);
    return foreign || err != GFS_OK;
}

static enum gfs_err daemon_lock(struct daemon_dir *dir, char *ret_detail)
{
    char path[DAEMON_PATH_BYTES], pid[16] = "";
    ssize_t len;

    daemon_path(dir, DAEMON_LOCK_NAME, path);
    dir->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (dir->lock_fd < 0)
        return daemon_fail(GFS_ERR_LOCAL, "cannot open", path, ret_detail);
    if (flock(dir->lock_fd, LOCK_EX | LOCK_NB) < 0) {
        if (errno != EWOULDBLOCK)
            return daemon_fail(GFS_ERR_LOCAL, "cannot lock", path, ret_detail);
        len = pread(dir->lock_fd, pid, sizeof(pid) - 1, 0);
        pid[len > 0 ? (size_t)len : 0] = '\0';
        pid[strcspn(pid, "\n")] = '\0';
        snprintf(ret_detail, DAEMON_DETAIL_BYTES,
                 "data directory %.150s is in use by another process (pid %s)", dir->path,
                 pid[0] ? pid : "unknown");
        return GFS_ERR_LOCKED;
    }
    snprintf(pid, sizeof(pid), "%d\n", (int)getpid()); /* for people only: failing is no matter */
    if (ftruncate(dir->lock_fd, 0) == 0) {
        len = pwrite(dir->lock_fd, pid, strlen(pid), 0);
        (void)len;
    }
    return GFS_OK;
}

/* One line "key=value" of the stamp, cut out of it. */
static bool daemon_stamp_get(const char *stamp, const char *key, char *ret_value,
                             size_t value_bytes)
{
    size_t key_len = strlen(key);

    for (const char *line = stamp; line && *line; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, key, key_len) == 0 && line[key_len] == '=') {
            size_t len = strcspn(line + key_len + 1, "\n");

            if (len >= value_bytes)
                return false;
            memcpy(ret_value, line + key_len + 1, len);
            ret_value[len] = '\0';
            return true;
        }
    }
    return false;
}

static bool daemon_stamp_number(const char *value, uint32_t *ret_number)
{
    char *end;
    unsigned long long number;

    if (value[0] < '0' || value[0] > '9')
        return false;
    number = strtoull(value, &end, 10);
    if (*end || number > UINT32_MAX)
        return false;
    *ret_number = (uint32_t)number;
    return true;
}

static enum gfs_err daemon_parse_stamp(struct daemon_dir *dir, const char *stamp, const char *role,
                                       char *ret_detail)
{
    char value[64] = "none";
    uint32_t newest =
        strcmp(role, "master") == 0 ? DAEMON_FORMAT_MASTER_MAX : DAEMON_FORMAT_VERSION;

    if (!daemon_stamp_get(stamp, "format", value, sizeof(value)) ||
        !daemon_stamp_number(value, &dir->format) || dir->format == 0 || dir->format > newest) {
        snprintf(ret_detail, DAEMON_DETAIL_BYTES,
                 "data directory %.120s has format %.10s, which another release wrote; this one "
                 "supports %u: start that release again",
                 dir->path, value, newest);
        return GFS_ERR_BAD_FORMAT;
    }
    if (!daemon_stamp_get(stamp, "role", value, sizeof(value)) || strcmp(value, role) != 0) {
        snprintf(ret_detail, DAEMON_DETAIL_BYTES,
                 "data directory %.150s belongs to another kind of server, not a %s", dir->path,
                 role);
        return GFS_ERR_BAD_FORMAT;
    }
    if (!daemon_stamp_get(stamp, "cluster", value, sizeof(value)) ||
        !uuid_parse(value, dir->cluster_id) ||
        !daemon_stamp_get(stamp, "server", value, sizeof(value)) ||
        !uuid_parse(value, dir->server_id) ||
        (daemon_stamp_get(stamp, "term", value, sizeof(value)) &&
         !daemon_stamp_number(value, &dir->term))) {
        snprintf(ret_detail, DAEMON_DETAIL_BYTES, "data directory %.150s has a damaged STAMP file",
                 dir->path);
        return GFS_ERR_BAD_FORMAT;
    }
    return GFS_OK;
}

static enum gfs_err daemon_read_stamp(struct daemon_dir *dir, const char *role, char *ret_detail)
{
    char path[DAEMON_PATH_BYTES], stamp[DAEMON_STAMP_BYTES];
    enum gfs_err err;
    ssize_t len;
    int fd;

    daemon_path(dir, DAEMON_STAMP_NAME, path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        /* Stamp it now, so that a start that fails before it has a cluster can be retried. */
        uuid_make(dir->server_id);
        err = daemon_dir_stamp(dir, role);
        return err == GFS_OK ? err : daemon_fail(err, "cannot write", path, ret_detail);
    }
    if (fd < 0)
        return daemon_fail(GFS_ERR_LOCAL, "cannot open", path, ret_detail);
    len = read(fd, stamp, sizeof(stamp) - 1);
    close(fd);
    if (len < 0)
        return daemon_fail(GFS_ERR_LOCAL, "cannot read", path, ret_detail);
    stamp[len] = '\0';
    return daemon_parse_stamp(dir, stamp, role, ret_detail);
}

static bool daemon_has(const struct daemon_dir *dir, const char *name)
{
    char path[DAEMON_PATH_BYTES];

    daemon_path(dir, name, path);
    return access(path, F_OK) == 0;
}

static enum gfs_err daemon_check_fresh(const struct daemon_dir *dir, char *ret_detail)
{
    if (daemon_has(dir, DAEMON_STAMP_NAME) || !daemon_is_foreign(dir->path))
        return GFS_OK;
    snprintf(ret_detail, DAEMON_DETAIL_BYTES,
             "directory %.140s holds other files and no STAMP file: check that the right disk is "
             "mounted, or name a new directory",
             dir->path);
    return GFS_ERR_BAD_FORMAT;
}

static enum gfs_err daemon_dir_init(struct daemon_dir *dir, const char *path, char *ret_detail)
{
    memset(dir, 0, sizeof(*dir));
    dir->lock_fd = -1;
    if (path[0] == '\0' || strlen(path) >= sizeof(dir->path)) {
        snprintf(ret_detail, DAEMON_DETAIL_BYTES, "the data directory's path is empty or too long");
        return GFS_ERR_INVAL;
    }
    strcpy(dir->path, path);
    return GFS_OK;
}

enum gfs_err daemon_dir_inspect(struct daemon_dir *dir, const char *path, const char *role,
                                char *ret_detail)
{
    enum gfs_err err = daemon_dir_init(dir, path, ret_detail);

    if (err || access(path, F_OK) < 0) {
        return err;
    }
    return daemon_has(dir, DAEMON_STAMP_NAME) ? daemon_read_stamp(dir, role, ret_detail)
                                              : daemon_check_fresh(dir, ret_detail);
}

enum gfs_err daemon_dir_open(struct daemon_dir *dir, const char *path, const char *role,
                             char *ret_detail)
{
    enum gfs_err err = daemon_dir_init(dir, path, ret_detail);

    if (!err)
        err = daemon_dir_make(path, ret_detail);
    if (!err)
        err = daemon_check_fresh(dir, ret_detail); /* before our LOCK lands among others' files */
    if (!err)
        err = daemon_lock(dir, ret_detail);
    if (!err)
        err = daemon_check_fresh(dir, ret_detail);
    if (!err)
        err = daemon_read_stamp(dir, role, ret_detail);
    if (err)
        daemon_dir_release(dir);
    return err;
}

enum gfs_err daemon_dir_check(const struct daemon_dir *dir, const char *path, char *ret_detail)
{
    char full[DAEMON_PATH_BYTES];

    if (uuid_is_zero(dir->cluster_id))
        return GFS_OK;
    daemon_path(dir, path, full);
    if (access(full, F_OK) == 0)
        return GFS_OK;
    if (errno != ENOENT)
        return daemon_fail(GFS_ERR_LOCAL, "cannot find", full, ret_detail);
    snprintf(ret_detail, DAEMON_DETAIL_BYTES,
             "%.115s is missing, but the directory's STAMP says that data was kept here: mount its "
             "disk; if that is lost, keep this directory and use a new one",
             full);
    return GFS_ERR_LOCAL;
}

enum gfs_err daemon_dir_is_encrypted(const char *path, bool *ret_is)
{
    char stamp[DAEMON_STAMP_BYTES] = "", file_path[DAEMON_PATH_BYTES], value[2];
    FILE *file;
    bool failed;

    snprintf(file_path, sizeof(file_path), "%.4000s/" DAEMON_STAMP_NAME, path);
    file = fopen(file_path, "re");
    if (!file && errno != ENOENT)
        return GFS_ERR_LOCAL;
    if (file) {
        stamp[fread(stamp, 1, sizeof(stamp) - 1, file)] = '\0';
        failed = ferror(file);
        fclose(file);
        if (failed)
            return GFS_ERR_LOCAL;
    }
    *ret_is = daemon_stamp_get(stamp, DAEMON_ENCRYPTED, value, sizeof(value));
    return GFS_OK;
}

/* For a disk without a free block. The stamp fits into one sector, which is written atomically. If
 * a crash keeps the old length, only the final newline is missing. */
static bool daemon_overwrite_stamp(const char *path, const char *stamp)
{
    ssize_t len = (ssize_t)strlen(stamp);
    struct stat st;
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0) {
        errno = ENOSPC;
        return false;
    }
    bool is_done = fstat(fd, &st) == 0 && (len == st.st_size || len == st.st_size + 1) &&
                   pwrite(fd, stamp, (size_t)len, 0) == len && fsync(fd) == 0;
    close(fd);
    return is_done && whole_file_sync_name(path);
}

enum gfs_err daemon_dir_stamp(struct daemon_dir *dir, const char *role)
{
    char path[DAEMON_PATH_BYTES], stamp[DAEMON_STAMP_BYTES];
    char cluster[37], server[37];

    uuid_format(dir->cluster_id, cluster);
    uuid_format(dir->server_id, server);
    snprintf(stamp, sizeof(stamp), "format=%u\nrole=%s\ncluster=%s\nserver=%s\n",
             dir->format ? dir->format : DAEMON_FORMAT_VERSION, role, cluster, server);
    if (dir->term) {
        size_t used = strlen(stamp);

        snprintf(stamp + used, sizeof(stamp) - used, "term=%u\n", dir->term);
    }
    if (seal_installed()) {
        size_t used = strlen(stamp);

        snprintf(stamp + used, sizeof(stamp) - used, DAEMON_ENCRYPTED "=1\n");
    }
    daemon_path(dir, DAEMON_STAMP_NAME, path);
    bool is_done = whole_file_replace(path, 0640, stamp, strlen(stamp)) ||
                   (errno == ENOSPC && daemon_overwrite_stamp(path, stamp));
    return is_done ? GFS_OK : GFS_ERR_LOCAL;
}

void daemon_dir_release(struct daemon_dir *dir)
{
    if (dir->lock_fd >= 0)
        close(dir->lock_fd);
    dir->lock_fd = -1;
}

static void mask_signals(int how)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    pthread_sigmask(how, &set, NULL);
}

void daemon_log(void)
{
    if (log_journal_is_there())
        log_set_sink(log_journal_send);
    log_start_writer();
}

void daemon_hold_signals(void)
{
    mask_signals(SIG_BLOCK);
}

void daemon_let_signals(void)
{
    mask_signals(SIG_UNBLOCK);
}

bool daemon_wait_for_stop(uint32_t timeout_ms)
{
    const struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    sigset_t stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    return sigtimedwait(&stop, NULL, &timeout) > 0;
}

void daemon_ready(const char *addr)
{
    log_stdout("listening on %s", addr);
    sd_notifyf(0, "READY=1\nSTATUS=serving on %s", addr);
}

void daemon_http(const char *addr)
{
    log_stdout("http on %s", addr);
}

void daemon_stopping(void)
{
    sd_notify(0, "STOPPING=1\nSTATUS=draining");
}

void daemon_on_refused(void *arg, uint64_t total)
{
    log_event(LOG_WARN, "connections_refused",
              "total=%llu hint=\"more peers than conn_max or the limit on open files allow\"",
              (unsigned long long)total);
}
