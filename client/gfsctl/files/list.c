/*
 * list: ls. Directories are listed as the cluster pages them, unless they are to be sorted; -R
 * keeps only the names of the directories still to visit. With several operands, files come
 * first, then the directories, each below its name; patterns are expanded twice for it, since what
 * they match may be more than fits into memory.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "client/gfsctl/users/users.h"
#include "files.h"

/* What is to be sorted. */
struct list_entry {
    char *name;
    struct gfs_attr attr;
};
struct list_sorted {
    struct list_entry *entries;
    size_t count;
};

struct list {
    const struct ctl *ctl;
    struct out_list json;
    struct list_sorted files; /* among the operands */
    char *dir;                /* the first of them */
    uint64_t dir_count, count;
    bool has_headings, has_printed;
    enum ctl_exit result;
};

/* As in ls(1), a device shows its numbers in place of a size. */
static void list_device(const struct ctl *ctl, const char *path, char ret_text[OUT_SIZE_TEXT_BYTES])
{
    struct gfs_inode_attr inode = {.struct_size = sizeof inode};
    if (gfs_stat_inode(ctl->fs, path, NULL, &inode) == GFS_OK) {
        snprintf(ret_text, OUT_SIZE_TEXT_BYTES, "%u,%u", major(inode.rdev), minor(inode.rdev));
    }
}

static void list_entry_human(const struct ctl *ctl, const char *path, const char *name,
                             const struct gfs_attr *attr)
{
    if (ctl_has(ctl, CTL_OPTION_LONG)) {
        char size[OUT_SIZE_TEXT_BYTES];
        char mode[OWNER_MODE_TEXT_BYTES];
        owner_mode_text(attr, mode);
        if (ctl_has(ctl, CTL_OPTION_HUMAN))
            out_size(attr->size_bytes, size);
        else
            snprintf(size, sizeof size, "%" PRIu64, attr->size_bytes);
        if (ctl_is_device(attr)) {
            list_device(ctl, path, size);
        }
        printf("%s %2u %-8s %-8s %14s %s ", mode, attr->goal, OUT_SAFE(owner_user(attr->uid)),
               OUT_SAFE(owner_group(attr->gid)), size, OUT_TIME(attr->mtime_ms));
    }
    bool is_dir = attr->type == GFS_TYPE_DIR, has_color = is_dir && out_has_color(ctl);
    fputs(has_color ? OUT_COLOR_DIR : "", stdout);
    out_name(ctl, name);
    fputs(has_color ? OUT_COLOR_OFF : "", stdout);
    if (is_dir && ctl->out_is_terminal)
        putchar('/');
    if (ctl_has(ctl, CTL_OPTION_LONG) && GFS_IS_LINK(attr->mode))
        links_print(ctl, path, attr);
    putchar('\n');
}

static void list_entry_json(const struct ctl *ctl, struct out_list *list, const char *path,
                            const char *name, const struct gfs_attr *attr)
{
    cJSON *object = out_object();
    out_add_text(object, "name", ctl_basename(name));
    out_add_text(object, "path", path);
    out_add(object, "type", cJSON_CreateString(out_type(attr)));
    out_add_u64(object, "size", attr->size_bytes);
    out_add_u64(object, "goal", attr->goal);
    out_add_u64(object, "chunk_size", attr->chunk_size_bytes);
    out_add_seconds(object, "mtime", attr->mtime_ms);
    out_add_owner(object, attr);
    out_add_changed(object, ctl, attr);
    if (ctl_has(ctl, CTL_OPTION_LONG))
        links_add(ctl, path, attr, object);
    out_list_add(list, object);
}

static void list_entry(const struct ctl *ctl, struct out_list *list, const char *dir,
                       const char *name, const struct gfs_attr *attr)
{
    char *path = dir ? ctl_join(dir, name) : ctl_escape(name, false);
    if (ctl->json)
        list_entry_json(ctl, list, path, name, attr);
    else
        list_entry_human(ctl, path, name, attr);
    free(path);
}

/* ---- sorting ---- */

static bool list_is_sorted(const struct ctl *ctl)
{
    return ctl_has(ctl, CTL_OPTION_BY_TIME) || ctl_has(ctl, CTL_OPTION_BY_SIZE) ||
           ctl_has(ctl, CTL_OPTION_REVERSE);
}

static void list_keep(struct list_sorted *sorted, const char *name, const struct gfs_attr *attr)
{
    const struct list_entry entry = {ctl_escape(name, false), *attr};
    MEMORY_APPEND(sorted->entries, sorted->count, entry);
}

static int list_compare(const void *first, const void *second, void *arg)
{
    const struct list_entry *a = first, *b = second;
    const struct ctl *ctl = arg;
    int order = 0;
    if (ctl_has(ctl, CTL_OPTION_BY_TIME))
        order = (a->attr.mtime_ms < b->attr.mtime_ms) - (a->attr.mtime_ms > b->attr.mtime_ms);
    else if (ctl_has(ctl, CTL_OPTION_BY_SIZE))
        order =
            (a->attr.size_bytes < b->attr.size_bytes) - (a->attr.size_bytes > b->attr.size_bytes);
    if (order == 0)
        order = strcmp(a->name, b->name);
    return ctl_has(ctl, CTL_OPTION_REVERSE) ? -order : order;
}

static void list_print_sorted(const struct ctl *ctl, struct out_list *list, const char *dir,
                              struct list_sorted *take_sorted)
{
    if (take_sorted->count)
        qsort_r(take_sorted->entries, take_sorted->count, sizeof *take_sorted->entries,
                list_compare, (void *)(uintptr_t)ctl);
    for (size_t i = 0; i < take_sorted->count; i++) {
        list_entry(ctl, list, dir, take_sorted->entries[i].name, &take_sorted->entries[i].attr);
        free(take_sorted->entries[i].name);
    }
    free(take_sorted->entries);
}

/* ---- directories ---- */

/* Lists one directory, and with -R then those in it, until one fails. */
static enum ctl_exit list_tree(struct list *list, const char *path)
{
    const struct ctl *ctl = list->ctl;
    bool is_recursive = ctl_has(ctl, CTL_OPTION_RECURSIVE);
    struct list_sorted sorted = {0};
    char **subdirs = NULL;
    size_t subdir_count = 0;
    if ((list->has_headings || is_recursive) && !ctl->json) {
        fputs(list->has_printed ? "\n" : "", stdout);
        out_name(ctl, path);
        puts(":");
    }
    list->has_printed = true;
    struct entries entries = entries_open(ctl->fs, path);
    const struct gfs_dirent *entry = &entries.entry;
    while (!ferror(stdout) && entries_next(&entries)) {
        if (list_is_sorted(ctl)) {
            list_keep(&sorted, entry->name, &entry->attr);
        } else {
            list_entry(ctl, &list->json, path, entry->name, &entry->attr);
        }
        if (is_recursive && entry->attr.type == GFS_TYPE_DIR) {
            MEMORY_APPEND(subdirs, subdir_count, ctl_escape(entries.path, false));
        }
    }
    enum ctl_exit result = ctl_report(ctl, entries_close(&entries));
    list_print_sorted(ctl, &list->json, path, &sorted);
    for (size_t i = 0; i < subdir_count; i++) {
        if (result == CTL_OK) {
            result = list_tree(list, subdirs[i]);
        }
        free(subdirs[i]);
    }
    free(subdirs);
    return result;
}

/* ---- operands ---- */

static bool list_goes_into(const struct ctl *ctl, const struct gfs_attr *attr)
{
    return attr->type == GFS_TYPE_DIR && !ctl_has(ctl, CTL_OPTION_ITSELF);
}

static enum ctl_exit list_operand(void *arg, const char *path, const struct gfs_attr *attr)
{
    struct list *list = arg;
    list->count++;
    if (list_goes_into(list->ctl, attr)) {
        list->dir_count++;
        if (!list->dir)
            list->dir = ctl_escape(path, false);
        return CTL_OK;
    }
    if (list_is_sorted(list->ctl)) {
        list_keep(&list->files, path, attr);
    } else {
        list_entry(list->ctl, &list->json, NULL, path, attr);
        list->has_printed = true;
    }
    return ferror(stdout) ? CTL_FAILED : CTL_OK;
}

static enum ctl_exit list_operand_dir(void *arg, const char *path, const struct gfs_attr *attr)
{
    struct list *list = arg;
    if (list_goes_into(list->ctl, attr) && list_tree(list, path) != CTL_OK)
        list->result = CTL_FAILED;
    return ferror(stdout) ? CTL_FAILED : CTL_OK;
}

static void list_dirs(struct list *list, const bool *has_dirs)
{
    const struct ctl *ctl = list->ctl;
    if (list->dir_count == 1 && list_tree(list, list->dir) != CTL_OK)
        list->result = CTL_FAILED;
    for (int i = 0; i < ctl->arg_count && list->dir_count > 1; i++)
        if (has_dirs[i] && glob_each(ctl, ctl->args[i], list_operand_dir, list) != CTL_OK)
            list->result = CTL_FAILED;
}

static enum ctl_exit list_run(struct ctl *ctl)
{
    struct list list = {.ctl = ctl};
    bool *has_dirs = ctl_alloc((size_t)ctl->arg_count * sizeof *has_dirs);
    for (int i = 0; i < ctl->arg_count; i++) {
        uint64_t before = list.dir_count;
        if (glob_each(ctl, ctl->args[i], list_operand, &list) != CTL_OK)
            list.result = CTL_FAILED;
        has_dirs[i] = list.dir_count > before;
    }
    list.has_printed |= list.files.count > 0;
    list_print_sorted(ctl, &list.json, NULL, &list.files);
    list.has_headings = list.count > 1 || ctl->arg_count > 1;
    list_dirs(&list, has_dirs);
    if (ctl->json && list.result == CTL_OK)
        out_list_end(&list.json);
    free(has_dirs);
    free(list.dir);
    return list.result;
}

COMMAND(
    "ls", "[-lahRdtSr1] [--color[=WHEN]] [--at TIME] [--shadow[=SECONDS]] [PATH...]",
    "list directories",
    "Prints one name per line, in byte order. PATH defaults to /, or to the working directory. -l "
    "adds the type and permissions, goal, owner, group, size, modification time and link "
    "target.\n\n"
    "--at lists the names that existed at that time, as far back as the master's option trash_s. "
    "Files that were removed, replaced or moved since then appear at their old paths, unless they "
    "were purged or removed with --now. Sizes and times are the current ones, except for replaced "
    "files; --json marks files that were modified since with `changed_since`.",
    "gfsctl ls /\n"
    "gfsctl ls -lR /films\n"
    "gfsctl ls -lht /logs\n"
    "gfsctl ls -d '/logs/2026-*'\n"
    "gfsctl ls --at '2 hours ago' /films",
    (CTL_WITH(LONG), CTL_WITH(HUMAN), CTL_WITH(RECURSIVE), CTL_WITH(ITSELF), CTL_WITH(BY_TIME),
     CTL_WITH(BY_SIZE), CTL_WITH(REVERSE), CTL_WITH(ONE_A_LINE), CTL_WITH(ALL), CTL_WITH(COLOR),
     CTL_WITH(AT), CTL_WITH(SHADOW)),
    0, -1, ctl_no_check, list_run, BROWSE, 1);
