#include "cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mountinfo.h"

uint64_t cgroup_lower(uint64_t a, uint64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

static bool has_name(const char *list, const char *name)
{
    for (const char *at = list; *at != '\0'; at += strspn(at, ",")) {
        size_t len = strcspn(at, ",");
        if (len == strlen(name) && strncmp(at, name, len) == 0) {
            return true;
        }
        at += len;
    }
    return false;
}

void cgroup_read_numbers(const char *dir, const char *name, long long ret_numbers[2])
{
    char path[PATH_MAX + 32];
    char text[64] = "";
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
        fclose(file);
    }
    char *rest;
    ret_numbers[0] = strtoll(text, &rest, 10);
    ret_numbers[1] = strtoll(rest, NULL, 10);
}

/* From the cgroup up to the mount point. A container often has only its own subtree mounted. */
static uint64_t mount_limit(const struct cgroup_controller *controller,
                            const struct mountinfo *mount, const char *cgroup, bool v2)
{
    char dir[PATH_MAX];
    size_t root_len = strcmp(mount->root, "/") == 0 ? 0 : strlen(mount->root);
    if (strncmp(cgroup, mount->root, root_len) != 0) {
        return 0;
    }
    const char *below = cgroup + root_len;
    bool is_outside = strncmp(below, "/..", 3) == 0 && (below[3] == '/' || below[3] == '\0');
    if ((*below != '/' && *below != '\0') || is_outside ||
        snprintf(dir, sizeof(dir), "%s%s", mount->point, below) >= (int)sizeof(dir)) {
        return 0;
    }
    uint64_t lowest = controller->read_limit(dir, v2);
    for (char *slash; (slash = strrchr(dir + strlen(mount->point), '/')) != NULL;) {
        *slash = '\0';
        lowest = cgroup_lower(lowest, controller->read_limit(dir, v2));
    }
    return lowest;
}

static uint64_t hierarchy_limit(const struct cgroup_controller *controller,
                                const char *mountinfo_path, const char *cgroup, bool v2)
{
    FILE *file = fopen(mountinfo_path, "re");
    if (file == NULL) {
        return 0;
    }
    uint64_t lowest = 0;
    char *line = NULL;
    size_t cap = 0;
    while (getline(&line, &cap, file) > 0) {
        struct mountinfo mount;
        if (mountinfo_parse(line, &mount) && strcmp(mount.type, v2 ? "cgroup2" : "cgroup") == 0 &&
            (v2 || has_name(mount.options, controller->name))) {
            lowest = cgroup_lower(lowest, mount_limit(controller, &mount, cgroup, v2));
        }
    }
    free(line);
    fclose(file);
    return lowest;
}

uint64_t cgroup_limit(const struct cgroup_controller *controller, const char *cgroup_path,
                      const char *mountinfo_path)
{
    FILE *file = fopen(cgroup_path, "re");
    if (file == NULL) {
        return 0;
    }
    uint64_t lowest = 0;
    char *line = NULL;
    size_t cap = 0;
    /* ID:CONTROLLERS:PATH, without controllers for v2 */
    while (getline(&line, &cap, file) > 0) {
        char *rest = line;
        strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        const char *cgroup = strsep(&rest, "\n");
        if (cgroup != NULL && (*controllers == '\0' || has_name(controllers, controller->name))) {
            lowest = cgroup_lower(lowest, hierarchy_limit(controller, mountinfo_path, cgroup,
                                                          *controllers == '\0'));
        }
    }
    free(line);
    fclose(file);
    return lowest;
}
