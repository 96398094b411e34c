/* The inodes, chunks and policies that come back: see restore.h. Layer 5. */
#include <string.h>

#include "master/fs/retention/retention.h"
#include "restore.h"

#define STEP_SEGMENTS  16U
#define SETS_LEAP_MIN  1024U /* of the 4,096 values of mtime_sets */
#define SETS_LEAP_SPAN 2039U /* a prime */
#define SETS_LEAP_STEP 779U  /* spreads close ids over that span */

bool restore_is_protected(const struct restore *restore, const struct inode *inode)
{
    return ns_retention_check(restore->ns, inode, restore->now_ms, false) != GFS_OK &&
           (inode->is_dir || !ns_is_exempt(restore->ns, EXEMPT_GOVERNANCE) ||
            ns_retention_binds_standby(restore->ns, inode, restore->now_ms));
}

bool restore_has_same_data(const struct restore *restore, const struct inode *file)
{
    const struct namespace *ns = restore->ns;
    const struct inode *source = restore->source;
    const Gfs__RareRecord *then = rare_of(ns, source), *now = rare_of(ns, file);
    uint32_t count = inode_chunk_count(source);
    bool is_same =
        ns_file_format(file) == ns_file_format(source) && !file->cutting && file->count == count &&
        file->length_bytes == source->length_bytes && file->chunk_shift == source->chunk_shift &&
        now->rdev == then->rdev && now->target.len == then->target.len &&
        (now->target.len == 0 || memcmp(now->target.data, then->target.data, now->target.len) == 0);
    return is_same && inode_has_same_chunks(ns, file, source);
}

enum gfs_err restore_create(const struct restore *restore, struct inode *dir, struct path_name name,
                            uint64_t *inout_work, struct inode **ret_inode)
{
    struct namespace *ns = restore->ns;
    struct changes *changes = restore->changes;
    bool keeps_id = inode_find(ns, restore->id) == NULL;
    enum gfs_err err = keeps_id && restore->source->is_dir
                           ? ns_save_return(ns, restore->id, dir, inout_work, changes)
                           : GFS_OK;
    err = err == GFS_OK ? ns_reserve_slots(ns, 1) : err;
    err = err == GFS_OK ? changes_reserve(changes, RECORD_SUPER_MAX_BYTES) : err;
    if (err != GFS_OK) {
        return err;
    }
    uint64_t id = keeps_id ? restore->id : ns_new_inode_id(ns, changes);
    struct inode *inode = ns_add_inode(ns, id, restore->source->is_dir);
    attrs_copy(ns, inode, restore->source);
    /* The counter of a freed file is lost, so it leaps, and in each rollback to another value. */
    if (keeps_id && ns_file_format(inode) == NS_FORMAT_REGULAR && !restore->is_standby) {
        inode->mtime_sets += SETS_LEAP_MIN + ns_rollback(ns)->id * SETS_LEAP_STEP % SETS_LEAP_SPAN;
    }
    err = ns_save_arrival(ns, dir, name, inode, changes);
    err = err == GFS_OK ? entries_reserve(ns, name.len_bytes, 1) : err;
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES);
    }
    if (err != GFS_OK) {
        ns_drop_inode(ns, inode);
        return err;
    }
    ns_give_name(ns, inode_dentry(ns, inode), dir, &name, restore->now_ms, changes);
    *ret_inode = inode;
    return GFS_OK;
}

/* ---- chunks ---- */

/* From the end, so that the last index that the file counts is never a hole. */
static enum gfs_err restore_segment(const struct restore *restore, struct inode *file,
                                    uint32_t first, uint32_t end)
{
    struct namespace *ns = restore->ns;
    bool is_changed = false;
    enum gfs_err err = GFS_OK;
    for (uint32_t i = end; err == GFS_OK && i-- > first;) {
        uint32_t ref = inode_chunk_ref(ns, restore->source, i);
        struct chunk *wanted = chunkmap_at(ns_chunkmap(ns), ref);
        if (ref == inode_chunk_held(ns, file, i)) {
            continue;
        }
        if (wanted != NULL) {
            err = wanted->references < CHUNK_REFERENCES_MAX ? inode_chunks_reserve(ns, file, i)
                                                            : GFS_ERR_TOO_LARGE;
        }
        if (err == GFS_OK) {
            ns_release_chunk(ns, file, i, restore->now_ms, restore->changes);
            is_changed = true;
        }
        if (err == GFS_OK && wanted != NULL) {
            chunkmap_hold(ns_chunkmap(ns), wanted, inode_ref(ns, file));
            inode_chunk_set(ns, file, i, ref);
            (void)ns_chunk_adopt(ns, file, wanted); /* so today's policies place it */
            record_put_chunk(ns, wanted, restore->changes);
        }
    }
    if (is_changed && file->count > 1) {
        record_put_segment(ns, file, first / NS_SEGMENT, restore->changes);
    }
    return err;
}

enum gfs_err restore_data(const struct restore *restore, struct inode *file, uint32_t *inout_end)
{
    struct namespace *ns = restore->ns;
    struct changes *changes = restore->changes;
    const struct inode *source = restore->source;
    enum gfs_err err = ns_save(ns, file, changes);
    if (err == GFS_OK && file->cutting) {
        err = ns_cut_run(ns, restore->now_ms, changes);
        return err == GFS_OK ? GFS_ERR_BUSY : err;
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * ns_cut_room_bytes(STEP_SEGMENTS * NS_SEGMENT) +
                                           RECORD_INODE_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint32_t count = inode_chunk_count(source);
    *inout_end = (uint32_t)min_u64(*inout_end, count);
    ns_set_length(ns, file, max_u64(file->length_bytes, source->length_bytes));
    for (uint32_t i = 0; err == GFS_OK && i < STEP_SEGMENTS; i++) {
        if (file->count > count) {
            uint32_t kept = (file->count - 1) / NS_SEGMENT * NS_SEGMENT;
            ns_cut_tail(ns, file, (uint32_t)max_u64(kept, count), restore->now_ms, changes);
        } else if (*inout_end > 0) {
            uint32_t first = (*inout_end - 1) / NS_SEGMENT * NS_SEGMENT;
            err = restore_segment(restore, file, first, *inout_end);
            *inout_end = err == GFS_OK ? first : *inout_end;
        }
    }
    bool is_whole = err == GFS_OK && file->count == count && *inout_end == 0;
    if (is_whole) {
        ns_set_length(ns, file, source->length_bytes);
    }
    file->goal = max_u64(file->goal, source->goal);
    file->encrypted |= source->encrypted;
    ns_stamp(ns, file, is_whole ? NS_STAMP_DATA : NS_STAMP_CTIME, restore->now_ms);
    record_put_inode(ns, file, changes);
    return err == GFS_OK && !is_whole ? GFS_ERR_BUSY : err;
}

/* ---- policies ---- */

enum gfs_err restore_policies(const struct restore *restore, struct inode *dir, uint32_t kept)
{
    struct namespace *ns = restore->ns;
    const struct inode *source = restore->source;
    const Gfs__SavedRecord *saved = rare_of(ns, source)->saved;
    const Gfs__PolicyRecord *then = saved != NULL ? saved->policy : NULL;
    struct record_policy live;
    if (source->has_policy) {
        record_policy_init(&live, policy_at(ns, source));
        then = &live.record;
    }
    const struct policy *now = policy_at(ns, dir);
    struct policy_change list[POLICY_KEYS];
    size_t count = 0;
    for (enum policy_key key = 0; key < POLICY_KEYS; key++) {
        struct policy_change change = {.key = key, .unset = true};
        for (size_t i = 0; then != NULL && i < min_u64(then->n_keys, then->n_values); i++) {
            if (then->keys[i] == policy_number(key)) {
                change = (struct policy_change){key, false, then->values[i],
                                                key == POLICY_LABEL ? then->label : NULL};
            }
        }
        bool is_set = now != NULL && (now->set >> key & 1) != 0;
        bool differs = change.unset ? is_set : !is_set || now->values[key] != change.value;
        if (key == POLICY_GOAL) {
            change = (struct policy_change){key, !source->goal_is_set, source->goal, NULL};
            differs = dir->goal != source->goal;
        }
        if (differs && (kept >> policy_number(key) & 1) == 0) {
            list[count++] = change;
        }
    }
    return count > 0 ? ns_policy_set(ns, dir, list, count, restore->now_ms, restore->changes)
                     : GFS_OK;
}

/* The policies of the directory that it replaces were today's. */
static enum gfs_err inherit_policies(const struct restore *restore, struct inode *dir)
{
    struct policy_change list[2];
    size_t count = 0;
    if (restore->former_goal > policy_goal(restore->ns, dir)) {
        list[count++] = (struct policy_change){.key = POLICY_GOAL, .value = restore->former_goal};
    }
    if (restore->was_encrypted && ns_label(restore->ns, dir) != LABEL_ENCRYPTED) {
        list[count++] =
            (struct policy_change){POLICY_LABEL, false, LABEL_ENCRYPTED, LABEL_ENCRYPTED_WORD};
    }
    return count > 0
               ? ns_policy_set(restore->ns, dir, list, count, restore->now_ms, restore->changes)
               : GFS_OK;
}

enum gfs_err restore_safety(const struct restore *restore, struct inode *inode,
                            const struct inode *dir)
{
    struct namespace *ns = restore->ns;
    if (restore->is_standby) {
        return GFS_OK;
    }
    enum gfs_err err = inode->is_dir ? inherit_policies(restore, inode) : GFS_OK;
    err = err == GFS_OK ? changes_reserve(restore->changes, RECORD_INODE_MAX_BYTES) : err;
    if (err != GFS_OK) {
        return err;
    }
    if (ns_is_populated(inode) && restore->former_goal != 0) {
        goal_set_due(ns, inode, true);
    }
    if (inode->is_dir || !inode->goal_is_set) {
        ns_arrive(ns, inode, dir);
    }
    if (ns_file_format(inode) == NS_FORMAT_REGULAR) {
        inode->goal = max_u64(inode->goal, restore->former_goal);
        inode->encrypted |= restore->was_encrypted;
        if (rare_of(ns, restore->source)->retention == NULL && !inode->retained) {
            ns_arrive_restored(ns, inode);
        }
    }
    record_put_inode(ns, inode, restore->changes);
    return GFS_OK;
}
