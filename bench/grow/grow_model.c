/*
 * A discrete-event model of a cluster that is too large to be run: its master starts, all servers
 * report, and then some of one rack are lost.
 *
 * What to copy, from where to where and when is decided by the master's own repair core, with its
 * chunk map and registry. Modelled, with costs that the caller has measured, is all around it:
 *
 *   the master's loop   one queue for heartbeats, parts of reports, slices of the walk, and turns
 *                       of repair, which wait there and cost nothing
 *   a chunkserver       one queue for what is copied from it, one for what is copied to it
 *   a round             a fixed time
 *
 * Replicas are spread at random, one in a rack. Only chunks that lost one are made, when the walk
 * comes by them. There are no clients, no further failures, and no limit between the racks.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/bench_report.h"
#include "common/base/base.h"
#include "grow.h"
#include "master/chunks/repair/repair.h"

/* As the daemons do it by default. */
#define MODEL_HEARTBEAT_S   1.0
#define MODEL_PART_S        10.0
#define MODEL_PART_REPLICAS 10000u
#define MODEL_WALK_S        0.01
#define MODEL_WALK_CHUNKS   2000u
#define MODEL_COPIES_SERVER 4u

#define MODEL_SETTLE_S   30.0   /* from the last first report to the loss */
#define MODEL_QUEUED_MAX 10000u /* the core looks at the head of its queue only */
#define MODEL_EVENTS_MAX (2 * REGISTRY_SERVERS_MAX + REPAIR_COPIES_MAX + 2)

struct model;
struct model_event {
    double at_s;
    void (*happen)(struct model *model, const struct model_event *event);
    uint16_t server;
    uint32_t bytes;
    uint64_t handle;
};

struct model_server {
    uint64_t unreported; /* replicas, in the report under way */
    bool known;          /* its first report is complete */
    double sends_until_s, takes_until_s;
};

struct model {
    const struct grow_options *options;
    uint64_t replicas; /* on a server */
    uint64_t random;
    enum gfs_err err;
    double now_s;
    struct model_event events[MODEL_EVENTS_MAX]; /* a binary heap */
    size_t event_count;
    struct model_server servers[REGISTRY_SERVERS_MAX];

    struct chunkmap map;
    struct registry registry;
    struct repair *repair;
    struct repair_view view;
    double busy_until_s; /* the master's loop */
    double turn_s;       /* of repair, the next one; 0: nothing is lost yet */

    uint64_t known, walked, found, copied; /* servers; chunks since the loss */
    uint64_t to_copy, to_play;
    double known_s, lost_s, half_s;
    double heartbeats_s, reports_s, walk_s; /* of the master's loop, since the loss */
    double wait_s;                          /* the longest of a heartbeat, since then */
};

/* ---- events ---------------------------------------------------------------------------------- */

static void model_plan(struct model *model, struct model_event event)
{
    assert(model->event_count < MODEL_EVENTS_MAX);
    size_t at = model->event_count++;
    for (; at > 0 && model->events[(at - 1) / 2].at_s > event.at_s; at = (at - 1) / 2)
        model->events[at] = model->events[(at - 1) / 2];
    model->events[at] = event;
}

static struct model_event model_take(struct model *model)
{
    struct model_event *events = model->events;
    struct model_event first = events[0], last = events[--model->event_count];
    size_t at = 0;
    for (size_t child = 1; child < model->event_count; child = 2 * at + 1) {
        child += child + 1 < model->event_count && events[child + 1].at_s < events[child].at_s;
        if (events[child].at_s >= last.at_s)
            break;
        events[at] = events[child];
        at = child;
    }
    events[at] = last;
    return first;
}

static void model_repeat(struct model *model, const struct model_event *event, double at_s)
{
    struct model_event next = *event;
    next.at_s = at_s;
    model_plan(model, next);
}

static double model_later(double one_s, double other_s)
{
    return one_s > other_s ? one_s : other_s;
}

static uint64_t model_least(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

/* Work joins a queue. Returns when it is done. */
static double model_queue(const struct model *model, double *until_s, double work_s)
{
    return *until_s = model_later(*until_s, model->now_s) + work_s;
}

static double model_master_work(struct model *model, double *account_s, uint64_t work_ns)
{
    *account_s += (double)work_ns / 1e9;
    return model_queue(model, &model->busy_until_s, (double)work_ns / 1e9);
}

/* ---- repair ---------------------------------------------------------------------------------- */

static void model_turn_soon(struct model *model)
{
    model->turn_s = model_later(model->now_s, model->busy_until_s);
}

static void model_locate(struct model *model, struct chunk *chunk, uint64_t server)
{
    if (model->err == GFS_OK)
        model->err = chunk_add_location(&model->map, chunk, (uint16_t)server, CHUNK_LOCATION_OK);
}

static void model_sliced(struct model *model, const struct model_event *event)
{
    const struct repair_copy *copy = repair_copy_of(model->repair, event->handle);
    const struct repair_slice slice = {.bytes = event->bytes,
                                       .done = copy->bytes + event->bytes == copy->length_bytes};
    repair_sliced(model->repair, &model->view, event->handle, &slice);
    model_turn_soon(model);
}

static void model_joined(struct model *model, const struct model_event *event)
{
    model_locate(model, chunkmap_find(&model->map, event->handle), event->server);
    repair_joined(model->repair, &model->view, event->handle, GFS_OK);
    if (++model->copied == model->to_play / 2)
        model->half_s = model->now_s;
    model_turn_soon(model);
}

static void model_carry_out(struct model *model, const struct repair_effect *effect)
{
    struct model_event event = {.server = effect->target, .handle = effect->handle};
    assert(effect->kind != REPAIR_EFFECT_TRIM);
    if (effect->kind == REPAIR_EFFECT_JOIN) {
        event.happen = model_joined;
        event.at_s = model->now_s + (double)model->options->join_us / 1e6;
    } else {
        const struct repair_copy *copy = repair_copy_of(model->repair, effect->handle);
        event.happen = model_sliced;
        event.bytes = (uint32_t)model_least(effect->max_bytes, copy->length_bytes - copy->bytes);
        double work_s = event.bytes / (double)model->options->copy_rate;
        event.at_s =
            model_later(model_queue(model, &model->servers[effect->source].sends_until_s, work_s),
                        model_queue(model, &model->servers[effect->target].takes_until_s, work_s));
    }
    model_plan(model, event);
}

static void model_turn(struct model *model, const struct model_event *event)
{
    struct repair_effect effect;
    uint64_t due_ms;
    repair_turn(model->repair, &model->view);
    while (repair_next(model->repair, &model->view, &effect, &due_ms))
        model_carry_out(model, &effect);
    model->turn_s = model->now_s + (double)(due_ms - model->view.now_ms) / 1000;
}

/* Server i is in rack i % racks. The lost replica was in rack 0. */
static void model_find_chunk(struct model *model)
{
    const struct grow_options *options = model->options;
    bool has_rack[REGISTRY_SERVERS_MAX] = {true};
    model->err = chunkmap_reserve(&model->map);
    if (model->err != GFS_OK)
        return;
    struct chunk *chunk = chunkmap_add(&model->map, ++model->found);
    chunkmap_hold(&model->map, chunk, 1);
    chunk->copies = (uint32_t)options->goal;
    chunk->length_bytes = (uint32_t)options->chunk_size;
    while (model->err == GFS_OK && chunk->location_count + 1u < options->goal) {
        uint64_t server = bench_random(&model->random) % options->servers;
        if (!has_rack[server % options->racks])
            model_locate(model, chunk, server);
        has_rack[server % options->racks] = true;
    }
    repair_look(model->repair, &model->view, chunk);
}

static void model_walk(struct model *model, const struct model_event *event)
{
    uint64_t chunks = model->options->files, slice = model_least(MODEL_WALK_CHUNKS, chunks);
    double done_s = model_master_work(model, &model->walk_s, slice * model->options->walk_ns);
    model->walked = model_least(model->walked + slice, chunks);
    uint64_t due =
        model_least(model->walked * model->to_copy / chunks, model->copied + MODEL_QUEUED_MAX);
    while (model->err == GFS_OK && model->found < due)
        model_find_chunk(model);
    model_repeat(model, event, done_s + MODEL_WALK_S);
}

/* The moment at which the master stops waiting for them. */
static void model_lose(struct model *model, const struct model_event *event)
{
    const struct grow_options *options = model->options;
    const struct repair_limits limits = {.source_rate = options->server_rate,
                                         .target_rate = options->server_rate,
                                         .cluster_rate = options->cluster_rate,
                                         .copies_server = MODEL_COPIES_SERVER,
                                         .copies_max = (uint32_t)options->copies,
                                         .balance_percent = 100};
    for (uint64_t i = 0; i < options->lost; i++)
        (void)registry_disconnect(&model->registry, &model->servers[i * options->racks], 0);
    repair_view_init(&model->view, &model->map, &model->registry, &limits, model->view.now_ms);
    repair_round_over(model->repair, &model->view);
    model->lost_s = model->now_s;
    model->heartbeats_s = model->reports_s = model->wait_s = 0;
    model_walk(model, &(struct model_event){.happen = model_walk});
    model_turn_soon(model);
}

/* ---- what servers tell ----------------------------------------------------------------------- */

static void model_heartbeat(struct model *model, const struct model_event *event)
{
    if (!registry_is_up(&model->registry, event->server))
        return;
    double done_s = model_master_work(model, &model->heartbeats_s, model->options->heartbeat_ns);
    model->wait_s = model_later(model->wait_s, done_s - model->now_s);
    model_repeat(model, event, done_s + MODEL_HEARTBEAT_S);
}

/* The first report goes part after part, later ones with pauses. */
static void model_report(struct model *model, const struct model_event *event)
{
    struct model_server *server = &model->servers[event->server];
    if (!registry_is_up(&model->registry, event->server))
        return;
    uint64_t part = model_least(server->unreported, MODEL_PART_REPLICAS);
    double done_s = model_master_work(model, &model->reports_s, part * model->options->replica_ns);
    server->unreported -= part;
    if (server->unreported == 0) {
        if (!server->known && ++model->known == model->options->servers) {
            model->known_s = done_s;
            model_plan(model,
                       (struct model_event){.at_s = done_s + MODEL_SETTLE_S, .happen = model_lose});
        }
        server->known = true;
        server->unreported = model->replicas;
    }
    model_repeat(model, event, server->known ? done_s + MODEL_PART_S : done_s);
}

static enum gfs_err model_add_server(struct model *model, uint16_t slot)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1, (uint8_t)(slot >> 8), (uint8_t)slot};
    char addr[32], rack[32];
    struct registry_server *server;
    void *old_link;
    snprintf(addr, sizeof addr, "10.0.%u.%u:7401", uuid[1], uuid[2]);
    snprintf(rack, sizeof rack, "rack%u", (unsigned)(slot % model->options->racks));
    const struct registry_claim claim = {.uuid = uuid,
                                         .addr = addr,
                                         .rack = rack,
                                         .version = version_number(),
                                         .load.capacity_bytes = 1ull << 50,
                                         .load.repair_rate = model->options->tolerated_rate,
                                         .link = &model->servers[slot]};
    double at_s = MODEL_HEARTBEAT_S * slot / (double)model->options->servers;
    model->servers[slot].unreported = model->replicas;
    model_plan(model, (struct model_event){.at_s = at_s, .happen = model_report, .server = slot});
    model_plan(model,
               (struct model_event){.at_s = at_s, .happen = model_heartbeat, .server = slot});
    return registry_register(&model->registry, &claim, 0, &server, &old_link);
}

/* ---- the whole ------------------------------------------------------------------------------- */

static void model_play(struct model *model)
{
    while (model->err == GFS_OK && model->copied < model->to_play) {
        struct model_event event = {.at_s = model->turn_s, .happen = model_turn};
        if (model->turn_s == 0 || model->events[0].at_s <= model->turn_s)
            event = model_take(model);
        model->now_s = event.at_s;
        model->view.now_ms = (uint64_t)(event.at_s * 1000);
        event.happen(model, &event);
    }
}

static void model_tell(const struct model *model, cJSON *report)
{
    double played_s = model->now_s - model->lost_s;
    uint64_t second_half = model->to_play - model->to_play / 2;
    double copy_s = (model->now_s - model->half_s) / (double)second_half;
    bench_report_number(report, "copies", (double)model->to_copy);
    bench_report_number(report, "played", (double)model->to_play);
    bench_report_number(report, "repair_s",
                        played_s + copy_s * (double)(model->to_copy - model->to_play));
    bench_report_number(report, "heartbeats_percent", 100 * model->heartbeats_s / played_s);
    bench_report_number(report, "reports_percent", 100 * model->reports_s / played_s);
    bench_report_number(report, "walk_percent", 100 * model->walk_s / played_s);
    bench_report_number(report, "heartbeat_wait_ms", 1000 * model->wait_s);
    bench_report_number(report, "start_reported_s", model->known_s);
}

bool grow_model(const struct grow_options *options, cJSON *report)
{
    if (options->goal < 2 || options->racks <= options->goal ||
        options->lost * options->racks > options->servers || options->files < options->servers ||
        options->copy_rate == 0)
        return bench_fail("the model needs a goal of 2 or more, more racks than that, a loss "
                          "within one rack, more files than servers, and --copy-rate");
    struct model *model = need_memory(sizeof *model);
    memset(model, 0, sizeof *model);
    model->options = options;
    model->random = 1;
    model->replicas = options->files * options->goal / options->servers;
    model->to_copy = model->replicas * options->lost;
    model->to_play = model_least(model->to_copy, options->played);
    chunkmap_init(&model->map, 1);
    registry_init(&model->registry, UINT32_MAX);
    model->err = repair_new(&model->repair);
    for (uint16_t slot = 0; model->err == GFS_OK && slot < options->servers; slot++)
        model->err = model_add_server(model, slot);
    model_play(model);
    enum gfs_err err = model->err;
    if (err == GFS_OK)
        model_tell(model, report);
    repair_free(model->repair);
    registry_release(&model->registry);
    chunkmap_release(&model->map);
    free(model);
    return err == GFS_OK || bench_fail("model: %s", gfs_err_text(err));
}
