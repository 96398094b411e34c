/*
 * Each backup runs in a process of its own, so a long archive does not hold up the metadata backup.
 * A file has the time of the last success. A backup is due when the clock is an interval away from
 * that in either direction, so a clock that was ahead does not stop the backups.
 */
#include "service.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/archive/archive.h"
#include "client/lib/admin/admin.h"
#include "common/base/base.h"
#include "common/enrolment/enrolment.h"
#include "common/process/process.h"
#include "history.h"
#include "metadata.h"

#define ADMIN_FILE     "/credentials/admin/credential"
#define CONFIG         "backup.conf"
#define LOCK           "backup.lock"
#define ARCHIVE_LAST   "archive.last"
#define DAY_MS         UINT64_C(86400000)
#define FIRST_DELAY_S  600 /* the other machines of a new cluster have joined by then */
#define OVERDUE_MIN_S  10
#define RETRY_MIN_S    60
#define RETRY_MAX_S    14400
#define KEEP_BYTES     24
#define KEEP_DEFAULT   7
#define COPIES_DEFAULT 7U

static const enum ctl_option SCHEDULED[] = {CTL_OPTION_PASSPHRASE_FILE, CTL_OPTION_KEEP,
                                            CTL_OPTION_BWLIMIT, CTL_OPTION_INCREMENTAL,
                                            CTL_OPTION_UNENCRYPTED};
#define SCHEDULED_COUNT (sizeof SCHEDULED / sizeof *SCHEDULED)

struct service {
    struct ctl ctl;
    char state[PATH_MAX];
    const char *disk;
    uint64_t interval_ms;
    struct metadata_limits limits;
    char archive[CONFIG_LINE_BYTES];                 /* "": not scheduled */
    char values[SCHEDULED_COUNT][CONFIG_LINE_BYTES]; /* of ctl, from the schedule */
};

struct job {
    const char *last; /* the name of the file with its time */
    enum ctl_exit (*run)(struct service *service);
    pid_t pid;
    int64_t began_s, retry_s;
    uint64_t next_try_ms;
};

static enum ctl_exit find_state(const struct ctl *ctl, const char *credential,
                                char ret_state[PATH_MAX])
{
    char *end = realpath(credential, ret_state) != NULL ? strstr(ret_state, ADMIN_FILE) : NULL;
    if (end == NULL || strcmp(end, ADMIN_FILE) != 0) {
        return ctl_fail(ctl, "daily backups run on a master's machine from gfsctl init or join; "
                             "there, pass --credential /var/lib/gfs/machine" ADMIN_FILE);
    }
    *end = '\0';
    return CTL_OK;
}

static FILE *open_state(const struct service *service, const char *name, const char *mode)
{
    char *path = ctl_join(service->state, name);
    FILE *file = fopen(path, mode);
    free(path);
    return file;
}

static bool write_state(const struct service *service, const char *name, char *take_text)
{
    char *path = ctl_join(service->state, name);
    bool is_done = whole_file_replace(path, 0600, take_text, strlen(take_text));
    if (!is_done) {
        ctl_fail(&service->ctl, "cannot write %s: %s", path, strerror(errno));
    }
    free(path);
    free(take_text);
    return is_done;
}

static bool write_time(const struct service *service, const char *name, int64_t time_s)
{
    return write_state(service, name, ctl_format("%" PRId64 "\n", time_s));
}

/* ---- the configuration ---- */
static bool take_limit(struct service *service, const char *name, const char *value)
{
    const struct ctl *ctl = &service->ctl;
    if (strcmp(name, "interval") == 0) {
        return number_duration(ctl, name, value, 0, 1000, 365 * DAY_MS, &service->interval_ms) ==
               CTL_OK;
    }
    if (strcmp(name, "keep") == 0) {
        return number_count(ctl, name, value, 0, UINT16_MAX, &service->limits.keep) == CTL_OK;
    }
    return strcmp(name, "space") == 0 &&
           number_size(ctl, name, value, INT64_MAX, &service->limits.space_bytes) == CTL_OK;
}

static bool take_archive_option(struct service *service, const char *name, const char *value)
{
    for (size_t i = 0; i < SCHEDULED_COUNT; i++) {
        if (strcmp(name, args_options[SCHEDULED[i]].name) == 0) {
            service->ctl.options[SCHEDULED[i]] = strcmp(value, "no") != 0;
            COPY_TEXT(service->values[i], value);
            service->ctl.values[SCHEDULED[i]] = service->values[i];
            return true;
        }
    }
    if (strcmp(name, "dir") != 0) {
        return false;
    }
    COPY_TEXT(service->archive, value);
    return true;
}

/* A typing error must not stop the backups. */
static void load(struct service *service, const char *name,
                 bool (*take)(struct service *service, const char *name, const char *value))
{
    struct config_file file = {.stream = open_state(service, name, "re")};
    if (file.stream == NULL) {
        return;
    }
    char value[CONFIG_LINE_BYTES];
    enum config_line line = CONFIG_LINE_OTHER;
    while (line != CONFIG_LINE_UNREADABLE && (line = config_file_next(&file)) != CONFIG_LINE_END) {
        if (line != CONFIG_LINE_SETTING || !config_file_unquote(file.value, value) ||
            !take(service, file.name, value)) {
            ctl_fail(&service->ctl, "warning: %s/%s:%u is invalid, and ignored", service->state,
                     name, file.line_number);
        }
    }
    (void)fclose(file.stream);
}

/* ---- the jobs ---- */
/* A backup is overdue just when a machine returns from an old image. The first call waits until the
 * chunkservers could have revealed that, and the master then refuses the backup. */
static enum ctl_exit run_metadata(struct service *service)
{
    uint64_t recovery = 0;
    if (ctl_report(&service->ctl, status_recovery(service->ctl.fs, &recovery)) != CTL_OK) {
        return CTL_FAILED;
    }
    return metadata_save_daily(&service->ctl, service->state, service->disk, service->limits,
                               recovery);
}

/* Only this machine has the schedule, so the masters must know when to miss it. */
static enum ctl_exit run_scheduled(const struct service *service, const char *dir)
{
    uint64_t began_ms = progress_now_ms();
    enum ctl_exit result = history_run(&service->ctl, dir);
    if (result == CTL_OK) {
        uint64_t period_ms = service->interval_ms + progress_now_ms() - began_ms;
        (void)status_record_schedule(service->ctl.fs, 2 * period_ms / 1000 + OVERDUE_MIN_S);
    }
    return result;
}

static enum ctl_exit update_archive(struct service *service)
{
    load(service, BACKUP_ARCHIVE_CONFIG, take_archive_option);
    if (service->archive[0] == '\0') {
        return ctl_fail(&service->ctl, BACKUP_ARCHIVE_CONFIG " names no dir");
    }
    char *current = ctl_join(service->archive, ARCHIVE_CURRENT);
    enum ctl_exit result =
        access(current, F_OK) == 0
            ? run_scheduled(service, service->archive)
            : ctl_fail(&service->ctl, "%s: %s; is its disk mounted?", current, strerror(errno));
    free(current);
    return result;
}

static enum ctl_exit run_archive(struct service *service)
{
    enum ctl_exit result = update_archive(service);
    if (result != CTL_OK && !interrupt_pending()) {
        (void)ctl_report(&service->ctl,
                         status_record_backup(service->ctl.fs,
                                              GFS__BACKUP_KIND__BACKUP_FAILED_ARCHIVE, ""));
    }
    return result;
}

static enum ctl_exit run_job(struct service *service, const struct job *job)
{
    struct ctl *ctl = &service->ctl;
    char masters[AUTH_MASTERS_BYTES];
    ctl->is_silent = false;
    load(service, CONFIG, take_limit);                 /* again, for its warnings */
    if (enrolment_masters(ctl->credential, masters)) { /* whatever the environment says */
        ctl->master = masters;
    }
    enum ctl_exit result = connect_open(ctl);
    result = result == CTL_OK ? job->run(service) : result;
    gfs_disconnect(ctl->fs);
    ctl->master = NULL;
    (void)fflush(stdout);
    return result == CTL_OK && write_time(service, job->last, job->began_s) ? CTL_OK : CTL_FAILED;
}

static bool is_due(const struct service *service, const struct job *job, int64_t now_s)
{
    int64_t interval_s = (int64_t)(service->interval_ms / 1000);
    char text[32] = "";
    FILE *file = open_state(service, job->last, "re");
    if (file == NULL) {
        (void)write_time(service, job->last, now_s - interval_s + MIN(interval_s, FIRST_DELAY_S));
        return false;
    }
    int64_t last_s = fgets(text, sizeof text, file) != NULL ? strtoll(text, NULL, 10) : 0;
    (void)fclose(file);
    return last_s <= now_s - interval_s || last_s > now_s + interval_s;
}

static void tend(struct service *service, struct job *job, bool is_wanted)
{
    int status = 0;
    if (job->pid > 0 && waitpid(job->pid, &status, WNOHANG) != 0) {
        int64_t longest_s = MIN(RETRY_MAX_S, (int64_t)(service->interval_ms / 1000));
        job->pid = 0;
        job->retry_s = status == 0 ? 0 : MIN(MAX(2 * job->retry_s, RETRY_MIN_S), longest_s);
        job->next_try_ms = progress_now_ms() + (uint64_t)job->retry_s * 1000;
    }
    if (job->pid > 0 || !is_wanted || progress_now_ms() < job->next_try_ms ||
        !is_due(service, job, time(NULL))) {
        return;
    }
    pid_t parent = getpid();
    job->began_s = time(NULL);
    job->pid = fork();
    if (job->pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(getppid() == parent ? (int)run_job(service, job) : CTL_FAILED);
    }
}

static bool is_scheduled(const struct service *service)
{
    char *path = ctl_join(service->state, BACKUP_ARCHIVE_CONFIG);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

enum ctl_exit backup_service_run(struct ctl *ctl, const char *disk)
{
    struct service service = {.ctl = *ctl, .disk = disk};
    struct job metadata = {.last = "backup.last", .run = run_metadata};
    struct job archive = {.last = ARCHIVE_LAST, .run = run_archive};
    if (find_state(ctl, ctl->credential != NULL ? ctl->credential : "", service.state) != CTL_OK) {
        return CTL_FAILED;
    }
    umask(077);
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, exit statuses are lost */
    service.ctl.shows_progress = false;
    service.ctl.is_silent = true; /* the jobs report, or the log would get a line a second */
    for (FILE *lock = NULL;; sleep(1)) {
        lock = lock != NULL ? lock : open_state(&service, LOCK, "ae"); /* the disk may be full */
        if (lock == NULL || flock(fileno(lock), LOCK_EX) != 0) {
            continue;
        }
        service.interval_ms = DAY_MS;
        service.limits = (struct metadata_limits){.keep = KEEP_DEFAULT};
        load(&service, CONFIG, take_limit);
        tend(&service, &metadata, service.limits.keep > 0);
        tend(&service, &archive, is_scheduled(&service));
    }
}

/* ---- scheduling the archive ---- */
static bool is_running(const struct service *service)
{
    FILE *lock = open_state(service, LOCK, "re");
    bool is_held = lock != NULL && flock(fileno(lock), LOCK_SH | LOCK_NB) != 0;
    if (lock != NULL) {
        (void)fclose(lock);
    }
    return is_held;
}

static bool add_line(char **inout_text, const char *name, const char *value)
{
    char *longer = ctl_format("%s%s = \"%s\"\n", *inout_text, name, value);
    free(*inout_text);
    *inout_text = longer;
    return strpbrk(value, "\"\r\n") == NULL;
}

static enum ctl_exit save_schedule(const struct service *service, const char *dir)
{
    const struct ctl *ctl = &service->ctl;
    char path[PATH_MAX];
    char *text = ctl_format("# Written by gfsctl backup --archive --daily.\n");
    bool is_valid = realpath(dir, path) != NULL && add_line(&text, "dir", path);
    for (size_t i = 0; is_valid && i < SCHEDULED_COUNT; i++) {
        const char *value = ctl->values[SCHEDULED[i]];
        is_valid = !ctl_has(ctl, SCHEDULED[i]) ||
                   add_line(&text, args_options[SCHEDULED[i]].name, value != NULL ? value : "yes");
    }
    if (!is_valid) {
        free(text);
        return ctl_fail(ctl, "a scheduled path must not contain double quotes or line breaks");
    }
    return write_state(service, BACKUP_ARCHIVE_CONFIG, text) ? CTL_OK : CTL_FAILED;
}

static bool is_scheduled_dir(const struct service *service, const char *dir)
{
    char path[PATH_MAX];
    return realpath(dir, path) != NULL && strcmp(path, service->archive) == 0;
}

/* An option that is not named stays as it was scheduled for this directory, and the default of
 * --keep deletes none of the copies that are there. `before` and `keep` hold the values. */
static void complete_options(struct ctl *ctl, const struct service *before, const char *dir,
                             char keep[KEEP_BYTES])
{
    for (size_t i = 0; i < SCHEDULED_COUNT && is_scheduled_dir(before, dir); i++) {
        if (!ctl_has(ctl, SCHEDULED[i])) {
            ctl->options[SCHEDULED[i]] = before->ctl.options[SCHEDULED[i]];
            ctl->values[SCHEDULED[i]] = before->ctl.values[SCHEDULED[i]];
        }
    }
    if (!ctl_has(ctl, CTL_OPTION_KEEP)) {
        size_t count = history_count(dir);
        snprintf(keep, KEEP_BYTES, "%zu", MAX(count, COPIES_DEFAULT));
        ctl->options[CTL_OPTION_KEEP] = true;
        ctl->values[CTL_OPTION_KEEP] = keep;
    }
}

static void warn_of_shared_disk(const struct service *service, const char *dir)
{
    struct stat own, state;
    if (stat(dir, &own) == 0 && stat(service->state, &state) == 0 && own.st_dev == state.st_dev) {
        ctl_fail(&service->ctl,
                 "warning: %s is on the same file system as this machine's master; give it a disk "
                 "of its own",
                 dir);
    }
}

enum ctl_exit backup_service_schedule(const struct ctl *ctl, const char *dir)
{
    struct service service = {.ctl = *ctl, .interval_ms = DAY_MS};
    char masters[AUTH_PATH_BYTES], credential[AUTH_PATH_BYTES], passphrase[PATH_MAX];
    const char *given = ctl->values[CTL_OPTION_PASSPHRASE_FILE];
    struct stat st;
    if (connect_describe(ctl, masters, credential) != CTL_OK ||
        find_state(ctl, credential, service.state) != CTL_OK) {
        return CTL_FAILED;
    }
    if (given != NULL && (strcmp(given, "-") == 0 || realpath(given, passphrase) == NULL ||
                          stat(passphrase, &st) != 0 || !S_ISREG(st.st_mode))) {
        return ctl_fail(ctl, "--passphrase-file: name a regular file, which each run reads again");
    }
    service.ctl.values[CTL_OPTION_PASSPHRASE_FILE] = given != NULL ? passphrase : NULL;
    load(&service, CONFIG, take_limit);
    struct service before = service;
    char keep[KEEP_BYTES];
    load(&before, BACKUP_ARCHIVE_CONFIG, take_archive_option);
    complete_options(&service.ctl, &before, dir, keep);
    int64_t began_s = time(NULL);
    if (run_scheduled(&service, dir) != CTL_OK || !write_time(&service, ARCHIVE_LAST, began_s) ||
        save_schedule(&service, dir) != CTL_OK) {
        return ctl_fail(ctl, "the schedule is unchanged; repeat the command when that is solved");
    }
    if (before.archive[0] != '\0' && !is_scheduled_dir(&before, dir)) {
        ctl_fail(ctl, "note: this machine no longer updates %s", OUT_SAFE(before.archive));
    }
    warn_of_shared_disk(&service, dir);
    if (!is_running(&service)) {
        return ctl_fail(ctl, "the archive is scheduled, but this machine's backup service does not "
                             "run; start it with gfsctl join --install");
    }
    if (!ctl->json) {
        printf("This machine updates %s/" ARCHIVE_CURRENT " every day.\n", OUT_SAFE(dir));
    }
    return CTL_OK;
}
