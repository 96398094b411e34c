#include "dedup.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "split.h"

static_assert(DEDUP_LIST_MAX_BYTES == SPLIT_LIST_MAX_BYTES,
              "callers provide the buffer for a join");

struct entry {
    Gfs__RareRecord *record; /* of a template: the spans follow its xattrs */
    uint32_t packed_bytes;
    uint32_t references;
    uint32_t next;       /* the index's */
    uint16_t span_bytes; /* 0: it is no template */
    uint16_t own_bytes;
};

static struct entry *entry_at(const struct dedup *dedup, uint32_t ref)
{
    return slab_at(&dedup->entries, ref);
}

static size_t own_class(size_t own_bytes)
{
    return (own_bytes - 1) / 8;
}

static ProtobufCBinaryData template_of(const struct entry *entry)
{
    const ProtobufCBinaryData list = entry->record->xattrs;
    return (ProtobufCBinaryData){list.len + entry->span_bytes, list.data};
}

static uint64_t hash_entry(const void *dedup, const void *entry)
{
    const ProtobufCBinaryData template = template_of(entry);
    return index_hash_bytes(((const struct dedup *)dedup)->seed, template.data, template.len);
}

static void free_record(Gfs__RareRecord *record)
{
    record->base.descriptor = &gfs__rare_record__descriptor;
    gfs__rare_record__free_unpacked(record, NULL);
}

void dedup_init(struct dedup *dedup, uint64_t seed)
{
    *dedup = (struct dedup){.seed = seed};
    slab_init(&dedup->entries, sizeof(struct entry));
    index_init(&dedup->templates, &dedup->entries, offsetof(struct entry, next), hash_entry, dedup);
    for (uint32_t i = 0; i < DEDUP_OWN_SLABS; i++) {
        slab_init(&dedup->own[i], (i + 1) * 8);
    }
}

void dedup_release(struct dedup *dedup)
{
    for (uint32_t ref = slab_next_used(&dedup->entries, 1); ref != 0;
         ref = slab_next_used(&dedup->entries, ref + 1)) {
        free_record(entry_at(dedup, ref)->record);
    }
    for (uint32_t i = 0; i < DEDUP_OWN_SLABS; i++) {
        slab_release(&dedup->own[i]);
    }
    index_release(&dedup->templates);
    slab_release(&dedup->entries);
}

enum gfs_err dedup_reserve(struct dedup *dedup, uint32_t count)
{
    return slab_reserve(&dedup->entries, count);
}

/* ---- templates ---- */

/* Templates are compared by their xattrs, so the record must have no other field. */
static bool split_record(struct split *split, const Gfs__RareRecord *record, size_t packed_bytes,
                         ProtobufCBinaryData object)
{
    size_t head_bytes = record->xattrs.len < 0x80 ? 2 : 3; /* the field's tag and length */
    return packed_bytes == head_bytes + record->xattrs.len &&
           split_init(split, record->xattrs, object);
}

/* 0: it is new. */
static uint32_t find_template(const struct dedup *dedup, const struct split *split)
{
    uint64_t hash = index_hash_bytes(dedup->seed, split->template, split->template_bytes);
    uint32_t ref = index_first(&dedup->templates, hash);
    for (; ref != 0; ref = index_next(&dedup->templates, ref)) {
        const struct entry *entry = entry_at(dedup, ref);
        const ProtobufCBinaryData template = template_of(entry);
        if (entry->record->xattrs.len == split->list_bytes &&
            template.len == split->template_bytes &&
            memcmp(template.data, split->template, template.len) == 0) {
            break;
        }
    }
    return ref;
}

/* Turns a new entry into a template. False: there is no memory, and the entry is unchanged. */
static bool make_template(struct dedup *dedup, uint32_t ref, const struct split *split)
{
    uint8_t *data =
        index_reserve(&dedup->templates, 1) == GFS_OK ? malloc(split->template_bytes) : NULL;
    if (data == NULL) {
        return false;
    }
    struct entry *entry = entry_at(dedup, ref);
    free(entry->record->xattrs.data);
    entry->record->xattrs.data = memcpy(data, split->template, split->template_bytes);
    entry->record->base.descriptor = NULL;
    entry->span_bytes = (uint16_t)(split->template_bytes - split->list_bytes);
    entry->own_bytes = (uint16_t)split->own_bytes;
    index_insert(&dedup->templates, hash_entry(dedup, entry), ref);
    return true;
}

/* ---- accounting ---- */

/* The own bytes of one record, and the entry divided by `sharers`; 0: without the entry. */
static struct dedup_cost cost_of(const struct entry *entry, uint32_t sharers)
{
    uint64_t own_bytes = (entry->own_bytes + 7ULL) / 8 * 8;
    struct dedup_cost cost = {own_bytes, own_bytes};
    if (sharers > 0) {
        uint64_t extra_bytes = DEDUP_OVERHEAD_BYTES + entry->span_bytes;
        size_t list_bytes = entry->record->xattrs.len;
        cost.bytes += (entry->packed_bytes + extra_bytes) / sharers;
        cost.xattr_bytes += list_bytes > 0 ? (list_bytes + extra_bytes) / sharers : 0;
    }
    return cost;
}

struct dedup_cost dedup_cost_to_add(const struct dedup *dedup, const Gfs__RareRecord *record,
                                    size_t packed_bytes, ProtobufCBinaryData object)
{
    struct entry entry = {.record = (Gfs__RareRecord *)record,
                          .packed_bytes = (uint32_t)packed_bytes};
    struct split split;
    if (!split_record(&split, record, packed_bytes, object)) {
        return cost_of(&entry, 1);
    }
    entry.span_bytes = (uint16_t)(split.template_bytes - split.list_bytes);
    entry.own_bytes = (uint16_t)split.own_bytes;
    return cost_of(&entry, find_template(dedup, &split) == 0 ? 1 : 0);
}

struct dedup_cost dedup_cost_of(const struct dedup *dedup, struct dedup_ref ref)
{
    const struct entry *entry = entry_at(dedup, ref.entry);
    return cost_of(entry, entry->references);
}

uint64_t dedup_spare_bytes(const struct dedup *dedup)
{
    uint64_t bytes = (uint64_t)dedup->entries.free_count * dedup->entries.item_bytes;
    for (uint32_t i = 0; i < DEDUP_OWN_SLABS; i++) {
        bytes += (uint64_t)dedup->own[i].free_count * dedup->own[i].item_bytes;
    }
    return bytes;
}

/* ---- records ---- */

struct dedup_ref dedup_add(struct dedup *dedup, Gfs__RareRecord *take_record, size_t packed_bytes,
                           ProtobufCBinaryData object)
{
    struct split split;
    bool is_split = split_record(&split, take_record, packed_bytes, object) &&
                    slab_reserve(&dedup->own[own_class(split.own_bytes)], 1) == GFS_OK;
    struct dedup_ref ref = {.entry = is_split ? find_template(dedup, &split) : 0};
    if (ref.entry != 0) {
        free_record(take_record);
    } else {
        ref.entry = slab_alloc(&dedup->entries);
        *entry_at(dedup, ref.entry) =
            (struct entry){.record = take_record, .packed_bytes = (uint32_t)packed_bytes};
        is_split = is_split && make_template(dedup, ref.entry, &split);
    }
    if (is_split) {
        struct slab *own = &dedup->own[own_class(split.own_bytes)];
        ref.own = slab_alloc(own);
        memcpy(slab_at(own, ref.own), split.own, split.own_bytes);
    }
    struct entry *entry = entry_at(dedup, ref.entry);
    const struct dedup_cost cost = cost_of(entry, entry->references == 0 ? 1 : 0);
    entry->references++;
    dedup->used.bytes += cost.bytes;
    dedup->used.xattr_bytes += cost.xattr_bytes;
    return ref;
}

void dedup_remove(struct dedup *dedup, struct dedup_ref ref)
{
    struct entry *entry = entry_at(dedup, ref.entry);
    assert(entry->references > 0 && (ref.own != 0) == (entry->span_bytes > 0));
    entry->references--;
    const struct dedup_cost cost = cost_of(entry, entry->references == 0 ? 1 : 0);
    assert(dedup->used.bytes >= cost.bytes && dedup->used.xattr_bytes >= cost.xattr_bytes);
    dedup->used.bytes -= cost.bytes;
    dedup->used.xattr_bytes -= cost.xattr_bytes;
    if (ref.own != 0) {
        slab_free(&dedup->own[own_class(entry->own_bytes)], ref.own);
    }
    if (entry->references > 0) {
        return;
    }
    if (entry->span_bytes > 0) {
        index_remove(&dedup->templates, hash_entry(dedup, entry), ref.entry);
    }
    free_record(entry->record);
    slab_free(&dedup->entries, ref.entry);
}

const Gfs__RareRecord *dedup_peek(const struct dedup *dedup, struct dedup_ref ref)
{
    return entry_at(dedup, ref.entry)->record;
}

Gfs__RareRecord dedup_get(const struct dedup *dedup, struct dedup_ref ref,
                          uint8_t buffer[DEDUP_LIST_MAX_BYTES])
{
    const struct entry *entry = entry_at(dedup, ref.entry);
    Gfs__RareRecord record = *entry->record;
    if (ref.own != 0) {
        const uint8_t *own = slab_at(&dedup->own[own_class(entry->own_bytes)], ref.own);
        split_join(template_of(entry), record.xattrs.len, own, buffer);
        record.base.descriptor = &gfs__rare_record__descriptor;
        record.xattrs.data = buffer;
    }
    return record;
}

size_t dedup_packed_bytes(const struct dedup *dedup, struct dedup_ref ref)
{
    return entry_at(dedup, ref.entry)->packed_bytes;
}
