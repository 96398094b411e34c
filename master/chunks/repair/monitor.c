/*
 * The monitor examines the chunks on repair's worklist: it queues them, counts them, and deletes
 * their leftovers. Layer 6. docs/internals/replicas.md#finding-the-work has the design.
 */
#include "common/process/process.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/servers/servers_module.h"
#include "repair.h"
#include "repair_module.h"

/* Slices are measured in healthy, replicated chunks. */
#define SLICE_COST        5000U
#define HURRIED_COST      15000U
#define AUDIT_COST        500U
#define QUEUE_COST        4U     /* more for a chunk with work */
#define SLICE_VISITS      20000U /* servers that a slice tries for missing parts */
#define HURRIED_MS        1U     /* between slices, while the counts are out of date */
#define BUSY_MS           20U
#define IDLE_MS           100U
#define COUNT_AT_ONCE_MAX 100000U /* most chunks to count while STATFS waits */

struct monitor {
    struct service *service;
    struct loop_timer timer;
    struct chunk_worklists worklists;
    struct repair_digest digest;
    struct replica_counts counting, counted; /* of the running round, and of the last one */
    uint64_t logged_under, logged_lost;
    uint32_t outdated_rounds; /* that must end before the counts are those of today's servers */
    bool has_counted;
    uint64_t round_due_ms, audit_due_ms;
    uint64_t missed;
};

static struct chunkmap *map_of(const struct service *service)
{
    return ns_chunkmap(service_ns(service));
}

static bool is_large(const struct service *service)
{
    return map_of(service)->live_count > COUNT_AT_ONCE_MAX;
}

/* ---- counts ---------------------------------------------------------------------------------- */

struct replica_counts service_replica_counts(const struct service *service)
{
    return module_monitor(service)->counted;
}

bool service_is_fragile(const struct service *service)
{
    const struct monitor *self = module_monitor(service);
    return self->outdated_rounds > 0 || self->counted.fragile > 0;
}

void service_count_outdate(struct service *service)
{
    struct monitor *self = module_monitor(service);
    self->outdated_rounds = self->worklists.chunks.at[WORKLIST_ROUND] == 0 ? 1 : 2;
    self->round_due_ms = 0;
}

bool service_count_is_pending(const struct service *service)
{
    return is_large(service) && !module_monitor(service)->has_counted;
}

/* Emits events for changed counts, but not during startup, when servers may still be coming. */
static void publish(struct monitor *self, const struct replica_counts *counts)
{
    struct service *service = self->service;
    unsigned long long under = counts->under_replicated;
    unsigned long long lost = counts->lost;
    self->counted = *counts;
    self->has_counted = true;
    if (service_is_starting(service)) {
        return;
    }
    if (lost > self->logged_lost) {
        service_event(service, EVENT_CHUNKS_LOST, "lost=%llu before=%llu", lost,
                      (unsigned long long)self->logged_lost);
    }
    if (under > 0 && self->logged_under == 0) {
        service_event(service, EVENT_CHUNKS_UNDER, "under_replicated=%llu lost=%llu", under, lost);
    } else if (under == 0 && self->logged_under > 0) {
        service_event(service, EVENT_CHUNKS_AT_GOAL, "under_replicated=0 lost=0");
    }
    self->logged_under = under;
    self->logged_lost = lost;
}

void service_count_replicas(struct service *service)
{
    if (is_large(service)) {
        return;
    }
    struct replica_counts counts = {0};
    struct repair_view view;
    struct repair_health health;
    const struct chunk *chunk = NULL;
    service_repair_view(service, &view);
    for (uint32_t at = 0; (chunk = chunkmap_walk(view.map, &at)) != NULL;) {
        repair_health(&view, chunk, &health);
        (void)repair_count_replicas(&view, chunk, &health, &counts);
    }
    publish(module_monitor(service), &counts);
}

uint64_t service_audit_missed(const struct service *service)
{
    return module_monitor(service)->missed;
}

void service_audit_report(struct service *service, const struct chunk *chunk, const char *work)
{
    module_monitor(service)->missed++;
    log_event(LOG_WARN, "audit_found_work", "handle=%016llx work=%s",
              (unsigned long long)chunk->handle, work);
}

/* ---- one chunk ------------------------------------------------------------------------------- */

/* Deletes stale, corrupt and partial replicas on servers that are up. Called for chunks that have
 * enough good replicas, or need none. */
static void clean(struct service *service, struct chunk *chunk)
{
    const struct chunkmap *map = map_of(service);
    if (service_settle_is_wanted(service, chunk->handle) ||
        service_repair_copy(service, chunk->handle) != NULL) {
        return;
    }
    for (uint32_t i = chunk->location_count; i-- > 0;) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if ((location.state != CHUNK_LOCATION_OK || !chunk_has_replicas(map, chunk)) &&
            registry_is_up(service_registry(service), location.server) &&
            !lease_has_member(service_leases(service), chunk->handle, location.server)) {
            service_delete_replica(service, chunk, location.server);
        }
    }
}

/* True if a lease round is running or about to start, which may change what the chunk needs. */
static bool is_moving(const struct service *service, const struct chunk *chunk)
{
    return lease_is_moving(service_leases(service), chunk->handle) ||
           service_settle_is_likely(service, chunk->handle);
}

static uint32_t cost_of(const struct repair_verdict *verdict)
{
    return 1 + code_parts(verdict->health.parts.code) +
           (verdict->cls != REPAIR_WHOLE ? QUEUE_COST : 0);
}

/* Returns its cost, as does the next. */
static uint32_t examine(struct monitor *self, const struct repair_view *view,
                        enum worklist_pass pass, uint32_t ref)
{
    struct service *service = self->service;
    struct worklist *list = &self->worklists.chunks;
    struct chunk *chunk = chunkmap_at(view->map, ref);
    struct repair_verdict verdict;
    chunkmap_claim_parts(map_of(service), chunk);
    repair_judge(view, chunk, &verdict);
    bool has_work = repair_has_work(view, chunk, &verdict);
    /* The other chunks of a walk are not queued either. */
    if (has_work || pass == WORKLIST_CHANGED || list->was_waiting) {
        if (pass == WORKLIST_ROUND) {
            (void)repair_count_replicas(view, chunk, &verdict.health, &self->counting);
        }
        if (!is_moving(service, chunk)) {
            repair_look(service_repair_core(service), view, chunk, pass == WORKLIST_ROUND,
                        &verdict);
            has_work = has_work || verdict.cls == REPAIR_BALANCE;
            if (verdict.leftovers) {
                clean(service, chunk);
            }
        } else if (has_work && pass == WORKLIST_CHANGED) {
            worklist_mark(list, ref); /* a long round would come to it only minutes later */
        }
    }
    if (has_work || repair_may_get_work(view, chunk, &verdict)) {
        worklist_keep(list, ref);
    }
    return cost_of(&verdict);
}

static uint32_t audit(struct monitor *self, const struct repair_view *view, uint32_t ref)
{
    struct worklist *list = &self->worklists.chunks;
    const struct chunk *chunk = chunkmap_at(view->map, ref);
    struct repair_verdict verdict;
    repair_judge(view, chunk, &verdict);
    /* Conversion's worklist passes a new label on to the chunks. */
    bool knows_label = view->label_of == NULL || worklist_is_current(&self->worklists.inodes);
    if (worklist_has_missed(list, ref) && knows_label && repair_has_work(view, chunk, &verdict)) {
        service_audit_report(self->service, chunk, repair_class_name(verdict.cls));
        worklist_mark(list, ref);
    } else if (!is_moving(self->service, chunk) &&
               repair_offer_move(service_repair_core(self->service), view, chunk, &verdict)) {
        worklist_keep(list, ref);
    }
    return cost_of(&verdict);
}

/* ---- slices ---------------------------------------------------------------------------------- */

/* True: the pass has ended. */
static bool run_pass(struct monitor *self, const struct repair_view *view, struct worklist *list,
                     enum worklist_pass pass, uint32_t cost_max)
{
    uint64_t visits_max = topology_visits(view->topology) + SLICE_VISITS;
    for (uint32_t cost = 0; cost < cost_max && topology_visits(view->topology) < visits_max;) {
        uint32_t ref = worklist_next(list, pass);
        if (ref == 0) {
            return true;
        }
        cost += pass == WORKLIST_AUDIT ? audit(self, view, ref) : examine(self, view, pass, ref);
    }
    return false;
}

static void start_walks(struct service *service)
{
    worklist_start_walk(&module_monitor(service)->worklists.chunks);
    worklist_start_walk(&module_monitor(service)->worklists.inodes);
}

/* A count while servers arrive would take their chunks for lost, and be shown for minutes. */
static bool is_deferred(const struct service *service)
{
    const struct registry *registry = service_registry(service);
    return map_of(service)->worklists == NULL && is_large(service) &&
           service_is_starting(service) &&
           (registry->up_count < registry_known_count(registry) || service_awaits_reports(service));
}

bool service_follow_servers(struct service *service)
{
    struct monitor *self = module_monitor(service);
    if (is_deferred(service)) {
        return false;
    }
    map_of(service)->worklists = &self->worklists;
    struct repair_view view;
    service_repair_view(service, &view);
    const struct repair_digest old = self->digest;
    self->digest = repair_digest(&view);
    bool changes_safety = self->digest.members != old.members || self->digest.health != old.health;
    if (self->digest.members != old.members) {
        worklist_start_walk(&self->worklists.inodes);
    }
    if (changes_safety || self->digest.targets != old.targets) {
        worklist_start_walk(&self->worklists.chunks);
        self->round_due_ms = 0;
        topology_expire(view.topology);
    }
    if (changes_safety || self->digest.waits != old.waits ||
        (service_is_starting(service) && service_awaits_reports(service))) {
        service_count_outdate(service);
    }
    return true;
}

static void end_round(struct monitor *self, const struct repair_view *view)
{
    repair_round_over(service_repair_core(self->service), view);
    publish(self, &self->counting);
    self->counting = (struct replica_counts){0};
    self->outdated_rounds -= self->outdated_rounds > 0;
    self->round_due_ms =
        view->now_ms + (self->outdated_rounds > 0 ? 0 : worklist_pause_ms(&self->worklists.chunks));
}

static void on_timer(struct loop_timer *timer)
{
    struct monitor *self = container_of(timer, struct monitor, timer);
    struct repair *core = service_repair_core(self->service);
    struct worklist *chunks = &self->worklists.chunks;
    struct repair_view view;
    uint64_t gap_ms = IDLE_MS;
    if (!service_follow_servers(self->service)) {
        loop_timer_arm(timer, gap_ms);
        return;
    }
    service_repair_view(self->service, &view);
    (void)run_pass(self, &view, &self->worklists.degraded, WORKLIST_CHANGED, SLICE_COST);
    if (!run_pass(self, &view, chunks, WORKLIST_CHANGED, SLICE_COST)) {
        gap_ms = BUSY_MS;
    }
    if (view.now_ms >= self->round_due_ms) {
        bool hurries = self->outdated_rounds > 0;
        if (run_pass(self, &view, chunks, WORKLIST_ROUND, hurries ? HURRIED_COST : SLICE_COST)) {
            end_round(self, &view);
        } else {
            gap_ms = hurries ? HURRIED_MS : BUSY_MS;
        }
    }
    if (view.now_ms >= self->audit_due_ms) {
        bool hurries = repair_wants_offers(core);
        if (run_pass(self, &view, chunks, WORKLIST_AUDIT, hurries ? SLICE_COST : AUDIT_COST)) {
            repair_offers_over(core, &view);
            hurries = false;
        }
        self->audit_due_ms = view.now_ms + (hurries ? BUSY_MS : IDLE_MS);
        gap_ms = min_u64(gap_ms, self->audit_due_ms - view.now_ms);
    }
    loop_timer_arm(timer, gap_ms);
}

static enum gfs_err init(struct service *service)
{
    struct monitor *self = module_monitor(service);
    self->service = service;
    self->outdated_rounds = 1;
    ns_worklists_init(service_ns(service), &self->worklists);
    enum gfs_err err = loop_timer_init(&self->timer, service_loop(service), on_timer);
    if (err == GFS_OK) {
        loop_timer_arm(&self->timer, 1);
    }
    return err;
}

static void stop(struct service *service)
{
    loop_timer_release(&module_monitor(service)->timer);
    map_of(service)->worklists = NULL;
}

static void release(struct service *service)
{
    worklist_release(&module_monitor(service)->worklists.chunks);
    worklist_release(&module_monitor(service)->worklists.degraded);
    worklist_release(&module_monitor(service)->worklists.inodes);
}

const struct master_module monitor_module = {
    .state_bytes = sizeof(struct monitor),
    .init = init,
    .configure = start_walks,
    .stop = stop,
    .release = release,
};
