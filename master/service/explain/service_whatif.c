/*
 * whatif: predicts the effect of some chunkservers going down. Checks every chunk, in slices; the
 * caller keeps the cursor. Changes nothing.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/service/chunks/chunks.h"
#include "service_explain.h"

#define WHATIF_SLICE        10000u
#define WHATIF_EXAMPLES_MAX 100u /* in a reply */
#define WHATIF_RACK         "rack:"

struct whatif {
    struct op *op;
    Gfs__WhatifReply *reply;
    bool down[REGISTRY_SERVERS_MAX];
    struct repair_view now, then; /* with and without those servers */
    struct shortage_count shortages;
};

/* ---- the servers named ----------------------------------------------------------------------- */

static enum gfs_err mark_rack(struct whatif *whatif, const char *rack)
{
    struct service *service = whatif->op->service;
    bool found = false;
    for (size_t i = 0; i < service->registry.count; i++) {
        const struct registry_server *server = service->registry.servers[i];
        if (!server->forgotten && strcmp(server->rack, rack) == 0) {
            whatif->down[i] = true;
            found = true;
        }
    }
    if (!found) {
        snprintf(whatif->op->detail, sizeof(whatif->op->detail),
                 "no chunkserver is in a rack \"%.64s\"", rack);
    }
    return found ? GFS_OK : GFS_ERR_NO_SUCH_SERVER;
}

static enum gfs_err mark_servers(struct whatif *whatif, const char *name)
{
    const struct registry *registry = &whatif->op->service->registry;
    char detail[REGISTRY_NAME_DETAIL_BYTES] = "";
    struct registry_selection selection;
    enum gfs_err err = registry_select(registry, name, &selection, detail);
    if (err != GFS_OK) {
        snprintf(whatif->op->detail, sizeof(whatif->op->detail), "%.40s: %s", name, detail);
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
        snprintf(whatif->op->detail, sizeof(whatif->op->detail), "%s",
                 msg->n_down == 0 ? "no server is named" : "too many servers are named");
        return GFS_ERR_INVAL;
    }
    for (size_t i = 0; i < msg->n_down; i++) {
        enum gfs_err err;
        if (strncmp(msg->down[i], WHATIF_RACK, strlen(WHATIF_RACK)) == 0) {
            err = mark_rack(whatif, msg->down[i] + strlen(WHATIF_RACK));
        } else {
            err = mark_servers(whatif, msg->down[i]);
        }
        if (err != GFS_OK) {
            return err;
        }
    }
    return GFS_OK;
}

static void fill_servers(struct whatif *whatif)
{
    struct op *op = whatif->op;
    const struct registry *registry = &op->service->registry;
    Gfs__Replica **pointers = op_alloc(op, registry->count, sizeof(*pointers));
    Gfs__Replica *servers = op_alloc(op, registry->count, sizeof(*servers));
    if (pointers == NULL || servers == NULL) {
        return;
    }
    whatif->reply->servers = pointers;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (whatif->down[i]) {
            Gfs__Replica *meant = &servers[whatif->reply->n_servers];
            gfs__replica__init(meant);
            meant->server = op_copy(op, server->uuid, GFS_UUID_BYTES);
            meant->addr = (char *)op_copy(op, server->addr, strlen(server->addr) + 1).data;
            meant->rack = (char *)op_copy(op, server->rack, strlen(server->rack) + 1).data;
            meant->state =
                server->up ? GFS__REPLICA_STATE__REPLICA_OK : GFS__REPLICA_STATE__REPLICA_MISSING;
            pointers[whatif->reply->n_servers++] = meant;
        } else if (registry_takes_chunks(server)) {
            whatif->reply->servers_left++;
        }
    }
    whatif->reply->free_bytes = space_count(registry, whatif->down).writable_bytes;
}

/* ---- one chunk ------------------------------------------------------------------------------ */

static void add_example(struct whatif *whatif, const struct chunk *chunk, uint32_t left)
{
    struct op *op = whatif->op;
    struct explain_health health;
    Gfs__WhatifChunk *example =
        whatif->reply->n_examples < WHATIF_EXAMPLES_MAX ? op_alloc(op, 1, sizeof(*example)) : NULL;
    if (example == NULL) {
        return;
    }
    explain_health(&whatif->now, chunk, &health);
    health.found = 0;
    gfs__whatif_chunk__init(example);
    example->chunk =
        explain_chunk(op, ns_chunk_owner(op->service->parts.ns, chunk), 0, chunk, &health);
    example->left = left;
    if (example->chunk != NULL) {
        whatif->reply->examples[whatif->reply->n_examples++] = example;
    }
}

static void look(struct whatif *whatif, const struct chunk *chunk)
{
    Gfs__WhatifReply *reply = whatif->reply;
    struct repair_health now, then;
    repair_health(&whatif->now, chunk, &now);
    repair_health(&whatif->then, chunk, &then);
    uint32_t left = then.good.count;
    if (left == now.good.count) {
        return;
    }
    uint64_t needed = whatif->op->service->parts.options->min_replicas;
    needed = needed < chunk->goal ? needed : chunk->goal;
    reply->affected++;
    if (then.lost) {
        reply->lost++;
        reply->lost_bytes += chunk->length_bytes;
    } else {
        uint32_t goal = chunk->goal;
        reply->unavailable += left < needed;
        reply->endangered += left == 1 && goal > 1;
        uint32_t missing = then.staying.count < goal ? goal - then.staying.count : 0;
        reply->copy_bytes += (uint64_t)missing * chunk->length_bytes;
        (void)repair_outlook(&whatif->then, chunk, &then, missing, &whatif->shortages);
    }
    if (left < needed || (left == 1 && chunk->goal > 1)) {
        add_example(whatif, chunk, left);
    }
}

static void look_at_slice(struct whatif *whatif, uint32_t from)
{
    const struct chunkmap *map = ns_chunkmap(whatif->op->service->parts.ns);
    uint32_t at = from;
    whatif->reply->examples = op_alloc(whatif->op, WHATIF_EXAMPLES_MAX, sizeof(Gfs__WhatifChunk *));
    for (uint32_t i = 0; whatif->reply->examples != NULL && i < WHATIF_SLICE; i++) {
        const struct chunk *chunk = chunkmap_walk(map, &at);
        if (chunk == NULL) {
            whatif->reply->next->done = true;
            break;
        }
        if (!chunk_released(chunk) && chunk->length_bytes > 0) {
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
    whatif.reply = op_alloc(op, 1, sizeof(*whatif.reply));
    Gfs__CheckPlace *next = op_alloc(op, 1, sizeof(*next));
    if (whatif.reply != NULL && next != NULL) {
        gfs__whatif_reply__init(whatif.reply);
        gfs__check_place__init(next);
        whatif.reply->next = next;
        fill_servers(&whatif);
        service_repair_view(service, &whatif.now);
        whatif.then = whatif.now;
        repair_view_assume_down(&whatif.then, whatif.down);
        whatif.reply->rate_bytes = repair_expected_rate(&whatif.then);
        whatif.reply->grace_s = (uint32_t)service->parts.options->repair_grace_s;
        struct shortage_claims *claims = &whatif.shortages.claims;
        if (msg->claims.len == sizeof(*claims)) {
            memcpy(claims, msg->claims.data, sizeof(*claims));
        }
        look_at_slice(&whatif, msg->place != NULL ? msg->place->inode : 0);
        whatif.reply->blocked = service_blocked_copies(op, &whatif.shortages, whatif.down);
        whatif.reply->claims = op_copy(op, claims, sizeof(*claims));
        op->reply = &whatif.reply->base;
    }
    return GFS_OK;
}

const struct request_type request_whatif = {.flags = REQUEST_STATUS, .apply = apply_whatif};
