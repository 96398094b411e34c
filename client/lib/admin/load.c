/* Calls of gfs.h for failure prediction and current load: whatif, top. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/reply/reply_module.h"
#include "explain.pb-c.h"
#include "whatif.h"

#define LOAD_EXAMPLES_MAX 1000u

/* ---- whatif --------------------------------------------------------------------------------- */

struct whatif_answer {
    struct gfs_whatif whatif;
    struct gfs_blocked blocked;
    uint8_t claims[1024]; /* for the next request */
    size_t claims_bytes;
    uint64_t at_risk;
    uint32_t next;
    bool done;
};

static enum gfs_err whatif_servers(struct gfs_whatif *whatif, const Gfs__WhatifReply *reply)
{
    if (whatif->servers != NULL)
        return GFS_OK;
    whatif->servers = calloc(reply->n_servers + 1, sizeof(*whatif->servers));
    if (whatif->servers == NULL)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < reply->n_servers; i++) {
        struct gfs_replica *server = &whatif->servers[i];
        servers_id_text(&reply->servers[i]->server, server->server);
        snprintf(server->addr, sizeof(server->addr), "%s", reply->servers[i]->addr);
        server->state = reply->servers[i]->state == GFS__REPLICA_STATE__REPLICA_OK
                            ? GFS_REPLICA_OK
                            : GFS_REPLICA_MISSING;
    }
    whatif->server_count = reply->n_servers;
    return GFS_OK;
}

/* Each has its path, on the heap, and no replicas. */
static enum gfs_err whatif_example(struct gfs_whatif *whatif, const Gfs__WhatifChunk *from)
{
    if (whatif->example_count == LOAD_EXAMPLES_MAX || from->chunk == NULL)
        return GFS_OK;
    if (whatif->examples == NULL) {
        whatif->examples = calloc(LOAD_EXAMPLES_MAX, sizeof(*whatif->examples));
        if (whatif->examples == NULL)
            return GFS_ERR_NO_MEMORY;
    }
    char *path = malloc(checked_text_bytes(from->chunk));
    if (path == NULL)
        return GFS_ERR_NO_MEMORY;
    whatif->examples[whatif->example_count++] = (struct gfs_whatif_chunk){
        .chunk = {.path = checked_text_write(from->chunk, path),
                  .handle = from->chunk->handle,
                  .version = from->chunk->version,
                  .length_bytes = from->chunk->length,
                  .goal = from->chunk->goal,
                  .good = from->chunk->good,
                  .racks = from->chunk->racks},
        .left = from->left,
    };
    return GFS_OK;
}

static enum gfs_err whatif_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__WhatifReply *reply = (const Gfs__WhatifReply *)msg;
    struct whatif_answer *answer = arg;
    struct gfs_whatif *whatif = &answer->whatif;
    if (reply->next == NULL)
        return GFS_ERR_PROTO;
    enum gfs_err err = whatif_servers(whatif, reply);
    for (size_t i = 0; err == GFS_OK && i < reply->n_examples; i++)
        err = whatif_example(whatif, reply->examples[i]);
    whatif->chunks += reply->chunks;
    whatif->lost += reply->lost;
    whatif->unavailable += reply->unavailable;
    whatif->endangered += reply->endangered;
    whatif->affected += reply->affected;
    whatif->copy_bytes += reply->copy_bytes;
    whatif->lost_bytes += reply->lost_bytes;
    whatif->servers_left = reply->servers_left;
    whatif->free_bytes = reply->free_bytes;
    whatif->rate_bytes = reply->rate_bytes;
    whatif->grace_s = reply->grace_s;
    answer->at_risk += reply->counts_risk
                           ? reply->at_risk
                           : reply->lost + MAX(reply->unavailable, reply->endangered);
    blocked_add(&answer->blocked, reply->blocked);
    answer->claims_bytes = reply->claims.len <= sizeof(answer->claims) ? reply->claims.len : 0;
    if (answer->claims_bytes > 0) {
        memcpy(answer->claims, reply->claims.data, answer->claims_bytes);
    }
    answer->next = reply->next->inode;
    answer->done = reply->next->done;
    return err;
}

enum gfs_err gfs_whatif(struct gfs *fs, const char *const *down, size_t count,
                        struct gfs_whatif *ret_whatif)
{
    return gfs_whatif_blocked(fs, down, count, ret_whatif, NULL, 0);
}

static enum gfs_err whatif_ask(struct gfs *fs, const char *what, const char *const *down,
                               size_t count, struct gfs_whatif *ret_whatif,
                               struct whatif_answer *ret_answer)
{
    struct whatif_answer answer = {0};
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && !answer.done) {
        Gfs__CheckPlace place = GFS__CHECK_PLACE__INIT;
        Gfs__WhatifRequest msg = GFS__WHATIF_REQUEST__INIT;
        place.inode = answer.next;
        msg.place = &place;
        msg.down = (char **)(uintptr_t)down;
        msg.n_down = count;
        msg.claims = (ProtobufCBinaryData){.len = answer.claims_bytes, .data = answer.claims};
        err = reply_ask(fs, GFS_MSG_WHATIF, &msg.base, what, NULL, whatif_take, &answer);
    }
    if (err != GFS_OK) {
        gfs_whatif_release(&answer.whatif);
        return err;
    }
    *ret_whatif = answer.whatif;
    *ret_answer = answer;
    return GFS_OK;
}

enum gfs_err gfs_whatif_blocked(struct gfs *fs, const char *const *down, size_t count,
                                struct gfs_whatif *ret_whatif, struct gfs_blocked *ret_blocked,
                                size_t blocked_size)
{
    struct whatif_answer answer;
    enum gfs_err err = whatif_ask(fs, "whatif", down, count, ret_whatif, &answer);
    if (err == GFS_OK) {
        copy_sized(ret_blocked, blocked_size, &answer.blocked, sizeof(answer.blocked));
    }
    return err;
}

enum gfs_err whatif_ask_risk(struct gfs *fs, const char *const *down, size_t count,
                             struct gfs_whatif *ret_whatif, uint64_t *ret_at_risk)
{
    struct whatif_answer answer;
    enum gfs_err err = whatif_ask(fs, "ok-to-stop", down, count, ret_whatif, &answer);
    if (err == GFS_OK) {
        *ret_at_risk = answer.at_risk;
    }
    return err;
}

void gfs_whatif_release(struct gfs_whatif *whatif)
{
    for (size_t i = 0; i < whatif->example_count; i++)
        free((char *)(uintptr_t)whatif->examples[i].chunk.path);
    free(whatif->examples);
    free(whatif->servers);
    *whatif = (struct gfs_whatif){0};
}

/* ---- top ------------------------------------------------------------------------------------ */

enum gfs_err gfs_top(struct gfs *fs, struct gfs_top **ret_top)
{
    Gfs__TopRequest msg = GFS__TOP_REQUEST__INIT;
    return reply_ask(fs, GFS_MSG_TOP, &msg.base, "top", NULL, reply_top, (void *)ret_top);
}
