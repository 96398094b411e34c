#include "history.h"

#include <assert.h>
#include <string.h>

#include "master/fs/inodes/internal.h"

static uint32_t count_of(const struct inode *dir)
{
    return dir != NULL ? dir->count : 0;
}

uint32_t history_snapshot_count(const struct namespace *ns)
{
    return count_of(saved_section(ns, SAVED_NUMBERS));
}

uint64_t history_next_dir(const struct namespace *ns, uint64_t after)
{
    const struct inode *next =
        saved_child_after(ns, saved_section(ns, SAVED_HISTORIES), SAVED_KEY(after));
    return next != NULL ? saved_key_of(ns, next) : 0;
}

bool history_is_of_pair(struct path_name name)
{
    size_t bytes = strlen(GFS_PAIR_SNAPSHOT_PREFIX);
    return name.len_bytes > bytes && memcmp(name.data, GFS_PAIR_SNAPSHOT_PREFIX, bytes) == 0;
}

/* ---- taking ---- */

#define HELD_LEASES_MAX 256U

bool history_has_many_leases(size_t count)
{
    return count > HELD_LEASES_MAX;
}

static enum gfs_err refuse(enum gfs_err err, const char *why, const char **ret_why)
{
    *ret_why = why;
    return err;
}

enum gfs_err history_check_new(struct namespace *ns, const struct inode *dir, struct path_name name,
                               const char **ret_why)
{
    const struct path_name entrance = {(const uint8_t *)GFS_SNAPSHOTS_DIR,
                                       strlen(GFS_SNAPSHOTS_DIR)};
    const struct inode *history = saved_history(ns, dir->id);
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    if (!dir->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    if (!path_name_is_valid(&name)) {
        return refuse(GFS_ERR_INVAL,
                      "a snapshot's name has 1 to 255 bytes, no slash, and is not . or ..",
                      ret_why);
    }
    if (entries_find(ns, dir, &entrance) != NULL) {
        return refuse(GFS_ERR_EXISTS, "it has an entry named " GFS_SNAPSHOTS_DIR "; rename that",
                      ret_why);
    }
    if (saved_by_name(ns, dir->id, name) != NULL) {
        return refuse(GFS_ERR_EXISTS, "it has a snapshot of that name", ret_why);
    }
    if (ns_snapshots_of(ns, dir->id, records) == GFS_SNAPSHOTS_MAX) {
        return refuse(GFS_ERR_RANGE, "a directory has at most 256 snapshots", ret_why);
    }
    if (count_of(history) >= GFS_SNAPSHOTS_MAX) {
        return refuse(GFS_ERR_BUSY, "removed snapshots are still being freed", ret_why);
    }
    if (history_snapshot_count(ns) >= NS_SNAPSHOTS_MAX ||
        (history == NULL && count_of(saved_section(ns, SAVED_HISTORIES)) >= NS_HISTORIES_MAX)) {
        return refuse(GFS_ERR_RANGE, "a cluster has at most 30,000 snapshots, of 4,096 directories",
                      ret_why);
    }
    return ns_reserve_inodes(ns, 1);
}

/* Numbers are used in turn, so that those of a removed snapshot's files stay stale for long. */
static uint32_t free_number(const struct namespace *ns, const struct inode *numbers)
{
    static_assert(NS_SNAPSHOTS_MAX < NS_VIEW_ENTRANCE - 1, "a number is always free");
    uint64_t number = saved_ref(ns, numbers);
    do {
        number = number % (NS_VIEW_ENTRANCE - 1) + 1;
    } while (saved_child(ns, numbers, number) != NULL);
    return (uint32_t)number;
}

/* Its ctime is that of DIR/.snapshots. */
static enum gfs_err stamp(struct namespace *ns, struct inode *history, int64_t now_ms,
                          struct changes *changes)
{
    return ns_touch(ns, history, false, now_ms, changes);
}

enum gfs_err history_take(struct namespace *ns, const struct inode *dir, struct path_name name,
                          uint32_t periods, int64_t now_ms, struct changes *changes)
{
    struct inode *numbers = NULL;
    struct inode *history = NULL;
    enum gfs_err err = saved_make_path(ns, (uint64_t[]){SAVED_NUMBERS}, 1, changes, &numbers);
    if (err == GFS_OK) {
        err = saved_make_path(ns, (uint64_t[]){SAVED_HISTORIES, dir->id}, 2, changes, &history);
    }
    if (err != GFS_OK) {
        return err;
    }
    assert(count_of(history) < GFS_SNAPSHOTS_MAX); /* it must fit a struct saved_span */
    Gfs__SnapshotRecord record = GFS__SNAPSHOT_RECORD__INIT;
    record.name = (ProtobufCBinaryData){name.len_bytes, (uint8_t *)name.data};
    record.number = free_number(ns, numbers);
    record.time_ms = now_ms;
    record.uptime_ms = (uint64_t)ns_uptime_ms(ns);
    record.periods = periods;
    Gfs__RareRecord rare = GFS__RARE_RECORD__INIT;
    rare.snapshot = &record;
    /* The snapshot comes last, after its entry among the numbers, which means nothing alone. */
    uint64_t id = ns_inode_next(ns) + 1;
    const struct saved_new args = {.parent = history,
                                   .name = SAVED_KEY(NS_ID_MAX - id),
                                   .is_dir = true,
                                   .rare = &rare};
    err = stamp(ns, history, now_ms, changes);
    if (err == GFS_OK) {
        err = saved_set(ns, inode_parent(ns, numbers), SAVED_NUMBERS, record.number, changes);
    }
    if (err == GFS_OK) {
        err = saved_set(ns, numbers, record.number, id, changes);
    }
    if (err == GFS_OK) {
        err = saved_create(ns, &args, changes, NULL);
    }
    assert(err != GFS_OK || saved_by_number(ns, record.number) != NULL);
    return err;
}

/* ---- removing ---- */

#define DISCARD_BYTES (RECORD_NAME_MAX_BYTES + RECORD_INODE_MAX_BYTES + RECORD_CHUNK_MAX_BYTES)

enum gfs_err history_discard(struct namespace *ns, struct inode *saved, int64_t now_ms,
                             struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, DISCARD_BYTES);
    if (err == GFS_OK) {
        record_delete_name(ns, inode_dentry(ns, saved), changes);
        entries_remove(ns, inode_dentry(ns, saved));
        ns_discard(ns, saved, now_ms, changes);
    }
    return err;
}

enum gfs_err history_remove(struct namespace *ns, uint64_t dir, struct path_name name,
                            int64_t now_ms, struct changes *changes)
{
    struct inode *snapshot = saved_by_name(ns, dir, name);
    if (snapshot == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    const struct ns_rollback *rollback = ns_rollback(ns);
    if (rollback != NULL && (snapshot == saved_by_number(ns, rollback->snapshot) ||
                             snapshot == saved_by_number(ns, rollback->undo))) {
        return GFS_ERR_BUSY;
    }
    struct inode *removed = NULL;
    enum gfs_err err = saved_make_path(ns, (uint64_t[]){SAVED_REMOVED}, 1, changes, &removed);
    if (err == GFS_OK) {
        err = stamp(ns, inode_parent(ns, snapshot), now_ms, changes);
    }
    if (err == GFS_OK) {
        err = saved_set(ns, removed, snapshot->id, 0, changes);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_INODE_MAX_BYTES + DISCARD_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct inode *number =
        saved_child(ns, saved_section(ns, SAVED_NUMBERS), rare_of(ns, snapshot)->snapshot->number);
    rare_delete_keys(ns, snapshot, changes);
    rare_drop(ns, snapshot);
    return number != NULL ? history_discard(ns, number, now_ms, changes) : GFS_OK;
}

/* The earlier snapshot gets a copy or a name that it has been reading from this one. */
static enum gfs_err merge_entry(struct namespace *ns, struct inode *copy, struct inode *earlier,
                                int64_t now_ms, struct changes *changes)
{
    uint64_t id = saved_key_of(ns, copy);
    struct inode *own = saved_child(ns, earlier, id);
    if (id < earlier->id && own == NULL) {
        return saved_move(ns, copy, earlier, SAVED_KEY(id), changes);
    }
    if (own == NULL || !ns_is_populated(copy)) {
        return history_discard(ns, copy, now_ms, changes);
    }
    struct inode *entry = saved_next_child(ns, copy, NULL);
    const struct path_name name = entries_name(ns, entry);
    return entries_find(ns, own, &name) == NULL ? saved_move(ns, entry, own, name, changes)
                                                : history_discard(ns, entry, now_ms, changes);
}

static enum gfs_err merge_step(struct namespace *ns, struct inode *removal, int64_t now_ms,
                               struct changes *changes)
{
    struct inode *snapshot = inode_find(ns, saved_key_of(ns, removal));
    if (snapshot == NULL || !snapshot->saved || snapshot->has_rare ||
        !ns_is_below(ns, snapshot, inode_at(ns, snapshot_state(ns)->top)->id)) {
        return history_discard(ns, removal, now_ms, changes);
    }
    struct inode *history = inode_parent(ns, snapshot);
    struct inode *earlier = saved_next_child(ns, history, snapshot);
    if (earlier != NULL && snapshot->count > 0) {
        return merge_entry(ns, saved_next_child(ns, snapshot, NULL), earlier, now_ms, changes);
    }
    return history_discard(ns, history->count > 1 ? snapshot : history, now_ms, changes);
}

bool history_merge(struct namespace *ns, uint32_t max, int64_t now_ms, struct changes *changes)
{
    const struct inode *removed = saved_section(ns, SAVED_REMOVED);
    for (uint32_t i = 0; i < max && count_of(removed) > 0; i++) {
        if (merge_step(ns, saved_next_child(ns, removed, NULL), now_ms, changes) != GFS_OK) {
            return false;
        }
    }
    return count_of(removed) > 0;
}

const struct inode *history_holder(const struct namespace *ns, const struct inode *file,
                                   struct path_name *ret_name)
{
    const struct inode *snapshot = file->saved ? inode_parent(ns, file) : NULL;
    const Gfs__SnapshotRecord *record = snapshot != NULL ? rare_of(ns, snapshot)->snapshot : NULL;
    if (record == NULL) {
        return NULL;
    }
    *ret_name = (struct path_name){record->name.data, (uint32_t)record->name.len};
    return inode_find(ns, saved_key_of(ns, inode_parent(ns, snapshot)));
}
