/* The call of gfs.h that shows where a file's chunks are. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "client/lib/session/session.h"
#include "master.pb-c.h"
#include "path.h"

#define CHUNKS_PAGE 256

/* ---- chunks -------------------------------------------------------------------------------- */

/* Grown page by page. The chunks point to their replicas once all are in, since the array moves. */
struct chunks_list {
    struct gfs_chunk_info *chunks;
    struct token_pass *passes;
    size_t count;
    struct gfs_replica *replicas;
    size_t replica_count;
    uint32_t next_index;
    uint64_t chunks_in_file;
    bool skips_holes;
    bool lists_parts; /* see file_chunks */
    const struct context *context;
    chunks_visit_fn *visit; /* not NULL: it gets the chunks, and the list stays empty */
    void *visit_arg;
};

static size_t parts_to_list(const struct chunks_list *list, const Gfs__ChunkInfo *chunk)
{
    return list->lists_parts && chunk->stripes != NULL ? chunk->stripes->n_parts : 0;
}

static enum gfs_err chunks_grow(struct chunks_list *list, const Gfs__ChunksReply *reply)
{
    size_t replicas = list->replica_count;
    size_t chunks = list->count + reply->n_chunks;
    for (size_t i = 0; i < reply->n_chunks; i++) {
        const Gfs__ChunkInfo *chunk = reply->chunks[i];
        replicas += chunk->n_replicas;
        for (size_t k = 0; k < parts_to_list(list, chunk); k++, chunks++) {
            replicas += chunk->stripes->parts[k]->n_replicas;
        }
    }
    void *grown = realloc(list->chunks, (chunks + 1) * sizeof(list->chunks[0]));
    if (grown == NULL)
        return GFS_ERR_NO_MEMORY;
    list->chunks = grown;
    grown = realloc(list->passes, (replicas + 1) * sizeof(list->passes[0]));
    if (grown == NULL)
        return GFS_ERR_NO_MEMORY;
    list->passes = grown;
    grown = realloc(list->replicas, (replicas + 1) * sizeof(list->replicas[0]));
    if (grown == NULL)
        return GFS_ERR_NO_MEMORY;
    list->replicas = grown;
    return GFS_OK;
}

static void add_entry(struct chunks_list *list, const struct gfs_chunk_info *entry,
                      Gfs__Replica *const *replicas)
{
    list->chunks[list->count++] = *entry;
    for (size_t i = 0; i < entry->replica_count; i++) {
        attr_take_pass(replicas[i], &list->passes[list->replica_count]);
        reply_take_replica(replicas[i], &list->replicas[list->replica_count++]);
    }
}

static void chunks_add(struct chunks_list *list, const Gfs__ChunkInfo *chunk)
{
    struct gfs_chunk_info entry = {
        .index = chunk->index,
        .handle = chunk->handle,
        .version = chunk->version,
        .length_bytes = chunk->length,
        .goal = chunk->goal,
        .replica_count = (uint32_t)chunk->n_replicas,
    };
    add_entry(list, &entry, chunk->replicas);
    for (size_t i = 0; i < parts_to_list(list, chunk); i++) {
        const Gfs__Part *part = chunk->stripes->parts[i];
        entry.handle = part->handle;
        entry.version = part->version;
        entry.replica_count = (uint32_t)part->n_replicas;
        add_entry(list, &entry, part->replicas);
    }
}

static enum gfs_err chunks_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ChunksReply *reply = (const Gfs__ChunksReply *)msg;
    struct chunks_list *list = arg;
    struct gfs_attr attr;
    enum gfs_err err = attr_take(reply->attr, &attr);
    if (err == GFS_OK && attr.type != GFS_TYPE_FILE)
        err = GFS_ERR_PROTO;
    if (err == GFS_OK && list->visit == NULL)
        err = chunks_grow(list, reply);
    if (err != GFS_OK)
        return err;
    list->chunks_in_file = (attr.size_bytes + attr.chunk_size_bytes - 1) / attr.chunk_size_bytes;
    for (size_t i = 0; i < reply->n_chunks; i++) {
        const Gfs__ChunkInfo *chunk = reply->chunks[i];
        if (chunk->index < list->next_index)
            return GFS_ERR_PROTO;
        list->next_index = chunk->index + 1;
        if (list->skips_holes && chunk->handle == 0) {
            continue;
        }
        if (list->visit != NULL) {
            err = list->visit(list->visit_arg, chunk);
            if (err != GFS_OK) {
                return err;
            }
            continue;
        }
        chunks_add(list, chunk);
    }
    return GFS_OK;
}

static struct gfs_chunk_info *chunks_join(const struct chunks_list *list)
{
    size_t chunk_bytes = list->count * sizeof(list->chunks[0]);
    size_t replica_bytes = list->replica_count * sizeof(list->replicas[0]);
    struct gfs_chunk_info *chunks = malloc(chunk_bytes + replica_bytes + 1);
    if (chunks == NULL)
        return NULL;
    struct gfs_replica *replicas = (struct gfs_replica *)(chunks + list->count);
    if (list->count > 0)
        memcpy(chunks, list->chunks, chunk_bytes);
    if (list->replica_count > 0)
        memcpy(replicas, list->replicas, replica_bytes);
    for (size_t i = 0; i < list->count; i++) {
        chunks[i].replicas = replicas;
        replicas += chunks[i].replica_count;
    }
    return chunks;
}

static enum gfs_err chunks_fetch(struct gfs *fs, const char *path, uint64_t inode,
                                 struct chunks_list *list)
{
    uint32_t asked;
    do {
        asked = list->next_index;
        Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
        msg.inode = inode;
        msg.context = context_msg(list->context);
        msg.first = asked;
        msg.limit = CHUNKS_PAGE;
        msg.all_replicas = true;
        msg.skip_holes = list->skips_holes;
        msg.shadow_ms = fs_shadow_ms(fs);
        struct call call = {.type = GFS_MSG_CHUNKS,
                            .msg = &msg.base,
                            .take = chunks_take,
                            .arg = list,
                            .what = "chunks of",
                            .path = path,
                            .reads = true,
                            .context = list->context};
        enum gfs_err err = call_master(fs, &call);
        if (err != GFS_OK)
            return err;
    } while (list->next_index > asked && list->next_index < list->chunks_in_file);
    return GFS_OK;
}

/* list: empty but for its options. */
static enum gfs_err chunks_get(struct gfs *fs, const char *path, uint64_t inode,
                               struct chunks_list list, struct gfs_chunk_info **ret_chunks,
                               struct token_pass **ret_passes, size_t *ret_count)
{
    enum gfs_err err = chunks_fetch(fs, path, inode, &list);
    if (err == GFS_OK) {
        struct gfs_chunk_info *chunks = chunks_join(&list);
        if (chunks == NULL) {
            err = failure_set(GFS_ERR_NO_MEMORY, "chunks of %s: out of memory", path);
        } else {
            *ret_chunks = chunks;
            *ret_count = list.count;
            if (ret_passes != NULL) {
                *ret_passes = list.passes;
                list.passes = NULL;
            }
        }
    }
    free(list.chunks);
    free(list.passes);
    free(list.replicas);
    return err;
}

enum gfs_err file_chunks(struct gfs_file *file, struct gfs_chunk_info **ret_chunks,
                         struct token_pass **ret_passes, size_t *ret_count)
{
    const struct chunks_list list = {.skips_holes = true,
                                     .lists_parts = ret_passes != NULL,
                                     .context = file->context};
    return chunks_get(file->fs, file->path, file->inode, list, ret_chunks, ret_passes, ret_count);
}

enum gfs_err file_chunks_at(struct gfs *fs, const char *path, struct gfs_chunk_info **ret_chunks,
                            struct token_pass **ret_passes, size_t *ret_count)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(fs, path, &attr);
    if (err != GFS_OK)
        return err;
    if (attr.type != GFS_TYPE_FILE)
        return call_failed(fs, "chunks of", path, GFS_ERR_IS_DIR, "");
    return chunks_get(fs, path, attr.inode, (struct chunks_list){.lists_parts = ret_passes != NULL},
                      ret_chunks, ret_passes, ret_count);
}

enum gfs_err gfs_chunks(struct gfs *fs, const char *path, struct gfs_chunk_info **ret_chunks,
                        size_t *ret_count)
{
    return file_chunks_at(fs, path, ret_chunks, NULL, ret_count);
}

enum gfs_err chunks_visit(struct gfs *fs, const char *what, const char *path, bool skips_holes,
                          chunks_visit_fn *visit, void *arg)
{
    struct chunks_list list = {.skips_holes = skips_holes, .visit = visit, .visit_arg = arg};
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(fs, path, &attr);
    if (err != GFS_OK) {
        return err;
    }
    return attr.type == GFS_TYPE_FILE ? chunks_fetch(fs, path, attr.inode, &list)
                                      : call_failed(fs, what, path, GFS_ERR_IS_DIR, "");
}

enum gfs_err gfs_extents(struct gfs_file *file, struct gfs_extent **ret_extents, size_t extent_size,
                         size_t *ret_count)
{
    struct gfs_chunk_info *chunks = NULL;
    size_t chunk_count = 0, count = 0;
    enum gfs_err err = file_chunks(file, &chunks, NULL, &chunk_count);
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_extent *extents = calloc(chunk_count + 1, sizeof(*extents));
    for (size_t i = 0; extents != NULL && i < chunk_count; i++) {
        uint64_t offset = (uint64_t)chunks[i].index * file->cache->reader.chunk_size_bytes;
        if (count > 0 && extents[count - 1].offset + extents[count - 1].len_bytes == offset) {
            extents[count - 1].len_bytes += chunks[i].length_bytes;
        } else if (chunks[i].length_bytes > 0) {
            extents[count++] = (struct gfs_extent){offset, chunks[i].length_bytes};
        }
    }
    free(chunks);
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
