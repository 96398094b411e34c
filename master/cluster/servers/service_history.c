/*
 * The cluster's load over the last hour: a sample every ten seconds, from the counters in
 * chunkservers' heartbeats. Runs on the metadata loop.
 */

#include "explain.pb-c.h"
#include "servers_module.h"

#define SAMPLES   360u
#define SAMPLE_MS 10000u

struct sample {
    uint64_t read_bytes, written_bytes, requests; /* per second */
    uint32_t read_us, commit_us;
};

struct service_history {
    struct sample samples[SAMPLES]; /* a ring */
    uint32_t count, next;
    struct sample sums; /* totals since began_ms, not rates */
    uint64_t began_ms;
};

static enum gfs_err service_history_init(struct service *service)
{
    module_history(service)->began_ms = loop_now_ms();
    return GFS_OK;
}

void service_history_request(struct service *service)
{
    module_history(service)->sums.requests++;
}

void service_history_heard(struct service *service, const struct registry_load *before,
                           const struct registry_load *now)
{
    struct sample *sums = &module_history(service)->sums;
    if (!before->counts) {
        return; /* no baseline yet: its counters run from its own start */
    }
    sums->read_bytes += now->read_bytes - before->read_bytes;
    sums->written_bytes += now->written_bytes - before->written_bytes;
}

/* The mean read or commit time of the servers that are up and report one. */
static uint32_t mean_us(const struct registry *registry, bool of_commits)
{
    uint64_t sum = 0, count = 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        uint32_t took_us = of_commits ? server->load.commit_us : server->load.read_us;
        sum += server->up ? took_us : 0;
        count += server->up && took_us > 0;
    }
    return count > 0 ? (uint32_t)(sum / count) : 0;
}

static void service_history_tick(struct service *service)
{
    struct service_history *history = module_history(service);
    uint64_t now_ms = loop_now_ms();
    uint64_t span_ms = now_ms - history->began_ms;
    if (span_ms < SAMPLE_MS) {
        return;
    }
    history->samples[history->next] = (struct sample){
        .read_bytes = history->sums.read_bytes * 1000 / span_ms,
        .written_bytes = history->sums.written_bytes * 1000 / span_ms,
        .requests = history->sums.requests * 1000 / span_ms,
        .read_us = mean_us(service_registry(service), false),
        .commit_us = mean_us(service_registry(service), true),
    };
    history->next = (history->next + 1) % SAMPLES;
    history->count += history->count < SAMPLES;
    history->sums = (struct sample){0};
    history->began_ms = now_ms;
}

void service_history_fill(struct op *op, Gfs__TopReply *reply)
{
    const struct service_history *history = module_history(op->service);
    Gfs__LoadSample **samples = op_make_list(op, &gfs__load_sample__descriptor, history->count);
    if (samples == NULL) {
        return;
    }
    reply->history = samples;
    for (; reply->n_history < history->count; reply->n_history++) {
        size_t at = (history->next + SAMPLES - history->count + reply->n_history) % SAMPLES;
        Gfs__LoadSample *sample = samples[reply->n_history];
        sample->read_bytes = history->samples[at].read_bytes;
        sample->written_bytes = history->samples[at].written_bytes;
        sample->requests = history->samples[at].requests;
        sample->read_us = history->samples[at].read_us;
        sample->commit_us = history->samples[at].commit_us;
    }
}

const struct master_module history_module = {
    .state_bytes = sizeof(struct service_history),
    .init = service_history_init,
    .each_second = service_history_tick,
};
