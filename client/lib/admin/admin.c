/* Calls of gfs.h on the cluster itself: options of the master, events. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.pb-c.h"
#include "client/lib/session/session.h"

#define ADMIN_PAGE 1000u

/* ---- options ------------------------------------------------------------------------------- */

struct options_list {
    struct gfs_option *options;
    size_t count;
};

static enum gfs_err options_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__OptionsReply *reply = (const Gfs__OptionsReply *)msg;
    struct options_list *list = arg;
    struct gfs_option *options = calloc(reply->n_options + 1, sizeof(*options));
    if (options == NULL)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < reply->n_options; i++) {
        const Gfs__Option *from = reply->options[i];
        struct gfs_option *to = &options[i];
        snprintf(to->name, sizeof(to->name), "%s", from->name);
        snprintf(to->value, sizeof(to->value), "%s", from->value);
        snprintf(to->start_value, sizeof(to->start_value), "%s", from->start_value);
        snprintf(to->range, sizeof(to->range), "%s", from->range);
        snprintf(to->unit, sizeof(to->unit), "%s", from->unit);
        snprintf(to->help, sizeof(to->help), "%s", from->help);
        to->live = from->live;
        to->source = from->source == GFS__OPTION_SOURCE__OPTION_SET     ? GFS_OPTION_SET
                     : from->source == GFS__OPTION_SOURCE__OPTION_START ? GFS_OPTION_START
                                                                        : GFS_OPTION_DEFAULT;
    }
    list->options = options;
    list->count = reply->n_options;
    return GFS_OK;
}

enum gfs_err gfs_options(struct gfs *fs, struct gfs_option **ret_options, size_t *ret_count)
{
    Gfs__OptionsRequest msg = GFS__OPTIONS_REQUEST__INIT;
    struct options_list list = {0};
    struct call call = {.type = GFS_MSG_OPTIONS,
                        .msg = &msg.base,
                        .take = options_take,
                        .arg = &list,
                        .what = "options"};
    enum gfs_err err = call_master(fs, &call);
    if (err != GFS_OK)
        return err;
    *ret_options = list.options;
    *ret_count = list.count;
    return GFS_OK;
}

static enum gfs_err set_option_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__SetOptionReply *reply = (const Gfs__SetOptionReply *)msg;
    struct gfs_option_change *change = arg;
    snprintf(change->value, sizeof(change->value), "%s", reply->value);
    snprintf(change->before, sizeof(change->before), "%s", reply->before);
    return GFS_OK;
}

enum gfs_err gfs_set_option(struct gfs *fs, const char *name, const char *value,
                            struct gfs_option_change *ret_change)
{
    struct gfs_option_change change = {0};
    if (name == NULL || *name == '\0')
        return failure_set(GFS_ERR_INVAL, "set: the option's name is missing");
    Gfs__SetOptionRequest msg = GFS__SET_OPTION_REQUEST__INIT;
    msg.name = (char *)(uintptr_t)name;
    msg.value = (char *)(uintptr_t)(value != NULL ? value : "");
    msg.unset = value == NULL;
    struct call call = {.type = GFS_MSG_SET_OPTION,
                        .msg = &msg.base,
                        .take = set_option_take,
                        .arg = &change,
                        .what = value != NULL ? "set" : "unset",
                        .path = name};
    enum gfs_err err = call_master(fs, &call);
    if (err == GFS_OK && ret_change != NULL)
        *ret_change = change;
    return err;
}

/* ---- events -------------------------------------------------------------------------------- */

struct events_list {
    struct gfs_event *events;
    size_t count;
    uint64_t next;
};

static enum gfs_err events_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__EventsReply *reply = (const Gfs__EventsReply *)msg;
    struct events_list *list = arg;
    size_t bytes = (reply->n_events + 1) * sizeof(*list->events);
    for (size_t i = 0; i < reply->n_events; i++)
        bytes += reply->events[i]->text.len + 1;
    struct gfs_event *events = calloc(1, bytes);
    if (events == NULL)
        return GFS_ERR_NO_MEMORY;
    char *text = (char *)(events + reply->n_events + 1);
    for (size_t i = 0; i < reply->n_events; i++) {
        const Gfs__Event *from = reply->events[i];
        struct gfs_event *to = &events[i];
        to->sequence = from->sequence;
        to->time_ms = from->time_ms;
        to->level =
            from->level <= GFS_EVENT_ERROR ? (enum gfs_event_level)from->level : GFS_EVENT_ERROR;
        snprintf(to->name, sizeof(to->name), "%s", from->name);
        if (from->text.len > 0)
            memcpy(text, from->text.data, from->text.len);
        to->text = text;
        text += from->text.len + 1;
    }
    list->events = events;
    list->count = reply->n_events;
    list->next = reply->next;
    return GFS_OK;
}

enum gfs_err gfs_events(struct gfs *fs, uint64_t *from, uint32_t last,
                        struct gfs_event **ret_events, size_t *ret_count)
{
    Gfs__EventsRequest msg = GFS__EVENTS_REQUEST__INIT;
    struct events_list list = {0};
    msg.from = *from;
    msg.limit = ADMIN_PAGE;
    msg.last = *from == 0 ? last : 0;
    struct call call = {.type = GFS_MSG_EVENTS,
                        .msg = &msg.base,
                        .take = events_take,
                        .arg = &list,
                        .what = "events"};
    enum gfs_err err = call_master(fs, &call);
    if (err != GFS_OK)
        return err;
    *ret_events = list.events;
    *ret_count = list.count;
    *from = list.next;
    return GFS_OK;
}
