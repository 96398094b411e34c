#include "image_chunk.h"

#include "master/core/tables/tables.h"
#include "master/fs/files/files.h"

const Gfs__ChunkRecord *image_read_chunk(struct image *image, const struct image_record *record)
{
    const Gfs__ChunkRecord *stored = image_unpack(image, &gfs__chunk_record__descriptor, record);
    if (stored == NULL || record->key_bytes != RECORD_NAME_KEY_BYTES) {
        image_damage(image, record, "bad chunk record");
        return NULL;
    }
    uint64_t handle = be64_get(record->key + 1);
    if (handle == 0 || handle >= ns_handle_next(image->ns) || stored->version == 0 ||
        stored->length > GFS_CHUNK_SIZE_MAX_BYTES || stored->goal == 0 ||
        stored->goal > GFS_GOAL_MAX || stored->refcount == 0 || stored->cuts > UINT16_MAX ||
        stored->refcount > CHUNK_REFERENCES_MAX || stored->family == handle ||
        stored->n_keepers > GFS_GOAL_MAX || stored->family >= ns_handle_next(image->ns) ||
        !record_layout_is_sane(stored, ns_handle_next(image->ns))) {
        image_damage(image, record, "chunk with impossible values");
        return NULL;
    }
    return stored;
}

enum gfs_err image_add_chunk(struct image *image, uint64_t handle, const Gfs__ChunkRecord *stored,
                             struct chunk **ret_chunk)
{
    struct chunkmap *map = ns_chunkmap(image->ns);
    struct chunk *chunk = map->part_count > 0 ? chunkmap_find(map, handle) : NULL;
    if (chunk == NULL) {
        if (chunkmap_reserve(map) != GFS_OK ||
            (stored->family != 0 && chunkmap_reserve_family(map) != GFS_OK)) {
            return GFS_ERR_NO_MEMORY;
        }
        chunk = stored->is_part ? chunkmap_add_part(map, handle) : chunkmap_add(map, handle);
        if (stored->family != 0) {
            chunkmap_set_family(map, chunk, stored->family);
        }
    }
    image->stat.chunks += !stored->is_part;
    *ret_chunk = chunk;
    return GFS_OK;
}

void image_detach_parts(struct image *image, struct chunk *chunk)
{
    struct chunkmap *map = ns_chunkmap(image->ns);
    struct stripe_set set;
    if (!chunkmap_detach(map, chunk, &set)) {
        return;
    }
    for (uint32_t i = 0; i < code_parts(set.code); i++) {
        struct chunk *part = stripe_set_part(map, &set, i);
        chunkmap_leave(map, part, part->owner);
    }
}

static enum gfs_err fill_layout(struct image *image, struct chunk *chunk,
                                const Gfs__ChunkRecord *stored)
{
    struct chunkmap *map = ns_chunkmap(image->ns);
    const struct layout layout = record_layout(stored);
    if (chunkmap_reserve_parts(map) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    chunkmap_set_codings(map, chunk, (uint16_t)stored->codings);
    image_detach_parts(image, chunk);
    if (layout.first_part == 0) {
        return GFS_OK;
    }
    if (!chunkmap_can_attach(map, &layout)) {
        return image_damage(image, NULL, "the parts of chunk %016llx belong to another",
                            (unsigned long long)chunk->handle);
    }
    chunkmap_attach(map, chunk, &layout);
    return GFS_OK;
}

enum gfs_err image_fill_chunk(struct image *image, struct chunk *chunk,
                              const Gfs__ChunkRecord *stored)
{
    struct chunkmap *map = ns_chunkmap(image->ns);
    if (chunk_is_part(chunk) != (stored->is_part != 0)) {
        return image_damage(image, NULL, "%016llx is both a chunk and a part",
                            (unsigned long long)chunk->handle);
    }
    enum gfs_err err = stored->n_keepers > 0 ? chunk_reserve_keepers(map, chunk) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    chunk_set_keepers(map, chunk, stored->keepers, stored->n_keepers);
    chunkmap_set_version(map, chunk, stored->version);
    chunk->encrypted = stored->encrypted;
    if (stored->is_part) {
        return GFS_OK; /* its length follows from that of its stripe set */
    }
    inode_chunk_set_length(image->ns, chunk, stored->length);
    chunkmap_set_copies(map, chunk, stored->goal);
    chunk->truncating = stored->truncating;
    chunk->cut_loses = stored->cut_loses;
    chunk->cuts = (uint16_t)stored->cuts;
    err = chunk_set_uncommitted_end(map, chunk, stored->uncommitted_end);
    if (err != GFS_OK) {
        return err;
    }
    bool has_layout = chunk->extended || stored->first_part != 0 || stored->codings != 0;
    return has_layout ? fill_layout(image, chunk, stored) : GFS_OK;
}
