/* Client reads from a follower: see shadow.h. */
#include <stdio.h>
#include <string.h>

#include "master/service/op/op.h"
#include "service_shadow.h"

#define READ_PAGE_MAX     256u
#define READ_MEMORY_BYTES (8u << 20)

/* An answer being built. */
struct shadow_read {
    struct shadow *shadow;
    struct rpc_request *request;
    uint32_t age_ms;
    bool lacks; /* an allocation failed */
    struct msg_arena arena;
    uint64_t first[512];
};

static void *read_alloc(struct shadow_read *read, size_t count, size_t bytes)
{
    void *memory =
        read->arena.allocator.alloc(read->arena.allocator.allocator_data, count * bytes + 1);
    if (memory != NULL) {
        return memset(memory, 0, count * bytes + 1);
    }
    read->lacks = true;
    return NULL;
}

static ProtobufCBinaryData read_copy(struct shadow_read *read, const void *data, size_t len_bytes)
{
    void *copy = read_alloc(read, len_bytes, 1);
    if (copy == NULL) {
        return (ProtobufCBinaryData){0};
    }
    return (ProtobufCBinaryData){len_bytes, memcpy(copy, data, len_bytes)};
}

static Gfs__Attr *read_attr(struct shadow_read *read, const struct inode *inode)
{
    Gfs__Attr *attr = read_alloc(read, 1, sizeof(*attr));
    if (attr != NULL) {
        service_fill_attr(read->shadow->ns, read->request, inode, attr);
    }
    return attr;
}

static void answer(struct shadow_read *read, const ProtobufCMessage *reply)
{
    if (read->lacks) {
        service_refuse(read->request, GFS_ERR_NO_MEMORY, NULL);
    } else {
        rpc_reply(read->request, reply, NULL);
    }
}

/* ---- names --------------------------------------------------------------------------------- */

static enum gfs_err read_lookup(struct shadow_read *read)
{
    const Gfs__LookupRequest *msg = (const void *)read->request->msg;
    const struct namespace *ns = read->shadow->ns;
    Gfs__LookupReply reply = GFS__LOOKUP_REPLY__INIT;
    struct inode *inode;
    enum gfs_err err =
        msg->at_ms == 0 ? ns_lookup(ns, msg->path.data, msg->path.len, &inode) : GFS_ERR_INVAL;
    if (err == GFS_OK) {
        reply.attr = read_attr(read, inode);
        reply.age_ms = read->age_ms;
        answer(read, &reply.base);
    }
    return err;
}

static enum gfs_err read_list(struct shadow_read *read)
{
    const Gfs__ReaddirRequest *msg = (const void *)read->request->msg;
    const struct namespace *ns = read->shadow->ns;
    struct ns_entry entries[READ_PAGE_MAX];
    Gfs__ReaddirReply reply = GFS__READDIR_REPLY__INIT;
    struct inode *dir;
    size_t max = msg->limit == 0 || msg->limit > READ_PAGE_MAX ? READ_PAGE_MAX : msg->limit;
    size_t count = 0;
    bool more = false;
    if (msg->at_ms != 0 || msg->after.len > GFS_NAME_MAX_BYTES) {
        return msg->at_ms != 0 ? GFS_ERR_INVAL : GFS_ERR_NAME_TOO_LONG;
    }
    enum gfs_err err = ns_lookup(ns, msg->path.data, msg->path.len, &dir);
    if (err == GFS_OK) {
        err = ns_list(ns, dir, msg->after.data, msg->after.len, entries, max, &count, &more);
    }
    if (err != GFS_OK) {
        return err;
    }
    Gfs__DirEntry *items = read_alloc(read, count, sizeof(*items));
    reply.entries = read_alloc(read, count, sizeof(*reply.entries));
    for (size_t i = 0; !read->lacks && i < count; i++) {
        gfs__dir_entry__init(&items[i]);
        items[i].name = read_copy(read, entries[i].name.data, entries[i].name.len_bytes);
        items[i].attr = read_attr(read, entries[i].inode);
        reply.entries[i] = &items[i];
    }
    reply.n_entries = count;
    reply.more = more;
    reply.age_ms = read->age_ms;
    answer(read, &reply.base);
    return GFS_OK;
}

/* ---- chunks -------------------------------------------------------------------------------- */

static void add_replica(struct shadow_read *read, const struct chunk_location *location,
                        Gfs__ChunkInfo *info)
{
    const struct registry_server *server = registry_get(&read->shadow->registry, location->server);
    Gfs__Replica *replica = read_alloc(read, 1, sizeof(*replica));
    if (replica != NULL) {
        gfs__replica__init(replica);
        replica->server = read_copy(read, server->uuid, GFS_UUID_BYTES);
        replica->addr = (char *)read_copy(read, server->addr, strlen(server->addr) + 1).data;
        replica->host = (char *)read_copy(read, server->host, strlen(server->host) + 1).data;
        replica->rack = (char *)read_copy(read, server->rack, strlen(server->rack) + 1).data;
        replica->state = service_replica_state(&read->shadow->registry, location);
        const struct token_wanted wanted = {read->request->conn, server,        TOKEN_READ,
                                            info->handle,        info->version, 0};
        uint8_t token[TOKEN_BYTES];
        if (token_fill_make(read->shadow->parts.mint, &wanted, token).len > 0) {
            replica->token = read_copy(read, token, sizeof(token));
        }
        info->replicas[info->n_replicas++] = replica;
    }
}

/* Lists good replicas on servers that are up, in any order; if there are none, all replicas. */
static void add_replicas(struct shadow_read *read, const struct chunk *chunk, Gfs__ChunkInfo *info)
{
    struct shadow *shadow = read->shadow;
    const Gfs__ChunksRequest *msg = (const void *)read->request->msg;
    uint32_t turn = (uint32_t)placement_random(&shadow->random_state) % 64;
    info->replicas = read_alloc(read, chunk->location_count, sizeof(*info->replicas));
    for (int pass = msg->all_replicas; pass < 2 && info->n_replicas == 0; pass++) {
        for (uint32_t i = 0; !read->lacks && i < chunk->location_count; i++) {
            struct chunk_location location =
                chunk_location(ns_chunkmap(shadow->ns), chunk, (i + turn) % chunk->location_count);
            if (pass == 1 || (location.state == CHUNK_LOCATION_OK &&
                              registry_is_up(&shadow->registry, location.server))) {
                add_replica(read, &location, info);
            }
        }
    }
}

static Gfs__ChunkInfo *read_chunk(struct shadow_read *read, const struct inode *inode,
                                  uint32_t index)
{
    const struct namespace *ns = read->shadow->ns;
    const struct chunk *chunk = ns_chunk_at(ns, inode, index);
    Gfs__ChunkInfo *info = read_alloc(read, 1, sizeof(*info));
    if (info == NULL) {
        return NULL;
    }
    gfs__chunk_info__init(info);
    info->index = index;
    if (chunk != NULL) {
        info->handle = chunk->handle;
        info->version = chunk->version;
        info->length = chunk->length_bytes;
        info->goal = chunk->goal;
        info->cuts = chunk->cuts;
        info->family = ns_chunk_family(ns, chunk);
        add_replicas(read, chunk, info);
    }
    return info;
}

static enum gfs_err read_chunks(struct shadow_read *read)
{
    const Gfs__ChunksRequest *msg = (const void *)read->request->msg;
    Gfs__ChunksReply reply = GFS__CHUNKS_REPLY__INIT;
    struct inode *inode;
    enum gfs_err err = ns_inode(read->shadow->ns, msg->inode, &inode);
    if (err != GFS_OK) {
        return err;
    }
    reply.attr = read_attr(read, inode);
    uint32_t limit =
        msg->limit == 0 || msg->limit > SERVICE_CHUNKS_MAX ? SERVICE_CHUNKS_MAX : msg->limit;
    uint32_t there = read->lacks ? 0 : reply.attr->chunk_count;
    uint32_t left = msg->first < there ? there - msg->first : 0;
    uint32_t count = left < limit ? left : limit;
    reply.chunks = read_alloc(read, count, sizeof(*reply.chunks));
    for (uint32_t i = 0; !read->lacks && i < count; i++) {
        reply.chunks[reply.n_chunks++] = read_chunk(read, inode, msg->first + i);
    }
    reply.age_ms = read->age_ms;
    answer(read, &reply.base);
    return GFS_OK;
}

/* ---- how old it may be --------------------------------------------------------------------- */

static uint32_t oldest_ms(const struct rpc_request *request)
{
    switch (request->type) {
    case GFS_MSG_LOOKUP:
        return ((const Gfs__LookupRequest *)request->msg)->shadow_ms;
    case GFS_MSG_READDIR:
        return ((const Gfs__ReaddirRequest *)request->msg)->shadow_ms;
    default:
        return ((const Gfs__ChunksRequest *)request->msg)->shadow_ms;
    }
}

static bool is_too_old(const struct shadow *shadow, struct rpc_request *take_request,
                       uint32_t *ret_age_ms)
{
    uint64_t as_of_ms = shadow->parts.as_of_ms(shadow->parts.arg), now_ms = loop_now_ms();
    uint64_t age_ms = now_ms > as_of_ms ? now_ms - as_of_ms : 0;
    char detail[160] = "it has not heard from a leader since it started";
    if (as_of_ms != 0 && age_ms <= oldest_ms(take_request)) {
        *ret_age_ms = age_ms > 0 ? (uint32_t)age_ms : 1;
        return false;
    }
    if (as_of_ms != 0) {
        snprintf(detail, sizeof(detail), "its metadata is %llu ms old, and the limit is %u",
                 (unsigned long long)age_ms, oldest_ms(take_request));
    }
    service_refuse(take_request, GFS_ERR_BEHIND, detail);
    return true;
}

void shadow_read(struct shadow *shadow, struct rpc_request *take_request)
{
    struct shadow_read read = {.shadow = shadow, .request = take_request};
    if (is_too_old(shadow, take_request, &read.age_ms) || !service_may(shadow->ns, take_request)) {
        return;
    }
    msg_arena_init(&read.arena, read.first, sizeof(read.first), READ_MEMORY_BYTES);
    enum gfs_err err = take_request->type == GFS_MSG_LOOKUP    ? read_lookup(&read)
                       : take_request->type == GFS_MSG_READDIR ? read_list(&read)
                                                               : read_chunks(&read);
    if (err != GFS_OK) {
        service_refuse(take_request, err, NULL);
    }
    msg_arena_release(&read.arena);
}
