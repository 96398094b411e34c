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

static bool read_choice(DIR *entries, const char *entry, struct backup_choice *ret_choice)
{
    uint8_t bytes[BACKUP_HEAD_BYTES];
    struct stat info;
    int fd = openat(dirfd(entries), entry, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool whole = fstat(fd, &info) == 0 &&
                 read(fd, bytes, sizeof(bytes)) == (ssize_t)sizeof(bytes) &&
                 backup_get_head(bytes, &ret_choice->head) == GFS_OK;
    close(fd);
    if (whole) {
        ret_choice->size_bytes = (uint64_t)info.st_size;
        ret_choice->backups = 1;
        snprintf(ret_choice->entry, sizeof(ret_choice->entry), "%s", entry);
    }
    return whole;
}

/* Compares the backups' heads, not names or file times, which copying changes. */
static void add_choice(struct backup_choices *choices, const struct backup_choice *choice)
{
    for (size_t i = 0; i < choices->count; i++) {
        struct backup_choice *best = &choices->of[i];
        if (memcmp(choice->head.cluster_id, best->head.cluster_id, GFS_UUID_BYTES) == 0) {
            uint32_t backups = best->backups + 1;
            if (backup_is_newer(&choice->head, &best->head)) {
                *best = *choice;
            }
            best->backups = backups;
            return;
        }
    }
    if (choices->count == BACKUP_CHOICES_MAX) {
        choices->has_more = true;
        return;
    }
    choices->of[choices->count++] = *choice;
}

/* False: errno. */
static bool find_choices(const char *folder, struct backup_choices *ret_choices)
{
    DIR *entries = opendir(folder);
    const char *entry;
    enum gfs_err err;
    if (entries == NULL) {
        return false;
    }
    while ((err = dir_next(entries, &entry)) == GFS_OK && entry != NULL) {
        struct backup_choice choice;
        if (is_backup(entry) && read_choice(entries, entry, &choice)) {
            add_choice(ret_choices, &choice);
        }
    }
    int why = errno;
    closedir(entries);
    errno = why;
    return err == GFS_OK;
}

int backup_file_open(const char *from, struct backup_choices *ret_choices, char *ret_name,
                     size_t name_bytes)
{
    struct stat stat_of;
    *ret_choices = (struct backup_choices){0};
    snprintf(ret_name, name_bytes, "%s", strcmp(from, "-") == 0 ? "standard input" : from);
    if (strcmp(from, "-") == 0) {
        return dup(STDIN_FILENO);
    }
    if (stat(from, &stat_of) != 0) {
        return -1;
    }
    if (S_ISDIR(stat_of.st_mode)) {
        if (!find_choices(from, ret_choices)) {
            return -1;
        }
        if (ret_choices->count != 1) {
            errno = ret_choices->count == 0 ? ENODATA : ENOTUNIQ;
            return -1;
        }
        snprintf(ret_name, name_bytes, "%s/%s", from, ret_choices->of[0].entry);
    }
    return open(ret_name, O_RDONLY | O_CLOEXEC);
}
