#include "mounts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "common/base/base.h"

static bool to_entry(const struct mountinfo *line, struct mounts_entry *ret_entry)
{
    if (strcmp(line->type, "fuse." MOUNTS_SUBTYPE) != 0 ||
        strncmp(line->source, "gfs://", strlen("gfs://")) != 0) {
        return false;
    }
    const char *source = line->source, *root = line->root;
    bool needs_no_slash = root[1] == '\0' || source[strlen(source) - 1] == '/';
    return snprintf(ret_entry->point, PATH_MAX, "%s", line->point) < PATH_MAX &&
           snprintf(ret_entry->url, sizeof(ret_entry->url), "%s%s", source,
                    needs_no_slash ? root + 1 : root) < MOUNTS_URL_BYTES;
}

bool mounts_is_within(const char *path, const char *dir)
{
    size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);
    return strncmp(path, dir, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

/* With path NULL, finds any mount of a cluster, on `device` unless that is NULL too. */
static bool search(const char *path, const char *device, struct mounts_entry *ret_entry)
{
    FILE *table = fopen("/proc/self/mountinfo", "re");
    if (table == NULL) {
        return false;
    }
    char *text = NULL;
    size_t text_bytes = 0, longest = 0;
    bool found = false;
    while (getline(&text, &text_bytes, table) > 0) {
        struct mountinfo line;
        if (!mountinfo_parse(text, &line) || (device != NULL && strcmp(line.device, device) != 0)) {
            continue;
        }
        if (path == NULL) {
            found = found || to_entry(&line, ret_entry);
        } else if (mounts_is_within(path, line.point) && strlen(line.point) >= longest) {
            /* Of several mounts on one point, the last covers the others. */
            longest = strlen(line.point);
            found = to_entry(&line, ret_entry);
        }
    }
    free(text);
    fclose(table);
    return found;
}

bool mounts_find(const char *path, struct mounts_entry *ret_entry)
{
    return search(path, NULL, ret_entry);
}

bool mounts_exist(void)
{
    struct mounts_entry entry;
    return search(NULL, NULL, &entry);
}

bool mounts_find_device(dev_t number, struct mounts_entry *ret_entry)
{
    char device[32];
    snprintf(device, sizeof(device), "%u:%u", major(number), minor(number));
    return search(NULL, device, ret_entry);
}

bool mounts_find_at(const char *point, struct mounts_entry *ret_entry)
{
    return mounts_find(point, ret_entry) && strcmp(ret_entry->point, point) == 0;
}

/* A comma between double quotes, as in an SELinux context, separates nothing. */
char *mounts_next_option(char **inout_list, char **ret_value)
{
    char *option = *inout_list;
    if (option == NULL) {
        return NULL;
    }
    char *at = option;
    for (; *at != '\0' && *at != ','; at++) {
        char *closing = *at == '"' ? strchr(at + 1, '"') : NULL;
        at = closing != NULL ? closing : at;
    }
    *inout_list = *at != '\0' ? at + 1 : NULL;
    *at = '\0';
    *ret_value = option;
    return strsep(ret_value, "=");
}

/* mount(8) withholds `suid` and `dev` from its helpers, but passes `suid=on`. */
bool mounts_is_on(const char *value)
{
    return value == NULL || strcmp(value, "on") == 0 || strcmp(value, "1") == 0 ||
           strcmp(value, "yes") == 0 || strcmp(value, "true") == 0;
}
