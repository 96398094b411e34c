#include "service_explain.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/compare/compare.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#include <string.h>

/* How long after startup to wait for servers that are up but have not reported. */
#define EXPLAIN_EARLY_MS 60000u

static uint32_t found_bit(Gfs__CheckFound kind, bool is_found)
{
    return (uint32_t)is_found << kind;
}

static struct explain_health judge_replicas(const struct repair_view *view,
                                            const struct chunk *chunk,
                                            const struct repair_health *health)
{
    struct spread_score score = spread_score(&health->good, 0, NULL, NULL);
    struct explain_health judged = {
        .wanted = chunk_copies(chunk),
        .good = health->good.count,
        .racks = score.racks,
        .machines = score.machines,
    };
    /* A chunk with no committed bytes has nothing to lose, and perhaps no replica yet. */
    if (chunk->length_bytes == 0) {
        return judged;
    }
    uint32_t most = chunk_copies(chunk) + heat_extra_lately(view->heat, chunk->handle);
    if (judged.good >= judged.wanted) {
        judged.misplaced = repair_misplaced(view, chunk, health);
    }
    judged.found =
        found_bit(GFS__CHECK_FOUND__FOUND_UNDER,
                  health->staying.count + health->draining < judged.wanted) |
        found_bit(GFS__CHECK_FOUND__FOUND_OVER, judged.good > most) |
        found_bit(GFS__CHECK_FOUND__FOUND_LOST, judged.good == 0) |
        found_bit(GFS__CHECK_FOUND__FOUND_CORRUPT, health->replicas[CHUNK_LOCATION_CORRUPT] > 0) |
        found_bit(GFS__CHECK_FOUND__FOUND_MISPLACED, judged.misplaced != REPAIR_WELL_PLACED) |
        found_bit(GFS__CHECK_FOUND__FOUND_DIFFERENT, voters_differ(view->voters, chunk->handle));
    return judged;
}

static struct explain_health judge_parts(const struct repair_view *view,
                                         const struct stripe_set *set, uint32_t good)
{
    struct explain_health judged = {.code = set->code,
                                    .wanted = code_parts(set->code),
                                    .good = good};
    struct spread servers = {0};
    for (uint32_t i = 0; i < judged.wanted; i++) {
        const struct chunk *part = stripe_set_part(view->map, set, i);
        struct repair_health health;
        repair_health(view, part, &health);
        const struct explain_health one = judge_replicas(view, part, &health);
        if (one.good > 0) {
            spread_add(&servers, health.good.servers[0]);
        }
        judged.found |= one.found & ~found_bit(GFS__CHECK_FOUND__FOUND_LOST, true);
        judged.misplaced = one.misplaced != REPAIR_WELL_PLACED ? one.misplaced : judged.misplaced;
    }
    judged.found |= found_bit(GFS__CHECK_FOUND__FOUND_LOST, good < set->code.data);
    struct spread_score score = spread_score(&servers, 0, NULL, NULL);
    judged.racks = score.racks;
    judged.machines = score.machines;
    return judged;
}

static struct explain_health judge_chunk(const struct repair_view *view, const struct chunk *chunk,
                                         const struct repair_health *health)
{
    if (health->parts.code.data == 0) {
        return judge_replicas(view, chunk, health);
    }
    struct explain_health judged =
        judge_parts(view, chunk_stripe_set(view->map, chunk), health->parts.good);
    if (chunk_is_part(chunk) || !chunk_has_replicas(view->map, chunk)) {
        return judged;
    }
    const struct explain_health overlay = judge_replicas(view, chunk, health);
    uint32_t found = judged.found | overlay.found;
    if (overlay.found != 0 &&
        (judged.found == 0 || redundancy_of(view->map, chunk, health).code.data == 0)) {
        judged = overlay;
    }
    judged.found = found;
    return judged;
}

void explain_health(const struct repair_view *view, const struct chunk *chunk, struct safety wanted,
                    uint64_t label, struct explain_health *ret_health)
{
    struct repair_health health;
    repair_health(view, chunk, &health);
    *ret_health = judge_chunk(view, chunk, &health);
    if (!health.lost && !chunk_is_part(chunk)) {
        ret_health->safety = repair_safety(view, chunk, &health);
        ret_health->found |= found_bit(GFS__CHECK_FOUND__FOUND_UNSAFE,
                                       repair_is_unsafe(view, chunk, &health, wanted));
    }
    /* Unlike other misplacements, this is one even if no server could cure it. */
    if (label == LABEL_ENCRYPTED && repair_is_on_plain_disks(chunk, &health)) {
        ret_health->lacks_encryption = true;
        ret_health->misplaced = REPAIR_MISPLACED_LABEL;
        ret_health->found |= found_bit(GFS__CHECK_FOUND__FOUND_MISPLACED, true) |
                             found_bit(GFS__CHECK_FOUND__FOUND_UNSAFE, true);
    }
}

bool explain_is_early(const struct service *service)
{
    if (service_is_starting(service)) {
        return true;
    }
    if (loop_now_ms() - module_servers(service)->started_ms >= EXPLAIN_EARLY_MS) {
        return false;
    }
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (server->up && !server->reported) {
            return true;
        }
    }
    return false;
}

/* Appends to checked->replicas, which has room. */
static void add_replicas(struct op *op, const struct chunk *chunk, Gfs__CheckedChunk *checked)
{
    struct service *service = op->service;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);
        Gfs__Replica *replica = checked->replicas[checked->n_replicas++];
        replica->server = op_copy(op, server->uuid, GFS_UUID_BYTES);
        replica->addr = op_copy_text(op, server->addr);
        replica->rack = op_copy_text(op, server->rack);
        replica->state = service_replica_state(service_registry(service), &location);
    }
}

/* With a code, those of the chunk's parts. */
static bool fill_replicas(struct op *op, const struct chunk *chunk, struct code code,
                          Gfs__CheckedChunk *checked)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(op->service));
    const struct chunk *pieces[CODE_PARTS_MAX];
    uint32_t count = code.data > 0 ? code_parts(code) : 1;
    size_t locations = 0;
    for (uint32_t i = 0; i < count; i++) {
        pieces[i] = code.data > 0 ? stripe_set_part(map, chunk_stripe_set(map, chunk), i) : chunk;
        locations += pieces[i]->location_count;
    }
    checked->replicas = op_make_list(op, &gfs__replica__descriptor, locations);
    for (uint32_t i = 0; checked->replicas != NULL && i < count; i++) {
        add_replicas(op, pieces[i], checked);
    }
    return op->err == GFS_OK;
}

Gfs__CheckedChunk *explain_chunk(struct op *op, const struct inode *file, uint32_t index,
                                 const struct chunk *chunk, const struct explain_health *health)
{
    Gfs__CheckedChunk *checked = op_make_message(op, &gfs__checked_chunk__descriptor);
    if (checked == NULL) {
        return NULL;
    }
    if (file != NULL && !ns_is_removed(service_ns(op->service), file)) {
        checked->path = op_copy_path(op, file);
    }
    checked->index = index;
    checked->handle = chunk->handle;
    checked->version = chunk->version;
    checked->length = chunk->length_bytes;
    if (health->code.data > 0) {
        char code[CODE_TEXT_BYTES] = "";
        checked->code = (char *)op_copy(op, code_format(health->code, code), sizeof(code)).data;
    }
    checked->goal = health->wanted;
    checked->good = health->good;
    checked->racks = health->racks;
    checked->found = health->found;
    return fill_replicas(op, chunk, health->code, checked) ? checked : NULL;
}
