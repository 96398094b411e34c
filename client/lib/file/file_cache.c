/* The reader, writer and read-ahead of an inode: see struct file_cache in file.h. */
#include <stdlib.h>
#include <string.h>

#include "file.h"
#include "unsynced.h"

enum gfs_err file_cache_new(struct gfs *fs, const struct file_cache_args *args,
                            struct file_cache **ret_cache)
{
    struct file_cache *cache = calloc(1, sizeof(*cache));
    char *path = strdup(args->path);
    if (cache == NULL || path == NULL ||
        reader_init(&cache->reader, fs, path, args->inode, args->chunk_size_bytes,
                    args->size_bytes) != GFS_OK) {
        free(cache);
        free(path);
        return failure_set(GFS_ERR_NO_MEMORY, "open %s: out of memory", args->path);
    }
    cache->path = path;
    cache->reader.context = args->context;
    pthread_mutex_init(&cache->ahead_lock, NULL);
    readahead_init(&cache->ahead, &cache->reader);
    if (args->flags & GFS_OPEN_WRITE) {
        bool is_atomic = (args->flags & GFS_OPEN_ATOMIC) != 0;
        enum gfs_err err = writer_new(fs, path, args->inode, args->chunk_size_bytes, is_atomic,
                                      args->lease, args->context, &cache->writer);
        if (err != GFS_OK) {
            file_cache_free(cache);
            return err;
        }
        unsynced_attach(&cache->reader, cache->writer);
        if (is_atomic) {
            writer_set_room(cache->writer, args->room_bytes);
        }
        if (is_atomic && args->stripes_code != 0) {
            writer_set_direct(cache->writer,
                              (struct direct_args){.code = args->stripes_code,
                                                   .min_bytes = args->stripes_min_bytes});
        }
    }
    *ret_cache = cache;
    return GFS_OK;
}

static enum gfs_err send_truncate(struct gfs *fs, const char *path, uint64_t inode,
                                  const struct context *context, uint64_t size_bytes,
                                  const uint8_t *op_id, bool cuts_uncommitted)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__TruncateRequest msg = GFS__TRUNCATE_REQUEST__INIT;
    msg.inode = inode;
    msg.length = size_bytes;
    msg.cuts_uncommitted = cuts_uncommitted;
    msg.context = context_msg(context);
    msg.op_id =
        op_id != NULL ? (ProtobufCBinaryData){FS_ID_BYTES, (uint8_t *)op_id} : fs_make_id(fs, id);
    struct call call = {.type = GFS_MSG_TRUNCATE,
                        .msg = &msg.base,
                        .what = "truncate",
                        .path = path,
                        .context = context};
    return call_master(fs, &call);
}

enum gfs_err file_truncate(struct gfs *fs, const char *path, uint64_t inode,
                           const struct context *context, uint64_t size_bytes, const uint8_t *op_id)
{
    return send_truncate(fs, path, inode, context, size_bytes, op_id, false);
}

/* The unsynced writes exceed a quota: the truncation comes first, and what it leaves is synced. */
static enum gfs_err truncate_refused(struct file_cache *cache, const struct context *context,
                                     uint64_t size_bytes, const uint8_t *op_id)
{
    struct reader *reader = &cache->reader;
    enum gfs_err err =
        send_truncate(reader->fs, cache->path, reader->inode, context, size_bytes, op_id, true);
    if (err != GFS_OK) {
        return err;
    }
    writer_forget_refused(cache->writer, size_bytes);
    writer_note_truncation(cache->writer, size_bytes);
    reader_limit_size(reader, size_bytes);
    return writer_sync(cache->writer);
}

enum gfs_err file_cache_truncate(struct file_cache *cache, const struct context *context,
                                 uint64_t size_bytes, const uint8_t *op_id)
{
    struct reader *reader = &cache->reader;
    enum gfs_err err = writer_sync(cache->writer);
    if (err == GFS_ERR_QUOTA && writer_was_refused(cache->writer)) {
        return truncate_refused(cache, context, size_bytes, op_id);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = file_truncate(reader->fs, cache->path, reader->inode, context, size_bytes, op_id);
    if (err == GFS_ERR_ACCESS || err == GFS_ERR_PERM || err == GFS_ERR_RETAINED) {
        return err;
    }
    /* Also after another error, which may have come after the truncation. */
    writer_note_truncation(cache->writer, size_bytes);
    reader_limit_size(reader, size_bytes);
    return err;
}

void file_cache_free(struct file_cache *cache)
{
    if (cache == NULL) {
        return;
    }
    if (cache->prefetch != NULL) {
        prefetch_forget(cache->prefetch, &cache->reader);
    }
    readahead_release(&cache->ahead);
    writer_free(cache->writer);
    reader_release(&cache->reader);
    pthread_mutex_destroy(&cache->ahead_lock);
    free(cache->path);
    free(cache);
}
