#include "locations_reply.h"

#include <stdio.h>
#include <string.h>

/* NULL when memory is out. */
static struct location *replicas_take(struct gfs *fs, Gfs__Replica *const *replicas, size_t count)
{
    struct location *location = location_new(count < GFS_GOAL_MAX ? (uint32_t)count : GFS_GOAL_MAX);
    for (size_t i = 0; location != NULL && i < location->replica_count; i++) {
        const Gfs__Replica *from = replicas[i];
        struct location_replica *to = &location->replicas[i];
        if (from->server.len == GFS_UUID_BYTES) {
            memcpy(to->server, from->server.data, GFS_UUID_BYTES);
        }
        snprintf(to->addr, sizeof(to->addr), "%s", from->addr);
        attr_take_pass(from, &to->pass);
        to->near = fs_is_near(fs, to->addr);
        to->in_rack = fs_is_in_rack(fs, from->rack);
    }
    return location;
}

static enum gfs_err parts_take(struct gfs *fs, const Gfs__Stripes *msg, struct location *location)
{
    if (!striping_take(msg, &location->striping) ||
        msg->n_parts != code_parts(location->striping.code)) {
        return GFS_ERR_PROTO;
    }
    for (size_t i = 0; i < msg->n_parts; i++) {
        const Gfs__Part *part = msg->parts[i];
        location->parts[i] = replicas_take(fs, part->replicas, part->n_replicas);
        if (location->parts[i] == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        location->parts[i]->handle = part->handle;
        location->parts[i]->version = part->version;
    }
    return GFS_OK;
}

static enum gfs_err location_take(struct locations_reply *out, const Gfs__ChunksReply *reply,
                                  const Gfs__ChunkInfo *chunk)
{
    struct location *location =
        replicas_take(out->fs, chunk->replicas, chunk->handle != 0 ? chunk->n_replicas : 0);
    if (location == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err =
        chunk->stripes != NULL ? parts_take(out->fs, chunk->stripes, location) : GFS_OK;
    if (err != GFS_OK) {
        location_unref(location);
        return err;
    }
    location->index = chunk->index;
    location->version = chunk->version;
    location->cuts = chunk->cuts;
    location->handle = chunk->handle;
    location->length_bytes = chunk->length;
    location->file_size_bytes = out->attr.size_bytes;
    location->is_first_cached = chunk->is_first_cached;
    location->told_ms = loop_now_ms();
    if (reply->cluster_id.len == GFS_UUID_BYTES) {
        memcpy(location->cluster_id, reply->cluster_id.data, GFS_UUID_BYTES);
        location->change = reply->attr->change;
        location->is_stable = chunk->is_stable;
        location->needs_encryption = chunk->needs_encryption;
    }
    out->locations[out->count++] = location;
    return GFS_OK;
}

void locations_drop(struct locations_reply *out)
{
    for (size_t i = 0; i < out->count; i++) {
        location_unref(out->locations[i]);
    }
    out->count = 0;
}

enum gfs_err locations_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ChunksReply *reply = (const Gfs__ChunksReply *)msg;
    struct locations_reply *out = arg;
    locations_drop(out);
    out->has_writer = reply->has_writer;
    out->is_unsynced = reply->is_unsynced;
    enum gfs_err err = attr_take(reply->attr, &out->attr);
    if (err == GFS_OK && out->attr.type != GFS_TYPE_FILE) {
        err = GFS_ERR_PROTO;
    }
    for (size_t i = 0; err == GFS_OK && i < reply->n_chunks && i < READER_LOCATIONS_PAGE; i++) {
        err = location_take(out, reply, reply->chunks[i]);
    }
    return err;
}
