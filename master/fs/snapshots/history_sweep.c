/* Goes round the hidden tree in slices, and remembers its place by keys: see history.h. Layer 5. */
#include <string.h>

#include "history.h"
#include "master/fs/inodes/internal.h"

struct slice {
    struct history_sweep *sweep;
    struct namespace *ns;
    struct changes *changes;
    int64_t now_ms;
    int64_t left;
    struct saved_span later; /* the snapshots after the current one */
};

static bool spend(struct slice *slice, uint32_t work)
{
    bool has_time = slice->left > 0;
    slice->left -= work;
    return has_time;
}

static bool spend_lookup(struct slice *slice)
{
    return spend(slice, 1 + slice->later.count / 8);
}

static void discard(struct slice *slice, struct inode *saved)
{
    if (history_discard(slice->ns, saved, slice->now_ms, slice->changes) != GFS_OK) {
        slice->left = 0; /* the next round tries again */
    }
}

/* Each of these returns false if the slice ends before it does. */

static bool sweep_moves(struct slice *slice)
{
    struct namespace *ns = slice->ns;
    uint64_t *tree = &slice->sweep->at.tree;
    const struct inode *moved = saved_section(ns, SAVED_MOVED);
    for (struct inode *moves; (moves = saved_child_after(ns, moved, SAVED_KEY(*tree))) != NULL;) {
        if (!spend(slice, 1)) {
            return false;
        }
        *tree = saved_key_of(ns, moves);
        bool is_needed = false;
        for (const struct inode *at = NULL; !is_needed && (at = saved_next_child(ns, moves, at));) {
            is_needed = saved_span_init(&slice->later, ns, saved_history(ns, saved_key_of(ns, at)),
                                        saved_ref(ns, at));
            slice->left -= slice->later.count;
        }
        if (!is_needed || inode_find(ns, *tree) == NULL) {
            discard(slice, moves);
        }
    }
    return true;
}

/* A temporary file leaves a name that was free before it, and is free again. */
static bool sweep_names(struct slice *slice, const struct inode *copy, uint64_t id)
{
    struct namespace *ns = slice->ns;
    struct history_sweep *sweep = slice->sweep;
    struct path_name name = {sweep->at.name, sweep->at.name_bytes};
    for (struct inode *entry; (entry = saved_child_after(ns, copy, name)) != NULL;) {
        if (!spend_lookup(slice)) {
            return false;
        }
        name = entries_name(ns, entry);
        name.data = memcpy(sweep->at.name, name.data, name.len_bytes);
        sweep->at.name_bytes = name.len_bytes;
        if (saved_ref(ns, entry) == 0 && saved_look_up(ns, &slice->later, id, name) == 0) {
            discard(slice, entry);
        }
    }
    return true;
}

static bool sweep_chunks(struct slice *slice, const struct inode *copy, uint64_t id)
{
    struct history_sweep *sweep = slice->sweep;
    const struct inode *next = saved_or_live(slice->ns, &slice->later, id & NS_ID_MAX);
    for (; sweep->at.chunk < copy->count; sweep->at.chunk++) {
        if (!spend(slice, 1)) {
            return false;
        }
        const struct chunk *chunk = ns_chunk_at(slice->ns, copy, sweep->at.chunk);
        if (chunk != NULL &&
            (next == NULL || ns_chunk_at(slice->ns, next, sweep->at.chunk) != chunk)) {
            sweep->at.snapshot_bytes += chunk->length_bytes;
        }
    }
    return true;
}

static bool sweep_snapshot(struct slice *slice, const struct inode *snapshot)
{
    struct namespace *ns = slice->ns;
    struct history_sweep *sweep = slice->sweep;
    if (!saved_span_init(&slice->later, ns, inode_parent(ns, snapshot), snapshot->id)) {
        return true;
    }
    slice->later.count--;
    for (const struct inode *copy;
         (copy = saved_child_after(ns, snapshot, SAVED_KEY(sweep->at.inode))) != NULL;) {
        uint64_t id = saved_key_of(ns, copy);
        if (sweep->at.begun != copy->id) {
            sweep->at.begun = copy->id;
            sweep->at.chunk = sweep->at.name_bytes = 0;
        }
        if (!(copy->is_dir ? sweep_names : sweep_chunks)(slice, copy, id)) {
            return false;
        }
        sweep->at.inode = id;
        if (!spend_lookup(slice)) {
            return false;
        }
    }
    return true;
}

static bool sweep_snapshots(struct slice *slice)
{
    struct namespace *ns = slice->ns;
    struct history_sweep *sweep = slice->sweep;
    const struct inode *numbers = saved_section(ns, SAVED_NUMBERS);
    for (struct inode *entry;
         (entry = saved_child_after(ns, numbers, SAVED_KEY(sweep->at.number))) != NULL;) {
        uint64_t number = saved_key_of(ns, entry);
        const struct inode *snapshot = saved_by_number(ns, (uint32_t)number);
        if (snapshot == NULL) {
            discard(slice, entry);
        } else if (!sweep_snapshot(slice, snapshot)) {
            return false;
        }
        sweep->held_bytes[number % NS_VIEW_ENTRANCE] = sweep->at.snapshot_bytes;
        sweep->at.round_bytes += sweep->at.snapshot_bytes;
        sweep->at.number = number;
        sweep->at.inode = sweep->at.snapshot_bytes = 0;
        if (!spend(slice, 1 + slice->later.count)) {
            return false;
        }
    }
    return true;
}

bool history_sweep_run(struct history_sweep *sweep, struct namespace *ns, uint32_t max,
                       int64_t now_ms, struct changes *changes)
{
    struct slice slice = {sweep, ns, changes, now_ms, max, {0}};
    if (!sweep_moves(&slice) || !sweep_snapshots(&slice)) {
        return true;
    }
    sweep->total_bytes = sweep->at.round_bytes;
    memset(&sweep->at, 0, sizeof(sweep->at));
    return false;
}
