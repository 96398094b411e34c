/* What a reader knows of its file: the size, and the locations of the chunks. Layer 6. */
#include <string.h>

#include "common/loop/loop.h"
#include "reader.h"

#define READER_LOCATION_MS 1000u /* lifetime of a cached location */
#define READER_SETTLE_MS   20U   /* until secondaries know that a write is on every replica */

enum gfs_err reader_init(struct reader *reader, struct gfs *fs, const char *path, uint64_t inode,
                         uint32_t chunk_size_bytes, uint64_t size_bytes)
{
    memset(reader, 0, sizeof(*reader));
    reader->fs = fs;
    reader->path = path;
    reader->inode = inode;
    reader->chunk_size_bytes = chunk_size_bytes;
    reader->size_bytes = size_bytes;
    return pthread_mutex_init(&reader->lock, NULL) == 0 ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void reader_release(struct reader *reader)
{
    location_cache_release(&reader->cache);
    pthread_mutex_destroy(&reader->lock);
}

void reader_note_commits(struct reader *reader, uint64_t commits)
{
    pthread_mutex_lock(&reader->lock);
    if (commits > reader->commits) {
        reader->commits = commits;
        __atomic_store_n(&reader->settled_ms, loop_now_ms() + READER_SETTLE_MS, __ATOMIC_RELAXED);
        location_cache_release(&reader->cache);
    }
    pthread_mutex_unlock(&reader->lock);
}

enum gfs_err reader_fetch(struct reader *reader, uint32_t first, uint32_t limit,
                          struct gfs_attr *ret_attr, struct location **ret_first)
{
    Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
    msg.inode = reader->inode;
    msg.first = first;
    msg.limit = limit;
    msg.for_cache = reader->fs->read_cache != NULL;
    msg.shadow_ms = fs_shadow_ms(reader->fs);
    struct locations_reply reply = {.fs = reader->fs};
    pthread_mutex_lock(&reader->lock);
    uint64_t commits = reader->commits, invalidations = reader->invalidations;
    const struct context *context = reader->context;
    pthread_mutex_unlock(&reader->lock);
    msg.context = context_msg(context);
    struct call call = {.type = GFS_MSG_CHUNKS,
                        .msg = &msg.base,
                        .take = locations_take,
                        .arg = &reply,
                        .what = "read",
                        .path = reader->path,
                        .reads = true,
                        .context = context};
    enum gfs_err err = call_master(reader->fs, &call);
    if (err != GFS_OK) {
        locations_drop(&reply);
        return err;
    }
    bool listed = reply.count > 0 && reply.locations[0]->index == first;
    if (ret_first != NULL) {
        *ret_first = listed ? location_ref(reply.locations[0]) : NULL;
    }
    pthread_mutex_lock(&reader->lock);
    reader->size_is_stale = invalidations != reader->invalidations;
    for (size_t i = 0; i < reply.count && commits == reader->commits && !reader->size_is_stale;
         i++) {
        location_cache_put(&reader->cache, location_ref(reply.locations[i]));
    }
    reader->size_bytes = reply.attr.size_bytes;
    reader->has_writer = reply.has_writer;
    reader->is_unsynced = reply.is_unsynced;
    pthread_mutex_unlock(&reader->lock);
    locations_drop(&reply);
    if (ret_attr != NULL) {
        *ret_attr = reply.attr;
    }
    return GFS_OK;
}

void reader_add_locations(struct reader *reader, const struct locations_reply *reply)
{
    pthread_mutex_lock(&reader->lock);
    for (size_t i = 0; i < reply->count; i++) {
        location_cache_put(&reader->cache, location_ref(reply->locations[i]));
    }
    pthread_mutex_unlock(&reader->lock);
}

void reader_accept(struct reader *reader, const struct locations_reply *reply, uint64_t commits)
{
    reader_note_commits(reader, commits);
    pthread_mutex_lock(&reader->lock);
    if (commits == reader->commits) {
        for (size_t i = 0; i < reply->count; i++) {
            location_cache_put(&reader->cache, location_ref(reply->locations[i]));
        }
        reader->size_bytes = reply->attr.size_bytes;
        reader->size_is_stale = false;
    }
    pthread_mutex_unlock(&reader->lock);
}

enum gfs_err reader_stat(struct reader *reader, struct gfs_attr *ret_attr)
{
    return reader_fetch(reader, 0, 1, ret_attr, NULL);
}

enum gfs_err reader_refresh(struct reader *reader, uint64_t offset)
{
    pthread_mutex_lock(&reader->lock);
    location_cache_release(&reader->cache);
    pthread_mutex_unlock(&reader->lock);
    return reader_fetch(reader, (uint32_t)(offset / reader->chunk_size_bytes),
                        READER_LOCATIONS_PAGE, NULL, NULL);
}

enum gfs_err reader_size_for(struct reader *reader, uint64_t end, uint64_t *ret_size_bytes)
{
    pthread_mutex_lock(&reader->lock);
    struct gfs_attr attr = {.size_bytes = reader->size_bytes};
    bool is_stale = reader->size_is_stale;
    pthread_mutex_unlock(&reader->lock);
    if (end > attr.size_bytes || is_stale) {
        uint64_t offset = end > attr.size_bytes ? attr.size_bytes : end - (end > 0);
        enum gfs_err err =
            reader_fetch(reader, (uint32_t)(offset / reader->chunk_size_bytes), 1, &attr, NULL);
        if (err != GFS_OK) {
            return err;
        }
    }
    *ret_size_bytes = attr.size_bytes;
    return GFS_OK;
}

static struct location *location_known(struct reader *reader, const struct read_piece *piece)
{
    pthread_mutex_lock(&reader->lock);
    struct location *location = location_cache_get(&reader->cache, piece->chunk_index);
    if (location != NULL && (read_plan_outdated(piece, location, reader->size_bytes) ||
                             loop_now_ms() - location->told_ms > READER_LOCATION_MS)) {
        location_cache_drop(&reader->cache, location);
        location_unref(location);
        location = NULL;
    }
    pthread_mutex_unlock(&reader->lock);
    return location;
}

enum gfs_err reader_locate(struct reader *reader, const struct read_piece *piece,
                           struct location **ret_location)
{
    struct location *location = location_known(reader, piece);
    if (location == NULL) {
        return reader_fetch(reader, piece->chunk_index, READER_LOCATIONS_PAGE, NULL, ret_location);
    }
    *ret_location = location;
    return GFS_OK;
}
