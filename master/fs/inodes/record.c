#include "record.h"

#include <assert.h>
#include <string.h>

#include "attrs.h"
#include "entries.h"
#include "link_table.h"
#include "pending_table.h"
#include "policy_inner.h"
#include "rare.h"
#include "saved_table.h"
#include "store.pb-c.h"

void record_put_super(const struct namespace *ns, struct changes *changes)
{
    uint8_t key = RECORD_KIND_SUPER;
    Gfs__SuperRecord record = GFS__SUPER_RECORD__INIT;
    record.cluster_id.data = (uint8_t *)(uintptr_t)ns->cluster_id;
    record.cluster_id.len = GFS_UUID_BYTES;
    record.format = ns->format;
    record.allowed_format = ns->allowed_format;
    record.n_readers = ns->readers[2].count;
    record.readers = (uint64_t *)(uintptr_t)ns->readers[2].ids;
    record.n_coding_readers = ns->readers[3].count;
    record.coding_readers = (uint64_t *)(uintptr_t)ns->readers[3].ids;
    record.n_readers_4 = ns->readers[4].count;
    record.readers_4 = (uint64_t *)(uintptr_t)ns->readers[4].ids;
    record.n_readers_5 = ns->readers[5].count;
    record.readers_5 = (uint64_t *)(uintptr_t)ns->readers[5].ids;
    record.next_inode = ns->inode_ids.limit;
    record.next_handle = ns->handle_ids.limit;
    const struct ns_rollback *running = &ns->saved.rollback;
    Gfs__RollbackRecord rollback = GFS__ROLLBACK_RECORD__INIT;
    if (running->dir != 0) {
        rollback.id = running->id;
        rollback.dir = running->dir;
        rollback.name = (ProtobufCBinaryData){running->name_bytes, (uint8_t *)running->name};
        rollback.snapshot = running->snapshot;
        rollback.undo = running->undo;
        rollback.is_standby = running->is_standby;
        rollback.is_forced = running->is_forced;
        record.rollback = &rollback;
    }
    record_put(changes, &key, 1, &record.base);
}

static void take_readers(struct ns_readers *readers, const uint64_t *ids, size_t count)
{
    readers->count = count < NS_READERS_MAX ? count : NS_READERS_MAX;
    for (size_t i = 0; i < readers->count; i++) {
        readers->ids[i] = ids[i];
    }
}

static struct ns_rollback rollback_of(const Gfs__RollbackRecord *record)
{
    if (record == NULL || record->name.len > GFS_NAME_MAX_BYTES) {
        return (struct ns_rollback){0};
    }
    struct ns_rollback rollback = {.id = record->id,
                                   .dir = record->dir,
                                   .snapshot = record->snapshot,
                                   .undo = record->undo,
                                   .is_standby = record->is_standby,
                                   .is_forced = record->is_forced,
                                   .name_bytes = (uint8_t)record->name.len};
    if (record->name.len > 0) {
        memcpy(rollback.name, record->name.data, record->name.len);
    }
    return rollback;
}

void record_load_super(struct namespace *ns, const Gfs__SuperRecord *super)
{
    memcpy(ns->cluster_id, super->cluster_id.data, GFS_UUID_BYTES);
    ns->format = super->format;
    ns->allowed_format = super->allowed_format;
    take_readers(&ns->readers[2], super->readers, super->n_readers);
    take_readers(&ns->readers[3], super->coding_readers, super->n_coding_readers);
    take_readers(&ns->readers[4], super->readers_4, super->n_readers_4);
    take_readers(&ns->readers[5], super->readers_5, super->n_readers_5);
    ns->saved.rollback = rollback_of(super->rollback);
    ns->inode_ids.next = super->next_inode;
    ns->handle_ids.next = super->next_handle;
}

void record_load_origin(struct namespace *ns, const Gfs__OriginRecord *stored)
{
    ns->origin = (struct ns_origin){
        .kind = (enum ns_origin_kind)stored->kind,
        .as_of_ms = stored->as_of_ms,
        .epoch = stored->epoch,
        .keeps_unknown = stored->keeps_unknown,
        .recovery = stored->recovery,
        .is_unfinished = stored->is_unfinished,
        .lost_from_ms = stored->lost_from_ms,
        .lost_until_ms = stored->lost_until_ms,
    };
}

void record_put_origin(const struct namespace *ns, struct changes *changes)
{
    uint8_t key = RECORD_KIND_ORIGIN;
    Gfs__OriginRecord record = GFS__ORIGIN_RECORD__INIT;
    record.kind = ns->origin.kind;
    record.as_of_ms = ns->origin.as_of_ms;
    record.epoch = ns->origin.epoch;
    record.keeps_unknown = ns->origin.keeps_unknown;
    record.recovery = ns->origin.recovery;
    record.is_unfinished = ns->origin.is_unfinished;
    record.lost_from_ms = ns->origin.lost_from_ms;
    record.lost_until_ms = ns->origin.lost_until_ms;
    record_put(changes, &key, 1, &record.base);
}

static void record_set_extension(const struct chunkmap *map, const struct chunk *chunk,
                                 Gfs__ChunkRecord *record)
{
    const struct layout layout = chunk_layout(map, chunk);
    record->family = chunk_family(map, chunk) != chunk->handle ? chunk_family(map, chunk) : 0;
    record->first_part = layout.first_part;
    record->code = code_number(layout.striping.code);
    record->parts_length = layout.striping.length_bytes;
    record->coded_bytes = layout.striping.coded_bytes;
    record->filled = (uint64_t)layout.striping.filled;
    record->filled_high = segments_high(layout.striping.filled);
    record->has_overlay = layout.striping.has_overlay;
    record->hole_blocks = layout.hole_blocks;
    record->uncommitted_end = chunk_uncommitted_end(map, chunk);
    record->codings = chunk_codings(map, chunk);
}

void record_put_chunk(const struct namespace *ns, const struct chunk *chunk,
                      struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_CHUNK, chunk->handle);
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record.version = chunk->version;
    record.length = chunk->length_bytes;
    record.goal = chunk_copies(chunk);
    record.refcount = chunk->references;
    record.truncating = chunk->truncating;
    record.cut_loses = chunk->cut_loses;
    record.encrypted = chunk->encrypted;
    record.cuts = chunk->cuts;
    record.is_part = chunk_is_part(chunk);
    if (chunk->extended) {
        record_set_extension(&ns->chunkmap, chunk, &record);
    }
    uint32_t keepers[GFS_GOAL_MAX];
    record.keepers = keepers;
    record.n_keepers = chunk_keepers(&ns->chunkmap, chunk, keepers);
    if (chunk->references > 0 && chunk->owner != 0 && !record.is_part) {
        record.writer = inode_at(ns, chunk->owner)->id;
    }
    record_put(changes, key, sizeof(key), &record.base);
}

void record_delete_chunk(const struct chunk *chunk, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_CHUNK, chunk->handle);
    changes_delete(changes, key, sizeof(key));
}

void record_put_inode(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes)
{
    if (inode->is_dir) {
        pending_mark_id(ns->pending, PENDING_INHERITED, inode->id);
    } else {
        inode_mark(ns, inode);
    }
    record_put_times(ns, inode, changes);
}

void record_put_times(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_INODE, inode->id);
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record.type = inode_type(inode);
    record.length = inode->is_dir ? 0 : inode->length_bytes;
    record.goal = inode->goal;
    record.chunk_size = inode->is_dir ? 0 : 1u << inode->chunk_shift;
    attrs_to_record(ns, inode, &record);
    record.anonymous = inode->anonymous;
    record.trash = inode->trash;
    if (inode->orphan) {
        record.orphan = true;
        record.tmpfile = inode->tmpfile;
        record.orphan_in_trash = inode_dentry(ns, inode)->kept;
        record.quota_dir = orphan_quota_id(inode_dentry(ns, inode));
    }
    record.cutting = inode->cutting;
    record.encrypted = inode->encrypted;
    record.goal_is_set = inode->goal_is_set;
    record.goal_due = inode->goal_due;
    record.retention_due = inode->retention_due;
    record.since_ms = inode->orphan || inode->saved ? 0 : (uint64_t)ns_since(ns, inode);
    if (inode->saved) {
        record.saved = true;
        record.saved_top = inode_ref(ns, inode) == ns->saved.top;
        record.saved_ref = saved_ref(ns, inode);
    }
    if (inode->is_dir) {
        record.forgotten_ms = (uint64_t)dir_more_at(ns, inode)->forgotten_ms;
    } else {
        const struct chunk *chunk = chunkmap_at(&ns->chunkmap, inode_chunk_held(ns, inode, 0));
        record.first_handle = chunk != NULL ? chunk->handle : 0;
    }
    record_put(changes, key, sizeof(key), &record.base);
}

void record_delete_inode(const struct namespace *ns, const struct inode *inode,
                         struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_INODE, inode->id);
    changes_delete(changes, key, sizeof(key));
    if (inode->has_policy) {
        key[0] = RECORD_KIND_POLICY;
        changes_delete(changes, key, sizeof(key));
    }
    static_assert((RARE_PARTS_MAX + 2) * (CHANGES_HEAD_BYTES + RARE_KEY_BYTES) <=
                      RECORD_INODE_MAX_BYTES,
                  "callers reserve room for RECORD_INODE");
    rare_delete_keys(ns, inode, changes);
}

void record_policy_init(struct record_policy *stored, const struct policy *policy)
{
    Gfs__PolicyRecord *record = &stored->record;
    gfs__policy_record__init(record);
    record->keys = stored->keys;
    record->values = stored->values;
    for (uint32_t i = 0; i < POLICY_KEYS; i++) {
        if (policy->set & 1u << i) {
            record->keys[record->n_keys++] = policy_number(i);
            record->values[record->n_values++] = policy->values[i];
        }
    }
    if (policy->set >> POLICY_LABEL & 1) {
        record->label = (char *)policy->label;
    }
}

void record_put_policy(const struct policy *policy, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_POLICY, policy->inode);
    if (policy->set == 0) {
        changes_delete(changes, key, sizeof(key));
        return;
    }
    struct record_policy stored;
    record_policy_init(&stored, policy);
    record_put(changes, key, sizeof(key), &stored.record.base);
}

static size_t record_name_key(const struct namespace *ns, const struct dentry *dentry,
                              uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES])
{
    assert(dentry->parent != 0);
    assert(!saved_is_in_use(ns) || saved_may_change_name(ns, dentry));
    struct path_name name = dentry_name(ns, dentry);
    record_set_key(key, RECORD_KIND_NAME, inode_at(ns, dentry->parent)->id);
    memcpy(key + RECORD_NAME_KEY_BYTES, name.data, name.len_bytes);
    return RECORD_NAME_KEY_BYTES + name.len_bytes;
}

void record_put_name(const struct namespace *ns, const struct dentry *dentry,
                     struct changes *changes)
{
    NS_OBSERVE(ns, NS_NAME_ADDED, dentry, changes);
    record_update_name(ns, dentry, changes);
}

void record_update_name(const struct namespace *ns, const struct dentry *dentry,
                        struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES];
    size_t key_bytes = record_name_key(ns, dentry, key);
    Gfs__EntryRecord record = GFS__ENTRY_RECORD__INIT;
    record.inode = dentry_inode(ns, dentry)->id;
    record.order = link_order(ns, dentry);
    record.since_ms = record.order != 0 ? dentry->since_ms : 0;
    record_put(changes, key, key_bytes, &record.base);
}

void record_delete_name(const struct namespace *ns, const struct dentry *dentry,
                        struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES];
    size_t key_bytes = record_name_key(ns, dentry, key);
    changes_delete(changes, key, key_bytes);
    NS_OBSERVE(ns, NS_NAME_LEAVING, dentry, changes);
}

void record_put_segment(const struct namespace *ns, const struct inode *file, uint32_t segment,
                        struct changes *changes)
{
    uint8_t key[RECORD_SEGMENT_KEY_BYTES];
    record_set_key(key, RECORD_KIND_SEGMENT, file->id);
    uint32_t number = __builtin_bswap32(segment);
    memcpy(key + RECORD_NAME_KEY_BYTES, &number, sizeof(number));

    uint64_t handles[NS_SEGMENT];
    size_t used = 0;
    for (uint32_t i = 0; i < NS_SEGMENT; i++) {
        uint32_t at = segment * NS_SEGMENT + i;
        const struct chunk *chunk = chunkmap_at(&ns->chunkmap, inode_chunk_held(ns, file, at));
        handles[i] = at > 0 && chunk != NULL ? chunk->handle : 0;
        if (handles[i] != 0) {
            used = i + 1;
        }
    }
    if (used == 0) {
        changes_delete(changes, key, sizeof(key));
        return;
    }
    Gfs__ChunkSegmentRecord record = GFS__CHUNK_SEGMENT_RECORD__INIT;
    record.n_handles = used;
    record.handles = handles;
    record_put(changes, key, sizeof(key), &record.base);
}

void record_put_past(const struct past *past, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_PAST, past->seq);
    Gfs__PastRecord record = GFS__PAST_RECORD__INIT;
    record.parent = past->parent;
    record.inode = past->inode;
    record.from_ms = (uint64_t)past->from_ms;
    record.to_ms = (uint64_t)past->to_ms;
    record.text = (ProtobufCBinaryData){past->text_bytes, past->text};
    record.by = (ProtobufCBinaryData){past->by_bytes, past->text + past->text_bytes};
    record.keep_s = past->keep_s;
    record.holds = past->holds;
    record.linked = past->holds && past->linked;
    record.lifetime = past->lifetime;
    record.uptime_ms = past->uptime_ms;
    record_put(changes, key, sizeof(key), &record.base);
}

void record_delete_past(const struct past *past, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_PAST, past->seq);
    changes_delete(changes, key, sizeof(key));
}

void record_put_history(struct namespace *ns, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_PAST, 0);
    Gfs__HistoryRecord record = GFS__HISTORY_RECORD__INIT;
    record.since_ms = (uint64_t)ns->trash.history_ms;
    record.uptime_ms = (uint64_t)ns->uptime_ms;
    ns->saved_uptime_ms = ns->uptime_ms;
    record_put(changes, key, sizeof(key), &record.base);
}

void attrs_to_record(const struct namespace *ns, const struct inode *inode,
                     Gfs__InodeRecord *record)
{
    const struct ns_owner *owner = &ns->owners[inode->owner];
    record->mtime_ms = inode->mtime_ms;
    record->ctime_ms = inode->ctime_ms;
    record->atime_offset_ms = (int64_t)inode->atime_ms - (int64_t)inode->mtime_ms;
    record->mtime_extra_ns = inode->mtime_extra_ns;
    record->ctime_extra_ns = inode->ctime_extra_ns;
    record->atime_extra_ns = inode->atime_extra_ns;
    record->mode = inode->mode;
    record->implied = inode->implied;
    record->mtime_sets = inode->mtime_sets;
    record->uid = owner->uid;
    record->gid = owner->gid;
    if (owner->acl != NULL) {
        record->n_acl = owner->acl->count;
        record->acl = owner->acl->entries;
    }
}

static bool is_stored_format(uint32_t bits)
{
    return bits == NS_FORMAT_LINK || bits == NS_FORMAT_FIFO || bits == NS_FORMAT_SOCKET ||
           bits == NS_FORMAT_CHAR || bits == NS_FORMAT_BLOCK;
}

static bool is_time(int64_t time_ms, uint32_t extra_ns)
{
    return time_ms >= -NS_TIME_MAX_MS && time_ms <= NS_TIME_MAX_MS && extra_ns < NS_NS_PER_MS;
}

bool attrs_record_is_sane(const Gfs__InodeRecord *record)
{
    uint32_t bits = record->mode & ~NS_MODE_MASK;
    int64_t atime_ms = 0;
    return (bits == 0 || (record->type != INODE_DIR && is_stored_format(bits))) &&
           is_time(record->mtime_ms, record->mtime_extra_ns) &&
           is_time(record->ctime_ms, record->ctime_extra_ns) &&
           !__builtin_add_overflow(record->mtime_ms, record->atime_offset_ms, &atime_ms) &&
           is_time(atime_ms, record->atime_extra_ns);
}

void attrs_from_record(struct inode *inode, const Gfs__InodeRecord *record)
{
    inode->mode = record->mode;
    inode->implied = inode->is_dir && record->implied;
    inode->mtime_sets = record->mtime_sets;
    inode->mtime_ms = record->mtime_ms;
    inode->ctime_ms = record->ctime_ms;
    inode->atime_ms = record->mtime_ms + record->atime_offset_ms;
    inode->mtime_extra_ns = record->mtime_extra_ns;
    inode->ctime_extra_ns = record->ctime_extra_ns;
    inode->atime_extra_ns = record->atime_extra_ns;
}

void attrs_copy(struct namespace *ns, struct inode *copy, const struct inode *from)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    attrs_to_record(ns, from, &record);
    attrs_from_record(copy, &record);
    ns_set_owner(ns, copy, from->owner);
    copy->goal = from->goal;
    copy->goal_is_set = from->goal_is_set;
    copy->encrypted = from->encrypted;
    copy->chunk_shift = from->chunk_shift;
}
