/* The trash: how long it keeps what is removed, and expiry. */
#include <stdio.h>

#include "master/chunks/placement/placing.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "trash.h"

#define EXPIRE_LOOK    1000u /* at one tick */
#define PRESSURE_LOOK  1000u /* records given back at once for lack of space */
#define PRESSURE_TICKS 10u
#define SETTLE_MS      60000u /* time for a store to free the space of deleted chunks */

struct service_trash {
    struct service_work trimming; /* while ticks cannot keep up with the removals */
    struct service *service;      /* NULL: not trimming */
    struct pressure pressure;
    struct service_evicted for_limit, for_space;
};

/* ---- the clock ----------------------------------------------------------------------------- */

static void report_evicted(struct service *service, struct service_evicted *sum, const char *cause,
                           uint64_t value)
{
    char text[24];
    snprintf(text, sizeof(text), "%llu", (unsigned long long)value);
    service_evicted_report(service, sum, cause, text);
}

/* True if so many servers are full that new files cannot be written, even if all others return. */
static bool count_space(const struct service *service, uint64_t *ret_capacity_bytes,
                        uint64_t *ret_used_bytes)
{
    const struct master_options *options = service_options(service);
    uint64_t full_bytes = 0;
    uint64_t known = 0;
    uint64_t others = 0; /* are not full, or may return with space */
    *ret_capacity_bytes = *ret_used_bytes = 0;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        const struct registry_load *load = &server->load;
        bool is_full = server->up && load->read_only && !registry_is_failing(server);
        if (server->up) {
            *ret_capacity_bytes += load->capacity_bytes;
            *ret_used_bytes += is_full ? load->capacity_bytes : load->used_bytes;
        }
        full_bytes += is_full ? load->capacity_bytes : 0;
        known += !server->forgotten;
        others += !server->forgotten && !is_full;
    }
    uint64_t least = min_u64(options->min_replicas, options->goal);
    if (others < least && known >= least) {
        *ret_capacity_bytes = *ret_used_bytes = full_bytes;
        return true;
    }
    return false;
}

void service_trash_space(const struct service *service, uint64_t *ret_capacity_bytes,
                         uint64_t *ret_used_bytes)
{
    (void)count_space(service, ret_capacity_bytes, ret_used_bytes);
}

/* Adds the space of servers that are down, so that a reboot does not empty the trash. Once a disk
 * is full, only those that repair waits for count. False: such space is not known. */
static bool add_absent_space(const struct service *service, uint64_t *capacity_bytes,
                             uint64_t *used_bytes)
{
    const struct registry *registry = service_registry(service);
    uint64_t grace_ms = service_options(service)->repair_grace_s * 1000;
    bool has_full = space_count(registry, NULL).full_servers > 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        bool is_awaited = server->duty == REGISTRY_MAINTENANCE ||
                          registry_may_come_back(server, loop_now_ms(), grace_ms);
        if (server->up || server->forgotten || server->duty == REGISTRY_DRAINING ||
            (has_full && !is_awaited)) {
            continue;
        }
        const struct registry_load *load = &server->load;
        if (load->capacity_bytes == 0) {
            return false;
        }
        *capacity_bytes += load->capacity_bytes;
        *used_bytes += load->read_only ? load->capacity_bytes : load->used_bytes;
    }
    return true;
}

/* When free space is below the minimum, frees entries early. True: more are needed. */
static bool make_space(struct service *service)
{
    const struct master_options *options = service_options(service);
    struct service_trash *trash = module_trash(service);
    uint64_t capacity = 0, used = 0, given = 0, now_ms = loop_now_ms();
    struct ns_counters before;
    bool is_known =
        count_space(service, &capacity, &used) || add_absent_space(service, &capacity, &used);
    uint64_t wanted =
        pressure_wants(&trash->pressure, capacity, used, options->trash_free_min, now_ms);
    ns_counters(service_ns(service), &before);
    bool evicts =
        is_known && wanted > 0 && before.kept_entries > 0 && !service_is_starting(service);
    if (evicts) {
        given = ns_trash_give_back(service_ns(service), wanted, PRESSURE_LOOK, service_wall_ms(),
                                   service_changes(service));
        service_evicted_count(&trash->for_space, service_ns(service), &before);
        pressure_gave(&trash->pressure, given, options->collect_delay_s * 1000 + SETTLE_MS, now_ms);
    }
    report_evicted(service, &trash->for_space, "free_min_percent", options->trash_free_min);
    return evicts && given < wanted;
}

/* Frees records early when there are too many removals and moves. Returns how many. */
static uint32_t trim(struct service *service)
{
    struct service_evicted *sum = &module_trash(service)->for_limit;
    struct ns_counters before;
    ns_counters(service_ns(service), &before);
    uint32_t done = ns_trash_trim(service_ns(service), EXPIRE_LOOK, service_wall_ms(),
                                  service_changes(service));
    sum->records += done;
    service_evicted_count(sum, service_ns(service), &before);
    report_evicted(service, sum, "excess_records", sum->records);
    return done;
}

static void stop_trimming(struct service_work *work)
{
    struct service_trash *trash = (struct service_trash *)work;
    service_work_end(trash->service, work);
    trash->service = NULL;
}

static void trim_slice(struct service_work *work)
{
    struct service *service = ((struct service_trash *)work)->service;
    bool goes_on = service_may_delete(service) && !service_is_outdated(service) &&
                   !journal_failed(service_journal(service)) &&
                   (trim(service) > 0 || make_space(service));
    goes_on =
        goes_on && !changes_empty(service_changes(service)); /* else the next tick tries again */
    service_save(service);
    if (!goes_on) {
        stop_trimming(work);
    }
}

/* A mount removes files faster than one slice for each tick can evict them. */
static void begin_trimming(struct service *service)
{
    struct service_trash *trash = module_trash(service);
    if (trash->service == NULL) {
        trash->service = service;
        trash->trimming = (struct service_work){.slice = trim_slice, .stop = stop_trimming};
        service_work_begin(service, &trash->trimming);
    }
}

/* Frees trash entries that have expired. */
static void service_trash_tick(struct service *service)
{
    struct namespace *ns = service_ns(service);
    uint32_t keep = (uint32_t)service_options(service)->trash_s;
    if (journal_full(service_journal(service))) {
        return;
    }
    if (ns_history_keep(ns, keep > 0, service_wall_ms(), service_changes(service)) == GFS_OK &&
        service_may_delete(service)) {
        uint32_t look = EXPIRE_LOOK - trim(service);
        ns_trash_expire(ns, keep, look, service_wall_ms(), service_changes(service));
        if (ns_trash_is_over_limit(ns)) {
            begin_trimming(service);
        }
    }
    if (service_load(service).tick_count % PRESSURE_TICKS == 0 && service_may_delete(service) &&
        make_space(service)) {
        begin_trimming(service);
    }
    service_save_if_changed(service);
}

const struct master_module trash_module = {
    .state_bytes = sizeof(struct service_trash),
    .maintain = service_trash_tick,
};
