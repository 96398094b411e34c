/* trash: trash ls, trash purge. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "files.h"

static bool is_purge(const struct ctl *ctl)
{
    return !strcmp(ctl->args[0], "purge");
}

static enum ctl_exit trash_check(struct ctl *ctl)
{
    return is_purge(ctl) || !strcmp(ctl->args[0], "ls")
               ? CTL_OK
               : ctl_usage(ctl, "unknown action '%s'; use ls or purge", ctl->args[0]);
}

static void entry_json(struct out_list *list, const struct gfs_trash_entry *entry)
{
    cJSON *object = out_object();
    out_add_text(object, "path", entry->path);
    out_add(object, "type", cJSON_CreateString(out_type(&entry->attr)));
    out_add_u64(object, "inode", entry->attr.inode);
    out_add_seconds(object, "removed", entry->removed_ms);
    out_add_seconds(object, "until", entry->until_ms);
    out_add_text(object, "by", entry->by);
    out_add_u64(object, "files", entry->files);
    out_add_u64(object, "directories", entry->directories);
    out_add_u64(object, "size", entry->size_bytes);
    out_list_add(list, object);
}

static void entry_human(const struct ctl *ctl, const struct gfs_trash_entry *entry)
{
    printf("%s %11s %8" PRIu64 " %-24s ", OUT_TIME(entry->removed_ms), OUT_SIZE(entry->size_bytes),
           entry->files, OUT_SAFE(entry->by));
    out_name(ctl, entry->path);
    puts(entry->attr.type == GFS_TYPE_DIR ? "/" : "");
}

static enum ctl_exit trash_list(struct ctl *ctl, const char *path)
{
    struct gfs_trash *trash;
    struct gfs_trash_entry entry;
    struct out_list list = {0};
    enum gfs_err err = gfs_trash_open(ctl->fs, path, &trash);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    while (!ferror(stdout) && (err = gfs_trash_next(trash, &entry)) == GFS_OK) {
        if (ctl->json)
            entry_json(&list, &entry);
        else
            entry_human(ctl, &entry);
    }
    enum ctl_exit result =
        err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json && result == CTL_OK)
        out_list_end(&list);
    gfs_trash_close(trash);
    return result;
}

static enum ctl_exit trash_purge(struct ctl *ctl, const char *path)
{
    struct gfs_purged purged;
    enum gfs_err err = gfs_trash_purge(ctl->fs, path, &purged);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, err == GFS_ERR_INVAL ? "see gfsctl trash ls" : NULL);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_u64(object, "entries", purged.entries);
        out_add_u64(object, "files", purged.files);
        out_add_u64(object, "directories", purged.directories);
        out_add_u64(object, "size", purged.size_bytes);
        out_json(object);
    }
    return CTL_OK;
}

static enum ctl_exit trash_run(struct ctl *ctl)
{
    const char *path = ctl->arg_count > 1 ? ctl->args[1] : "/";
    return is_purge(ctl) ? trash_purge(ctl, path) : trash_list(ctl, path);
}

COMMAND("trash", "ls|purge [PATH]", "list or empty the trash",
        "ls prints each entry's removal time, size, number of files, client and path, oldest "
        "first. purge deletes entries permanently. PATH limits both to entries at or below it. If "
        "PATH is inside a directory that was removed as a whole, ls shows that directory, and "
        "purge fails without deleting it.",
        "gfsctl trash ls /films\n"
        "gfsctl --json trash ls | jq '.[].path'\n"
        "gfsctl trash purge",
        (0), 1, 2, trash_check, trash_run, ORGANIZE, 9, .paths = CTL_PATHS_ALL_BUT_FIRST);
