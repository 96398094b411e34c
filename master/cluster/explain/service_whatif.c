/*
 * whatif: predicts the effect of some chunkservers going down. Checks every chunk, in slices; the
 * caller keeps the cursor. Changes nothing.
 */
#include <stdio.h>
#include <string.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_explain.h"

#define WHATIF_SLICE        10000u
#define WHATIF_EXAMPLES_MAX 100u /* in a reply */

struct whatif {
    struct op *op;
    Gfs__WhatifReply *reply;
    bool away[REGISTRY_SERVERS_MAX]; /* in maintenance or hanging, and not named */
    bool down[REGISTRY_SERVERS_MAX]; /* those and the named ones */
    struct repair_view now, then;    /* with and without the named ones */
    struct shortage_count shortages;
    uint32_t writable_now; /* servers */
};

/* ---- the servers named ----------------------------------------------------------------------- */

static enum gfs_err mark_servers(struct whatif *whatif, const char *name)
{
    const struct registry *registry = service_registry(whatif->op->service);
    char detail[REGISTRY_NAME_DETAIL_BYTES] = "";
    struct registry_selection selection;
    enum gfs_err err = registry_select(registry, name, &selection, detail);
    if (err != GFS_OK) {
        op_set_detail(whatif->op, "%.40s: %s", name, detail);
        return err;
    }
    const struct registry_server *server;
    for (size_t at = 0; (server = registry_next_selected(registry, &selection, &at)) != NULL;) {
        whatif->down[server->slot] = true;
    }
    return GFS_OK;
}

static enum gfs_err mark_down(struct whatif *whatif, const Gfs__WhatifRequest *msg)
{
    if (msg->n_down == 0 || msg->n_down > REGISTRY_SERVERS_MAX) {
        return op_refuse(whatif->op, GFS_ERR_INVAL, "%s",
                         msg->n_down == 0 ? "no server is named" : "too many servers are named");
    }
    for (size_t i = 0; i < msg->n_down; i++) {
        enum gfs_err err = mark_servers(whatif, msg->down[i]);
        if (err != GFS_OK) {
            return err;
        }
    }
    const struct registry *registry = service_registry(whatif->op->service);
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        whatif->writable_now += registry_takes_chunks(server);
        whatif->away[i] =
            !whatif->down[i] && (duty_may_stop(registry, server) || server->load.hangs);
        whatif->down[i] |= whatif->away[i];
    }
    return GFS_OK;
}

static void fill_servers(struct whatif *whatif)
{
    struct op *op = whatif->op;
    const struct registry *registry = service_registry(op->service);
    Gfs__Replica **servers = op_make_list(op, &gfs__replica__descriptor, registry->count);
    if (servers == NULL) {
        return;
    }
    whatif->reply->servers = servers;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (whatif->down[i] && !whatif->away[i]) {
            Gfs__Replica *meant = servers[whatif->reply->n_servers++];
            meant->server = op_copy(op, server->uuid, GFS_UUID_BYTES);
            meant->addr = op_copy_text(op, server->addr);
            meant->rack = op_copy_text(op, server->rack);
            meant->state =
                server->up ? GFS__REPLICA_STATE__REPLICA_OK : GFS__REPLICA_STATE__REPLICA_MISSING;
        } else if (registry_takes_chunks(server)) {
            whatif->reply->servers_left++;
        }
    }
    whatif->reply->free_bytes = space_count(registry, whatif->down).writable_bytes;
}

/* ---- one chunk ------------------------------------------------------------------------------ */

static void add_example(struct whatif *whatif, const struct chunk *chunk,
                        const struct repair_health *now, struct redundancy left)
{
    struct op *op = whatif->op;
    struct explain_health health;
    Gfs__WhatifChunk *example = whatif->reply->n_examples < WHATIF_EXAMPLES_MAX
                                    ? op_make_message(op, &gfs__whatif_chunk__descriptor)
                                    : NULL;
    if (example == NULL) {
        return;
    }
    explain_health(&whatif->now, chunk, (struct safety){0}, 0, &health);
    health.found = 0;
    health.code = left.code;
    health.wanted = left.wanted;
    health.good = left.code.data > 0 ? now->parts.good : now->good.count;
    example->chunk =
        explain_chunk(op, ns_chunk_owner(service_ns(op->service), chunk), 0, chunk, &health);
    example->left = left.good;
    if (example->chunk != NULL) {
        whatif->reply->examples[whatif->reply->n_examples++] = example;
    }
}

/* Adds a server that may take one more part to `taken`, if there is one. */
static void take_server(const struct whatif *whatif, const struct repair_parts *parts,
                        struct spread *taken)
{
    const struct registry *registry = whatif->then.registry;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (!whatif->down[i] && registry_takes_chunks(server) &&
            !part_is_barred(&parts->servers, parts->code, server)) {
            spread_add(taken, server);
            return;
        }
    }
}

/* The missing parts of a chunk compete for the same servers. */
static void count_rebuilds(struct whatif *whatif, const struct stripe_set *set)
{
    struct spread taken = {0};
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(whatif->then.map, set, i);
        struct repair_health then;
        repair_health(&whatif->then, part, &then);
        if (then.staying.count > 0 || part->length_bytes == 0) {
            continue;
        }
        /* A part that is rebuilt leaves its old machine. */
        struct spread *others = &then.parts.servers;
        const struct spread all = *others;
        others->count = 0;
        for (uint32_t k = 0; k < all.count; k++) {
            if (all.servers[k]->up && !whatif->down[all.servers[k]->slot]) {
                spread_add(others, all.servers[k]);
            }
        }
        for (uint32_t k = 0; k < taken.count && others->count < SPREAD_SERVERS_MAX; k++) {
            spread_add(others, taken.servers[k]);
        }
        whatif->reply->copy_bytes += part->length_bytes;
        if (repair_outlook(&whatif->then, part, &then, 1, &whatif->shortages).has_target) {
            take_server(whatif, &then.parts, &taken);
        }
    }
}

static void count_repair(struct whatif *whatif, const struct chunk *chunk,
                         const struct repair_health *then)
{
    const struct chunkmap *map = whatif->then.map;
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    if (set != NULL && (set->holder == 0 || set->holder == chunkmap_ref(map, chunk))) {
        count_rebuilds(whatif, set);
    }
    if (chunk_has_replicas(map, chunk)) {
        uint32_t staying = then->staying.count;
        uint32_t missing = staying < chunk_copies(chunk) ? chunk_copies(chunk) - staying : 0;
        const struct layout layout = chunk_layout(map, chunk);
        whatif->reply->copy_bytes +=
            (uint64_t)missing * striping_replica_bytes(&layout.striping, chunk->length_bytes);
        (void)repair_outlook(&whatif->then, chunk, then, missing, &whatif->shortages);
    }
}

/* Writes leave servers that are full or failing, if enough others have space. */
static bool stops_writes(const struct whatif *whatif, const struct repair_health *then,
                         uint64_t needed)
{
    uint32_t writable = 0;
    for (uint32_t i = 0; i < then->good.count; i++) {
        writable += !then->good.servers[i]->load.read_only;
    }
    return then->good.count < needed || (writable < needed && whatif->writable_now >= needed &&
                                         whatif->reply->servers_left < needed);
}

static void look(struct whatif *whatif, const struct chunk *chunk)
{
    Gfs__WhatifReply *reply = whatif->reply;
    struct repair_health now, then;
    repair_health(&whatif->now, chunk, &now);
    repair_health(&whatif->then, chunk, &then);
    if (then.good.count == now.good.count && then.parts.good == now.parts.good) {
        return;
    }
    struct redundancy left = redundancy_of(whatif->then.map, chunk, &then);
    uint64_t needed = service_options(whatif->op->service)->min_replicas;
    needed = needed < chunk_copies(chunk) ? needed : chunk_copies(chunk);
    bool is_unavailable =
        chunk_has_replicas(whatif->then.map, chunk) && stops_writes(whatif, &then, needed);
    bool is_endangered = redundancy_copies(left) == 1 && left.wanted > 1;
    reply->affected++;
    /* A layout that has one copy to spare may use it. */
    reply->at_risk += then.lost || (now.under && redundancy_copies(left) == 1) ||
                      (is_unavailable && chunk_copies(chunk) > needed);
    if (then.lost) {
        reply->lost++;
        reply->lost_bytes += chunk->length_bytes;
    } else {
        reply->unavailable += is_unavailable;
        reply->endangered += is_endangered;
        count_repair(whatif, chunk, &then);
    }
    if (then.lost || is_unavailable || is_endangered) {
        add_example(whatif, chunk, &now, left);
    }
}

static void look_at_slice(struct whatif *whatif, uint32_t from)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(whatif->op->service));
    uint32_t at = from;
    whatif->reply->examples = op_alloc(whatif->op, WHATIF_EXAMPLES_MAX, sizeof(Gfs__WhatifChunk *));
    for (uint32_t i = 0; whatif->reply->examples != NULL && i < WHATIF_SLICE; i++) {
        const struct chunk *chunk = chunkmap_walk(map, &at);
        if (chunk == NULL) {
            whatif->reply->next->done = true;
            break;
        }
        if (!chunk_released(chunk) && !chunk_is_part(chunk) && chunk->length_bytes > 0) {
            whatif->reply->chunks++;
            look(whatif, chunk);
        }
    }
    whatif->reply->next->inode = at;
}

static enum gfs_err apply_whatif(struct op *op, struct request *request)
{
    const Gfs__WhatifRequest *msg = request->msg;
    struct service *service = op->service;
    struct whatif whatif = {.op = op};
    enum gfs_err err = explain_is_early(service) ? GFS_ERR_STARTING : mark_down(&whatif, msg);
    if (err != GFS_OK) {
        return err;
    }
    whatif.reply = op->reply;
    Gfs__CheckPlace *next = op_make_message(op, &gfs__check_place__descriptor);
    if (next != NULL) {
        whatif.reply->next = next;
        whatif.reply->counts_risk = true;
        fill_servers(&whatif);
        service_repair_view(service, &whatif.now);
        repair_view_assume_down(&whatif.now, whatif.away);
        whatif.then = whatif.now;
        repair_view_assume_down(&whatif.then, whatif.down);
        whatif.reply->rate_bytes = repair_expected_rate(&whatif.then);
        whatif.reply->grace_s = (uint32_t)service_options(service)->repair_grace_s;
        struct shortage_claims *claims = &whatif.shortages.claims;
        if (msg->claims.len == sizeof(*claims)) {
            memcpy(claims, msg->claims.data, sizeof(*claims));
        }
        look_at_slice(&whatif, msg->place != NULL ? msg->place->inode : 0);
        whatif.reply->blocked = service_blocked_copies(op, &whatif.shortages, whatif.down);
        whatif.reply->claims = op_copy(op, claims, sizeof(*claims));
    }
    return GFS_OK;
}

const struct request_type request_whatif = {.flags = REQUEST_STATUS, .apply = apply_whatif};
