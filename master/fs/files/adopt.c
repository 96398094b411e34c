#include "adopt.h"

#include "master/fs/inodes/internal.h"
#include "record_layout.h"
#include "save.h"

/* Each encoding of replicas counts in `codings`. Until the next one, new parts have higher handles,
 * segments are only filled and coded_bytes only shrinks, and decoding comes last. */
bool ns_layout_is_later(const Gfs__ChunkRecord *one, const Gfs__ChunkRecord *other)
{
    if (one->codings != other->codings) {
        return (int16_t)(one->codings - other->codings) > 0;
    }
    if (one->first_part != other->first_part) {
        return other->first_part != 0 &&
               (one->first_part == 0 || one->first_part > other->first_part);
    }
    if (one->filled != other->filled || one->filled_high != other->filled_high) {
        return (other->filled & ~one->filled) == 0 && (other->filled_high & ~one->filled_high) == 0;
    }
    return one->coded_bytes < other->coded_bytes;
}

bool ns_chunk_is_outdated(const struct namespace *ns, const struct chunk *chunk,
                          const Gfs__ChunkRecord *later)
{
    const struct layout layout = chunk_layout(ns_chunkmap(ns), chunk);
    Gfs__ChunkRecord known = GFS__CHUNK_RECORD__INIT;
    known.codings = chunk_codings(ns_chunkmap(ns), chunk);
    known.first_part = layout.first_part;
    known.filled = (uint64_t)layout.striping.filled;
    known.filled_high = segments_high(layout.striping.filled);
    known.coded_bytes = layout.striping.coded_bytes;
    return ns_layout_is_later(later, &known);
}

static bool fits(const struct namespace *ns, const struct chunk *chunk,
                 const Gfs__ChunkRecord *later)
{
    if (chunk_released(chunk) || chunk_is_part(chunk) || later->is_part ||
        !record_layout_is_sane(later, ns_handle_next(ns)) ||
        later->parts_length > chunk_size_bytes(chunk)) {
        return false;
    }
    const struct layout layout = record_layout(later);
    for (uint32_t i = 0; i < code_parts(layout.striping.code); i++) {
        const struct chunk *part = chunkmap_find(ns_chunkmap(ns), layout.first_part + i);
        if (part != NULL && chunk_released(part)) {
            return false;
        }
    }
    return layout.first_part == 0 || chunkmap_can_attach(ns_chunkmap(ns), &layout);
}

static enum gfs_err reserve(struct namespace *ns, struct changes *changes)
{
    enum gfs_err err =
        changes_reserve(changes, (CODE_PARTS_MAX + 3) * RECORD_CHUNK_MAX_BYTES +
                                     RECORD_INODE_MAX_BYTES + RECORD_SEGMENT_MAX_BYTES);
    return err == GFS_OK ? chunkmap_reserve_parts(ns_chunkmap(ns)) : err;
}

static void forget(struct namespace *ns, struct chunk *chunk, struct changes *changes)
{
    record_delete_chunk(chunk, changes);
    chunkmap_leave(ns_chunkmap(ns), chunk, chunk->owner);
    chunkmap_forget(ns_chunkmap(ns), chunk);
}

static void forget_parts(struct namespace *ns, struct chunk *chunk, struct changes *changes)
{
    struct stripe_set set;
    if (!chunkmap_detach(ns_chunkmap(ns), chunk, &set)) {
        return;
    }
    for (uint32_t i = 0; i < code_parts(set.code); i++) {
        forget(ns, stripe_set_part(ns_chunkmap(ns), &set, i), changes);
    }
}

static void attach(struct namespace *ns, struct chunk *chunk, const struct layout *layout,
                   struct changes *changes)
{
    struct chunkmap *map = ns_chunkmap(ns);
    bool is_new = chunkmap_find(map, layout->first_part) == NULL;
    chunkmap_attach(map, chunk, layout);
    for (uint32_t i = 0; is_new && i < code_parts(layout->striping.code); i++) {
        struct chunk *part = chunkmap_find(map, layout->first_part + i);
        part->version = 1; /* reports raise it */
        part->encrypted = chunk->encrypted;
        record_put_chunk(ns, part, changes);
    }
}

static void take_layout(struct namespace *ns, struct chunk *chunk, const Gfs__ChunkRecord *later,
                        struct changes *changes)
{
    struct chunkmap *map = ns_chunkmap(ns);
    struct layout layout = record_layout(later);
    layout.striping.has_overlay |= chunk->length_bytes > layout.striping.coded_bytes;
    chunk->encrypted |= later->encrypted != 0;
    if (later->version > chunk->version) {
        chunkmap_set_version(map, chunk, later->version);
        chunk_set_keepers(map, chunk, NULL, 0);
    }
    chunkmap_set_codings(map, chunk, (uint16_t)later->codings);
    if (layout.first_part != chunk_layout(map, chunk).first_part) {
        forget_parts(ns, chunk, changes);
        if (layout.first_part != 0) {
            attach(ns, chunk, &layout, changes);
        }
    } else if (layout.first_part != 0) {
        chunkmap_set_overlay(map, chunk, &layout.striping);
    }
    record_put_chunk(ns, chunk, changes);
}

enum gfs_err ns_layout_adopt(struct namespace *ns, struct chunk *chunk,
                             const Gfs__ChunkRecord *later, struct changes *changes)
{
    if (!fits(ns, chunk, later)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = reserve(ns, changes);
    if (err == GFS_OK) {
        take_layout(ns, chunk, later, changes);
    }
    return err;
}

enum gfs_err ns_layout_adopt_copy(struct namespace *ns, struct inode *file, uint32_t index,
                                  uint64_t handle, const Gfs__ChunkRecord *later,
                                  struct changes *changes)
{
    struct chunkmap *map = ns_chunkmap(ns);
    struct chunk *old = ns_chunk_at(ns, file, index);
    if (old == NULL || handle <= old->handle || handle >= ns_handle_next(ns) ||
        chunkmap_find(map, handle) != NULL || later->family != chunk_family(map, old) ||
        !fits(ns, old, later)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = ns_save(ns, file, changes); /* its snapshots must not show later writes */
    if (err == GFS_OK) {
        err = reserve(ns, changes);
    }
    if (err == GFS_OK) {
        err = inode_chunks_reserve(ns, file, index);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct chunk *chunk = ns_add_chunk(ns, file, index, handle);
    chunkmap_set_family(map, chunk, later->family);
    inode_chunk_set_length(ns, chunk, old->length_bytes);
    chunk->encrypted |= old->encrypted;
    chunk->cuts = old->cuts;
    take_layout(ns, chunk, later, changes);
    if (old->references > 1) {
        ns_let_go_chunk(ns, file, old, CHUNK_AT_ONCE_MS, changes);
    } else {
        forget_parts(ns, old, changes);
        forget(ns, old, changes);
    }
    ns_put_place(ns, file, index, changes);
    return GFS_OK;
}
