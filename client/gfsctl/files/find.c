/* find: prints the matching paths below a directory as they are found. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "common/base/base.h"
#include "files.h"

struct find {
    const struct ctl *ctl;
    struct out_list *list; /* with --json */
    uint64_t size_bytes;
    char size_sign; /* + or -; 0: any size */
    enum ctl_exit result;
};

static bool find_size(const struct ctl *ctl, struct find *ret_find)
{
    const char *text = ctl->values[CTL_OPTION_SIZE];
    if (!text)
        return true;
    if (*text != '+' && *text != '-')
        return false;
    ret_find->size_sign = *text;
    return value_parse_size(text + 1, &ret_find->size_bytes);
}

/* Only the first letter counts afterwards. */
static bool is_type(const char *text)
{
    static const char *const words[] = {"file",   "directory", "link",     "pipe",
                                        "socket", "block",     "character"};
    for (size_t i = 0; *text != '\0' && i < sizeof words / sizeof *words; i++) {
        if (strncmp(words[i], text, strlen(text)) == 0) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit find_check(struct ctl *ctl)
{
    const char *size = ctl->values[CTL_OPTION_SIZE], *type = ctl->values[CTL_OPTION_TYPE];
    struct find find = {0};
    if (!find_size(ctl, &find))
        return ctl_usage(ctl, "--size: '%s' is not +SIZE or -SIZE, such as +100M or -1.5GiB", size);
    if (type && !is_type(type))
        return ctl_usage(ctl, "--type: invalid type '%s'; use f, d, l, p, s, b or c", type);
    return CTL_OK;
}

static bool is_wanted(const struct find *find, const char *name, const struct gfs_attr *attr)
{
    const struct ctl *ctl = find->ctl;
    const char *type = ctl->values[CTL_OPTION_TYPE];
    bool is_dir = attr->type == GFS_TYPE_DIR;
    if (type && *type != out_type_letter(attr))
        return false;
    if (find->size_sign == '+' && (is_dir || attr->size_bytes <= find->size_bytes))
        return false;
    if (find->size_sign == '-' && (is_dir || attr->size_bytes >= find->size_bytes))
        return false;
    if (ctl->newer_ms && attr->mtime_ms <= ctl->newer_ms)
        return false;
    return !ctl->values[CTL_OPTION_NAME] || fnmatch(ctl->values[CTL_OPTION_NAME], name, 0) == 0;
}

static void tell(const struct find *find, const char *path, const struct gfs_attr *attr)
{
    if (find->list) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add(object, "type", cJSON_CreateString(out_type(attr)));
        out_add_u64(object, "size", attr->size_bytes);
        out_add_seconds(object, "mtime", attr->mtime_ms);
        out_list_add(find->list, object);
    } else if (ctl_has(find->ctl, CTL_OPTION_PRINT0)) {
        fwrite(path, 1, strlen(path) + 1, stdout);
    } else {
        out_name_line(find->ctl, path);
    }
}

static bool is_over(const struct ctl *ctl)
{
    return ferror(stdout) || ctl_is_over(ctl);
}

static void visit(struct find *find, const char *path, const struct gfs_attr *attr)
{
    if (is_wanted(find, ctl_basename(path), attr))
        tell(find, path, attr);
    if (attr->type != GFS_TYPE_DIR) {
        return;
    }
    struct entries entries = entries_open(find->ctl->fs, path);
    while (!is_over(find->ctl) && entries_next(&entries)) {
        visit(find, entries.path, &entries.entry.attr);
    }
    if (ctl_report(find->ctl, entries_close(&entries)) != CTL_OK) {
        find->result = CTL_FAILED;
    }
}

static enum ctl_exit begin(void *arg, const char *path, const struct gfs_attr *attr)
{
    struct find *find = arg;
    visit(find, path, attr);
    return is_over(find->ctl) ? CTL_FAILED : CTL_OK;
}

static enum ctl_exit find_run(struct ctl *ctl)
{
    struct out_list list = {0};
    struct find find = {.ctl = ctl, .list = ctl->json ? &list : NULL};
    (void)find_size(ctl, &find); /* checked before */
    ctl->go_on = "repeat the command";
    for (int i = 0; i < ctl->arg_count && !ctl_is_over(ctl); i++)
        if (glob_each(ctl, ctl->args[i], begin, &find) != CTL_OK)
            find.result = CTL_FAILED;
    if (ctl->json && find.result == CTL_OK)
        out_list_end(&list);
    return find.result;
}

COMMAND("find", "[--name PATTERN] [--type TYPE] [--size +SIZE|-SIZE] [--newer TIME] [PATH...]",
        "search a directory tree by name, size, type or time",
        "Prints one path per line, each directory before its contents. A path must meet all "
        "conditions. Options may have a single dash, as in find(1).",
        "gfsctl find --name '*.log' --size +100M /logs\n"
        "gfsctl find --type f --newer '1 day ago' /films\n"
        "gfsctl find -0 --name '*.tmp' /logs | xargs -0r gfsctl rm",
        (CTL_WITH(NAME), CTL_WITH(TYPE), CTL_WITH(SIZE), CTL_WITH(NEWER), CTL_WITH(PRINT0),
         CTL_WITH(PRINT), CTL_WITH(AT), CTL_WITH(SHADOW)),
        0, -1, find_check, find_run, BROWSE, 2);
