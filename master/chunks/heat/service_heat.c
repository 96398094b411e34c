/*
 * Hot chunks: passes chunkservers' reports of their most read chunks to master/chunks/heat, which
 * tells master/chunks/repair how many replicas a chunk needs beyond its goal.
 */
#include "common/process/process.h"
#include "heat.h"
#include "heat_module.h"
#include "store.pb-c.h"

#define TOLD_MAX 64u /* hot chunks taken from one heartbeat */

static void fill_limits(const struct service *service, struct heat_limits *ret_limits)
{
    const struct master_options *options = service_options(service);
    struct ns_counters counters;
    ns_counters(service_ns(service), &counters);
    *ret_limits = (struct heat_limits){
        .reads_s = (uint32_t)options->heat_reads_s,
        .extra_max = (uint32_t)options->heat_replicas,
        .cool_ms = options->heat_cool_s * 1000,
        .chunk_count = counters.chunks,
    };
}

/* ---- over a restart ------------------------------------------------------------------------ */

/* One record: it is small, and changes rarely. */
static void save(struct service *service)
{
    struct heat_kept kept[HEAT_CHUNKS_MAX];
    uint64_t handles[HEAT_CHUNKS_MAX];
    uint32_t extras[HEAT_CHUNKS_MAX];
    const uint8_t key = RECORD_KIND_HEAT;
    Gfs__HeatRecord record = GFS__HEAT_RECORD__INIT;
    record.n_handles = record.n_replicas_more = heat_keep(service_heat(service), kept);
    record.handles = handles;
    record.replicas_more = extras;
    for (size_t i = 0; i < record.n_handles; i++) {
        handles[i] = kept[i].handle;
        extras[i] = kept[i].extra;
    }
    if (journal_full(service_journal(service)) ||
        record_store(service_changes(service), &key, sizeof(key), &record.base) != GFS_OK) {
        return; /* the next tick tries again */
    }
    service_save_as(service, service_changes(service), SAVE_ASIDE, NULL);
    module_heat(service)->is_unsaved = false;
}

/* A damaged record is ignored: chunks that are still hot will be reported again. */
static enum gfs_err restore(struct service *service, const struct change *stored)
{
    Gfs__HeatRecord *record = gfs__heat_record__unpack(NULL, stored->value_bytes, stored->value);
    if (record == NULL || record->n_handles != record->n_replicas_more) {
        log_event(LOG_WARN, "heat_left_out", "why=\"its record is damaged\"");
    } else {
        for (size_t i = 0; i < record->n_handles; i++) {
            const struct heat_kept kept = {.handle = record->handles[i],
                                           .extra = record->replicas_more[i]};
            if (chunkmap_find(ns_chunkmap(service_ns(service)), kept.handle) != NULL) {
                heat_restore(service_heat(service), &kept);
            }
        }
    }
    gfs__heat_record__free_unpacked(record, NULL);
    return GFS_OK;
}

static enum gfs_err service_heat_init(struct service *service)
{
    return heat_new(&module_heat(service)->core);
}

/* ---- time ---------------------------------------------------------------------------------- */

static void service_heat_free(struct service *service)
{
    heat_free(service_heat(service));
}

void service_heat_told(struct service *service, uint16_t slot, const Gfs__HeartbeatRequest *msg)
{
    struct heat_limits limits;
    if (msg->n_hot == 0) {
        return;
    }
    fill_limits(service, &limits);
    for (size_t i = 0; i < msg->n_hot && i < TOLD_MAX; i++) {
        const Gfs__HotChunk *hot = msg->hot[i];
        const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), hot->handle);
        if (chunk != NULL && !chunk_released(chunk) && !chunk_is_part(chunk)) {
            heat_told(service_heat(service), &limits, slot, hot->handle, chunk_copies(chunk),
                      hot->reads_per_s, loop_now_ms());
        }
    }
}

static void service_heat_tick(struct service *service)
{
    struct heat_limits limits;
    struct heat_change change;
    fill_limits(service, &limits);
    heat_tick(service_heat(service), &limits, loop_now_ms());
    while (heat_next_change(service_heat(service), &change)) {
        service_event(service, change.extra > change.before ? EVENT_CHUNK_HOT : EVENT_CHUNK_COOL,
                      "handle=%016llx reads_s=%u replicas_more=%u",
                      (unsigned long long)change.handle, change.reads_s, change.extra);
        const struct chunkmap *map = ns_chunkmap(service_ns(service));
        const struct chunk *chunk = chunkmap_find(map, change.handle);
        if (chunk != NULL) {
            chunkmap_mark(map, chunk);
        }
        module_heat(service)->is_unsaved = true;
    }
    if (module_heat(service)->is_unsaved) {
        save(service);
    }
}

const struct master_module heat_module = {
    .state_bytes = sizeof(struct service_heat),
    .init = service_heat_init,
    .load = restore,
    .each_second = service_heat_tick,
    .release = service_heat_free,
};
