#include "service_yield.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "service_lineage.h"

#define YIELD_LOOK        1000U  /* inodes in one slice */
#define EVENT_INTERVAL_MS 10000U /* least time between two events of one cause */

struct service_yield {
    struct service_work work;
    struct service *service;
    bool is_working;
    unsigned turn; /* limits take turns, so that a long count does not hold up the others */
    struct yield_limit {
        struct ns_yield yield;
        bool is_resting; /* it had nothing to do; the next tick or refusal looks again */
        struct service_evicted evicted;
        uint64_t tell_reached_ms;
    } limits[LIMITS_OF_TRASH];
    struct service_evicted for_links;
};

/* ---- events -------------------------------------------------------------------------------- */

void service_evicted_count(struct service_evicted *sum, const struct namespace *ns,
                           const struct ns_counters *before)
{
    struct ns_counters after;
    ns_counters(ns, &after);
    sum->entries += before->kept_entries - after.kept_entries;
    sum->files += before->kept_files - after.kept_files;
    sum->bytes += before->kept_bytes - after.kept_bytes;
}

void service_evicted_report(struct service *service, struct service_evicted *sum, const char *cause,
                            const char *value)
{
    if ((sum->records > 0 || sum->entries > 0) && loop_now_ms() >= sum->tell_ms) {
        service_event(service, EVENT_TRASH_GIVEN_BACK,
                      "%s=%s entries=%" PRIu64 " files=%" PRIu64 " bytes=%" PRIu64, cause, value,
                      sum->entries, sum->files, sum->bytes);
        *sum = (struct service_evicted){.tell_ms = loop_now_ms() + EVENT_INTERVAL_MS};
    }
}

/* ---- the work ------------------------------------------------------------------------------ */

static struct yield_limit *next_due(struct service_yield *state)
{
    for (unsigned i = 0; i < LIMITS_OF_TRASH; i++) {
        struct yield_limit *limit = &state->limits[(state->turn + i) % LIMITS_OF_TRASH];
        if (!limit->is_resting && ns_yield_is_due(state->service->parts.ns, &limit->yield)) {
            return limit;
        }
    }
    return NULL;
}

static void stop(struct service_work *work)
{
    struct service_yield *state = (struct service_yield *)work;
    service_work_end(state->service, work);
    state->is_working = false;
}

static void slice(struct service_work *work)
{
    struct service_yield *state = (struct service_yield *)work;
    struct service *service = state->service;
    struct yield_limit *limit = next_due(state);
    if (limit == NULL || service->saw_impossible || journal_failed(service->parts.journal)) {
        stop(work);
        return;
    }
    struct ns_counters before;
    ns_counters(service->parts.ns, &before);
    bool more = ns_yield_run(service->parts.ns, &limit->yield, service_may_delete(service),
                             YIELD_LOOK, service_wall_ms(), &service->changes);
    limit->is_resting = !more && changes_empty(&service->changes);
    state->turn = limit->yield.limit + 1;
    service_evicted_count(&limit->evicted, service->parts.ns, &before);
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}

void service_yield_check(struct service *service)
{
    struct service_yield *state = service->yield;
    (void)ns_take_excess(service->parts.ns); /* of work that no request waited for */
    if (!state->is_working && !service->stopping && next_due(state) != NULL) {
        state->is_working = true;
        service_work_begin(service, &state->work);
    }
}

void service_yield_tick(struct service *service)
{
    struct service_yield *state = service->yield;
    for (enum limit limit = 0; limit < LIMITS_OF_TRASH; limit++) {
        state->limits[limit].is_resting = false;
        service_evicted_report(service, &state->limits[limit].evicted, "limit", limit_name(limit));
    }
    service_evicted_report(service, &state->for_links, "limit", "links");
    service_yield_check(service);
}

enum gfs_err service_yield_link(struct service *service, const struct inode *file)
{
    if (!service_may_delete(service)) {
        return GFS_ERR_TOO_MANY_LINKS;
    }
    struct ns_counters before;
    ns_counters(service->parts.ns, &before);
    enum gfs_err err = ns_yield_link(service->parts.ns, file, service_wall_ms(), &service->changes);
    service_evicted_count(&service->yield->for_links, service->parts.ns, &before);
    return err;
}

/* ---- refusals ------------------------------------------------------------------------------ */

/* If a limit of the namespace caused op->err, names it in op->detail. The error becomes BUSY, which
 * clients retry, if the trash may yield enough. */
static void explain_limit(struct op *op)
{
    struct service *service = op->service;
    struct ns_excess excess = ns_take_excess(service->parts.ns);
    if (excess.err == GFS_OK || excess.err != op->err) {
        return;
    }
    struct limit_use use = ns_limit_use(service->parts.ns, excess.limit);
    limit_describe(excess.limit, use, op->detail, sizeof(op->detail));
    if (excess.limit >= LIMITS_OF_TRASH) {
        return;
    }
    struct yield_limit *limit = &service->yield->limits[excess.limit];
    /* A snapshot's need is unknown, so its retries could empty the trash and still fail. */
    if ((request_type_of(op->request->type)->flags & REQUEST_UNBOUNDED) == 0 &&
        ns_yield_ask(service->parts.ns, &limit->yield, excess.more)) {
        size_t len = strlen(op->detail);
        snprintf(op->detail + len, sizeof(op->detail) - len, "; waiting for the trash to shrink%s",
                 service_may_delete(service) ? "" : ", which is on hold: see gfsctl rollback");
        op->err = GFS_ERR_BUSY;
        limit->is_resting = false;
        service_yield_check(service);
    } else if (loop_now_ms() >= limit->tell_reached_ms) {
        limit->tell_reached_ms = loop_now_ms() + EVENT_INTERVAL_MS;
        service_event(service, EVENT_LIMIT_REACHED,
                      "limit=%s used=%" PRIu64 " max=%" PRIu64 " hint=\"%s\"",
                      limit_name(excess.limit), use.used, use.max, limit_remedy(excess.limit));
    }
}

enum gfs_err service_yield_init(struct service *service)
{
    struct service_yield *state = service_alloc(service, sizeof(*state));
    if (state == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    state->work = (struct service_work){.slice = slice, .stop = stop};
    state->service = service;
    for (enum limit limit = 0; limit < LIMITS_OF_TRASH; limit++) {
        state->limits[limit].yield.limit = limit;
    }
    service->yield = state;
    service->explain_limit = explain_limit;
    return GFS_OK;
}

void service_yield_free(struct service *service)
{
    for (unsigned i = 0; service->yield != NULL && i < LIMITS_OF_TRASH; i++) {
        ns_yield_release(&service->yield->limits[i].yield);
    }
}
