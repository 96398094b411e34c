/* Counts under-replicated and lost chunks, in repeated walks over all chunks, a slice at a time. */
#include <sys/param.h>

#include "master/cluster/servers/servers_module.h"
#include "repair.h"
#include "repair_module.h"

#define COUNT_SLICE       20000u
#define COUNT_AT_ONCE_MAX 100000u /* most chunks to count while STATFS waits */
#define LARGE_MS          25U
#define LARGE_SLICE       5000U
#define HURRIED_MS        4U /* while the count is out of date */

struct service_count {
    uint32_t at;
    struct replica_counts partial; /* of the walk under way */
    struct replica_counts last;
    uint64_t told_under, told_lost;           /* as last reported in events */
    bool partial_is_current, last_is_current; /* no server has gone down since its walk began */
    bool is_pending;
    uint64_t came_back_ms; /* as last seen in struct service_servers */
    struct walk_pause pause;
    struct service *service;
    struct loop_timer timer; /* a large count has more and shorter slices */
};

const struct replica_counts *service_replica_counts(const struct service *service)
{
    return &module_count(service)->last;
}

bool service_is_fragile(const struct service *service)
{
    return !module_count(service)->last_is_current || module_count(service)->last.fragile > 0;
}

void service_count_outdate(struct service *service)
{
    module_count(service)->partial_is_current = module_count(service)->last_is_current = false;
    module_count(service)->pause = (struct walk_pause){0};
}

struct coded_space service_coded_space(const struct layout *layout, uint32_t length_bytes,
                                       uint32_t copies, uint32_t sharers)
{
    const struct striping *striping = &layout->striping;
    uint64_t hole_bytes =
        MIN((uint64_t)layout->hole_blocks * GFS_BLOCK_SIZE_BYTES, striping->length_bytes);
    uint64_t stored_bytes =
        (uint64_t)layout->replicas * striping_replica_bytes(striping, length_bytes) +
        code_stored_bytes(striping->code, striping->length_bytes - (uint32_t)hole_bytes) / sharers;
    uint64_t data_bytes = length_bytes - MIN(hole_bytes, length_bytes);
    return (struct coded_space){stored_bytes,
                                (int64_t)(copies * data_bytes) - (int64_t)stored_bytes};
}

static void count_coded(const struct chunkmap *map, const struct chunk *chunk,
                        struct replica_counts *counts)
{
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    if (set == NULL) {
        return;
    }
    const struct layout layout = chunk_layout(map, chunk);
    const struct coded_space space =
        service_coded_space(&layout, chunk->length_bytes, chunk_copies(chunk), set->references);
    counts->coded_chunks++;
    counts->overlay_chunks += layout.striping.has_overlay;
    counts->stored_bytes += space.stored_bytes;
    counts->coded_bytes += chunk->length_bytes;
    counts->saved_bytes += space.saved_bytes;
}

/* A chunk that is lost, or that the cluster is too small for, would hold up every restart. */
static bool is_fragile(const struct repair_view *view, const struct chunk *chunk,
                       const struct repair_health *health)
{
    if (!health->under || health->lost) {
        return false;
    }
    uint32_t wanted =
        health->parts.code.data != 0 ? code_parts(health->parts.code) : chunk_copies(chunk);
    return wanted <= registry_known_count(view->registry) &&
           repair_safety(view, chunk, health).machines <= 1;
}

static void count_chunk(struct service *service, const struct repair_view *view,
                        const struct chunk *chunk)
{
    if (chunk_released(chunk) || chunk->length_bytes == 0) {
        return;
    }
    struct repair_health health;
    repair_health(view, chunk, &health);
    for (uint32_t state = 0; state < CHUNK_LOCATION_STATES; state++) {
        module_count(service)->partial.replicas[state] += health.replicas[state];
    }
    if (chunk_is_part(chunk)) {
        return;
    }
    count_coded(view->map, chunk, &module_count(service)->partial);
    module_count(service)->partial.fragile += is_fragile(view, chunk, &health);
    module_count(service)->partial.lost += health.lost;
    module_count(service)->partial.under_replicated += health.under;
    module_count(service)->partial.on_one_machine +=
        health.on_one_machine ||
        part_placement_is_crowded(&health.parts.servers, health.parts.code);
}

/* Emits events for changed counts, but not during startup, when servers may still be coming. */
static void tell_counts(struct service *service)
{
    uint64_t under = module_count(service)->partial.under_replicated,
             lost = module_count(service)->partial.lost;
    if (service_is_starting(service)) {
        return;
    }
    if (lost > module_count(service)->told_lost) {
        service_event(service, EVENT_CHUNKS_LOST, "lost=%llu before=%llu", (unsigned long long)lost,
                      (unsigned long long)module_count(service)->told_lost);
    }
    if (under > 0 && module_count(service)->told_under == 0) {
        service_event(service, EVENT_CHUNKS_UNDER, "under_replicated=%llu lost=%llu",
                      (unsigned long long)under, (unsigned long long)lost);
    } else if (under == 0 && module_count(service)->told_under > 0) {
        service_event(service, EVENT_CHUNKS_AT_GOAL, "under_replicated=0 lost=0");
    }
    module_count(service)->told_under = under;
    module_count(service)->told_lost = lost;
}

static void begin_round(struct service *service)
{
    module_count(service)->at = 0;
    module_count(service)->partial_is_current =
        !service_is_starting(service) || !service_awaits_reports(service);
    module_count(service)->partial = (struct replica_counts){0};
}

/* True: a whole round has ended. */
static bool count_slice(struct service *service, uint32_t max)
{
    struct repair_view view;
    service_repair_view(service, &view);
    for (uint32_t i = 0; i < max; i++) {
        const struct chunk *chunk = chunkmap_walk(view.map, &module_count(service)->at);
        if (chunk == NULL) {
            tell_counts(service);
            module_count(service)->is_pending = false;
            module_count(service)->last = module_count(service)->partial;
            module_count(service)->last_is_current = module_count(service)->partial_is_current;
            begin_round(service);
            return true;
        }
        count_chunk(service, &view, chunk);
    }
    return false;
}

static bool is_large(const struct service *service)
{
    return ns_chunkmap(service_ns(service))->live_count > COUNT_AT_ONCE_MAX;
}

/* A count while servers arrive would take their chunks for lost, and be shown for minutes. */
static bool is_deferred(const struct service *service)
{
    const struct registry *registry = service_registry(service);
    return is_large(service) && service_is_starting(service) &&
           (registry->up_count < registry_known_count(registry) || service_awaits_reports(service));
}

bool service_count_is_pending(const struct service *service)
{
    return module_count(service)->is_pending || is_deferred(service);
}

static void count_or_pause(struct service *service, uint32_t max)
{
    struct service_count *self = module_count(service);
    if (!service_walk_is_paused(service, self->pause) && count_slice(service, max) &&
        self->last_is_current && self->last.under_replicated == 0) {
        self->pause = service_walk_pause(service);
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct service_count *self = container_of(timer, struct service_count, timer);
    if (is_large(self->service)) {
        count_or_pause(self->service, LARGE_SLICE);
        loop_timer_arm(timer, self->last_is_current ? LARGE_MS : HURRIED_MS);
    }
}

/* Each tick: counts one slice of the chunks. */
static void service_count_slice(struct service *service)
{
    struct service_count *self = module_count(service);
    if (!is_large(service)) {
        count_or_pause(service, COUNT_SLICE);
        return;
    }
    if (is_deferred(service) || self->came_back_ms != module_servers(service)->came_back_ms) {
        self->came_back_ms = module_servers(service)->came_back_ms;
        service_count_outdate(service);
    }
    if (is_deferred(service)) {
        self->is_pending = true;
        self->last = (struct replica_counts){0};
        begin_round(service);
        loop_timer_disarm(&self->timer);
        return;
    }
    if (self->at == 0) {
        begin_round(service);
    }
    loop_timer_arm(&self->timer, HURRIED_MS);
}

void service_count_replicas(struct service *service)
{
    if (is_large(service)) {
        return; /* use the result of the last background count */
    }
    begin_round(service);
    while (!count_slice(service, UINT32_MAX)) {
    }
}

static enum gfs_err init(struct service *service)
{
    module_count(service)->service = service;
    return loop_timer_init(&module_count(service)->timer, service_loop(service), on_timer);
}

static void stop(struct service *service)
{
    loop_timer_release(&module_count(service)->timer);
}

const struct master_module count_module = {
    .state_bytes = sizeof(struct service_count),
    .init = init,
    .stop = stop,
    .tick = service_count_slice,
};
