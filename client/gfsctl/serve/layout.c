#include "layout.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mounts/mounts.h"

#define LAYOUT_SERVERS_DEFAULT 3
#define LAYOUT_RECORD_NAME     "chunkservers.list"

static bool has_entry(const struct layout_dir *dir, const char *name)
{
    return faccessat(dir->lock_fd, name, F_OK, 0) == 0;
}

/* As mkdir -p. Modifies path while it runs. */
static bool make_dirs(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        bool is_new = mkdir(path, 0777) == 0;
        bool is_ok = !is_new || whole_file_sync_name(path);
        *slash = '/';
        if (!is_ok) {
            return false;
        }
    }
    return mkdir(path, 0777) == 0 ? whole_file_sync_name(path) : errno == EEXIST;
}

/* A directory that is in use already stays usable, whatever the machine's configuration says. */
static bool lacks_disk(const char *path, char ret_why[MOUNTS_WHY_BYTES])
{
    DIR *entries = opendir(path);
    const char *name = NULL;
    bool is_used = false;
    while (entries != NULL && !is_used && dir_next(entries, &name) == GFS_OK && name != NULL) {
        is_used = strncmp(name, "master", strlen("master")) == 0 ||
                  strncmp(name, "chunkserver", strlen("chunkserver")) == 0;
    }
    if (entries != NULL) {
        closedir(entries);
    }
    return !is_used && mounts_is_missing(path, ret_why);
}

enum ctl_exit layout_open_dir(struct layout *layout, const struct ctl *ctl, const char *given)
{
    char path[PATH_MAX], absolute[PATH_MAX];
    if (given[0] == '\0') {
        return ctl_usage(ctl, "DIR is empty");
    }
    if (snprintf(path, sizeof path, "%s", given) >= LAYOUT_DIR_BYTES) {
        return ctl_fail(ctl, "%.40s...: the path is too long", given);
    }
    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--) {
        path[len - 1] = '\0';
    }
    char why[MOUNTS_WHY_BYTES];
    if (lacks_disk(path, why)) {
        return ctl_fail(ctl, "%s", why);
    }
    if (!make_dirs(path) || realpath(path, absolute) == NULL) {
        return ctl_fail(ctl, "cannot create %s: %s", given, strerror(errno));
    }
    for (int i = 0; i < layout->dir_count; i++) {
        if (strcmp(layout->dirs[i].path, absolute) == 0) {
            return ctl_usage(ctl, "%s is given twice", given);
        }
    }
    struct layout_dir *dir = &layout->dirs[layout->dir_count];
    if (snprintf(dir->path, sizeof dir->path, "%s", absolute) >= LAYOUT_DIR_BYTES) {
        return ctl_fail(ctl, "%.40s...: the path is too long", absolute);
    }
    dir->lock_fd = open(dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir->lock_fd < 0) {
        return ctl_fail(ctl, "%s: %s", given, strerror(errno));
    }
    layout->dir_count++;
    if (flock(dir->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
                   ? ctl_fail(ctl, "%s is in use by another gfsctl serve, init or join", given)
                   : ctl_fail(ctl, "cannot lock %s: %s", given, strerror(errno));
    }
    if (has_entry(dir, "STAMP")) {
        return ctl_fail(ctl, "%s is the data directory of one daemon; name a directory above it",
                        given);
    }
    return CTL_OK;
}

static int count_masters(const struct layout_dir *dir)
{
    for (int count = PORTS_MASTERS_MAX; count >= 1; count--) {
        char name[CHILD_NAME_BYTES];
        snprintf(name, sizeof name, "master%d", count);
        if (has_entry(dir, name)) {
            return count | 1; /* the first start of a group may have been interrupted */
        }
    }
    return has_entry(dir, "master");
}

static enum ctl_exit add_masters(struct layout *layout, const struct ctl *ctl, int wanted)
{
    int found = 0;
    layout->home = layout->dirs[0].path;
    for (int i = 0; i < layout->dir_count; i++) {
        int count = count_masters(&layout->dirs[i]);
        if (count > 0 && found > 0) {
            return ctl_fail(ctl, "%s and %s both contain a master, so they are two clusters",
                            layout->home, layout->dirs[i].path);
        }
        if (count > 0) {
            found = count;
            layout->home = layout->dirs[i].path;
        }
    }
    if (found > 0 && wanted > 0 && wanted != found) {
        return ctl_fail(ctl,
                        "the cluster in %s has %s; leave out --masters, and use gfsctl masters "
                        "to change the group",
                        layout->home, OUT_COUNT(found, "master"));
    }
    layout->is_new = found == 0;
    layout->master_count = found > 0 ? found : wanted > 0 ? wanted : 1;
    for (int i = 0; i < layout->master_count; i++) {
        char name[CHILD_NAME_BYTES] = "master";
        if (layout->master_count > 1) {
            snprintf(name, sizeof name, "master%d", i + 1);
        }
        child_init(&layout->children[layout->child_count++], layout->bin, "gfs-master",
                   layout->home, name);
    }
    return CTL_OK;
}

static int count_servers(const struct layout *layout)
{
    return layout->child_count - layout->master_count;
}

static enum ctl_exit add_server(struct layout *layout, const struct ctl *ctl,
                                struct layout_dir *dir, const char *name)
{
    if (count_servers(layout) == LAYOUT_SERVERS_MAX) {
        return ctl_fail(ctl, "more than %d chunkservers", LAYOUT_SERVERS_MAX);
    }
    child_init(&layout->children[layout->child_count++], layout->bin, "gfs-chunkserver", dir->path,
               name);
    dir->server_count++;
    return CTL_OK;
}

static enum ctl_exit add_existing_servers(struct layout *layout, const struct ctl *ctl)
{
    enum ctl_exit result = CTL_OK;
    for (int number = 1; number <= LAYOUT_SERVERS_MAX; number++) {
        char name[CHILD_NAME_BYTES];
        snprintf(name, sizeof name, "chunkserver%d", number);
        for (int i = 0; i < layout->dir_count && result == CTL_OK; i++) {
            struct layout_dir *dir = &layout->dirs[i];
            if (!has_entry(dir, name)) {
                continue;
            }
            if (layout->is_new) {
                return ctl_fail(
                    ctl,
                    "%s contains a chunkserver, but no DIR contains its master; "
                    "name all directories of the cluster, and check that their disks are mounted",
                    dir->path);
            }
            result = add_server(layout, ctl, dir, name);
        }
    }
    return result;
}

static bool is_name_taken(const struct layout *layout, const char *name)
{
    for (int i = 0; i < layout->child_count; i++) {
        if (strcmp(layout->children[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static struct layout_dir *emptiest_dir(struct layout *layout)
{
    struct layout_dir *best = &layout->dirs[0];
    for (int i = 1; i < layout->dir_count; i++) {
        if (layout->dirs[i].server_count < best->server_count) {
            best = &layout->dirs[i];
        }
    }
    return best;
}

static enum ctl_exit add_new_servers(struct layout *layout, const struct ctl *ctl, int wanted)
{
    if (wanted > 0 && wanted < count_servers(layout)) {
        return ctl_fail(ctl,
                        "the cluster has %d chunkservers; to remove one, drain it, stop the "
                        "cluster and move its directory away",
                        count_servers(layout));
    }
    bool fills_every_dir = wanted == 0;
    if (wanted == 0 && layout->dir_count == 1 && count_servers(layout) == 0) {
        wanted = LAYOUT_SERVERS_DEFAULT;
    }
    enum ctl_exit result = CTL_OK;
    for (int number = 1; result == CTL_OK; number++) {
        struct layout_dir *dir = emptiest_dir(layout);
        if (count_servers(layout) >= wanted && !(fills_every_dir && dir->server_count == 0)) {
            break;
        }
        char name[CHILD_NAME_BYTES];
        snprintf(name, sizeof name, "chunkserver%d", number);
        if (!is_name_taken(layout, name)) {
            result = add_server(layout, ctl, dir, name);
        }
    }
    return result;
}

/* A DIR that had a chunkserver at the last start and has none now is probably a mount point without
 * its disk. It must not get a new one. */
static enum ctl_exit check_recorded_servers(const struct layout *layout, const struct ctl *ctl)
{
    char record[PATH_MAX];
    snprintf(record, sizeof record, "%s/" LAYOUT_RECORD_NAME, layout->home);
    FILE *file = layout->is_new ? NULL : fopen(record, "re");
    if (file == NULL) {
        return CTL_OK;
    }
    char line[CHILD_PATH_BYTES + 1];
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK && fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        const char *name = strrchr(line, '/');
        for (int i = 0; name != NULL && i < layout->dir_count; i++) {
            const struct layout_dir *dir = &layout->dirs[i];
            if (dir->server_count == 0 && dir->path != layout->home &&
                strlen(dir->path) == (size_t)(name - line) && mounts_is_within(line, dir->path)) {
                result = ctl_fail(ctl,
                                  "%s is missing: is its disk mounted? If the disk was replaced, "
                                  "create that directory",
                                  line);
            }
        }
    }
    fclose(file);
    return result;
}

bool layout_record_servers(const struct layout *layout)
{
    char record[PATH_MAX];
    char *text = malloc((size_t)LAYOUT_SERVERS_MAX * (CHILD_PATH_BYTES + 1));
    if (text == NULL) {
        return false;
    }
    size_t used = 0;
    for (int i = layout->master_count; i < layout->child_count; i++) {
        used += (size_t)sprintf(text + used, "%s\n", layout->children[i].data);
    }
    snprintf(record, sizeof record, "%s/" LAYOUT_RECORD_NAME, layout->home);
    bool is_saved = layout->dir_count == 1 || whole_file_replace(record, 0644, text, used);
    free(text);
    return is_saved;
}

enum ctl_exit layout_open(struct layout *layout, const struct ctl *ctl, int masters, int servers)
{
    if (ctl->arg_count > LAYOUT_SERVERS_MAX) {
        return ctl_usage(ctl, "more than %d directories", LAYOUT_SERVERS_MAX);
    }
    if (servers > 0 && servers < ctl->arg_count) {
        return ctl_usage(ctl, "--servers %d is less than one for each DIR", servers);
    }
    enum ctl_exit result = child_find_programs(ctl, layout->bin);
    for (int i = 0; i < ctl->arg_count && result == CTL_OK; i++) {
        result = layout_open_dir(layout, ctl, ctl->args[i]);
    }
    result = result == CTL_OK ? add_masters(layout, ctl, masters) : result;
    result = result == CTL_OK ? add_existing_servers(layout, ctl) : result;
    if (result == CTL_OK) {
        result = check_recorded_servers(layout, ctl);
    }
    return result == CTL_OK ? add_new_servers(layout, ctl, servers) : result;
}

bool layout_is_registered(const struct layout *layout, struct gfs *fs)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    if (gfs_servers(fs, &servers, &count) != GFS_OK) {
        return false;
    }
    int missing = layout->child_count - layout->master_count;
    for (int i = layout->master_count; i < layout->child_count; i++) {
        missing -= layout->children[i].awaits_space;
        for (size_t s = 0; s < count && !layout->children[i].awaits_space; s++) {
            missing -= servers[s].up && strcmp(servers[s].addr, layout->children[i].addr) == 0;
        }
    }
    gfs_free(servers);
    return missing <= 0;
}

void layout_release(struct layout *layout)
{
    while (layout->dir_count > 0) {
        close(layout->dirs[--layout->dir_count].lock_fd);
    }
}
