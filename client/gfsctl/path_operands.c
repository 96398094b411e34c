#include "path_operands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mounted_paths.h"

bool path_operands_is_path(const struct ctl_command *command, int index, int count,
                           const char *text)
{
    switch (command->paths) {
    case CTL_PATHS_BY_USAGE:
        return strstr(command->usage, "PATH") || strstr(command->usage, "FROM");
    case CTL_PATHS_FIRST:
        return index == 0;
    case CTL_PATHS_SECOND:
        return index == 1;
    case CTL_PATHS_LAST:
        return index > 0 && index == count - 1;
    case CTL_PATHS_ALL_BUT_LAST:
        return index == 0 || index < count - 1;
    case CTL_PATHS_ALL_BUT_FIRST:
        return index > 0;
    case CTL_PATHS_WITH_SCHEME:
        return paths_split(text).has_scheme;
    case CTL_PATHS_UNLESS_SERVER:
        /* "gfs:7401" is a chunkserver on a host named gfs. */
        return strchr(text, '/') || paths_ends_in_dots(text);
    }
    return false;
}

static bool is_command(const struct ctl *ctl, const char *name)
{
    return strcmp(ctl->command->name, name) == 0;
}

static const char *keep(struct path_operands *paths, char *take_text)
{
    paths->texts[paths->count++] = take_text;
    return take_text;
}

static enum ctl_exit note_master(struct ctl *ctl, struct path_operands *paths, const char *text,
                                 bool is_second_cluster)
{
    struct paths_url url = paths_split(text);
    if (url.master_len == 0) {
        ctl->names_default_cluster |= !is_second_cluster;
        return CTL_OK;
    }
    char *master = ctl_escape(url.master, false);
    master[url.master_len] = '\0';
    keep(paths, master);
    if (is_second_cluster) {
        ctl->target_master = master;
        return CTL_OK;
    }
    if (ctl->url_master && !connect_is_same_cluster(ctl->url_master, master)) {
        return ctl_usage(ctl,
                         "the paths name two clusters, %s and %s; use gfsctl mirror to copy "
                         "between clusters",
                         ctl->url_master, master);
    }
    ctl->url_master = master;
    return CTL_OK;
}

static enum ctl_exit resolve(struct ctl *ctl, struct path_operands *paths, const char **operand,
                             bool is_target)
{
    const char *text = *operand;
    bool ends_in_dots = paths_ends_in_dots(text);
    if (ends_in_dots && is_command(ctl, "rm")) {
        return ctl_fail(ctl, "%s: refusing to remove '.' or '..'; name the directory", text);
    }
    char *path = paths_resolve(ctl->cwd, text);
    const char *scheme = ctl->command->paths == CTL_PATHS_WITH_SCHEME ? PATHS_SCHEME : "";
    /* A target that ends in dots can only be a directory. */
    const char *slash = is_target && ends_in_dots && *ctl_basename(path) ? "/" : "";
    /* cp -r DIR/. copies the entries of DIR. */
    if (!is_target && ends_in_dots && *ctl_basename(path) && is_command(ctl, "cp") &&
        ctl_has(ctl, CTL_OPTION_BELOW)) {
        slash = "/.";
    }
    *operand = keep(paths, ctl_format("%s%s%s", scheme, path, slash));
    free(path);
    bool is_second_cluster = is_command(ctl, "mirror") && operand == &ctl->args[1] &&
                             paths_split(ctl->args[0]).has_scheme;
    return note_master(ctl, paths, text, is_second_cluster);
}

/* A URL where a local name belongs is a mistake, unless there is a local directory "gfs:". */
static enum ctl_exit check_local(const struct ctl *ctl, const char *text)
{
    bool takes_local =
        is_command(ctl, "put") || is_command(ctl, "get") || is_command(ctl, "backup");
    struct paths_url url = paths_split(text);
    if (takes_local && url.has_scheme && *url.path == '/' && access(PATHS_SCHEME, F_OK) != 0) {
        return ctl_usage(ctl, "%s is in the cluster, but this operand must be local", text);
    }
    return CTL_OK;
}

/* The target of a symbolic link is stored as it was typed. */
static bool is_link_target(const struct ctl *ctl, int index)
{
    return ctl_has(ctl, CTL_OPTION_SYMBOLIC) && index < ctl->arg_count - 1;
}

static void translate_mounted(struct ctl *ctl, struct path_operands *paths)
{
    struct mounted_path *list = ctl_alloc(((size_t)ctl->arg_count + 1) * sizeof *list);
    size_t count = 0;
    for (int i = 0; i < ctl->arg_count; i++) {
        if (!is_link_target(ctl, i) &&
            path_operands_is_path(ctl->command, i, ctl->arg_count, ctl->args[i])) {
            list[count++] =
                (struct mounted_path){.operand = &ctl->args[i], .is_last = i == ctl->arg_count - 1};
        }
    }
    if (ctl->values[CTL_OPTION_TO]) {
        list[count++] = (struct mounted_path){.operand = &ctl->values[CTL_OPTION_TO]};
    }
    mounted_paths_translate(ctl, list, count);
    for (size_t i = 0; i < count; i++) {
        if (list[i].url) {
            *list[i].operand = keep(paths, list[i].url);
            /* Unlike a URL that was typed, it must not override --master. */
            ctl->names_default_cluster |= ctl->master || ctl->cluster;
        }
    }
    free(list);
}

enum ctl_exit path_operands_resolve(struct ctl *ctl, struct path_operands *paths)
{
    enum ctl_exit result = CTL_OK;
    /* A URL, a path and a master for each operand and for --to, and --cwd. */
    paths->texts = ctl_alloc((3 * (size_t)ctl->arg_count + 4) * sizeof *paths->texts);
    paths->count = 0;
    if (ctl->cwd && *ctl->cwd != '/') {
        return ctl_usage(ctl, "--cwd: '%s' is not an absolute path", ctl->cwd);
    }
    if (ctl->cwd) {
        ctl->cwd = keep(paths, paths_resolve(NULL, ctl->cwd));
    }
    translate_mounted(ctl, paths);
    for (int i = 0; i < ctl->arg_count && result == CTL_OK; i++) {
        bool is_target = ctl->command->options[CTL_OPTION_INTO] && i > 0 && i == ctl->arg_count - 1;
        if (is_link_target(ctl, i)) {
            continue;
        }
        result = path_operands_is_path(ctl->command, i, ctl->arg_count, ctl->args[i])
                     ? resolve(ctl, paths, &ctl->args[i], is_target)
                     : check_local(ctl, ctl->args[i]);
    }
    if (result == CTL_OK && ctl->values[CTL_OPTION_TO]) {
        result = resolve(ctl, paths, &ctl->values[CTL_OPTION_TO], false);
    }
    if (ctl->arg_count == 0 &&
        (is_command(ctl, "ls") || is_command(ctl, "find") || is_command(ctl, "du"))) {
        ctl->args[ctl->arg_count++] = ctl->cwd ? ctl->cwd : "/";
    }
    return result;
}

void path_operands_release(struct path_operands *paths)
{
    for (size_t i = 0; i < paths->count; i++) {
        free(paths->texts[i]);
    }
    free(paths->texts);
}
