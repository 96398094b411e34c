#include "rare.h"

#include <assert.h>
#include <stdlib.h>

#include "common/objects/objects.h"
#include "xattr_list.h"

struct rare_item {
    uint32_t inode; /* slab reference */
    uint32_t next;  /* the index's */
    struct dedup_ref record;
};

static_assert(sizeof(struct rare_item) + sizeof(uint32_t) == RARE_ITEM_BYTES, "as it is counted");

static uint64_t hash_ref(const struct namespace *ns, uint32_t inode)
{
    return index_mix_number(ns->options.seed, inode);
}

static uint64_t hash_item(const void *ns, const void *item)
{
    return hash_ref(ns, ((const struct rare_item *)item)->inode);
}

static struct rare_item *item_at(const struct namespace *ns, uint32_t ref)
{
    return slab_at(&ns->rare.items, ref);
}

/* REQUIRES: inode->has_rare. */
static uint32_t find(const struct namespace *ns, const struct inode *inode)
{
    uint32_t wanted = inode_ref(ns, inode->is_view ? view_source(ns, inode) : inode);
    uint32_t ref = index_first(&ns->rare.by_inode, hash_ref(ns, wanted));
    while (ref != 0 && item_at(ns, ref)->inode != wanted) {
        ref = index_next(&ns->rare.by_inode, ref);
    }
    assert(ref != 0);
    return ref;
}

/* REQUIRES: inode->has_rare. */
static struct dedup_ref record_of(const struct namespace *ns, const struct inode *inode)
{
    return item_at(ns, find(ns, inode))->record;
}

static size_t stored_bytes(const struct namespace *ns, const struct inode *inode)
{
    return inode->has_rare ? dedup_packed_bytes(&ns->rare.dedup, record_of(ns, inode)) : 0;
}

static ProtobufCBinaryData object_of(const Gfs__RareRecord *record)
{
    const struct ns_bytes name = {(const uint8_t *)OBJECT_RECORD_XATTR,
                                  sizeof(OBJECT_RECORD_XATTR) - 1};
    struct ns_bytes value = {0};
    (void)xattr_list_find(record->xattrs, name, &value);
    return (ProtobufCBinaryData){value.len_bytes, (uint8_t *)value.data};
}

/* Adds what the record takes outside struct dedup. */
static struct dedup_cost full_cost(const Gfs__RareRecord *record, struct dedup_cost cost)
{
    cost.bytes += RARE_ITEM_BYTES + (record->retention != NULL ? RARE_RETENTION_BYTES : 0);
    cost.xattr_bytes += record->xattrs.len > 0 ? RARE_ITEM_BYTES : 0;
    return cost;
}

struct dedup_cost rare_cost(const struct namespace *ns, const struct inode *inode)
{
    if (!inode->has_rare) {
        return (struct dedup_cost){0};
    }
    const struct dedup_ref ref = record_of(ns, inode);
    return full_cost(dedup_peek(&ns->rare.dedup, ref), dedup_cost_of(&ns->rare.dedup, ref));
}

void rare_init(struct namespace *ns)
{
    dedup_init(&ns->rare.dedup, ns->options.seed);
    slab_init(&ns->rare.items, sizeof(struct rare_item));
    index_init(&ns->rare.by_inode, &ns->rare.items, offsetof(struct rare_item, next), hash_item,
               ns);
}

void rare_release(struct namespace *ns)
{
    dedup_release(&ns->rare.dedup);
    index_release(&ns->rare.by_inode);
    slab_release(&ns->rare.items);
}

uint64_t rare_memory_bytes(const struct namespace *ns)
{
    uint64_t items = (uint64_t)ns->rare.items.used_count + ns->rare.items.free_count;
    return items * RARE_ITEM_BYTES + ns->rare.dedup.used.bytes +
           dedup_spare_bytes(&ns->rare.dedup) + ns->retention.records * RARE_RETENTION_BYTES;
}

const Gfs__RareRecord *rare_of(const struct namespace *ns, const struct inode *inode)
{
    static const Gfs__RareRecord none = GFS__RARE_RECORD__INIT;
    return inode->has_rare ? dedup_peek(&ns->rare.dedup, record_of(ns, inode)) : &none;
}

Gfs__RareRecord rare_whole(const struct namespace *ns, const struct inode *inode,
                           uint8_t buffer[DEDUP_LIST_MAX_BYTES])
{
    return inode->has_rare ? dedup_get(&ns->rare.dedup, record_of(ns, inode), buffer)
                           : *rare_of(ns, inode);
}

struct inode *rare_next(const struct namespace *ns, uint32_t *inout_at)
{
    *inout_at = slab_next_used(&ns->rare.items, *inout_at + 1);
    return *inout_at != 0 ? inode_at(ns, item_at(ns, *inout_at)->inode) : NULL;
}

void rare_set_retained(struct namespace *ns, struct inode *file, bool is_retained)
{
    if (file->retained == is_retained) {
        return;
    }
    const struct dir_use more = {.retained = is_retained ? 1 : UINT64_MAX};
    for (uint32_t i = 0; i < inode_dentry_count(ns, file); i++) {
        dentry_use_add(ns, inode_dentry_at(ns, file, i), &more);
    }
    file->retained = is_retained;
}

bool rare_retain_all(struct namespace *ns, uint32_t *inout_at, uint32_t max)
{
    ns->retention.expire_at = 0;
    ns->retention.expire_uptime_ms = 0;
    for (uint32_t i = 0; i < max; i++) {
        struct inode *inode = ns->retention.records > 0 ? rare_next(ns, inout_at) : NULL;
        if (inode == NULL) {
            return true;
        }
        const Gfs__RareRecord *record = dedup_peek(&ns->rare.dedup, item_at(ns, *inout_at)->record);
        if (record->retention != NULL && !inode->is_dir && !inode->saved) {
            rare_set_retained(ns, inode, true);
        }
    }
    return false;
}

static void add_retention(struct namespace *ns, struct inode *inode,
                          const Gfs__RetentionRecord *record)
{
    struct ns_retentions *state = &ns->retention;
    state->records++;
    state->buckets += inode->is_dir;
    if (inode->is_dir) {
        if (state->listed < RETENTION_LISTED_BUCKETS) {
            state->bucket_ids[state->listed++] = inode->id;
        }
        return;
    }
    rare_set_retained(ns, inode, true);
    state->changes++;
    state->expire_uptime_ms = min_u64(state->expire_uptime_ms, record->end_uptime_ms);
    /* The saved uptime may be older, and a rebuild has none. The retention would last too long. */
    if (ns->uptime_ms < (int64_t)record->since_uptime_ms) {
        ns->uptime_ms = (int64_t)record->since_uptime_ms;
    }
}

static void remove_retention(struct namespace *ns, struct inode *inode)
{
    struct ns_retentions *state = &ns->retention;
    state->records--;
    state->buckets -= inode->is_dir;
    for (uint32_t i = 0; inode->is_dir && i < state->listed; i++) {
        if (state->bucket_ids[i] == inode->id) {
            state->bucket_ids[i] = state->bucket_ids[--state->listed];
        }
    }
    rare_set_retained(ns, inode, false);
}

void rare_drop(struct namespace *ns, struct inode *inode)
{
    if (!inode->has_rare) {
        return;
    }
    uint32_t ref = find(ns, inode);
    struct rare_item *item = item_at(ns, ref);
    const Gfs__RareRecord *record = dedup_peek(&ns->rare.dedup, item->record);
    ns->rare.stored_bytes -= dedup_packed_bytes(&ns->rare.dedup, item->record);
    ns->rare.xattr_items -= record->xattrs.len > 0;
    if (record->retention != NULL && !inode->saved) {
        remove_retention(ns, inode);
    }
    dedup_remove(&ns->rare.dedup, item->record);
    index_remove(&ns->rare.by_inode, hash_item(ns, item), ref);
    slab_free(&ns->rare.items, ref);
    inode->has_rare = 0;
}

/* For two, since a snapshot may save a record between rare_prepare and rare_apply. */
static enum gfs_err reserve(struct namespace *ns)
{
    enum gfs_err err = slab_reserve(&ns->rare.items, 2);
    if (err == GFS_OK) {
        err = dedup_reserve(&ns->rare.dedup, 2);
    }
    return err == GFS_OK ? index_reserve(&ns->rare.by_inode, 2) : err;
}

/* After reserve. */
static void add(struct namespace *ns, struct inode *inode, Gfs__RareRecord *take_record,
                size_t packed_bytes)
{
    assert(!inode->has_rare && packed_bytes > 0);
    uint32_t ref = slab_alloc(&ns->rare.items);
    struct rare_item *item = item_at(ns, ref);
    *item = (struct rare_item){
        .inode = inode_ref(ns, inode),
        .record = dedup_add(&ns->rare.dedup, take_record, packed_bytes, object_of(take_record)),
    };
    index_insert(&ns->rare.by_inode, hash_item(ns, item), ref);
    const Gfs__RareRecord *record = dedup_peek(&ns->rare.dedup, item->record);
    ns->rare.stored_bytes += packed_bytes;
    ns->rare.xattr_items += record->xattrs.len > 0;
    inode->has_rare = 1;
    if (record->retention != NULL && !inode->saved) {
        add_retention(ns, inode, record->retention);
    }
    /* As for a retention: the next scheduled one would come too late. */
    if (record->snapshot != NULL) {
        ns->uptime_ms = (int64_t)max_u64((uint64_t)ns->uptime_ms, record->snapshot->uptime_ms);
    }
}

enum gfs_err rare_restore(struct namespace *ns, struct inode *inode, struct ns_bytes packed)
{
    Gfs__RareRecord *record = NULL;
    enum gfs_err err = reserve(ns);
    if (err == GFS_OK) {
        err = rare_unpack(packed, &record);
    }
    if (err == GFS_OK) {
        rare_drop(ns, inode);
        add(ns, inode, record, packed.len_bytes);
    }
    return err;
}

void rare_delete_keys(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes)
{
    if (inode->has_rare) {
        rare_parts_put(inode->id, (struct ns_bytes){0}, stored_bytes(ns, inode), changes);
    }
}

/* ---- changes ------------------------------------------------------------------------------- */

static enum gfs_err copy(const Gfs__RareRecord *record, struct ns_rare_change *change)
{
    change->packed = malloc(change->packed_bytes);
    if (change->packed != NULL) {
        gfs__rare_record__pack(record, change->packed);
        change->record = gfs__rare_record__unpack(NULL, change->packed_bytes, change->packed);
    }
    return change->record != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

/* A record that does not grow is never refused, even if it stops sharing a template. */
static enum gfs_err check_limits(struct namespace *ns, const struct inode *inode,
                                 const Gfs__RareRecord *record, size_t packed_bytes)
{
    if (packed_bytes > RARE_MAX_BYTES) {
        return GFS_ERR_ATTRS_FULL;
    }
    static const struct inode new_inode;
    inode = inode != NULL ? inode : &new_inode;
    const struct dedup_cost former = rare_cost(ns, inode);
    const struct dedup_cost cost =
        full_cost(record,
                  dedup_cost_to_add(&ns->rare.dedup, record, packed_bytes, object_of(record)));
    enum gfs_err err = GFS_OK;
    if (record->xattrs.len > rare_of(ns, inode)->xattrs.len &&
        cost.xattr_bytes > former.xattr_bytes) {
        err = ns_limit_check(ns, LIMIT_XATTR_MEMORY, cost.xattr_bytes - former.xattr_bytes);
    }
    if (err == GFS_OK && packed_bytes > stored_bytes(ns, inode) && cost.bytes > former.bytes) {
        err = ns_limit_check(ns, LIMIT_METADATA_MEMORY, cost.bytes - former.bytes);
    }
    return err;
}

enum gfs_err rare_prepare(struct namespace *ns, const struct inode *inode,
                          const Gfs__RareRecord *record, struct changes *changes,
                          struct ns_rare_change *ret_change)
{
    enum gfs_err err = check_limits(ns, inode, record, gfs__rare_record__get_packed_size(record));
    return err == GFS_OK ? rare_prepare_unlimited(ns, record, changes, ret_change) : err;
}

enum gfs_err rare_prepare_unlimited(struct namespace *ns, const Gfs__RareRecord *record,
                                    struct changes *changes, struct ns_rare_change *ret_change)
{
    struct ns_rare_change change = {.packed_bytes = gfs__rare_record__get_packed_size(record)};
    assert(change.packed_bytes <= RARE_MAX_BYTES);
    size_t room_bytes = rare_parts_room_bytes(change.packed_bytes);
    enum gfs_err err = changes_hold(changes, room_bytes);
    change.held_bytes = err == GFS_OK ? room_bytes : 0;
    if (err == GFS_OK && change.packed_bytes > 0) {
        err = reserve(ns);
    }
    if (err == GFS_OK && change.packed_bytes > 0) {
        err = copy(record, &change);
    }
    if (err != GFS_OK) {
        rare_cancel(&change, changes);
        return err;
    }
    *ret_change = change;
    return GFS_OK;
}

void rare_apply(struct namespace *ns, struct inode *inode, struct ns_rare_change *change,
                struct changes *changes)
{
    changes_unhold(changes, change->held_bytes);
    rare_parts_put(inode->id, (struct ns_bytes){change->packed, change->packed_bytes},
                   stored_bytes(ns, inode), changes);
    rare_drop(ns, inode);
    if (change->record != NULL) {
        add(ns, inode, change->record, change->packed_bytes);
    }
    free(change->packed);
    *change = (struct ns_rare_change){0};
}

void rare_cancel(struct ns_rare_change *change, struct changes *changes)
{
    changes_unhold(changes, change->held_bytes);
    gfs__rare_record__free_unpacked(change->record, NULL);
    free(change->packed);
    *change = (struct ns_rare_change){0};
}

uint64_t rare_stored_bytes(const struct namespace *ns)
{
    return ns->rare.stored_bytes;
}
