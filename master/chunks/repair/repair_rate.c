/* The rates in force: those that the operator has set, or else those that chunkservers report. */
#include "repair_impl.h"

/* For copies that do not follow the clients' latency. */
#define FIXED_SERVER_RATE  (16ull << 20)
#define FIXED_CLUSTER_RATE (1ull << 30)
/* For estimates: what a hard disk writes while it also reads as much. */
#define ASSUMED_SERVER_RATE (64ull << 20)

#define AUTO_COPIES_MIN 224u
#define COPY_MIN_RATE \
    (4u << 20) /* more copies would only share the cluster's rate, and end later */

#define SLICE_MIN_BYTES (256u << 10)
/* Chunkservers store so much with a bulk commit. Smaller slices are written twice, the second time
 * in flushes of a whole write buffer, which stall clients for far longer. */
#define SLICE_BULK_BYTES (2u << 20)
#define SLICE_MAX_BYTES  (4u << 20)
/* With more servers, slices may be larger, which spares the master. A server with clients reports a
 * rate, and that keeps its slices short. */
#define MANY_SERVERS     128u
#define MANY_CLONE_BYTES (32u << 20)
#define MANY_BUILD_BYTES (8u << 20)
#define SLICES_A_SECOND  8u

const char *repair_limit_name(enum repair_limit limit)
{
    static const char *const NAMES[REPAIR_LIMITS] = {
        [REPAIR_LIMIT_NONE] = "",
        [REPAIR_LIMIT_HARDWARE] = "hardware",
        [REPAIR_LIMIT_CLIENTS] = "clients",
        [REPAIR_LIMIT_SOURCE_RATE] = "repair_source_rate",
        [REPAIR_LIMIT_TARGET_RATE] = "repair_target_rate",
        [REPAIR_LIMIT_CLUSTER_RATE] = "repair_cluster_rate",
        [REPAIR_LIMIT_COPIES] = "repair_copies",
        [REPAIR_LIMIT_OLD_SERVERS] = "old_servers",
        [REPAIR_LIMIT_BALANCING] = "balancing",
    };
    return NAMES[limit];
}

static struct repair_rate automatic_rate(const struct registry_server *server,
                                         enum repair_class cls)
{
    uint64_t tolerated = server->load.repair_rate;
    if (tolerated == 0) {
        return (struct repair_rate){FIXED_SERVER_RATE, REPAIR_LIMIT_OLD_SERVERS};
    }
    if (cls == REPAIR_BALANCE && tolerated > FIXED_SERVER_RATE) {
        return (struct repair_rate){FIXED_SERVER_RATE, REPAIR_LIMIT_BALANCING};
    }
    if (tolerated >= REPAIR_RATE_MAX) {
        return (struct repair_rate){0, REPAIR_LIMIT_NONE};
    }
    /* The last replica matters more than latency, and a copy of a hot chunk relieves clients. */
    if (cls == REPAIR_LAST || cls == REPAIR_HOT) {
        tolerated = max_u64(tolerated, FIXED_SERVER_RATE);
    }
    return (struct repair_rate){tolerated, REPAIR_LIMIT_CLIENTS};
}

struct repair_rate repair_source_rate(const struct repair_view *view,
                                      const struct registry_server *server, enum repair_class cls)
{
    if (view->limits.source_rate != REPAIR_RATE_AUTO) {
        return (struct repair_rate){view->limits.source_rate, REPAIR_LIMIT_SOURCE_RATE};
    }
    return automatic_rate(server, cls);
}

struct repair_rate repair_target_rate(const struct repair_view *view,
                                      const struct registry_server *server, enum repair_class cls)
{
    if (view->limits.target_rate != REPAIR_RATE_AUTO) {
        return (struct repair_rate){view->limits.target_rate, REPAIR_LIMIT_TARGET_RATE};
    }
    return automatic_rate(server, cls);
}

static struct repair_rate cluster_rate(const struct repair_view *view, enum repair_class cls)
{
    if (view->limits.cluster_rate != REPAIR_RATE_AUTO) {
        return (struct repair_rate){view->limits.cluster_rate, REPAIR_LIMIT_CLUSTER_RATE};
    }
    if (view->has_old_servers) {
        return (struct repair_rate){FIXED_CLUSTER_RATE, REPAIR_LIMIT_OLD_SERVERS};
    }
    if (cls == REPAIR_BALANCE) {
        return (struct repair_rate){FIXED_CLUSTER_RATE, REPAIR_LIMIT_BALANCING};
    }
    return (struct repair_rate){0, REPAIR_LIMIT_NONE};
}

uint32_t repair_auto_copies(const struct repair_view *view)
{
    /* As many may be joining on a server as are copying to it. */
    uint64_t copies = 2 * view->registry->up_count * view->limits.copies_server;
    uint64_t rate = cluster_rate(view, REPAIR_FEW).bytes;
    if (rate != 0) {
        copies = min_u64(copies, rate / COPY_MIN_RATE);
    }
    return (uint32_t)min_u64(max_u64(copies, AUTO_COPIES_MIN), REPAIR_COPIES_MAX);
}

static uint64_t lower_rate(uint64_t one, uint64_t other)
{
    return one == 0 || other == 0 ? max_u64(one, other) : min_u64(one, other);
}

struct wait {
    uint64_t until_ms;
    enum repair_limit cause;
};

static void wait_for(struct wait *wait, struct repair_bucket *bucket, struct repair_rate rate,
                     uint64_t now_ms)
{
    uint64_t due_ms = repair_bucket_due(bucket, rate.bytes, now_ms);
    if (due_ms > wait->until_ms) {
        *wait = (struct wait){due_ms, rate.cause};
    }
}

static struct wait wait_of(struct repair *repair, const struct repair_view *view,
                           const struct repair_transfer *transfer, enum repair_class cls)
{
    struct wait wait = {.until_ms = view->now_ms};
    for (uint32_t i = 0; i < transfer->source_count; i++) {
        const struct registry_server *source = registry_get(view->registry, transfer->sources[i]);
        wait_for(&wait, &repair->slots[source->slot].source, repair_source_rate(view, source, cls),
                 view->now_ms);
    }
    const struct registry_server *target = registry_get(view->registry, transfer->target);
    wait_for(&wait, &repair->slots[target->slot].target, repair_target_rate(view, target, cls),
             view->now_ms);
    wait_for(&wait, &repair->cluster, cluster_rate(view, cls), view->now_ms);
    return wait;
}

uint64_t repair_slice_due(struct repair *repair, const struct repair_view *view,
                          struct repair_copy *copy)
{
    const struct repair_transfer transfer = repair_transfer_of(copy);
    struct wait wait = wait_of(repair, view, &transfer, (enum repair_class)copy->cls);
    if (wait.until_ms > view->now_ms) {
        copy->waited_for = wait.cause;
        copy->waited_until_ms = wait.until_ms;
    }
    return wait.until_ms;
}

void repair_charge(struct repair *repair, const struct repair_transfer *transfer,
                   int64_t source_bytes, int64_t target_bytes)
{
    for (uint32_t i = 0; i < transfer->source_count; i++) {
        repair->slots[transfer->sources[i]].source.bytes -= source_bytes;
    }
    repair->slots[transfer->target].target.bytes -= target_bytes;
    repair->cluster.bytes -= source_bytes * transfer->source_count;
}

uint64_t repair_admit(struct repair *repair, const struct repair_view *view,
                      const struct repair_transfer *transfer)
{
    uint64_t due_ms = wait_of(repair, view, transfer, REPAIR_SPREAD).until_ms;
    if (due_ms <= view->now_ms) {
        uint32_t share_bytes = transfer->read_bytes / max_u64(transfer->source_count, 1);
        repair_charge(repair, transfer, share_bytes, transfer->written_bytes);
    }
    return due_ms;
}

uint32_t repair_slice_bytes(const struct repair_view *view, const struct repair_copy *copy)
{
    enum repair_class cls = (enum repair_class)copy->cls;
    const struct repair_rate rates[] = {
        repair_source_rate(view, registry_get(view->registry, copy->source), cls),
        repair_target_rate(view, registry_get(view->registry, copy->target), cls),
        cluster_rate(view, cls),
    };
    uint64_t large_bytes = copy->rebuilds ? MANY_BUILD_BYTES : MANY_CLONE_BYTES;
    uint64_t bytes = view->registry->up_count > MANY_SERVERS ? large_bytes : SLICE_MAX_BYTES;
    for (size_t i = 0; i < sizeof(rates) / sizeof(rates[0]); i++) {
        uint64_t min_bytes =
            rates[i].cause == REPAIR_LIMIT_CLIENTS ? SLICE_BULK_BYTES : SLICE_MIN_BYTES;
        if (rates[i].bytes != 0) {
            bytes = min_u64(bytes, max_u64(rates[i].bytes / SLICES_A_SECOND, min_bytes));
        }
    }
    return (uint32_t)bytes;
}

static uint64_t set_rate(uint64_t option, uint64_t count)
{
    return option == REPAIR_RATE_AUTO || option > UINT64_MAX / count ? 0 : option * count;
}

uint64_t repair_cap_rate(const struct repair_view *view, uint64_t rate)
{
    const struct repair_limits *limits = &view->limits;
    uint64_t servers = max_u64(min_u64(view->registry->up_count, limits->copies_max), 1);
    uint64_t cap =
        lower_rate(set_rate(limits->source_rate, servers), set_rate(limits->target_rate, servers));
    cap = lower_rate(cap, set_rate(limits->cluster_rate, 1));
    return cap != 0 ? min_u64(rate, cap) : rate;
}

uint64_t repair_expected_rate(const struct repair_view *view)
{
    const struct repair_limits *limits = &view->limits;
    bool is_automatic =
        limits->source_rate == REPAIR_RATE_AUTO || limits->target_rate == REPAIR_RATE_AUTO;
    uint64_t sum = 0;
    for (size_t i = 0; i < view->registry->count; i++) {
        const struct registry_server *server = view->registry->servers[i];
        if (!repair_is_up(view, server)) {
            continue;
        }
        uint64_t rate = lower_rate(repair_source_rate(view, server, REPAIR_FEW).bytes,
                                   repair_target_rate(view, server, REPAIR_FEW).bytes);
        sum += rate == 0 && is_automatic ? ASSUMED_SERVER_RATE : rate;
    }
    if (view->registry->up_count > limits->copies_max) {
        sum = sum / view->registry->up_count * limits->copies_max;
    }
    return lower_rate(sum, cluster_rate(view, REPAIR_FEW).bytes);
}
