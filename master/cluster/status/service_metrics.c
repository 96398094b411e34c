/* What the master tells monitoring: service_metrics.tbl. */
#include "common/metrics/metrics.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/chunks/write/write.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/replication/replication.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "master/objects/tenants/tenants.h"
#include "status.h"

struct figures {
    const struct service *service;
    const struct repair_status *repair;
    const struct limit_use *limits;
};

static void labelled_value(FILE *out, const char *name, const char *key, const char *label,
                           uint64_t value)
{
    char labels[48];
    snprintf(labels, sizeof(labels), "%s=\"%s\"", key, label);
    metrics_value(out, name, labels, (double)value);
}

static void each_limit_used(FILE *out, const char *name, const struct figures *from)
{
    for (enum limit limit = 0; limit < LIMIT_COUNT; limit++) {
        labelled_value(out, name, "limit", limit_name(limit), from->limits[limit].used);
    }
}

static void each_limit_max(FILE *out, const char *name, const struct figures *from)
{
    for (enum limit limit = 0; limit < LIMIT_COUNT; limit++) {
        labelled_value(out, name, "limit", limit_name(limit), from->limits[limit].max);
    }
}

static void each_state(FILE *out, const char *name, const struct figures *from)
{
    const struct registry *registry = service_registry(from->service);
    uint64_t counts[SERVICE_STATES] = {0};
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        counts[service_state_of(server)] += !server->forgotten;
    }
    for (size_t i = 0; i < SERVICE_STATES; i++) {
        labelled_value(out, name, "state", service_states[i], counts[i]);
    }
}

static void each_host_state(FILE *out, const char *name, const struct figures *from)
{
    uint32_t up, down;
    registry_count_machines(service_registry(from->service), &up, &down);
    metrics_value(out, name, "state=\"up\"", up);
    metrics_value(out, name, "state=\"down\"", down);
}

static void each_replica(FILE *out, const char *name, const struct figures *from)
{
    static const char *const names[CHUNK_LOCATION_STATES] = {
        [CHUNK_LOCATION_OK] = "ok",
        [CHUNK_LOCATION_STALE] = "stale",
        [CHUNK_LOCATION_CORRUPT] = "corrupt",
        [CHUNK_LOCATION_INCOMING] = "incoming",
    };
    struct replica_counts counts = service_replica_counts(from->service);
    const struct registry *registry = service_registry(from->service);
    const struct chunkmap *map = ns_chunkmap(service_ns(from->service));
    for (size_t i = 0; i < registry->count; i++) {
        if (registry->servers[i]->up) {
            counts.replicas[CHUNK_LOCATION_OK] += chunkmap_usage(map, i).replicas;
        }
    }
    for (size_t i = 0; i < CHUNK_LOCATION_STATES; i++) {
        labelled_value(out, name, "state", names[i], counts.replicas[i]);
    }
}

static void each_class(FILE *out, const char *name, const struct figures *from)
{
    for (int cls = 0; cls < REPAIR_CLASSES; cls++) {
        labelled_value(out, name, "class", repair_class_name((enum repair_class)cls),
                       from->repair->queued[cls]);
    }
}

static void each_repair_limit(FILE *out, const char *name, const struct figures *from)
{
    for (enum repair_limit limit = REPAIR_LIMIT_NONE + 1; limit < REPAIR_LIMITS; limit++) {
        labelled_value(out, name, "by", repair_limit_name(limit),
                       from->repair->limited_by == limit);
    }
}

static void each_wait(FILE *out, const char *name, const uint64_t values[CONVERT_WAITS])
{
    for (enum convert_wait wait = 0; wait < CONVERT_WAITS; wait++) {
        labelled_value(out, name, "reason", convert_wait_name(wait), values[wait]);
    }
}

static void each_wait_chunks(FILE *out, const char *name, const struct figures *from)
{
    each_wait(out, name, service_convert_status(from->service)->left_chunks);
}

static void each_wait_bytes(FILE *out, const char *name, const struct figures *from)
{
    each_wait(out, name, service_convert_status(from->service)->left_bytes);
}

static void each_commit(FILE *out, const char *name, const struct figures *from)
{
    metrics_times(out, name, journal_commit_times(service_journal(from->service)));
}

void service_metrics(struct service *service, FILE *out)
{
    char blocker[SERVICE_BLOCKER_BYTES];
    struct ns_counters counters;
    struct journal_stat journal;
    struct repair_view view;
    struct repair_status repair;
    struct limit_use limits[LIMIT_COUNT];
    const struct figures figures = {service, &repair, limits}, *from = &figures;
    service_limits_measure(service, limits);
    const struct space space = service_space(service, blocker);
    ns_counters(service_ns(service), &counters);
    const struct sessions_counters *sessions = sessions_counters(service_sessions(service));
    uint64_t spares = service_spare_count(service);
    journal_stat(service_journal(service), &journal);
    struct journal_stall stall;
    uint64_t stalled_s =
        journal_stalled(service_journal(service), &stall) ? (stall.for_ms + 1000) / 1000 : 0;
    service_repair_view(service, &view);
    repair_status(service_repair_core(service), &view, &repair);
#include "master/objects/watch/watch_module.h"
#include "service_metrics.tbl"
    service_tenants_metrics(service, out);
}
