/*
 * Events: what the master and its chunkservers did by themselves, in the log and kept for gfsctl.
 * They go to the journal at the next tick, a slice at a time, and are shown when they are durable.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"
#include "service_op.h"

#define EVENTS_BYTES_PER     160u /* of text, for each event that may be kept */
#define EVENTS_PAGE_MAX      1000u
#define EVENTS_PAGE_BYTES    (256u << 10)
#define EVENTS_BYTES_MIN_MAX (64u << 10)

struct service_event_log {
    struct events *events;
    uint64_t damaged;       /* records */
    struct changes changes; /* not service_changes, since events occur in the middle of requests */
    bool stall_reported;    /* the last event about the journal was journal_stalled */
};
#define EVENTS_STALL_MS 5000u /* a commit that is merely slow is an event after this long */

static enum log_level log_level_of(enum event_kind kind)
{
    switch (event_level(kind)) {
    case EVENT_LEVEL_INFO:
        return LOG_INFO;
    case EVENT_LEVEL_WARN:
        return LOG_WARN;
    case EVENT_LEVEL_ERROR:
        return LOG_ERROR;
    }
    return LOG_INFO;
}

struct events *service_events(const struct service *service)
{
    return module_events(service)->events;
}

void service_event(struct service *service, enum event_kind kind, const char *fmt, ...)
{
    char text[EVENTS_TEXT_MAX_BYTES + 1];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    log_event(log_level_of(kind), event_name(kind), "%s", text);
    events_add(service_events(service), kind, service_wall_ms(), loop_now_ms(), text);
}

/* While the journal is stalled, events are shown without being saved: they say what is wrong. */
static void watch_journal(struct service *service)
{
    struct journal_stall stall;
    char warning[SERVICE_WARNING_BYTES];
    bool stalled = journal_stalled(service_journal(service), &stall);
    if (stalled && !module_events(service)->stall_reported &&
        (stall.cause != GFS_ERR_TIMEOUT || stall.for_ms >= EVENTS_STALL_MS) &&
        service_journal_warning(service, warning)) {
        module_events(service)->stall_reported = true;
        service_event(service, EVENT_JOURNAL_STALLED, "err=%s why=\"%s\"",
                      gfs_err_name(stall.cause), warning);
    } else if (!stalled && module_events(service)->stall_reported) {
        module_events(service)->stall_reported = false;
        service_event(service, EVENT_JOURNAL_RESUMED, "durable=%llu",
                      (unsigned long long)journal_durable(service_journal(service)));
    }
    events_show_unsaved(service_events(service), stalled);
}

void service_events_save(struct service *service)
{
    watch_journal(service);
    events_tick(service_events(service), service_wall_ms(), loop_now_ms());
    if (!events_unsaved(service_events(service)) || journal_full(service_journal(service)) ||
        journal_failed(service_journal(service))) {
        return;
    }
    if (events_save(service_events(service), &module_events(service)->changes) == GFS_OK) {
        service_save_as(service, &module_events(service)->changes, SAVE_ASIDE, NULL);
    }
}

/* ---- start --------------------------------------------------------------------------------- */

/* Events are only informational, so a damaged one is skipped. */
static enum gfs_err restore(struct service *service, const struct change *record)
{
    struct service_event_log *log = module_events(service);
    log->damaged += events_restore(log->events, record->key, record->key_bytes, record->value,
                                   record->value_bytes) != GFS_OK;
    return GFS_OK;
}

static void report_damage(struct service *service)
{
    uint64_t count = module_events(service)->damaged;
    if (count > 0) {
        log_event(LOG_WARN, "events_damaged", "count=%llu", (unsigned long long)count);
    }
}

static enum gfs_err service_events_init(struct service *service)
{
    uint64_t max = service_options(service)->events_max;
    struct events_limits limits = {.count_max = (uint32_t)max,
                                   .bytes_max = max * EVENTS_BYTES_PER + EVENTS_BYTES_MIN_MAX};
    changes_init(&module_events(service)->changes);
    return events_new(&limits, &module_events(service)->events);
}

static void release(struct service *service)
{
    events_free(service_events(service));
}

/* ---- what clients ask ---------------------------------------------------------------------- */

void service_events_fill(struct op *op, const struct event *event, Gfs__Event *ret_event)
{
    ret_event->sequence = event->sequence;
    ret_event->time_ms = event->time_ms;
    ret_event->name = (char *)(uintptr_t)event_name(event->kind);
    ret_event->level = (uint32_t)event_level(event->kind);
    ret_event->text = op_copy(op, event->text, strlen(event->text));
}

static void fill_events(struct op *op, uint64_t from, uint32_t limit, Gfs__EventsReply *reply)
{
    const Gfs__EventsRequest *msg = (const void *)op->request->msg;
    struct events *events = service_events(op->service);
    Gfs__Event **infos = op_make_list(op, &gfs__event__descriptor, limit);
    reply->next = from;
    reply->events = infos;
    struct event event;
    size_t bytes = 0;
    while (infos != NULL && reply->n_events < limit && bytes < EVENTS_PAGE_BYTES &&
           events_find(events, reply->next, &event)) {
        Gfs__Event *info = infos[reply->n_events++];
        service_events_fill(op, &event, info);
        if (msg->summaries) {
            info->summary = (char *)(uintptr_t)event_summary(event.kind);
        }
        bytes += info->text.len;
        reply->next = event.sequence + 1;
    }
}

static enum gfs_err apply_events(struct op *op, struct request *request)
{
    const Gfs__EventsRequest *msg = request->msg;
    struct service *service = op->service;
    service_events_save(service);
    Gfs__EventsReply *reply = op->reply;
    bool last = msg->from == 0 && msg->last > 0;
    fill_events(op, last ? events_last(service_events(service), msg->last) : msg->from,
                msg->limit < EVENTS_PAGE_MAX ? msg->limit : EVENTS_PAGE_MAX, reply);
    return GFS_OK;
}

const struct request_type request_events = {
    .flags = REQUEST_STATUS | REQUEST_SHOWS_EVENTS,
    .apply = apply_events,
};

const struct master_module events_module = {
    .state_bytes = sizeof(struct service_event_log),
    .init = service_events_init,
    .load = restore,
    .start = report_damage,
    .release = release,
};
