/* admin: set, unset, options, events. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "common/process/process.h"

#define EVENTS_POLL_MS     300
#define EVENTS_FOLLOW_LAST 10u
#define EVENTS_KEY_BYTES   32
#define EVENTS_KEY_CHARS   "abcdefghijklmnopqrstuvwxyz0123456789_"

/* ---- options ---- */

/* Also unset, which has no value. */
static enum ctl_exit admin_set(struct ctl *ctl)
{
    const char *value = ctl->arg_count > 1 ? ctl->args[1] : NULL;
    struct gfs_option_change change;
    enum gfs_err err = gfs_set_option(ctl->fs, ctl->args[0], value, &change);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, "see gfsctl options");
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "name", ctl->args[0]);
        out_add_text(object, "value", change.value);
        out_add_text(object, "before", change.before);
        out_json(object);
    } else {
        printf("%s = %s (was %s)\n", OUT_SAFE(ctl->args[0]), OUT_SAFE(change.value),
               OUT_SAFE(change.before));
    }
    return CTL_OK;
}

COMMAND("unset", "OPTION", "reset an option to its value at the master's start", NULL,
        "gfsctl unset collect_delay_s", (0), 1, 1, ctl_no_check, admin_set, ADMINISTER, 11);

COMMAND("set", "OPTION VALUE", "change an option of the running master",
        "The new value takes effect at once and survives restarts of the master. It overrides the "
        "master's command line and configuration file until gfsctl unset. Values may have units; "
        "see gfsctl help values.",
        "gfsctl set collect_delay_s 1h\n"
        "gfsctl set repair_target_rate 64MB/s\n"
        "gfsctl set log_level debug",
        (0), 2, 2, ctl_no_check, admin_set, ADMINISTER, 10);

static const char *admin_source(enum gfs_option_source source)
{
    return source == GFS_OPTION_SET ? "set" : source == GFS_OPTION_START ? "start" : "default";
}

static void admin_option_json(struct out_list *list, const struct gfs_option *option)
{
    cJSON *object = out_object();
    out_add_text(object, "name", option->name);
    out_add_text(object, "value", option->value);
    out_add_text(object, "source", admin_source(option->source));
    out_add(object, "live", cJSON_CreateBool(option->live));
    out_add_text(object, "start_value", option->start_value);
    out_add_text(object, "unit", option->unit);
    out_add_text(object, "range", option->range);
    out_add_text(object, "help", option->help);
    out_list_add(list, object);
}

static enum ctl_exit admin_options(struct ctl *ctl)
{
    struct gfs_option *options;
    size_t count;
    struct out_list list = {0};
    enum gfs_err err = gfs_options(ctl->fs, &options, &count);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (!ctl->json)
        printf("%-24s %-22s %-8s %-5s %s\n", "OPTION", "VALUE", "SOURCE", "LIVE", "RANGE");
    for (size_t i = 0; i < count; i++) {
        const struct gfs_option *option = &options[i];
        if (ctl->json) {
            admin_option_json(&list, option);
            continue;
        }
        printf("%-24s ", OUT_SAFE(option->name));
        out_name(ctl, option->value);
        printf("%*s %-8s %-5s %s\n",
               (int)strlen(option->value) < 22 ? 22 - (int)strlen(option->value) : 0, "",
               admin_source(option->source), option->live ? "yes" : "no", OUT_SAFE(option->range));
    }
    if (ctl->json)
        out_list_end(&list);
    gfs_free(options);
    return CTL_OK;
}

COMMAND("options", "", "list the master's options and their values",
        "SOURCE is where a value comes from: default, start (the master's command line or file) or "
        "set (gfsctl set). Options marked live can be changed while the master runs.",
        "gfsctl options\n"
        "gfsctl --json options | jq '.[] | select(.source == \"set\")'",
        (0), 0, 0, ctl_no_check, admin_options, ADMINISTER, 9);

/* ---- events ---- */

void admin_warn_of_journal(struct ctl *ctl)
{
    char *text;
    if (gfs_journal_warning(ctl->fs, &text) != GFS_OK) {
        return;
    }
    if (text[0] != '\0') {
        fflush(stdout);
        fprintf(stderr, "gfsctl: warning: %s\n", OUT_SAFE(text));
    }
    gfs_free(text);
}

static const char *admin_level(enum gfs_event_level level)
{
    return level == GFS_EVENT_INFO ? "info" : level == GFS_EVENT_WARN ? "warn" : "error";
}

/* key=value or key="value with spaces". What is not of that form is only in "text". */
static cJSON *admin_fields(const char *text)
{
    cJSON *fields = out_object();
    char key[EVENTS_KEY_BYTES];
    char *value = ctl_alloc(strlen(text) + 1);
    for (const char *at = text; *at;) {
        at += strspn(at, " ");
        size_t key_len = strspn(at, EVENTS_KEY_CHARS);
        if (key_len == 0 || at[key_len] != '=' || key_len >= sizeof key) {
            at += strcspn(at, " ");
            continue;
        }
        memcpy(key, at, key_len);
        key[key_len] = 0;
        at += key_len + 1;
        const char *stop = *at == '"' ? "\"" : " ";
        at += *at == '"';
        size_t len = strcspn(at, stop);
        memcpy(value, at, len);
        value[len] = 0;
        at += len + (at[len] == '"');
        if (!cJSON_HasObjectItem(fields, key))
            out_add_text(fields, key, value);
    }
    free(value);
    return fields;
}

static const char *admin_sentence(const struct gfs_event *event)
{
    const char *sentence = log_sentence(event->name);
    return sentence != NULL ? sentence : "this gfsctl is too old to describe the event";
}

cJSON *admin_event_json(const struct gfs_event *event)
{
    cJSON *object = out_object();
    out_add_u64(object, "sequence", event->sequence);
    out_add_seconds(object, "time", event->time_ms);
    out_add_text(object, "level", admin_level(event->level));
    out_add_text(object, "event", event->name);
    out_add_text(object, "text", event->text);
    out_add(object, "fields", admin_fields(event->text));
    out_add_text(object, "msg", admin_sentence(event));
    return object;
}

void admin_event_human(const struct ctl *ctl, const struct gfs_event *event, const char *indent)
{
    printf("%s%s %-5s %s ", indent, OUT_TIME(event->time_ms), admin_level(event->level),
           OUT_SAFE(event->name));
    char *fields = ctl_escape(event->text, false);
    char *last = strrchr(fields, ' ');
    if (last != NULL && strcmp(last, " err=OK") == 0) {
        *last = '\0';
    }
    out_name(ctl, fields);
    printf(" msg=\"%s\"\n", admin_sentence(event));
    free(fields);
}

/* Prints a page; *ret_count of them. */
static enum gfs_err admin_page(struct ctl *ctl, struct out_list *list, uint64_t *from,
                               uint32_t last, size_t *ret_count)
{
    struct gfs_event *events;
    enum gfs_err err = gfs_events(ctl->fs, from, last, &events, ret_count);
    if (err != GFS_OK)
        return err;
    for (size_t i = 0; i < *ret_count; i++) {
        if (!ctl->json)
            admin_event_human(ctl, &events[i], "");
        else if (ctl_has(ctl, CTL_OPTION_FOLLOW))
            out_json(admin_event_json(&events[i]));
        else
            out_list_add(list, admin_event_json(&events[i]));
    }
    gfs_free(events);
    return GFS_OK;
}

/* Moves *from past all existing events. */
static enum gfs_err admin_skip(struct ctl *ctl, uint64_t *from)
{
    struct gfs_event *events;
    size_t count;
    enum gfs_err err = gfs_events(ctl->fs, from, 1, &events, &count);
    if (err == GFS_OK)
        gfs_free(events);
    return err;
}

/* Until interrupted, or nobody reads any more. */
static enum ctl_exit admin_follow(struct ctl *ctl, uint64_t *from)
{
    for (;;) {
        size_t count;
        enum gfs_err err = admin_page(ctl, NULL, from, 0, &count);
        if (err != GFS_OK)
            return ctl_fail_gfs(ctl, err, NULL);
        if (out_finish(ctl) != CTL_OK)
            return CTL_FAILED;
        if (count == 0) {
            out_pause(EVENTS_POLL_MS);
        }
    }
}

static enum ctl_exit admin_events(struct ctl *ctl)
{
    bool follow = ctl_has(ctl, CTL_OPTION_FOLLOW);
    struct out_list list = {0};
    uint64_t from = 0;
    uint32_t last = follow ? EVENTS_FOLLOW_LAST : 0;
    size_t count;
    if (ctl_has(ctl, CTL_OPTION_LAST))
        last = ctl->last < UINT32_MAX ? (uint32_t)ctl->last : UINT32_MAX;
    enum gfs_err err = GFS_OK;
    if (ctl_has(ctl, CTL_OPTION_LAST) && last == 0)
        err = admin_skip(ctl, &from);
    else
        do {
            err = admin_page(ctl, &list, &from, last, &count);
        } while (err == GFS_OK && count > 0);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    admin_warn_of_journal(ctl);
    if (follow)
        return admin_follow(ctl, &from);
    if (ctl->json)
        out_list_end(&list);
    return CTL_OK;
}

COMMAND("events", "[-f] [-n N]", "show the cluster's event log",
        "Events include chunkservers going up or down, bad replicas, under-replicated chunks, "
        "deletions and option changes. The log has a fixed size and survives restarts. Prints all "
        "events, or the last N, oldest first; -f prints the last 10 and then new ones until "
        "interrupted. --json prints an array, or with -f one object per line.",
        "gfsctl events -n 20\n"
        "gfsctl --json events -f | jq 'select(.level != \"info\")'",
        (CTL_WITH(FOLLOW), CTL_WITH(LAST)), 0, 0, ctl_no_check, admin_events, MONITOR, 5);
