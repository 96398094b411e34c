#include "inode.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

uint32_t inode_chunk_count(const struct inode *file)
{
    if (file->is_dir) {
        return 0;
    }
    if (!file->cutting) {
        return file->count;
    }
    uint64_t size = 1ull << file->chunk_shift;
    uint32_t kept = (uint32_t)((file->length_bytes + size - 1) >> file->chunk_shift);
    return kept < file->count ? kept : file->count;
}

bool inode_has_segment(const struct namespace *ns, const struct inode *file, uint32_t segment)
{
    if (!file->has_table) {
        return segment == 0 && file->first != 0;
    }
    const struct chunk_table *table = slab_at(&ns->tables, file->first);
    return segment < table->segment_count && table->segments[segment] != 0;
}

uint32_t inode_chunk_held(const struct namespace *ns, const struct inode *file,
                          uint32_t chunk_index)
{
    if (chunk_index >= file->count) {
        return 0;
    }
    if (!file->has_table) {
        return file->first;
    }
    if (!inode_has_segment(ns, file, chunk_index / NS_SEGMENT)) {
        return 0;
    }
    const struct chunk_table *table = slab_at(&ns->tables, file->first);
    const struct chunk_segment *chunks =
        slab_at(&ns->segments, table->segments[chunk_index / NS_SEGMENT]);
    return chunks->chunks[chunk_index % NS_SEGMENT];
}

uint32_t inode_chunk_ref(const struct namespace *ns, const struct inode *file, uint32_t chunk_index)
{
    return chunk_index < inode_chunk_count(file) ? inode_chunk_held(ns, file, chunk_index) : 0;
}

bool inode_has_same_chunks(const struct namespace *ns, const struct inode *one,
                           const struct inode *other)
{
    uint32_t count = inode_chunk_count(one);
    bool is_same = count == inode_chunk_count(other);
    for (uint32_t i = 0; is_same && one != other && i < count; i++) {
        is_same = inode_chunk_held(ns, one, i) == inode_chunk_held(ns, other, i);
    }
    return is_same;
}

/* Doubles, so that a growing file costs little; what one write far out costs stays bounded by
 * NS_FILE_CHUNKS_MAX / NS_SEGMENT references. */
static enum gfs_err inode_table_grow(struct namespace *ns, struct chunk_table *table,
                                     uint32_t segment)
{
    if (segment < table->segment_count) {
        return GFS_OK;
    }
    uint32_t count = table->segment_count > 0 ? table->segment_count : 1;
    while (count <= segment) {
        count *= 2;
    }
    uint32_t *segments = realloc(table->segments, count * sizeof(*segments));
    if (segments == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint32_t more = count - table->segment_count;
    memset(segments + table->segment_count, 0, more * sizeof(*segments));
    ns->table_bytes += more * sizeof(*segments);
    table->segments = segments;
    table->segment_count = count;
    return GFS_OK;
}

enum gfs_err inode_segments_reserve(struct namespace *ns, uint32_t count)
{
    return slab_reserve(&ns->segments, count);
}

enum gfs_err inode_chunks_reserve(struct namespace *ns, struct inode *file, uint32_t chunk_index)
{
    if (chunk_index == 0 && !file->has_table) {
        return GFS_OK;
    }
    /* One segment for this index, one for chunk 0 when the table is new. */
    enum gfs_err err = slab_reserve(&ns->segments, 2);
    if (err == GFS_OK && !file->has_table) {
        err = slab_reserve(&ns->tables, 1);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (!file->has_table) {
        struct chunk_table table = {.epoch = ns->stored_epoch};
        err = inode_table_grow(ns, &table, chunk_index / NS_SEGMENT);
        if (err != GFS_OK) {
            return err;
        }
        uint32_t ref = slab_alloc(&ns->tables);
        *(struct chunk_table *)slab_at(&ns->tables, ref) = table;
        uint32_t first = file->first;
        file->first = ref;
        file->has_table = 1;
        if (first != 0) {
            inode_chunk_set(ns, file, 0, first);
        }
        return GFS_OK;
    }
    return inode_table_grow(ns, slab_at(&ns->tables, file->first), chunk_index / NS_SEGMENT);
}

static uint32_t length_of(const struct namespace *ns, uint32_t chunk_ref)
{
    return chunk_ref != 0 ? chunkmap_at(&ns->chunkmap, chunk_ref)->length_bytes : 0;
}

void inode_chunk_set(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                     uint32_t chunk_ref)
{
    if (chunk_index >= file->count && chunk_ref != 0) {
        file->count = chunk_index + 1;
    }
    if (!file->has_table) {
        assert(chunk_index == 0 || chunk_ref == 0);
        file->first = chunk_ref;
        return;
    }
    struct chunk_table *table = slab_at(&ns->tables, file->first);
    assert(chunk_index / NS_SEGMENT < table->segment_count);
    uint32_t *segment = &table->segments[chunk_index / NS_SEGMENT];
    if (*segment == 0) {
        if (chunk_ref == 0) {
            return;
        }
        *segment = slab_alloc(&ns->segments);
    }
    struct chunk_segment *chunks = slab_at(&ns->segments, *segment);
    table->stored_bytes -= length_of(ns, chunks->chunks[chunk_index % NS_SEGMENT]);
    table->stored_bytes += length_of(ns, chunk_ref);
    chunks->chunks[chunk_index % NS_SEGMENT] = chunk_ref;
    static const struct chunk_segment holes;
    if (chunk_ref == 0 && memcmp(chunks, &holes, sizeof(holes)) == 0) {
        slab_free(&ns->segments, *segment);
        *segment = 0;
    }
}

void inode_chunk_set_length(struct namespace *ns, struct chunk *chunk, uint32_t length_bytes)
{
    const struct inode *file = chunk->references == 1 ? inode_at(ns, chunk->owner) : NULL;
    if (file != NULL && file->has_table) {
        struct chunk_table *table = slab_at(&ns->tables, file->first);
        table->stored_bytes = table->stored_bytes - chunk->length_bytes + length_bytes;
    } else if (file == NULL && chunk->references > 0 && length_bytes != chunk->length_bytes) {
        ns->stored_epoch++; /* rare: its files are not known, so each is summed again when asked */
    }
    chunkmap_set_length(&ns->chunkmap, chunk, length_bytes);
}

uint64_t ns_stored_bytes(const struct namespace *ns, const struct inode *inode)
{
    if (inode->is_dir) {
        return 0;
    }
    if (!inode->has_table) {
        return min_u64(length_of(ns, inode->first), inode->length_bytes);
    }
    struct chunk_table *table = slab_at(&ns->tables, inode->first);
    if (table->epoch != ns->stored_epoch) {
        table->epoch = ns->stored_epoch;
        table->stored_bytes = 0;
        for (uint32_t at = 0; at < table->segment_count; at++) {
            for (uint32_t i = 0; table->segments[at] != 0 && i < NS_SEGMENT; i++) {
                table->stored_bytes +=
                    length_of(ns, inode_chunk_held(ns, inode, at * NS_SEGMENT + i));
            }
        }
    }
    return min_u64(table->stored_bytes, inode->length_bytes); /* it may be `cutting` */
}

void inode_chunks_cut(struct namespace *ns, struct inode *file, uint32_t count)
{
    if (count >= file->count) {
        return;
    }
    /* The last index counted is never a hole, as after a load. */
    while (count > 0 && inode_chunk_held(ns, file, count - 1) == 0) {
        bool is_empty = !inode_has_segment(ns, file, (count - 1) / NS_SEGMENT);
        count = is_empty ? (count - 1) / NS_SEGMENT * NS_SEGMENT : count - 1;
    }
    if (!file->has_table) {
        file->count = count;
        return;
    }
    struct chunk_table *table = slab_at(&ns->tables, file->first);
    uint32_t only = count == 1 ? inode_chunk_held(ns, file, 0) : 0;
    uint32_t last = (file->count - 1) / NS_SEGMENT;
    for (uint32_t at = count > 1 ? (count - 1) / NS_SEGMENT + 1 : 0; at <= last; at++) {
        if (at < table->segment_count && table->segments[at] != 0) {
            slab_free(&ns->segments, table->segments[at]);
            table->segments[at] = 0;
        }
    }
    file->count = count;
    if (count <= 1) {
        ns->table_bytes -= table->segment_count * sizeof(*table->segments);
        free(table->segments);
        slab_free(&ns->tables, file->first);
        file->has_table = 0;
        file->first = only;
    }
}

/* ---- files that are being cut -------------------------------------------------------------- */
enum gfs_err ns_cutting_reserve(struct namespace *ns)
{
    if (!ARRAY_RESERVE(ns->cutting, ns->cutting_cap, ns->cutting_count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    return GFS_OK;
}

void ns_cutting_add(struct namespace *ns, struct inode *file)
{
    assert(!file->cutting && ns->cutting_count < ns->cutting_cap);
    file->cutting = 1;
    ns->cutting[ns->cutting_count++] = file->id;
}

void ns_cutting_remove(struct namespace *ns, struct inode *file)
{
    size_t end = ns->cutting_count;
    while (end > 0 && ns->cutting[end - 1] != file->id) {
        end--;
    }
    assert(end > 0);
    ns->cutting[end - 1] = ns->cutting[--ns->cutting_count];
    file->cutting = 0;
}

bool ns_cutting_forbids(const struct inode *file, uint64_t length_bytes)
{
    uint64_t kept = (uint64_t)inode_chunk_count(file) << file->chunk_shift;
    return file->cutting && length_bytes > kept;
}

bool ns_is_cutting(const struct namespace *ns)
{
    return ns->cutting_count > 0;
}

struct inode *ns_cutting_next(struct namespace *ns)
{
    struct inode *file = NULL;
    while (ns->cutting_count > 0 && file == NULL) {
        file = inode_find(ns, ns->cutting[ns->cutting_count - 1]);
        ns->cutting_count -= file == NULL; /* reaped */
    }
    return file;
}
