#include "metadata.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/admin/admin.h"
#include "common/process/process.h"
#include "series.h"

/* The head of a backup: docs/internals/disk-format-master.md. */
#define HEAD_BYTES      64U
#define HEAD_FORMAT_AT  8U
#define HEAD_CLUSTER_AT 16U
#define HEAD_MADE_MS_AT 32U
#define FORMAT_PLAIN    1U

#define PATTERN     "gfs-*.backup"
#define HELD_PREFIX "before-recovery-"

struct daily {
    const char *dir;
    struct metadata_limits limits;
    bool needs_encryption;
    struct series old;
    size_t deleted; /* of the old ones */
};

/* ---- the limits of daily backups ---- */
/* Of the old ones that are left, before that index. */
static uint64_t old_bytes(const struct daily *daily, size_t end)
{
    uint64_t bytes = 0;
    for (size_t i = daily->deleted; i < end; i++) {
        struct stat st;
        bytes += stat(daily->old.paths[i], &st) == 0 ? (uint64_t)st.st_size : 0;
    }
    return bytes;
}

static enum ctl_exit make_space(const struct ctl *ctl, struct daily *daily, uint64_t written_bytes,
                                uint64_t more_bytes)
{
    struct statvfs disk;
    if (statvfs(daily->dir, &disk) != 0) {
        return ctl_fail(ctl, "%s: %s", daily->dir, strerror(errno));
    }
    uint64_t size_bytes = disk.f_blocks * disk.f_frsize, free_bytes = disk.f_bavail * disk.f_frsize;
    uint64_t wanted_bytes = series_reserve_bytes(size_bytes) + more_bytes;
    uint64_t short_bytes = wanted_bytes > free_bytes ? wanted_bytes - free_bytes : 0;
    size_t newest = daily->old.count > 0 ? daily->old.count - 1 : 0;
    uint64_t spare_bytes = old_bytes(daily, newest);
    if (daily->limits.space_bytes == 0) {
        daily->limits.space_bytes = size_bytes / 10;
    }
    if (written_bytes + more_bytes > daily->limits.space_bytes) {
        return ctl_fail(ctl, "the metadata is larger than %s; raise space in backup.conf",
                        OUT_SIZE(daily->limits.space_bytes));
    }
    if (short_bytes > spare_bytes) {
        return ctl_fail(ctl, "%s: only %s is free, so no backup was made", daily->dir,
                        OUT_SIZE(free_bytes));
    }
    uint64_t kept_bytes =
        MIN(spare_bytes - short_bytes, daily->limits.space_bytes - written_bytes - more_bytes);
    while (old_bytes(daily, newest) > kept_bytes) {
        (void)unlink(daily->old.paths[daily->deleted++]);
    }
    return CTL_OK;
}

static void prune(struct daily *daily, uint64_t new_bytes)
{
    const struct series *old = &daily->old;
    while (daily->deleted < old->count &&
           (old->count - daily->deleted >= daily->limits.keep ||
            old_bytes(daily, old->count) + new_bytes > daily->limits.space_bytes)) {
        (void)unlink(old->paths[daily->deleted++]);
    }
}

/* ---- fetching ---- */
/* As gfs-master --backup names it. */
static void backup_name(const uint8_t *head, char ret_name[64])
{
    char at[32];
    const uint8_t *id = head + HEAD_CLUSTER_AT;
    int64_t made_ms = (int64_t)le64_get(head + HEAD_MADE_MS_AT);
    time_t seconds = (time_t)(made_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    strftime(at, sizeof(at), "%Y%m%dT%H%M%S", &parts);
    snprintf(ret_name, 64, "gfs-%02x%02x%02x%02x-%s.%03uZ.backup", id[0], id[1], id[2], id[3], at,
             (unsigned)(made_ms % 1000));
}

static enum ctl_exit write_failed(const struct ctl *ctl, const char *dir)
{
    return ctl_fail(ctl, "%s: %s; give an existing directory", dir, strerror(errno));
}

/* daily may be NULL, here and below. */
static enum ctl_exit begin_file(const struct ctl *ctl, const char *dir, const struct daily *daily,
                                const uint8_t *head, struct whole_file *ret_file)
{
    char name[64], numbered[SERIES_NAME_BYTES] = "";
    if (daily != NULL && daily->needs_encryption &&
        le32_get(head + HEAD_FORMAT_AT) == FORMAT_PLAIN) {
        return ctl_fail(ctl, "this machine's master encrypts its metadata, but the leader does "
                             "not, so no backup was made; give all masters a data key");
    }
    backup_name(head, name);
    if (daily != NULL) {
        series_next_name(&daily->old, name, numbered);
    }
    if (!whole_file_begin(ret_file, dir, daily != NULL ? numbered : name)) {
        return write_failed(ctl, dir);
    }
    interrupt_set_temporary(0, ret_file->temporary);
    return CTL_OK;
}

/* file is NULL for standard output. */
static enum ctl_exit fetch(const struct ctl *ctl, struct gfs_backup *backup, const char *dir,
                           struct daily *daily, struct whole_file *file, uint64_t *inout_bytes)
{
    for (;;) {
        const void *data = NULL;
        size_t len = 0;
        enum ctl_exit result = ctl_report(ctl, gfs_backup_read(backup, &data, &len));
        if (result != CTL_OK || interrupt_pending() || len == 0) {
            return interrupt_pending() ? CTL_FAILED : result;
        }
        if (file != NULL && file->fd < 0) {
            result = len < HEAD_BYTES ? ctl_fail(ctl, "the master sent no backup")
                                      : begin_file(ctl, dir, daily, data, file);
        }
        if (result == CTL_OK && daily != NULL) {
            result = make_space(ctl, daily, *inout_bytes, len);
        }
        if (result == CTL_OK && file == NULL) {
            result = sink_write(ctl, &sink_stdout, data, len);
        } else if (result == CTL_OK && !whole_file_write(file, data, len)) {
            result = write_failed(ctl, dir);
        }
        if (result != CTL_OK) {
            return result;
        }
        *inout_bytes += len;
    }
}

static enum ctl_exit fetch_to_dir(const struct ctl *ctl, struct gfs_backup *backup, const char *dir,
                                  struct daily *daily)
{
    struct whole_file file = {.fd = -1};
    uint64_t bytes = 0;
    interrupt_install();
    enum ctl_exit result = fetch(ctl, backup, dir, daily, &file, &bytes);
    if (result == CTL_OK && !whole_file_end(&file)) {
        result = write_failed(ctl, dir);
    }
    whole_file_abandon(&file);
    interrupt_set_temporary(0, NULL);
    if (result != CTL_OK) {
        return result;
    }
    if (daily != NULL) {
        prune(daily, bytes);
    }
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "file", file.path);
        out_add_u64(object, "bytes", bytes);
        out_json(object);
    } else {
        printf("%s\n", file.path);
    }
    return CTL_OK;
}

static enum ctl_exit save(const struct ctl *ctl, const char *to, struct daily *daily)
{
    struct gfs_backup *backup = NULL;
    if (ctl_report(ctl, gfs_backup_open(ctl->fs, &backup)) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl_has(ctl, CTL_OPTION_UNENCRYPTED)) {
        backup_decline_encryption(backup);
    }
    enum ctl_exit result = strcmp(to, "-") == 0 ? fetch(ctl, backup, to, NULL, NULL, &(uint64_t){0})
                                                : fetch_to_dir(ctl, backup, to, daily);
    gfs_backup_close(backup);
    Gfs__BackupKind kind =
        daily != NULL ? GFS__BACKUP_KIND__BACKUP_DAILY : GFS__BACKUP_KIND__BACKUP_METADATA;
    if (result == CTL_OK && fflush(stdout) == 0 &&
        status_record_backup(ctl->fs, kind, "") != GFS_OK) {
        fprintf(stderr,
                "gfsctl: warning: the backup is complete, but gfsctl status will not show it: %s\n",
                OUT_SAFE(gfs_last_error()));
    }
    return result;
}

enum ctl_exit metadata_save(const struct ctl *ctl, const char *to)
{
    return save(ctl, to, NULL);
}

/* ---- daily backups ---- */
static bool has(const char *dir, const char *name)
{
    char *path = ctl_join(dir, name);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

static void remove_partial_files(const char *dir)
{
    struct series partial;
    if (series_load(dir, PATTERN ".part", &partial)) {
        for (size_t i = 0; i < partial.count; i++) {
            (void)unlink(partial.paths[i]);
        }
        series_release(&partial);
    }
}

static bool is_same_dir(const char *one, const char *other)
{
    struct stat first, second;
    return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

static bool make_dir(const char *dir)
{
    return mkdir(dir, 0700) == 0 ? whole_file_sync_name(dir) : errno == EEXIST;
}

/* A full disk counts as working, because old backups can make space there. */
static bool takes_files(const char *dir)
{
    char *probe = ctl_join(dir, ".probe");
    bool works = (make_dir(dir) && whole_file_replace(probe, 0600, "\n", 1)) || errno == ENOSPC;
    (void)unlink(probe);
    free(probe);
    return works;
}

/* The last backup from before a recovery may have the only copy of what that has lost, such as the
 * S3 keys. A second name keeps it until the recovery is finished. */
static bool hold_for_recovery(const char *dir, uint64_t recovery)
{
    struct series old = {0};
    char *held = ctl_format("%s/" HELD_PREFIX "%016" PRIx64 ".backup", dir, recovery);
    bool is_held = !series_load(dir, PATTERN, &old) || old.count == 0 ||
                   link(old.paths[old.count - 1], held) == 0 || errno == EEXIST;
    series_release(&old);
    free(held);
    return is_held;
}

static void release_held(const char *dir)
{
    DIR *entries = opendir(dir);
    if (entries == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        if (fnmatch(HELD_PREFIX "*.backup", entry->d_name, 0) == 0) {
            (void)unlinkat(dirfd(entries), entry->d_name, 0);
        }
    }
    closedir(entries);
}

/* False: the directory must lose no backup. */
static bool follow_recovery(const char *dir, uint64_t recovery)
{
    if (recovery == 0) {
        release_held(dir);
    }
    return recovery == 0 || hold_for_recovery(dir, recovery);
}

static void remove_oldest(const char *dir)
{
    struct series series = {0};
    if (series_load(dir, PATTERN, &series) && series.count > 0) {
        (void)unlink(series.paths[0]);
    }
    series_release(&series);
}

/* A data disk outlasts the loss of the master's. But it must be mounted and work, and an encrypted
 * one gets no clear metadata. */
enum ctl_exit metadata_save_daily(const struct ctl *ctl, const char *state, const char *disk,
                                  struct metadata_limits limits, uint64_t recovery)
{
    char *on_disk = ctl_join(disk, BACKUP_DAILY_DIR), *in_state = ctl_join(state, BACKUP_DAILY_DIR);
    bool encrypts = has(state, "master/" DAEMON_KEY_NAME);
    bool uses_disk = has(disk, "chunkserver/STAMP") &&
                     (encrypts || !has(disk, "chunkserver/" DAEMON_KEY_NAME)) &&
                     takes_files(on_disk);
    const char *dir = uses_disk ? on_disk : in_state;
    struct daily daily = {.dir = dir, .limits = limits, .needs_encryption = encrypts};
    remove_partial_files(dir);
    enum ctl_exit result =
        make_dir(dir) && follow_recovery(dir, recovery) && series_load(dir, PATTERN, &daily.old)
            ? save(ctl, dir, &daily)
            : ctl_fail(ctl, "%s: %s", dir, strerror(errno));
    /* Each new one replaces one of those that were made while the disk was away. */
    if (result == CTL_OK && uses_disk && !is_same_dir(on_disk, in_state) &&
        follow_recovery(in_state, recovery)) {
        remove_oldest(in_state);
    }
    series_release(&daily.old);
    free(on_disk);
    free(in_state);
    return result;
}

char *backup_newest_daily(const char *dir)
{
    struct series series = {0};
    char *path = ctl_join(dir, BACKUP_DAILY_DIR);
    bool has_any = series_load(path, PATTERN, &series) && series.count > 0;
    char *newest = has_any ? ctl_format("%s", series.paths[series.count - 1]) : NULL;
    series_release(&series);
    free(path);
    return newest;
}
