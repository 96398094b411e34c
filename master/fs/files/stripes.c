#include "stripes.h"

#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

_Static_assert((CODE_PARTS_MAX + 1) * (CHANGES_HEAD_BYTES + RECORD_NAME_KEY_BYTES) <=
                   RECORD_CHUNK_MAX_BYTES,
               "whoever releases a chunk has made room for one record");

void stripes_release(struct namespace *ns, struct chunk *chunk, int64_t now_ms,
                     struct changes *changes)
{
    struct stripe_set set;
    if (!chunkmap_detach(ns_chunkmap(ns), chunk, &set)) {
        return;
    }
    for (uint32_t i = 0; i < code_parts(set.code); i++) {
        struct chunk *part = stripe_set_part(ns_chunkmap(ns), &set, i);
        bool was_last = chunkmap_let_go(ns_chunkmap(ns), part, part->owner, now_ms);
        assert(was_last);
        record_delete_chunk(part, changes);
    }
}

void stripes_share(struct namespace *ns, struct chunk *copy, const struct chunk *original)
{
    struct layout layout = chunk_layout(ns_chunkmap(ns), original);
    chunkmap_set_codings(ns_chunkmap(ns), copy, chunk_codings(ns_chunkmap(ns), original));
    if (layout.first_part != 0) {
        layout.striping.has_overlay = true;
        chunkmap_attach(ns_chunkmap(ns), copy, &layout);
    }
}

void stripes_cut(struct namespace *ns, struct chunk *chunk, uint32_t length_bytes)
{
    struct striping striping = chunk_layout(ns_chunkmap(ns), chunk).striping;
    if (striping.coded_bytes > length_bytes) {
        striping.coded_bytes = length_bytes;
        chunkmap_set_overlay(ns_chunkmap(ns), chunk, &striping);
    }
}

enum gfs_err ns_take_part_handles(struct namespace *ns, struct code code, struct changes *changes,
                                  uint64_t *ret_first)
{
    enum gfs_err err = ns_check_handles(ns);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    *ret_first = ns_handle_next(ns);
    for (uint32_t i = 0; i < code_parts(code); i++) {
        (void)ns_new_handle(ns, changes);
    }
    return GFS_OK;
}

void stripes_attach(struct namespace *ns, struct chunk *chunk, const struct ns_parts *parts,
                    struct changes *changes)
{
    struct chunkmap *map = ns_chunkmap(ns);
    const struct layout layout = {.first_part = parts->first,
                                  .hole_blocks = parts->hole_blocks,
                                  .striping = {.code = parts->code,
                                               .length_bytes = parts->length_bytes,
                                               .coded_bytes = parts->length_bytes}};
    chunkmap_attach(map, chunk, &layout);
    for (uint32_t i = 0; i < code_parts(parts->code); i++) {
        struct chunk *part = chunkmap_find(map, parts->first + i);
        part->version = 1;
        part->encrypted = parts->encrypted;
        record_put_chunk(ns, part, changes);
    }
    record_put_chunk(ns, chunk, changes);
}

enum gfs_err ns_chunk_encode(struct namespace *ns, struct chunk *chunk,
                             const struct ns_parts *parts, struct changes *changes)
{
    struct chunkmap *map = ns_chunkmap(ns);
    uint32_t count = code_parts(parts->code);
    assert(!chunk_released(chunk) && parts->length_bytes >= chunk->length_bytes);
    assert(parts->first + count <= ns_handle_next(ns) && !chunkmap_find(map, parts->first));
    if (ns_limit_check(ns, LIMIT_CHUNKS, count) != GFS_OK) {
        return GFS_ERR_BUSY;
    }
    if (changes_reserve(changes, (count + 2) * (size_t)RECORD_CHUNK_MAX_BYTES) != GFS_OK ||
        chunkmap_reserve_parts(map) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    if (chunk_has_replicas(map, chunk)) {
        chunkmap_set_codings(map, chunk, (uint16_t)(chunk_codings(map, chunk) + 1));
        chunk_set_keepers(map, chunk, NULL, 0);
        chunk_doubt(ns_chunkmap(ns), chunk, false);
    }
    stripes_release(ns, chunk, CHUNK_AT_ONCE_MS, changes);
    stripes_attach(ns, chunk, parts, changes);
    return GFS_OK;
}

enum gfs_err ns_chunk_fill(struct namespace *ns, struct chunk *chunk, segment_set segments,
                           struct changes *changes)
{
    struct striping striping = chunk_layout(ns_chunkmap(ns), chunk).striping;
    assert(striping.has_overlay);
    enum gfs_err err = changes_reserve(changes, RECORD_CHUNK_MAX_BYTES);
    if (err == GFS_OK) {
        striping.filled |= segments;
        chunkmap_set_overlay(ns_chunkmap(ns), chunk, &striping);
        record_put_chunk(ns, chunk, changes);
    }
    return err;
}

enum gfs_err ns_chunk_decode(struct namespace *ns, struct chunk *chunk, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, 2 * (size_t)RECORD_CHUNK_MAX_BYTES);
    if (err == GFS_OK) {
        stripes_release(ns, chunk, CHUNK_AT_ONCE_MS, changes);
        record_put_chunk(ns, chunk, changes);
    }
    return err;
}

enum gfs_err ns_chunk_require_encryption(struct namespace *ns, struct chunk *chunk,
                                         struct changes *changes)
{
    const struct stripe_set *set = chunk_stripe_set(ns_chunkmap(ns), chunk);
    uint32_t count = set != NULL ? code_parts(set->code) : 0;
    enum gfs_err err = changes_reserve(changes, (count + 1) * (size_t)RECORD_CHUNK_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct chunk *part = stripe_set_part(ns_chunkmap(ns), set, i);
        part->encrypted = 1;
        record_put_chunk(ns, part, changes);
    }
    chunk->encrypted = 1;
    chunkmap_mark(ns_chunkmap(ns), chunk);
    record_put_chunk(ns, chunk, changes);
    return GFS_OK;
}
