/* Calls of gfs.h that explain: what is wrong, why, what if. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.pb-c.h"
#include "checked.h"
#include "client/lib/session/session.h"
#include "common/process/process.h"
#include "explain.pb-c.h"

/* ---- checked chunks, all in one allocation -------------------------------------------------- */

struct found_pack {
    struct gfs_checked_chunk *chunks;
    struct gfs_replica *replicas;
    struct gfs_orphan *orphans;
    struct gfs_miscount *miscounts;
    char *text;
};

static size_t found_bytes(const Gfs__FsckReply *reply)
{
    size_t bytes = (reply->n_found + 1) * sizeof(struct gfs_checked_chunk) +
                   reply->n_orphans * sizeof(struct gfs_orphan) +
                   reply->n_miscounts * sizeof(struct gfs_miscount);
    for (size_t i = 0; i < reply->n_found; i++)
        bytes += reply->found[i]->n_replicas * sizeof(struct gfs_replica) +
                 checked_text_bytes(reply->found[i]);
    for (size_t i = 0; i < reply->n_miscounts; i++)
        bytes += reply->miscounts[i]->path.len + 1;
    return bytes;
}

static enum gfs_err found_new(const Gfs__FsckReply *reply, struct found_pack *ret_pack)
{
    size_t replicas = 0;
    for (size_t i = 0; i < reply->n_found; i++)
        replicas += reply->found[i]->n_replicas;
    struct gfs_checked_chunk *memory = calloc(1, found_bytes(reply));
    if (memory == NULL)
        return GFS_ERR_NO_MEMORY;
    ret_pack->chunks = memory;
    ret_pack->orphans = (struct gfs_orphan *)(memory + reply->n_found + 1);
    ret_pack->miscounts = (struct gfs_miscount *)(ret_pack->orphans + reply->n_orphans);
    ret_pack->replicas = (struct gfs_replica *)(ret_pack->miscounts + reply->n_miscounts);
    ret_pack->text = (char *)(ret_pack->replicas + replicas);
    return GFS_OK;
}

static const char *found_path(const ProtobufCBinaryData *path, struct found_pack *pack)
{
    char *text = pack->text;
    if (path->len > 0)
        memcpy(text, path->data, path->len);
    pack->text += path->len + 1;
    return text;
}

static void found_miscount(const Gfs__Miscount *from, struct found_pack *pack,
                           struct gfs_miscount *to)
{
    *to = (struct gfs_miscount){
        .kind = (enum gfs_miscount_kind)from->kind,
        .path = found_path(&from->path, pack),
        .handle = from->handle,
        .says = from->says,
        .is = from->is,
    };
}

static void found_replica(const Gfs__Replica *from, struct gfs_replica *to)
{
    if (from->server.len == GFS_UUID_BYTES)
        uuid_format(from->server.data, to->server);
    snprintf(to->addr, sizeof(to->addr), "%s", from->addr);
    to->state = from->state >= GFS__REPLICA_STATE__REPLICA_OK &&
                        from->state <= GFS__REPLICA_STATE__REPLICA_INCOMING
                    ? (enum gfs_replica_state)from->state
                    : GFS_REPLICA_MISSING;
}

static void found_chunk(const Gfs__CheckedChunk *from, struct found_pack *pack,
                        struct gfs_checked_chunk *to)
{
    *to = (struct gfs_checked_chunk){
        .path = checked_text_write(from, pack->text),
        .index = from->index,
        .handle = from->handle,
        .version = from->version,
        .length_bytes = from->length,
        .goal = from->goal,
        .good = from->good,
        .racks = from->racks,
        .found = from->found,
        .replica_count = (uint32_t)from->n_replicas,
        .replicas = pack->replicas,
    };
    pack->text += checked_text_bytes(from);
    for (size_t i = 0; i < from->n_replicas; i++)
        found_replica(from->replicas[i], pack->replicas++);
}

/* ---- fsck ----------------------------------------------------------------------------------- */

struct fsck_answer {
    struct gfs_check *check;
    struct gfs_found_page page;
};

static enum gfs_err fsck_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__FsckReply *reply = (const Gfs__FsckReply *)msg;
    struct fsck_answer *answer = arg;
    struct found_pack pack;
    if (reply->next == NULL)
        return GFS_ERR_PROTO;
    enum gfs_err err = found_new(reply, &pack);
    if (err != GFS_OK)
        return err;
    answer->page = (struct gfs_found_page){
        .chunks = pack.chunks,
        .chunk_count = reply->n_found,
        .orphans = pack.orphans,
        .orphan_count = reply->n_orphans,
        .miscounts = pack.miscounts,
        .miscount_count = reply->n_miscounts,
    };
    for (size_t i = 0; i < reply->n_miscounts; i++)
        found_miscount(reply->miscounts[i], &pack, &answer->page.miscounts[i]);
    for (size_t i = 0; i < reply->n_found; i++)
        found_chunk(reply->found[i], &pack, &answer->page.chunks[i]);
    for (size_t i = 0; i < reply->n_orphans; i++) {
        struct gfs_orphan *orphan = &answer->page.orphans[i];
        orphan->handle = reply->orphans[i]->handle;
        orphan->age_ms = reply->orphans[i]->age_ms;
        snprintf(orphan->addr, sizeof(orphan->addr), "%s", reply->orphans[i]->addr);
    }
    answer->check->files += reply->files;
    answer->check->chunks += reply->chunks;
    answer->check->inode = reply->next->inode;
    answer->check->chunk = reply->next->chunk;
    answer->check->files_done = reply->next->files_done;
    answer->check->orphan = reply->next->orphan;
    answer->check->orphans_done = reply->next->orphans_done;
    answer->check->recount = reply->next->recount;
    answer->check->done = reply->next->done;
    return GFS_OK;
}

enum gfs_err gfs_fsck(struct gfs *fs, const char *path, struct gfs_check *check,
                      struct gfs_found_page *ret_page)
{
    enum gfs_err err = call_check_path("fsck", path);
    if (err != GFS_OK)
        return err;
    Gfs__CheckPlace place = GFS__CHECK_PLACE__INIT;
    Gfs__FsckRequest msg = GFS__FSCK_REQUEST__INIT;
    place.inode = check->inode;
    place.chunk = check->chunk;
    place.files_done = check->files_done;
    place.orphan = check->orphan;
    place.orphans_done = check->orphans_done;
    place.recount = check->recount;
    msg.path = call_bytes(path);
    msg.place = &place;
    struct fsck_answer answer = {.check = check};
    struct call call = {.type = GFS_MSG_FSCK,
                        .msg = &msg.base,
                        .take = fsck_take,
                        .arg = &answer,
                        .what = "fsck",
                        .path = path};
    err = call_master(fs, &call);
    if (err == GFS_OK)
        *ret_page = answer.page;
    return err;
}

/* ---- why ------------------------------------------------------------------------------------ */

/* What is copied into the one allocation: pieces are taken from it in order. */
struct arena {
    char *at; /* NULL: counting only */
    size_t bytes;
};

static void *arena_take(struct arena *arena, size_t bytes)
{
    size_t rounded = (bytes + 15) & ~(size_t)15;
    void *memory = arena->at;
    arena->bytes += rounded;
    if (arena->at != NULL)
        arena->at += rounded;
    return memory;
}

static const char *arena_text(struct arena *arena, const void *text, size_t len_bytes)
{
    char *copy = arena_take(arena, len_bytes + 1);
    if (copy == NULL)
        return "";
    if (len_bytes > 0)
        memcpy(copy, text, len_bytes);
    copy[len_bytes] = '\0';
    return copy;
}

static const char *const *arena_texts(struct arena *arena, char *const *texts, size_t count)
{
    const char **list = arena_take(arena, count * sizeof(*list));
    for (size_t i = 0; i < count; i++) {
        const char *copy = arena_text(arena, texts[i], strlen(texts[i]));
        if (list != NULL)
            list[i] = copy;
    }
    return list;
}

static void arena_chunk(struct arena *arena, const Gfs__CheckedChunk *from,
                        struct gfs_checked_chunk *to)
{
    struct found_pack pack = {
        .text = arena_take(arena, checked_text_bytes(from)),
        .replicas = arena_take(arena, from->n_replicas * sizeof(struct gfs_replica)),
    };
    if (to != NULL)
        found_chunk(from, &pack, to);
}

static void arena_events(struct arena *arena, Gfs__Event *const *from, size_t count,
                         struct gfs_event *to)
{
    for (size_t i = 0; i < count; i++) {
        const char *text = arena_text(arena, from[i]->text.data, from[i]->text.len);
        if (to == NULL)
            continue;
        to[i].sequence = from[i]->sequence;
        to[i].time_ms = from[i]->time_ms;
        to[i].level = from[i]->level <= GFS_EVENT_ERROR ? (enum gfs_event_level)from[i]->level
                                                        : GFS_EVENT_ERROR;
        snprintf(to[i].name, sizeof(to[i].name), "%s", from[i]->name);
        to[i].text = text;
    }
}

/* Twice: to count the bytes, and to fill them. */
static struct gfs_why *arena_why(struct arena *arena, const Gfs__WhyReply *reply)
{
    struct gfs_why *why = arena_take(arena, sizeof(*why));
    struct gfs_fact *facts = arena_take(arena, reply->n_facts * sizeof(*facts));
    struct gfs_checked_chunk *chunks = arena_take(arena, reply->n_chunks * sizeof(*chunks));
    struct gfs_event *history = arena_take(arena, reply->n_history * sizeof(*history));
    for (size_t i = 0; i < reply->n_facts; i++) {
        const Gfs__WhyFact *from = reply->facts[i];
        const char *name = arena_text(arena, from->name, strlen(from->name));
        const char *value = arena_text(arena, from->value.data, from->value.len);
        if (facts != NULL)
            facts[i] = (struct gfs_fact){name, value};
    }
    for (size_t i = 0; i < reply->n_chunks; i++)
        arena_chunk(arena, reply->chunks[i], chunks != NULL ? &chunks[i] : NULL);
    arena_events(arena, reply->history, reply->n_history, history);
    struct gfs_why filled = {
        .kind = arena_text(arena, reply->kind, strlen(reply->kind)),
        .name = arena_text(arena, reply->name.data, reply->name.len),
        .verdict = arena_text(arena, reply->verdict, strlen(reply->verdict)),
        .facts = facts,
        .fact_count = reply->n_facts,
        .chunks = chunks,
        .chunk_count = reply->n_chunks,
        .bad_chunks = reply->bad_chunks,
        .planned = arena_texts(arena, reply->planned, reply->n_planned),
        .planned_count = reply->n_planned,
        .blocked = arena_texts(arena, reply->blocked, reply->n_blocked),
        .blocked_count = reply->n_blocked,
        .history = history,
        .history_count = reply->n_history,
    };
    if (why != NULL)
        *why = filled;
    return why;
}

static enum gfs_err why_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__WhyReply *reply = (const Gfs__WhyReply *)msg;
    struct arena arena = {NULL, 0};
    (void)arena_why(&arena, reply);
    arena.at = calloc(1, arena.bytes);
    if (arena.at == NULL)
        return GFS_ERR_NO_MEMORY;
    *(struct gfs_why **)arg = arena_why(&arena, reply);
    return GFS_OK;
}

enum gfs_err gfs_why(struct gfs *fs, const char *what, struct gfs_why **ret_why)
{
    Gfs__WhyRequest msg = GFS__WHY_REQUEST__INIT;
    struct gfs_why *why = NULL;
    if (what == NULL || *what == '\0')
        return failure_set(GFS_ERR_INVAL, "why: name a chunk, a path or a server");
    msg.what = call_bytes(what);
    struct call call = {.type = GFS_MSG_WHY,
                        .msg = &msg.base,
                        .take = why_take,
                        .arg = &why,
                        .what = "why",
                        .path = what};
    enum gfs_err err = call_master(fs, &call);
    if (err == GFS_OK)
        *ret_why = why;
    return err;
}
