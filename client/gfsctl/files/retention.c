/* retention: shows and sets the retention and legal hold of files. Layer 7. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/when/when.h"
#include "files.h"

#define PERIOD_MAX_MS (150ULL * 365 * 86400 * 1000)
#define KEYS          "mode, for, until, legal_hold"

static const char retention_help[] =
    "A file with a retention or a legal hold cannot be changed, renamed or removed by any client. "
    "get shows both. set takes mode=governance|compliance|none, for=TIME or until=DATE, and "
    "legal_hold=on|off. Without a mode, a file keeps its mode or gets governance.\n\n"
    "A retention can always be extended. --bypass-governance lets an administrator or the bucket's "
    "owner shorten or remove a governance retention, or change its mode. Nobody can do that to a "
    "compliance retention. To protect all new files of a directory, set its policy retain_s. See "
    "docs/reference/object-lock.md.";

struct change {
    struct gfs_inode_attr attr;
    uint32_t which; /* 0: only show */
    bool has_mode;
};

static const char *value_of(const char *word, const char *key)
{
    size_t len = strlen(key);
    return strncasecmp(word, key, len) == 0 && word[len] == '=' ? word + len + 1 : NULL;
}

static enum ctl_exit parse_mode(const struct ctl *ctl, const char *text, struct change *change)
{
    uint64_t mode = GFS_RETENTION_NONE;
    if (strcasecmp(text, "none") != 0 && !retention_mode_parse(text, &mode)) {
        return ctl_usage(ctl, "mode: '%s' is not governance, compliance or none", text);
    }
    change->attr.retention_mode = (uint8_t)mode;
    change->has_mode = true;
    return CTL_OK;
}

static enum ctl_exit parse_word(const struct ctl *ctl, const char *word, struct change *change)
{
    const char *hold = value_of(word, "legal_hold");
    const char *until = value_of(word, "until");
    const char *period = value_of(word, "for");
    int64_t now_ms = clock_wall_ms();
    change->which |= hold != NULL ? GFS_SET_LEGAL_HOLD : GFS_SET_RETENTION;
    if (hold != NULL) {
        change->attr.legal_hold = strcasecmp(hold, "on") == 0;
        return change->attr.legal_hold || strcasecmp(hold, "off") == 0
                   ? CTL_OK
                   : ctl_usage(ctl, "legal_hold: '%s' is not on or off", hold);
    }
    if (until != NULL) {
        return when_parse(until, now_ms, &change->attr.retain_until_ms) &&
                       change->attr.retain_until_ms > now_ms
                   ? CTL_OK
                   : ctl_usage(ctl, "until: '%s' is not a future date, as in 2040-01-31", until);
    }
    if (period != NULL) {
        uint64_t period_ms = 0;
        enum ctl_exit result = number_duration(ctl, "for", period, 0, 1, PERIOD_MAX_MS, &period_ms);
        change->attr.retain_until_ms = now_ms + (int64_t)period_ms;
        return result;
    }
    return value_of(word, "mode") != NULL
               ? parse_mode(ctl, value_of(word, "mode"), change)
               : ctl_usage(ctl, "'%s' is not KEY=VALUE; keys: " KEYS, word);
}

static enum ctl_exit parse(const struct ctl *ctl, struct change *ret_change)
{
    bool sets = strcmp(ctl->args[0], "set") == 0;
    *ret_change = (struct change){.attr.struct_size = sizeof(ret_change->attr)};
    if (!sets && strcmp(ctl->args[0], "get") != 0) {
        return ctl_usage(ctl, "'%s' is not get or set", ctl->args[0]);
    }
    if (sets != (ctl->arg_count > 2)) {
        return ctl_usage(ctl, "%s",
                         sets ? "set needs KEY=VALUE; keys: " KEYS : "get takes one path");
    }
    for (int i = 2; i < ctl->arg_count; i++) {
        if (parse_word(ctl, ctl->args[i], ret_change) != CTL_OK) {
            return CTL_USAGE;
        }
    }
    bool removes = ret_change->has_mode && ret_change->attr.retention_mode == GFS_RETENTION_NONE;
    if ((ret_change->which & GFS_SET_RETENTION) != 0 &&
        removes != (ret_change->attr.retain_until_ms == 0)) {
        return ctl_usage(ctl, "%s", removes ? "mode=none takes no date" : "add for= or until=");
    }
    return CTL_OK;
}

static enum ctl_exit retention_check(struct ctl *ctl)
{
    struct change change;
    return parse(ctl, &change);
}

void retention_add_json(cJSON *object, const struct gfs_inode_attr *attr)
{
    out_add_text(object, "retention_mode", retention_mode_name(attr->retention_mode));
    if (S_ISDIR(attr->mode)) {
        out_add(object, "object_lock", cJSON_CreateBool(attr->object_lock));
        out_add_u64(object, "retention_days", attr->retention_days);
        out_add_u64(object, "retention_years", attr->retention_years);
        return;
    }
    out_add_seconds(object, "retain_until", attr->retain_until_ms);
    out_add(object, "legal_hold", cJSON_CreateBool(attr->legal_hold));
    out_add(object, "retained", cJSON_CreateBool(attr->is_retained));
}

static void print_directory(const struct gfs_inode_attr *attr)
{
    if (!attr->object_lock) {
        puts("no object lock; gfsctl policy explain shows retain_s");
    } else if (attr->retention_mode == GFS_RETENTION_NONE) {
        puts("object lock, without a default retention");
    } else {
        printf("object lock, by default %s for %s\n", retention_mode_name(attr->retention_mode),
               attr->retention_days != 0 ? OUT_COUNT(attr->retention_days, "day")
                                         : OUT_COUNT(attr->retention_years, "year"));
    }
}

void retention_print(const struct gfs_inode_attr *attr)
{
    if (S_ISDIR(attr->mode)) {
        print_directory(attr);
        return;
    }
    printf("%s", attr->is_retained ? "protected" : "not protected");
    if (attr->retention_mode != GFS_RETENTION_NONE) {
        /* A file in a snapshot has the date without the protection. */
        bool lasts = attr->is_retained || attr->retain_until_ms > clock_wall_ms();
        printf(", %s %s %s", retention_mode_name(attr->retention_mode), lasts ? "until" : "ended",
               OUT_TIME(attr->retain_until_ms));
    }
    puts(attr->legal_hold ? ", legal hold" : "");
}

static void show(const struct ctl *ctl, const char *path, const struct gfs_inode_attr *attr)
{
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        retention_add_json(object, attr);
        out_json(object);
        return;
    }
    out_name(ctl, path);
    printf(": ");
    retention_print(attr);
}

static enum ctl_exit apply(const struct ctl *ctl, const struct change *change, const char *path,
                           const struct gfs_inode_attr *present)
{
    if (change->which == 0) {
        show(ctl, path, present);
        return CTL_OK;
    }
    struct gfs_inode_attr attr = change->attr;
    if (!change->has_mode) {
        bool keeps_mode = present->is_retained && present->retention_mode != GFS_RETENTION_NONE;
        attr.retention_mode = keeps_mode ? present->retention_mode : GFS_RETENTION_GOVERNANCE;
    }
    struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    call.flags |= ctl_has(ctl, CTL_OPTION_BYPASS) ? GFS_CALL_BYPASS_GOVERNANCE : 0;
    enum gfs_err err = gfs_setattr_at(ctl->fs, 0, path, &attr, change->which, NULL, &call);
    if (err == GFS_OK) {
        return CTL_OK;
    }
    if (err == GFS_ERR_PERM) {
        return ctl_fail_gfs(ctl, err, "ask an administrator");
    }
    bool may_bypass = err == GFS_ERR_RETAINED && !ctl_has(ctl, CTL_OPTION_BYPASS) &&
                      present->retention_mode == GFS_RETENTION_GOVERNANCE;
    const char *hint = may_bypass ? "--bypass-governance overrides that" : NULL;
    return ctl_fail_gfs(ctl, err, S_ISDIR(present->mode) ? "use -R for the files below it" : hint);
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path bounds the depth */
static enum ctl_exit apply_below(const struct ctl *ctl, const struct change *change,
                                 const char *path)
{
    struct entries entries = entries_open(ctl->fs, path);
    const struct gfs_inode_attr *attr = &entries.inode;
    enum ctl_exit result = CTL_OK;
    while (!ctl_is_over(ctl) && entries_next(&entries)) {
        if ((S_ISDIR(attr->mode) && apply_below(ctl, change, entries.path) != CTL_OK) ||
            (S_ISREG(attr->mode) && apply(ctl, change, entries.path, attr) != CTL_OK)) {
            result = CTL_FAILED;
        }
    }
    bool is_listed = ctl_report(ctl, entries_close(&entries)) == CTL_OK;
    return is_listed && !ctl_is_over(ctl) ? result : CTL_FAILED;
}

static enum ctl_exit retention_run(struct ctl *ctl)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct change change;
    if (parse(ctl, &change) != CTL_OK) {
        return CTL_USAGE;
    }
    enum gfs_err err = gfs_stat_at(ctl->fs, 0, ctl->args[1], &attr, &call);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    return S_ISDIR(attr.mode) && ctl_has(ctl, CTL_OPTION_RECURSIVE)
               ? apply_below(ctl, &change, ctl->args[1])
               : apply(ctl, &change, ctl->args[1], &attr);
}

COMMAND("retention", "get|set [-R] [--bypass-governance] PATH [KEY=VALUE...]",
        "show or set the retention and legal hold of files", retention_help,
        "gfsctl retention set /films/movie.mkv for=30d\n"
        "gfsctl retention get -R /films\n"
        "gfsctl retention set -R --bypass-governance /films mode=none",
        (CTL_WITH(RECURSIVE), CTL_WITH(BYPASS)), 2, -1, retention_check, retention_run, POLICIES, 5,
        .paths = CTL_PATHS_SECOND);
