/* gfs_layouts and gfs_check_replicas: a file's chunks with their replicas and parts. Layer 6. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "common/coding/coding.h"
#include "gfs_coding.h"
#include "master.pb-c.h"
#include "path.h"

/* Each has its own storage until all pages are in. */
struct entry {
    struct entry *next;
    struct gfs_layout layout;
    struct gfs_chunk_info parts[CODE_PARTS_MAX];
    size_t replica_count;
    struct gfs_replica replicas[]; /* of the chunk, then of each part */
};

struct entries {
    struct entry *first;
    struct entry **end;
    size_t count, part_count, replica_count;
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

static void take_replicas(Gfs__Replica *const *from, size_t count, struct entry *entry,
                          struct gfs_chunk_info *to)
{
    to->replicas = &entry->replicas[entry->replica_count];
    to->replica_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        reply_take_replica(from[i], &entry->replicas[entry->replica_count++]);
    }
}

static void take_layout(const Gfs__ChunkInfo *from, const struct striping *striping,
                        struct entry *entry)
{
    struct gfs_layout *layout = &entry->layout;
    uint32_t goal = from->stripes == NULL || striping->has_overlay ? from->goal : 0;
    *layout = (struct gfs_layout){
        .chunk = {from->index, from->handle, from->version, from->length, goal, 0, NULL},
        .needed_parts = striping->code.data,
        .part_count = code_parts(striping->code),
        .parts = entry->parts,
        .stored_bytes = (uint64_t)goal * striping_replica_bytes(striping, from->length) +
                        code_stored_bytes(striping->code, striping->length_bytes),
    };
    code_format(striping->code, layout->code);
    take_replicas(from->replicas, from->n_replicas, entry, &layout->chunk);
    for (uint32_t i = 0; from->stripes != NULL && i < layout->part_count; i++) {
        const Gfs__Part *part = from->stripes->parts[i];
        uint32_t length_bytes = code_part_bytes(striping->code, striping->length_bytes, i);
        entry->parts[i] =
            (struct gfs_chunk_info){i, part->handle, part->version, length_bytes, 1, 0, NULL};
        take_replicas(part->replicas, part->n_replicas, entry, &entry->parts[i]);
        layout->good_parts += is_good(&entry->parts[i]);
    }
}

static enum gfs_err add_entry(void *arg, const Gfs__ChunkInfo *from)
{
    struct entries *entries = arg;
    struct striping striping;
    size_t parts = from->stripes != NULL ? from->stripes->n_parts : 0;
    if (!striping_take(from->stripes, &striping) || parts != code_parts(striping.code)) {
        return GFS_ERR_PROTO;
    }
    size_t replicas = from->n_replicas;
    for (size_t i = 0; i < parts; i++) {
        replicas += from->stripes->parts[i]->n_replicas;
    }
    struct entry *entry = calloc(1, sizeof(*entry) + replicas * sizeof(entry->replicas[0]));
    if (entry == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    take_layout(from, &striping, entry);
    *entries->end = entry;
    entries->end = &entry->next;
    entries->count++;
    entries->part_count += parts;
    entries->replica_count += replicas;
    return GFS_OK;
}

/* NULL: no memory. */
static void *join_entries(const struct entries *entries, size_t layout_size)
{
    size_t head_bytes = (entries->count * layout_size / 16 + 1) * 16;
    char *joined = malloc(head_bytes + entries->part_count * sizeof(struct gfs_chunk_info) +
                          entries->replica_count * sizeof(struct gfs_replica));
    if (joined == NULL) {
        return NULL;
    }
    char *item = joined;
    struct gfs_chunk_info *parts = (struct gfs_chunk_info *)(joined + head_bytes);
    struct gfs_replica *replicas = (struct gfs_replica *)(parts + entries->part_count);
    for (const struct entry *entry = entries->first; entry != NULL; entry = entry->next) {
        struct gfs_layout layout = entry->layout;
        memcpy(replicas, entry->replicas, entry->replica_count * sizeof(*replicas));
        layout.chunk.replicas = replicas;
        replicas += layout.chunk.replica_count;
        layout.parts = parts;
        for (uint32_t i = 0; i < layout.part_count; i++, parts++) {
            *parts = entry->parts[i];
            parts->replicas = replicas;
            replicas += parts->replica_count;
        }
        copy_sized(item, layout_size, &layout, sizeof(layout));
        item += layout_size;
    }
    return joined;
}

static void release_entries(struct entries *entries)
{
    while (entries->first != NULL) {
        struct entry *entry = entries->first;
        entries->first = entry->next;
        free(entry);
    }
}

enum gfs_err gfs_layouts(struct gfs *fs, const char *path, struct gfs_layout **ret_layouts,
                         size_t layout_size, size_t *ret_count)
{
    struct entries entries = {.end = &entries.first};
    enum gfs_err err = chunks_visit(fs, "chunks of", path, false, add_entry, &entries);
    struct gfs_layout *layouts = err == GFS_OK ? join_entries(&entries, layout_size) : NULL;
    if (layouts != NULL) {
        *ret_layouts = layouts;
        *ret_count = entries.count;
    } else if (err == GFS_OK) {
        err = failure_set(GFS_ERR_NO_MEMORY, "chunks of %s: out of memory", path);
    }
    release_entries(&entries);
    return err;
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
    struct entries entries = {.end = &entries.first};
    enum gfs_err err = chunks_visit(fs, "read", path, true, add_entry, &entries);
    for (const struct entry *entry = err == GFS_OK ? entries.first : NULL;
         entry != NULL && err != GFS_ERR_NO_REPLICA; entry = entry->next) {
        const struct gfs_chunk_info *chunk = &entry->layout.chunk;
        enum gfs_err found = availability(&entry->layout);
        if (found != GFS_OK) {
            err = failure_set(found, "read %s: chunk %u (handle %016llx): %s", path, chunk->index,
                              (unsigned long long)chunk->handle, gfs_err_text(found));
        }
    }
    release_entries(&entries);
    return err;
}
