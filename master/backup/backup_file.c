#include "backup_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"

#define BACKUP_SUFFIX ".backup"

void backup_file_name(const struct backup_head *head, char ret_name[BACKUP_NAME_BYTES])
{
    char cluster[37], at[32];
    time_t seconds = (time_t)(head->made_ms / 1000);
    struct tm parts;
    uuid_format(head->cluster_id, cluster);
    gmtime_r(&seconds, &parts);
    strftime(at, sizeof(at), "%Y%m%dT%H%M%S", &parts);
    snprintf(ret_name, BACKUP_NAME_BYTES, "gfs-%.8s-%s.%03uZ" BACKUP_SUFFIX, cluster, at,
             (unsigned)(head->made_ms % 1000));
}

/* ---- out ----------------------------------------------------------------------------------- */

void backup_out_init(struct backup_out *out, const char *to)
{
    memset(out, 0, sizeof(*out));
    out->to = to;
    out->whole.fd = -1;
}

static bool begin(struct backup_out *out, const void *data, size_t len_bytes)
{
    struct backup_head head;
    char name[BACKUP_NAME_BYTES];
    if (len_bytes < BACKUP_HEAD_BYTES || backup_get_head(data, &head) != GFS_OK) {
        errno = EPROTO;
        return false;
    }
    backup_file_name(&head, name);
    return whole_file_begin(&out->whole, out->to, name);
}

static bool failed(struct backup_out *out)
{
    out->failed = true;
    out->error = errno;
    return false;
}

bool backup_out_add(struct backup_out *out, const void *data, size_t len_bytes)
{
    if (strcmp(out->to, "-") == 0) {
        out->whole.fd = STDOUT_FILENO;
        bool done = whole_file_write(&out->whole, data, len_bytes);
        out->whole.fd = -1;
        return done ? true : failed(out);
    }
    if (!out->begun && !begin(out, data, len_bytes)) {
        return failed(out);
    }
    out->begun = true;
    return whole_file_write(&out->whole, data, len_bytes) ? true : failed(out);
}

bool backup_out_end(struct backup_out *out)
{
    return out->whole.fd < 0 || whole_file_end(&out->whole) ? true : failed(out);
}

void backup_out_abandon(struct backup_out *out)
{
    whole_file_abandon(&out->whole);
}

/* ---- in ------------------------------------------------------------------------------------ */

static bool is_backup(const char *name)
{
    size_t len = strlen(name);
    return len > strlen(BACKUP_SUFFIX) &&
           strcmp(name + len - strlen(BACKUP_SUFFIX), BACKUP_SUFFIX) == 0;
}

/* Only the wall clock can compare backups of different clusters. */
static bool is_preferred(const struct backup_head *head, const struct backup_head *best)
{
    bool is_same_cluster = memcmp(head->cluster_id, best->cluster_id, GFS_UUID_BYTES) == 0;
    return is_same_cluster ? backup_is_newer(head, best) : head->made_ms > best->made_ms;
}

/* Compares the backups' heads, not names or file times, which copying changes. */
static bool newest(const char *folder, char *ret_name, size_t name_bytes)
{
    DIR *entries = opendir(folder);
    const char *entry;
    enum gfs_err err;
    struct backup_head best = {0};
    bool found = false;
    if (entries == NULL) {
        return false;
    }
    while ((err = dir_next(entries, &entry)) == GFS_OK && entry != NULL) {
        uint8_t bytes[BACKUP_HEAD_BYTES];
        struct backup_head head;
        char path[WHOLE_FILE_PATH_BYTES];
        if (!is_backup(entry)) {
            continue;
        }
        snprintf(path, sizeof(path), "%.4000s/%s", folder, entry);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        bool whole = fd >= 0 && read(fd, bytes, sizeof(bytes)) == (ssize_t)sizeof(bytes) &&
                     backup_get_head(bytes, &head) == GFS_OK;
        if (fd >= 0) {
            close(fd);
        }
        if (whole && (!found || is_preferred(&head, &best))) {
            best = head;
            found = true;
            snprintf(ret_name, name_bytes, "%s", path);
        }
    }
    int why = err != GFS_OK ? errno : ENODATA;
    closedir(entries);
    errno = why;
    return err == GFS_OK && found;
}

int backup_file_open(const char *from, char *ret_name, size_t name_bytes)
{
    struct stat stat_of;
    snprintf(ret_name, name_bytes, "%s", strcmp(from, "-") == 0 ? "standard input" : from);
    if (strcmp(from, "-") == 0) {
        return dup(STDIN_FILENO);
    }
    if (stat(from, &stat_of) != 0 ||
        (S_ISDIR(stat_of.st_mode) && !newest(from, ret_name, name_bytes))) {
        return -1;
    }
    return open(ret_name, O_RDONLY | O_CLOEXEC);
}
