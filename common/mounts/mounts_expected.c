/* Mount points that /etc/fstab and the mount units of systemd name. Layer 2. */
#include <ctype.h>
#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "mounts.h"

#define FSTAB        "/etc/fstab"
#define KERNEL_TABLE "/proc/self/mounts"

enum listing { TABLE_UNREADABLE, NOT_LISTED, LISTED };

static enum listing look_up(const char *table_path, const char *point)
{
    FILE *table = setmntent(table_path, "re");
    if (table == NULL) {
        return TABLE_UNREADABLE;
    }
    struct mntent entry;
    char line[2 * PATH_MAX];
    size_t len = strlen(point);
    bool found = false;
    while (!found && getmntent_r(table, &entry, line, sizeof(line)) != NULL) {
        found = strncmp(entry.mnt_dir, point, len) == 0 &&
                entry.mnt_dir[len + strspn(entry.mnt_dir + len, "/")] == '\0';
    }
    endmntent(table);
    return found ? LISTED : NOT_LISTED;
}

/* As systemd-escape --path --suffix=mount. False: the name would be too long for a unit. */
static bool unit_name(const char *point, char ret_name[NAME_MAX + 1])
{
    size_t used = 0;
    for (const char *at = point + 1; *at != '\0'; at++) {
        unsigned char c = (unsigned char)*at;
        if (used + strlen("\\x00.mount") > NAME_MAX) {
            return false;
        }
        if (c == '/') {
            ret_name[used++] = '-';
        } else if ((isascii(c) && isalnum(c)) || c == '_' || c == ':' || (c == '.' && used > 0)) {
            ret_name[used++] = (char)c;
        } else {
            used += (size_t)snprintf(ret_name + used, sizeof("\\x00"), "\\x%02x", c);
        }
    }
    memcpy(ret_name + used, ".mount", sizeof(".mount"));
    return true;
}

/* A masked unit is a link to /dev/null, and does not count. */
static bool has_unit(const char *point)
{
    static const char *const DIRS[] = {"/etc/systemd/system", "/run/systemd/system"};
    char name[NAME_MAX + 1], path[PATH_MAX];
    struct stat info;
    if (!unit_name(point, name)) {
        return false;
    }
    for (size_t i = 0; i < sizeof(DIRS) / sizeof(DIRS[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", DIRS[i], name);
        if (stat(path, &info) == 0 && S_ISREG(info.st_mode)) {
            return true;
        }
    }
    return false;
}

/* As realpath, for a path whose last components need not exist. */
static bool resolve(const char *path, char ret_path[PATH_MAX])
{
    char head[PATH_MAX];
    size_t len = strlen(path);
    if (len >= sizeof(head)) {
        return false;
    }
    memcpy(head, path, len + 1);
    while (realpath(len > 0 ? head : path[0] == '/' ? "/" : ".", ret_path) == NULL) {
        if (errno != ENOENT || len == 0) {
            return false;
        }
        const char *slash = strrchr(head, '/');
        len = slash != NULL ? (size_t)(slash - head) : 0;
        head[len] = '\0';
    }
    const char *rest = path + len + strspn(path + len, "/");
    size_t used = strcmp(ret_path, "/") == 0 ? 0 : strlen(ret_path);
    return rest[0] == '\0' ||
           (size_t)snprintf(ret_path + used, PATH_MAX - used, "/%s", rest) < PATH_MAX - used;
}

bool mounts_is_missing(const char *path, char ret_why[MOUNTS_WHY_BYTES])
{
    char point[PATH_MAX];
    if (!resolve(path, point)) {
        return false;
    }
    /* Upwards, until the file system that the path is on now. */
    while (point[0] != '\0' && look_up(KERNEL_TABLE, point) == NOT_LISTED) {
        bool in_fstab = look_up(FSTAB, point) == LISTED;
        if (in_fstab || has_unit(point)) {
            (void)snprintf(ret_why, MOUNTS_WHY_BYTES,
                           "%.120s is not mounted, although %s names it: mount it and start again; "
                           "nothing was created",
                           point, in_fstab ? FSTAB : "a systemd mount unit");
            return true;
        }
        *strrchr(point, '/') = '\0';
    }
    return false;
}
