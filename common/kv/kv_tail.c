#include "kv_tail.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "kv_log.h"

#define NAME_BYTES 64u
#define NO_LOG     UINT64_MAX

/* One pass over a database. The first only judges, so that damage leaves every file as it is. */
struct pass {
    const char *dir;
    bool cuts;
    bool keeps_copy; /* of what it cuts off */
    bool found_torn;
    char torn_name[NAME_BYTES]; /* an earlier log that has lost more than a marker; empty: none */
    size_t torn_at;
    char *text;
    size_t text_bytes;
};

struct file {
    char path[WHOLE_FILE_PATH_BYTES];
    uint8_t *data;
    size_t len_bytes;
    struct kv_log log;
};

static enum gfs_err failed(const struct pass *pass, const char *path)
{
    int number = errno;
    enum gfs_err err = number == ENOENT ? GFS_ERR_NOT_FOUND : errno_to_err(number);
    snprintf(pass->text, pass->text_bytes, "%s: %s", path, strerror(number));
    return err == GFS_ERR_LOCAL ? GFS_ERR_IO : err;
}

static enum gfs_err damaged(const struct pass *pass, const char *name, size_t offset)
{
    snprintf(pass->text, pass->text_bytes, "%s is damaged at byte %zu, in acknowledged data", name,
             offset);
    return GFS_ERR_CORRUPT;
}

/* False: see errno. */
static bool read_all(int fd, struct file *file)
{
    struct stat info;
    if (fstat(fd, &info) != 0 || (file->data = malloc((size_t)info.st_size + 1)) == NULL) {
        return false;
    }
    while (file->len_bytes < (size_t)info.st_size) {
        ssize_t got =
            read(fd, file->data + file->len_bytes, (size_t)info.st_size - file->len_bytes);
        if (got == 0 || (got < 0 && errno != EINTR)) {
            errno = got == 0 ? EIO : errno;
            return false;
        }
        file->len_bytes += got > 0 ? (size_t)got : 0;
    }
    file->data[file->len_bytes] = '\0';
    return true;
}

/* The caller frees ret_file->data, also after a failure. */
static enum gfs_err load(const struct pass *pass, const char *name, struct file *ret_file)
{
    *ret_file = (struct file){.data = NULL};
    snprintf(ret_file->path, sizeof(ret_file->path), "%s/%s", pass->dir, name);
    int fd = open(ret_file->path, O_RDONLY | O_CLOEXEC);
    enum gfs_err err = fd >= 0 && read_all(fd, ret_file) ? GFS_OK : failed(pass, ret_file->path);
    if (fd >= 0) {
        close(fd);
    }
    if (err == GFS_OK) {
        struct kv_log log;
        kv_log_scan(ret_file->data, ret_file->len_bytes, &log);
        ret_file->log = log;
    }
    return err;
}

static enum gfs_err cut_at(const struct pass *pass, const struct file *file, size_t offset)
{
    int fd = open(file->path, O_WRONLY | O_CLOEXEC);
    bool done = fd >= 0 && ftruncate(fd, (off_t)offset) == 0 && fsync(fd) == 0;
    enum gfs_err err = done ? GFS_OK : failed(pass, file->path);
    if (fd >= 0) {
        close(fd);
    }
    return err;
}

static enum gfs_err drop_tail(struct pass *pass, const struct file *file)
{
    size_t offset = file->log.valid_bytes;
    pass->found_torn = true;
    if (!pass->cuts) {
        return GFS_OK;
    }
    /* The copy is for whoever investigates; a full disk must not prevent the start. */
    char copy[WHOLE_FILE_PATH_BYTES];
    snprintf(copy, sizeof(copy), "%s/TORN", pass->dir);
    bool kept = pass->keeps_copy &&
                whole_file_replace(copy, 0600, file->data + offset, file->len_bytes - offset);
    log_event(LOG_WARN, "torn_tail_dropped",
              "file=\"%s\" offset=%zu bytes=%zu copy=\"%s\" hint=\"a crash interrupted the last "
              "write before it was acknowledged\"",
              file->path, offset, file->len_bytes - offset, kept ? copy : "");
    return cut_at(pass, file, offset);
}

/* The lowest number of a log that is at least `least`; NO_LOG if there is none. */
static enum gfs_err find_log(const struct pass *pass, uint64_t least, uint64_t *ret_number)
{
    DIR *dir = opendir(pass->dir);
    if (dir == NULL) {
        return failed(pass, pass->dir);
    }
    const char *name;
    uint64_t lowest = NO_LOG;
    enum gfs_err err;
    while ((err = dir_next(dir, &name)) == GFS_OK && name != NULL) {
        char *end;
        uint64_t number = strtoull(name, &end, 10);
        if (end != name && strcmp(end, ".log") == 0 && number >= least && number < lowest) {
            lowest = number;
        }
    }
    err = err == GFS_OK ? GFS_OK : failed(pass, pass->dir);
    closedir(dir);
    *ret_number = lowest;
    return err;
}

/* LevelDB deletes a log only after a manifest record that no longer needs it is durable. So a bad
 * last record is torn only if the log that the record before it needs is still there. */
static enum gfs_err check_manifest(struct pass *pass, const char *name, uint64_t *ret_first_log)
{
    struct file file;
    uint64_t first = 0;
    uint64_t found = NO_LOG;
    enum gfs_err err = load(pass, name, &file);
    bool names_log = err == GFS_OK && kv_log_oldest_needed(&file.log, &first);
    if (err == GFS_OK && file.log.valid_bytes < file.len_bytes) {
        err = find_log(pass, first, &found);
        if (err == GFS_OK) {
            bool is_torn = file.log.later_records == 0 && names_log && found == first;
            err = is_torn ? drop_tail(pass, &file) : damaged(pass, name, file.log.valid_bytes);
        }
    }
    free(file.data);
    *ret_first_log = first;
    return err;
}

typedef enum gfs_err log_fn(struct pass *pass, const char *name, const struct file *file);

/* An unsynced marker can be torn although a later write has reached the disk: the one write that
 * was under way, or those of a newer log. */
static enum gfs_err check_log(struct pass *pass, const char *name, const struct file *file)
{
    const struct kv_log *log = &file->log;
    if (pass->torn_name[0] != '\0' && log->valid_bytes > 0) {
        return damaged(pass, pass->torn_name, pass->torn_at);
    }
    if (log->later_records > (log->bad_is_marker ? 1 : 0)) {
        return damaged(pass, name, log->valid_bytes);
    }
    if (log->valid_bytes == file->len_bytes) {
        return GFS_OK;
    }
    /* Earlier releases take the zeros for a torn write. */
    if (log->valid_bytes == log->used_bytes) {
        pass->found_torn = true;
        return pass->cuts ? cut_at(pass, file, log->valid_bytes) : GFS_OK;
    }
    if (!log->bad_is_marker || log->later_records > 0) {
        snprintf(pass->torn_name, sizeof(pass->torn_name), "%s", name);
        pass->torn_at = log->valid_bytes;
    }
    return drop_tail(pass, file);
}

static enum gfs_err cut_provisional(struct pass *pass, const char *name, const struct file *file)
{
    size_t offset = kv_log_first_provisional(file->data, file->len_bytes);
    return offset < file->len_bytes ? cut_at(pass, file, offset) : GFS_OK;
}

/* Empties the logs behind the first bad record. The caller cuts that record's own log last: until
 * then it tells the next start that those logs are invalid. */
static enum gfs_err cut_behind_hole(struct pass *pass, const char *name, const struct file *file)
{
    if (pass->torn_name[0] != '\0') {
        return cut_at(pass, file, 0);
    }
    if (file->log.valid_bytes < file->len_bytes) {
        snprintf(pass->torn_name, sizeof(pass->torn_name), "%s", name);
        pass->torn_at = file->log.valid_bytes;
    }
    return GFS_OK;
}

/* In order, from the log `number` on, until one fails. */
static enum gfs_err visit_logs(struct pass *pass, uint64_t number, log_fn *visit)
{
    enum gfs_err err = GFS_OK;
    pass->torn_name[0] = '\0';
    while (err == GFS_OK && (err = find_log(pass, number, &number)) == GFS_OK && number != NO_LOG) {
        char name[NAME_BYTES];
        struct file file;
        snprintf(name, sizeof(name), "%06" PRIu64 ".log", number++);
        err = load(pass, name, &file);
        if (err == GFS_OK) {
            err = visit(pass, name, &file);
        }
        free(file.data);
    }
    return err;
}

/* Checks the manifest, then visits the logs from the first one that it needs. */
static enum gfs_err run(struct pass *pass, log_fn *visit)
{
    struct file current;
    uint64_t first_log = 0;
    enum gfs_err err = load(pass, "CURRENT", &current);
    if (err == GFS_OK) {
        char *manifest = (char *)current.data;
        manifest[strcspn(manifest, "\n")] = '\0';
        bool is_name = strncmp(manifest, "MANIFEST-", 9) == 0 && strchr(manifest, '/') == NULL;
        err = is_name ? check_manifest(pass, manifest, &first_log) : GFS_ERR_NOT_FOUND;
    }
    free(current.data);
    if (err == GFS_ERR_NOT_FOUND) {
        return GFS_OK; /* kv_open judges what is missing */
    }
    return err == GFS_OK ? visit_logs(pass, first_log, visit) : err;
}

enum gfs_err kv_check_tail(const char *path, char *ret_text, size_t text_bytes)
{
    struct pass pass = {.dir = path, .keeps_copy = true, .text_bytes = text_bytes};
    pass.text = ret_text;
    enum gfs_err err = run(&pass, check_log);
    if (err == GFS_OK && pass.found_torn) {
        pass.cuts = true;
        err = run(&pass, check_log);
    }
    if (err == GFS_OK) {
        ret_text[0] = '\0';
    }
    return err;
}

enum gfs_err kv_drop_provisional(const char *path)
{
    char text[WHOLE_FILE_PATH_BYTES];
    struct pass pass = {.dir = path, .cuts = true, .text = text, .text_bytes = sizeof(text)};
    enum gfs_err err = run(&pass, cut_provisional);
    return err == GFS_ERR_CORRUPT ? GFS_OK : err;
}

enum gfs_err kv_keep_intact_prefix(const char *path)
{
    char text[WHOLE_FILE_PATH_BYTES];
    struct pass pass = {.dir = path, .cuts = true, .text = text, .text_bytes = sizeof(text)};
    enum gfs_err err = run(&pass, cut_behind_hole);
    if (err != GFS_OK || pass.torn_name[0] == '\0') {
        return err == GFS_ERR_CORRUPT ? GFS_OK : err;
    }
    struct file file = {.data = NULL};
    snprintf(file.path, sizeof(file.path), "%s/%s", path, pass.torn_name);
    log_event(LOG_WARN, "log_suffix_dropped",
              "file=\"%s\" offset=%zu hint=\"a crash left this log incomplete; its later writes "
              "are replayed, and no data is lost\"",
              file.path, pass.torn_at);
    return cut_at(&pass, &file, pass.torn_at);
}
