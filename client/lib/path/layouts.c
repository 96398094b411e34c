/* gfs_layouts and gfs_check_replicas: a file's chunks with their replicas and parts. Layer 6. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "common/coding/coding.h"
#include "gfs_coding.h"
#include "master.pb-c.h"
#include "path.h"

/* The result is one block: the layouts, their parts, and all replicas. These are its next free
 * places. */
struct space {
    struct gfs_chunk_info *parts;
    struct gfs_replica *replicas;
};

static bool has_state(const struct gfs_chunk_info *chunk, enum gfs_replica_state state)
{
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        if (chunk->replicas[i].state == state) {
            return true;
        }
    }
    return false;
}

static bool is_good(const struct gfs_chunk_info *chunk)
{
    return chunk->length_bytes == 0 || has_state(chunk, GFS_REPLICA_OK);
}

static void take_replicas(Gfs__Replica *const *from, size_t count, struct space *space,
                          struct gfs_chunk_info *to)
{
    to->replicas = space->replicas;
    to->replica_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        reply_take_replica(from[i], space->replicas++);
    }
}

static void take_layout(const Gfs__ChunkInfo *from, const struct striping *striping,
                        struct space *space, struct gfs_layout *layout)
{
    uint32_t goal = from->stripes == NULL || striping->has_overlay ? from->goal : 0;
    *layout = (struct gfs_layout){
        .chunk = {from->index, from->handle, from->version, from->length, goal, 0, NULL},
        .needed_parts = striping->code.data,
        .part_count = code_parts(striping->code),
        .parts = space->parts,
        .stored_bytes = (uint64_t)goal * striping_replica_bytes(striping, from->length) +
                        code_stored_bytes(striping->code, striping->length_bytes),
    };
    code_format(striping->code, layout->code);
    take_replicas(from->replicas, from->n_replicas, space, &layout->chunk);
    for (uint32_t i = 0; from->stripes != NULL && i < layout->part_count; i++) {
        const Gfs__Part *part = from->stripes->parts[i];
        uint32_t length_bytes = code_part_bytes(striping->code, striping->length_bytes, i);
        struct gfs_chunk_info *to = space->parts++;
        *to = (struct gfs_chunk_info){i, part->handle, part->version, length_bytes, 1, 0, NULL};
        take_replicas(part->replicas, part->n_replicas, space, to);
        layout->good_parts += is_good(to);
    }
}

/* NULL: no memory. */
static char *allocate(const Gfs__ChunksReply *all, size_t layout_size, struct space *ret_space)
{
    size_t parts = 0, replicas = 0;
    for (size_t i = 0; i < all->n_chunks; i++) {
        const Gfs__Stripes *stripes = all->chunks[i]->stripes;
        replicas += all->chunks[i]->n_replicas;
        for (size_t k = 0; stripes != NULL && k < stripes->n_parts; k++, parts++) {
            replicas += stripes->parts[k]->n_replicas;
        }
    }
    size_t head_bytes = (all->n_chunks * layout_size / 16 + 1) * 16;
    char *block = malloc(head_bytes + parts * sizeof(struct gfs_chunk_info) +
                         replicas * sizeof(struct gfs_replica));
    if (block != NULL) {
        ret_space->parts = (struct gfs_chunk_info *)(block + head_bytes);
        ret_space->replicas = (struct gfs_replica *)(ret_space->parts + parts);
    }
    return block;
}

static enum gfs_err convert(const Gfs__ChunksReply *all, size_t layout_size,
                            struct gfs_layout **ret_layouts, size_t *ret_count)
{
    struct space space;
    char *block = allocate(all, layout_size, &space);
    if (block == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < all->n_chunks; i++) {
        const Gfs__ChunkInfo *from = all->chunks[i];
        struct striping striping;
        size_t parts = from->stripes != NULL ? from->stripes->n_parts : 0;
        if (!striping_take(from->stripes, &striping) || parts != code_parts(striping.code)) {
            free(block);
            return GFS_ERR_PROTO;
        }
        struct gfs_layout layout;
        take_layout(from, &striping, &space, &layout);
        copy_sized(block + i * layout_size, layout_size, &layout, sizeof(layout));
    }
    *ret_layouts = (struct gfs_layout *)block;
    *ret_count = all->n_chunks;
    return GFS_OK;
}

static enum gfs_err get_layouts(struct gfs *fs, const char *what, const char *path,
                                bool skips_holes, size_t layout_size,
                                struct gfs_layout **ret_layouts, size_t *ret_count)
{
    Gfs__ChunksReply *all = NULL;
    enum gfs_err err = file_chunks_at(fs, what, path, skips_holes, &all);
    if (err != GFS_OK) {
        return err;
    }
    err = convert(all, layout_size, ret_layouts, ret_count);
    gfs__chunks_reply__free_unpacked(all, NULL);
    return err == GFS_OK ? err : call_failed(fs, "chunks of", path, err, "");
}

enum gfs_err gfs_layouts(struct gfs *fs, const char *path, struct gfs_layout **ret_layouts,
                         size_t layout_size, size_t *ret_count)
{
    return get_layouts(fs, "chunks of", path, false, layout_size, ret_layouts, ret_count);
}

static enum gfs_err availability(const struct gfs_layout *layout)
{
    const struct gfs_chunk_info *chunk = &layout->chunk;
    uint32_t corrupt_parts = 0;
    for (uint32_t i = 0; i < layout->part_count; i++) {
        const struct gfs_chunk_info *part = &layout->parts[i];
        corrupt_parts += !is_good(part) && has_state(part, GFS_REPLICA_CORRUPT);
    }
    bool lacks_replica = chunk->goal > 0 && !is_good(chunk);
    if (chunk->length_bytes == 0 ||
        (!lacks_replica && layout->good_parts >= layout->needed_parts)) {
        return GFS_OK;
    }
    bool is_absent = (lacks_replica && !has_state(chunk, GFS_REPLICA_CORRUPT)) ||
                     layout->good_parts + corrupt_parts < layout->needed_parts;
    return is_absent ? GFS_ERR_NO_REPLICA : GFS_ERR_CORRUPT;
}

enum gfs_err gfs_check_replicas(struct gfs *fs, const char *path)
{
    struct gfs_layout *layouts = NULL;
    size_t count = 0;
    enum gfs_err err = get_layouts(fs, "read", path, true, sizeof(*layouts), &layouts, &count);
    for (size_t i = 0; i < count && err != GFS_ERR_NO_REPLICA; i++) {
        const struct gfs_chunk_info *chunk = &layouts[i].chunk;
        enum gfs_err found = availability(&layouts[i]);
        if (found != GFS_OK) {
            err = failure_set(found, "read %s: chunk %u (handle %016llx): %s", path, chunk->index,
                              (unsigned long long)chunk->handle, gfs_err_text(found));
        }
    }
    free(layouts);
    return err;
}
