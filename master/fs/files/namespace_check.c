/* A look at every chunk of every file that has a name, in slices. */
#include <string.h>

#include "master/fs/inodes/internal.h"

#define MARK_BATCH           64U
#define CHECK_DEPTH_PER_STEP 64u /* steps up the tree cost as much as one look at a chunk */

/* Is it the top, or below it? *inout_left pays for the way up. */
static bool is_within(const struct namespace *ns, const struct inode *inode,
                      const struct inode *top, uint32_t *inout_left)
{
    if (inode->has_links) {
        uint32_t count = inode_links(ns, inode)->count;
        uint32_t spare = *inout_left > 0 ? *inout_left - 1 : 0; /* one is left for a chunk */
        *inout_left -= count < spare ? count : spare;
        return ns_is_below(ns, inode, top->id);
    }
    uint32_t depth = 0;
    while (inode != NULL && inode != top) {
        inode = inode_parent(ns, inode);
        depth++;
    }
    uint32_t cost = depth / CHECK_DEPTH_PER_STEP;
    *inout_left -= cost < *inout_left ? cost : *inout_left;
    return inode == top;
}

/* False: the slice is over, place tells where. */
static bool check_file(const struct namespace *ns, struct ns_check *place, const struct inode *file,
                       uint32_t *inout_left, ns_check_fn *visit, void *arg)
{
    uint32_t count = inode_chunk_count(file);
    place->files += place->chunk == 0;
    for (; place->chunk < count; place->chunk++) {
        const struct chunk *chunk =
            chunkmap_at(ns_chunkmap(ns), inode_chunk_ref(ns, file, place->chunk));
        if (*inout_left == 0 || (chunk != NULL && !visit(arg, file, place->chunk, chunk))) {
            /* The file is counted again when the next slice resumes at its first chunk. */
            place->files -= place->chunk == 0;
            return false;
        }
        place->chunks += chunk != NULL;
        --*inout_left;
    }
    place->chunk = 0;
    return true;
}

bool ns_check_inode(const struct namespace *ns, struct ns_check *place, const struct inode *top,
                    uint32_t *inout_left, ns_check_fn *visit, void *arg)
{
    if (*inout_left == 0) {
        return false;
    }
    --*inout_left;
    const struct inode *inode = inode_at(ns, place->inode);
    if (!inode_ref_is_used(ns, place->inode) || inode->is_dir) {
        return true;
    }
    bool is_live = is_within(ns, inode, top, inout_left);
    if (!is_live && (!place->with_trash || !ns_is_kept(ns, inode))) {
        return true;
    }
    const struct ns_check before = *place;
    bool is_finished = check_file(ns, place, inode, inout_left, visit, arg);
    if (!is_live) {
        place->files = before.files;
        place->chunks = before.chunks;
    }
    return is_finished;
}

bool ns_check_run(const struct namespace *ns, struct ns_check *place, const struct inode *top,
                  uint32_t max, ns_check_fn *visit, void *arg)
{
    uint32_t left = max;
    if (!top->is_dir) {
        return !check_file(ns, place, top, &left, visit, arg);
    }
    for (uint32_t ref = inode_next_ref(ns, place->inode > 0 ? place->inode : 1); ref != 0;
         ref = inode_next_ref(ns, ref + 1)) {
        if (ref != place->inode) {
            place->inode = ref;
            place->chunk = 0;
        }
        if (!ns_check_inode(ns, place, top, &left, visit, arg)) {
            return true;
        }
    }
    return false;
}

/* ---- worklists ------------------------------------------------------------------------------- */

bool ns_mark_entries(const struct namespace *ns, uint32_t ref, struct ns_marked *inout_last,
                     uint32_t *inout_left)
{
    const struct inode *dir = inode_at(ns, ref);
    size_t count = inode_ref_is_used(ns, ref) && dir->is_dir ? MARK_BATCH : 0;
    while (count == MARK_BATCH) {
        if (*inout_left < MARK_BATCH) {
            return false;
        }
        struct dentry *entries[MARK_BATCH];
        const struct path_name after = {inout_last->name, inout_last->name_bytes};
        count = entries_list(ns, dir, after.len_bytes > 0 ? &after : NULL, entries, MARK_BATCH);
        *inout_left -= count;
        for (size_t i = 0; i < count; i++) {
            inode_mark(ns, dentry_inode(ns, entries[i]));
        }
        if (count == MARK_BATCH) {
            const struct path_name last = dentry_name(ns, entries[count - 1]);
            memcpy(inout_last->name, last.data, last.len_bytes);
            inout_last->name_bytes = last.len_bytes;
        }
    }
    inout_last->name_bytes = 0;
    return true;
}
