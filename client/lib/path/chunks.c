/* The call of gfs.h that shows where a file's chunks are. */
#include <stdlib.h>

#include "client/lib/admin/admin.h"
#include "client/lib/session/session.h"
#include "common/pack/pack.h"
#include "master.pb-c.h"
#include "path.h"

#define CHUNKS_PAGE 256

/* ---- chunks -------------------------------------------------------------------------------- */

struct chunks_list {
    bool skips_holes;
    Gfs__ChunksReply *all;
    size_t cap; /* of all->chunks */
    uint32_t next_index;
    uint64_t chunks_in_file;
};

static enum gfs_err chunks_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ChunksReply *reply = (const Gfs__ChunksReply *)msg;
    struct chunks_list *list = arg;
    Gfs__ChunksReply *all = list->all;
    struct gfs_attr attr;
    if (attr_take(reply->attr, &attr) != GFS_OK || attr.type != GFS_TYPE_FILE) {
        return GFS_ERR_PROTO;
    }
    bool has_room =
        array_reserve(&all->chunks, &list->cap, all->n_chunks + reply->n_chunks, sizeof(void *));
    Gfs__ChunksReply *page = has_room ? (Gfs__ChunksReply *)pack_copy(msg) : NULL;
    if (page == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    list->chunks_in_file = (attr.size_bytes + attr.chunk_size_bytes - 1) / attr.chunk_size_bytes;
    bool is_ordered = true;
    for (size_t i = 0; i < page->n_chunks; i++) {
        Gfs__ChunkInfo *chunk = page->chunks[i];
        is_ordered &= chunk->index >= list->next_index;
        list->next_index = chunk->index + 1;
        if (chunk->handle != 0 || !list->skips_holes) {
            all->chunks[all->n_chunks++] = chunk;
            page->chunks[i] = NULL;
        }
    }
    gfs__chunks_reply__free_unpacked(page, NULL);
    return is_ordered ? GFS_OK : GFS_ERR_PROTO;
}

static enum gfs_err chunks_fetch(struct gfs *fs, const char *path, uint64_t inode,
                                 const struct context *context, bool skips_holes,
                                 Gfs__ChunksReply **ret_all)
{
    struct chunks_list list = {.all = malloc(sizeof(*list.all)), .skips_holes = skips_holes};
    if (list.all == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "chunks of %s: out of memory", path);
    }
    gfs__chunks_reply__init(list.all);
    Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
    msg.inode = inode;
    msg.context = context_msg(context);
    msg.limit = CHUNKS_PAGE;
    msg.all_replicas = true;
    msg.skip_holes = skips_holes;
    msg.shadow_ms = fs_shadow_ms(fs);
    const struct call call = {.type = GFS_MSG_CHUNKS,
                              .msg = &msg.base,
                              .take = chunks_take,
                              .arg = &list,
                              .what = "chunks of",
                              .path = path,
                              .reads = true,
                              .context = context};
    do {
        msg.first = list.next_index;
        enum gfs_err err = call_master(fs, &call);
        if (err != GFS_OK) {
            gfs__chunks_reply__free_unpacked(list.all, NULL);
            return err;
        }
    } while (list.next_index > msg.first && list.next_index < list.chunks_in_file);
    *ret_all = list.all;
    return GFS_OK;
}

enum gfs_err file_chunks(struct gfs_file *file, Gfs__ChunksReply **ret_all)
{
    return chunks_fetch(file->fs, file->path, file->inode, file->context, true, ret_all);
}

enum gfs_err file_chunks_at(struct gfs *fs, const char *what, const char *path, bool skips_holes,
                            Gfs__ChunksReply **ret_all)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(fs, path, &attr);
    if (err != GFS_OK) {
        return err;
    }
    return attr.type == GFS_TYPE_FILE
               ? chunks_fetch(fs, path, attr.inode, NULL, skips_holes, ret_all)
               : call_failed(fs, what, path, GFS_ERR_IS_DIR, "");
}

enum gfs_err gfs_chunks(struct gfs *fs, const char *path, struct gfs_chunk_info **ret_chunks,
                        size_t *ret_count)
{
    Gfs__ChunksReply *all = NULL;
    enum gfs_err err = file_chunks_at(fs, "chunks of", path, false, &all);
    if (err != GFS_OK) {
        return err;
    }
    struct reply_list list = {0};
    err = reply_chunks(&list, &all->base);
    gfs__chunks_reply__free_unpacked(all, NULL);
    if (err != GFS_OK) {
        return failure_set(err, "chunks of %s: out of memory", path);
    }
    *ret_chunks = list.items;
    *ret_count = list.count;
    return GFS_OK;
}

enum gfs_err gfs_extents(struct gfs_file *file, struct gfs_extent **ret_extents, size_t extent_size,
                         size_t *ret_count)
{
    Gfs__ChunksReply *all = NULL;
    size_t count = 0;
    enum gfs_err err = file_chunks(file, &all);
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_extent *extents = calloc(all->n_chunks + 1, sizeof(*extents));
    for (size_t i = 0; extents != NULL && i < all->n_chunks; i++) {
        const Gfs__ChunkInfo *chunk = all->chunks[i];
        uint64_t offset = (uint64_t)chunk->index * file->cache->reader.chunk_size_bytes;
        if (count > 0 && extents[count - 1].offset + extents[count - 1].len_bytes == offset) {
            extents[count - 1].len_bytes += chunk->length;
        } else if (chunk->length > 0) {
            extents[count++] = (struct gfs_extent){offset, chunk->length};
        }
    }
    gfs__chunks_reply__free_unpacked(all, NULL);
    char *sized = extents == NULL ? NULL : calloc(count + 1, extent_size);
    for (size_t i = 0; sized != NULL && i < count; i++) {
        copy_sized(sized + i * extent_size, extent_size, &extents[i], sizeof(*extents));
    }
    free(extents);
    if (sized == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "extents of %s: out of memory", file->path);
    }
    *ret_extents = (struct gfs_extent *)sized;
    *ret_count = count;
    return GFS_OK;
}
