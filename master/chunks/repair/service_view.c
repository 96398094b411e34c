#include "service_view.h"

#include "common/process/process.h"
#include "master/chunks/heat/heat_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#define START_WAIT_MS 5000U /* wait for servers after the master starts */
#define ROUNDS_SHARE  4U    /* of the lease table's waiters, one in so many may be repair's */

_Static_assert(REPAIR_RATE_AUTO == CONFIG_AUTO, "the rate options are passed on as they are");

/* False if a server that is up has not finished its full report. */
static bool all_reported(const struct service *service)
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (server->up && !server->reported) {
            return false;
        }
    }
    return true;
}

static struct spread_policy label_of(const void *arg, const struct chunk *chunk)
{
    return service_spread_policy(arg, chunk);
}

static void summarize(const struct service *service, struct repair_view *ret_view)
{
    const struct master_options *options = service_options(service);
    uint64_t now_ms = loop_now_ms();
    uint64_t grace_ms = options->repair_grace_s * 1000;
    uint64_t started_ms = service_start_ends_ms(service);
    struct repair_limits limits = {
        .grace_ms = grace_ms,
        .source_rate = options->repair_source_rate,
        .target_rate = options->repair_target_rate,
        .cluster_rate = options->repair_cluster_rate,
        .copies_server = (uint32_t)options->repair_copies_server,
        .copies_max = (uint32_t)options->repair_copies,
        .rounds_max = (uint32_t)(options->ops_max / ROUNDS_SHARE),
        .balance_percent = (uint32_t)options->balance_margin,
        .last_from_ms = started_ms + min_u64(grace_ms, START_WAIT_MS),
    };
    uint64_t late_ms = service_expects_strangers(service)
                           ? UINT64_MAX
                           : service_reports_until_ms(service, grace_ms);
    limits.others_from_ms = max_u64(limits.last_from_ms, min_u64(late_ms, started_ms + grace_ms));
    if (now_ms < limits.others_from_ms && !all_reported(service)) {
        limits.last_from_ms = limits.others_from_ms;
    }
    repair_view_init(ret_view, ns_chunkmap(service_ns(service)), service_registry(service), &limits,
                     now_ms);
    if (options->repair_copies == CONFIG_AUTO) {
        ret_view->limits.copies_max = repair_auto_copies(ret_view);
    }
}

void service_view_get(const struct service *service, struct service_view *cache,
                      struct repair_view *ret_view)
{
    struct topology *topology = service_topology(service);
    if (topology == NULL) {
        summarize(service, ret_view);
    } else {
        if (cache->generation != topology_generation(topology)) {
            cache->generation = topology_generation(topology);
            summarize(service, &cache->view);
        }
        *ret_view = cache->view;
        ret_view->now_ms = loop_now_ms();
        ret_view->topology = topology;
    }
    ret_view->heat = service_heat(service);
    ret_view->voters = module_voters(service);
    if (ns_says_label(service_ns(service)) || ns_says_racks(service_ns(service))) {
        ret_view->label_of = label_of;
        ret_view->label_arg = service;
    }
}
