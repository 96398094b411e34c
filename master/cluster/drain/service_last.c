/*
 * Finds the chunks whose last replica is on a given server or machine, by a walk over all chunks in
 * slices, before that server is taken away. One walk at a time, so that two requests cannot each
 * remove the replica that the other relies on.
 */
#include <stdio.h>
#include <stdlib.h>

#include "drain.h"
#include "master/cluster/servers/servers_module.h"

#define LAST_SLICE 5000u
#define LAST_NAMED 3u

struct service_last {
    struct service_work work;
    struct op *op;
    service_last_keeps_fn *keeps;
    service_last_done_fn *done;
    uint32_t at;
    uint64_t count;
    bool has_parts; /* one of those chunks */
    uint64_t named[LAST_NAMED];
};

struct service_lasts {
    struct service_last *walk; /* the one that is under way; NULL: none */
};

/* True if a good replica stays. Otherwise, *inout_affected is set if one goes. */
static bool keeps_replica(const struct service_last *last, const struct chunk *chunk,
                          bool *inout_affected)
{
    const struct service *service = last->op->service;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);
        if (location.state != CHUNK_LOCATION_OK) {
            continue;
        }
        if (registry_is_selected(&service_duty_of(last->op)->servers, server)) {
            *inout_affected = true;
        } else if (last->keeps(service_registry(service), server)) {
            return true;
        }
    }
    return false;
}

static bool is_missed(const struct service_last *last, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(last->op->service));
    if (chunk_released(chunk) || chunk->length_bytes == 0 || chunk_is_part(chunk)) {
        return false;
    }
    bool affected = false;
    if (chunk_has_replicas(map, chunk) && !keeps_replica(last, chunk, &affected) && affected) {
        return true;
    }
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    uint32_t kept = 0;
    affected = false;
    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);
        kept += part->length_bytes == 0 || keeps_replica(last, part, &affected);
    }
    return affected && kept < set->code.data;
}

static void refuse(struct op *op, const struct service_last *last)
{
    char text[sizeof(op->detail)];
    size_t used = (size_t)snprintf(text, sizeof(text), "it has the last replica%s of %llu chunk%s:",
                                   last->has_parts ? ", or an indispensable part," : "",
                                   (unsigned long long)last->count, last->count == 1 ? "" : "s");
    for (size_t i = 0; i < LAST_NAMED && i < last->count; i++) {
        used += (size_t)snprintf(text + used, sizeof(text) - used, " %016llx",
                                 (unsigned long long)last->named[i]);
    }
    snprintf(text + used, sizeof(text) - used, "%s; use --force to proceed anyway",
             last->count > LAST_NAMED ? " ..." : "");
    op_fail(op, GFS_ERR_UNSAFE, 0, text);
}

static void end(struct service_last *take_last, enum gfs_err err)
{
    struct service *service = take_last->op->service;
    service_work_end(service, &take_last->work);
    module_last(service)->walk = NULL;
    if (err != GFS_OK) {
        op_fail(take_last->op, err, 0, NULL);
    } else if (take_last->count > 0) {
        refuse(take_last->op, take_last);
    } else {
        take_last->done(take_last->op);
    }
    free(take_last);
}

static void slice(struct service_work *work)
{
    struct service_last *last = (struct service_last *)work;
    const struct chunkmap *map = ns_chunkmap(service_ns(last->op->service));
    for (uint32_t i = 0; i < LAST_SLICE; i++) {
        const struct chunk *chunk = chunkmap_walk(map, &last->at);
        if (chunk == NULL) {
            end(last, GFS_OK);
            return;
        }
        if (!is_missed(last, chunk)) {
            continue;
        }
        if (last->count < LAST_NAMED) {
            last->named[last->count] = chunk->handle;
        }
        last->count++;
        last->has_parts = last->has_parts || chunk_stripe_set(map, chunk) != NULL;
    }
}

static void stop(struct service_work *work)
{
    end((struct service_last *)work, GFS_ERR_STOPPING);
}

void service_last_begin(struct op *take_op, service_last_keeps_fn *keeps,
                        service_last_done_fn *done)
{
    struct service *service = take_op->service;
    if (module_last(service)->walk != NULL || service_is_starting(service)) {
        op_fail(take_op, module_last(service)->walk != NULL ? GFS_ERR_BUSY : GFS_ERR_STARTING, 0,
                module_last(service)->walk != NULL ? "another server is being checked" : NULL);
        return;
    }
    struct service_last *last = calloc(1, sizeof(*last));
    if (last == NULL) {
        op_fail(take_op, GFS_ERR_NO_MEMORY, 0, NULL);
        return;
    }
    last->work.slice = slice;
    last->work.stop = stop;
    last->op = take_op;
    last->keeps = keeps;
    last->done = done;
    module_last(service)->walk = last;
    service_work_begin(service, &last->work);
}

const struct master_module last_module = {.state_bytes = sizeof(struct service_lasts)};
