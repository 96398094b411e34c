#include "receivers.h"

#include "common/base/base.h"

#define RECEIVERS_REQUEST_MIN_BYTES (256u << 10)

/* Half of the cores: the caller's threads verify and consume the data. */
static size_t count_for_cores(void)
{
    size_t half = cores_usable() / 2;
    return half < 1 ? 1 : half < RECEIVERS_MAX ? half : RECEIVERS_MAX;
}

void receivers_init(struct receivers *receivers, struct receiver first,
                    const struct rpc_identity *identity, const struct rpc_limits *limits)
{
    receivers->identity = *identity;
    receivers->limits = *limits;
    receivers->count_max = identity->auth != NULL ? count_for_cores() : 1;
    receivers->all[0] = first;
    atomic_store(&receivers->count, 1);
}

static void receiver_release(struct receiver *receiver)
{
    rpc_client_free(receiver->rpc);
    loop_free(receiver->loop);
}

void receivers_release(struct receivers *receivers)
{
    for (size_t i = 1; i < atomic_load(&receivers->count); i++) {
        receiver_release(&receivers->all[i]);
    }
}

static void receivers_start(struct receivers *receivers)
{
    const struct rpc_events events = {0};
    for (size_t i = 1; i < receivers->count_max; i++) {
        struct receiver receiver = {0};
        if (loop_new("gfs-receive", &receiver.loop) != GFS_OK ||
            rpc_client_new(receiver.loop, &receivers->identity, &receivers->limits, &events,
                           &receiver.rpc) != GFS_OK ||
            loop_start(receiver.loop) != GFS_OK) {
            receiver_release(&receiver);
            return;
        }
        receivers->all[i] = receiver;
        atomic_store(&receivers->count, i + 1);
    }
}

const struct receiver *receivers_pick(struct receivers *receivers, uint32_t bytes,
                                      uint32_t bytes_per_ms)
{
    if (receivers->count_max == 1 || bytes < RECEIVERS_REQUEST_MIN_BYTES ||
        bytes_per_ms < RECEIVERS_MIN_BYTES_PER_MS) {
        return &receivers->all[0];
    }
    if (atomic_fetch_add(&receivers->fast_bytes, bytes) + bytes >= RECEIVERS_START_BYTES &&
        !atomic_exchange(&receivers->is_started, true)) {
        receivers_start(receivers);
    }
    return &receivers->all[atomic_fetch_add(&receivers->turn, 1) % atomic_load(&receivers->count)];
}
