
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "master/cluster/lineage/lineage_module.h"
#include "service_yield.h"
#include "trash_yield.h"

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
        if (!limit->is_resting && ns_yield_is_due(service_ns(state->service), &limit->yield)) {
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
    if (limit == NULL || service_is_outdated(service) || journal_failed(service_journal(service))) {
        stop(work);
        return;
    }
    struct ns_counters before;
    ns_counters(service_ns(service), &before);
    bool more = ns_yield_run(service_ns(service), &limit->yield, service_may_delete(service),
                             YIELD_LOOK, service_wall_ms(), service_changes(service));
    limit->is_resting = !more && changes_empty(service_changes(service));
    state->turn = limit->yield.limit + 1;
    service_evicted_count(&limit->evicted, service_ns(service), &before);
    service_save_if_changed(service);
}

/* Begins the work if a limit is nearly used up. Call after each change. */
static void service_yield_check(struct service *service)
{
    struct service_yield *state = module_yield(service);
    (void)ns_take_excess(service_ns(service)); /* of work that no request waited for */
    if (!state->is_working && !service_is_stopping(service) && next_due(state) != NULL) {
        state->is_working = true;
        service_work_begin(service, &state->work);
    }
}

/* The same, and reports evictions. */
static void service_yield_tick(struct service *service)
{
    struct service_yield *state = module_yield(service);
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
    ns_counters(service_ns(service), &before);
    enum gfs_err err =
        ns_yield_link(service_ns(service), file, service_wall_ms(), service_changes(service));
    service_evicted_count(&module_yield(service)->for_links, service_ns(service), &before);
    return err;
}

/* ---- refusals ------------------------------------------------------------------------------ */

/* If a limit of the namespace caused op->err, names it in op->detail. The error becomes BUSY, which
 * clients retry, if the trash may yield enough. */
static void explain_limit(struct op *op)
{
    struct service *service = op->service;
    struct ns_excess excess = ns_take_excess(service_ns(service));
    if (excess.err == GFS_OK || excess.err != op->err) {
        return;
    }
    struct limit_use use = ns_limit_use(service_ns(service), excess.limit);
    limit_describe(excess.limit, use, op->detail, sizeof(op->detail));
    if (excess.limit >= LIMITS_OF_TRASH) {
        return;
    }
    struct yield_limit *limit = &module_yield(service)->limits[excess.limit];
    /* A snapshot's need is unknown, so its retries could empty the trash and still fail. */
    if ((request_type_of(op->request->type)->flags & REQUEST_UNBOUNDED) == 0 &&
        ns_yield_ask(service_ns(service), &limit->yield, excess.more)) {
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

static enum gfs_err service_yield_init(struct service *service)
{
    struct service_yield *state = module_yield(service);
    state->work = (struct service_work){.slice = slice, .stop = stop};
    state->service = service;
    for (enum limit limit = 0; limit < LIMITS_OF_TRASH; limit++) {
        state->limits[limit].yield.limit = limit;
    }
    return GFS_OK;
}

static void service_yield_free(struct service *service)
{
    for (unsigned i = 0; i < LIMITS_OF_TRASH; i++) {
        ns_yield_release(&module_yield(service)->limits[i].yield);
    }
}

static void guard(struct service *service, struct request *request)
{
    pipeline_proceed(service, request);
    if (!request_has(request, REQUEST_READ_ONLY)) {
        service_yield_check(service);
    }
}

const struct master_module yield_module = {
    .state_bytes = sizeof(struct service_yield),
    .init = service_yield_init,
    .maintain = service_yield_tick,
    .release = service_yield_free,
    .guard = guard,
    .explain = explain_limit,
};
