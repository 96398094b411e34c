#include "baseline.h"

#include <search.h>
#include <stdlib.h>

static bool add(struct baseline *baseline, Gfs__ArchiveEntry *const entries[BASELINE_SIDES]);

static bool add_entries(struct baseline *baseline, struct baseline_node *node,
                        Gfs__ArchiveEntry *const dirs[BASELINE_SIDES])
{
    Gfs__ArchiveListing *listings[BASELINE_SIDES] = {0};
    bool is_done = true;
    for (int side = 0; is_done && side < BASELINE_SIDES; side++) {
        is_done =
            tree_add_changes(baseline->trees[side], dirs[side]->inode,
                             side == BASELINE_SOURCE ? baseline->until_inode : 0, &node->names);
    }
    tree_names_sort(&node->names);
    MEMORY_APPEND(baseline->lists, baseline->list_count, node->names);
    for (int side = 0; is_done && side < BASELINE_SIDES; side++) {
        listings[side] = tree_list_names(baseline->trees[side], NULL, dirs[side], &node->names);
        is_done = listings[side] != NULL;
    }
    for (size_t i = 0; is_done && i < node->names.count; i++) {
        const char *name = (const char *)node->names.list[i].data;
        is_done = add(baseline, (Gfs__ArchiveEntry *const[]){entry_find(listings[0], name),
                                                             entry_find(listings[1], name)});
    }
    entry_free(listings[0]);
    entry_free(listings[1]);
    return is_done;
}

/* A retention may have kept another file under the name. Otherwise a file that differs is the last
 * version that could be copied: it follows renames, but its chunks tell nothing. */
static bool add(struct baseline *baseline, Gfs__ArchiveEntry *const entries[BASELINE_SIDES])
{
    const Gfs__ArchiveEntry *source = entries[BASELINE_SOURCE], *target = entries[BASELINE_TARGET];
    bool is_same = source != NULL && target != NULL && entry_looks_same(source, target);
    bool is_older = entry_is_file(source) && entry_is_file(target) && !target->attrs->retention;
    if (!(is_same || is_older) || baseline_find(baseline, source) != NULL ||
        seen_before(&baseline->copies, &target->origin, sizeof target->origin)) {
        return true;
    }
    struct baseline_node *node =
        seen_record(&baseline->nodes, &source->origin, sizeof source->origin, sizeof *node);
    if (!is_same) {
        node->copy = target->origin;
        return true;
    }
    *node = (struct baseline_node){.inodes = {source->inode, target->inode},
                                   .chunks_hashes = {source->chunks_hash, target->chunks_hash},
                                   .size_bytes = source->size,
                                   .copy = target->origin};
    return !entry_is_dir(source) ||
           (!ctl_is_over(baseline->trees[0]->ctl) && add_entries(baseline, node, entries));
}

bool baseline_load(struct baseline *baseline, const uint64_t tops[BASELINE_SIDES])
{
    Gfs__ArchiveEntry *entries[BASELINE_SIDES];
    for (int side = 0; side < BASELINE_SIDES; side++) {
        entries[side] =
            tree_describe(baseline->trees[side], baseline->trees[side]->path, tops[side]);
    }
    bool is_done = entries[0] != NULL && entries[1] != NULL && add(baseline, entries);
    entry_free(entries[0]);
    entry_free(entries[1]);
    return is_done;
}

const struct baseline_node *baseline_find(const struct baseline *baseline,
                                          const Gfs__ArchiveEntry *source)
{
    return seen_find(baseline->nodes, &source->origin, sizeof source->origin);
}

bool baseline_has_copy(const struct baseline *baseline, const Gfs__ArchiveEntry *target)
{
    return seen_find(baseline->copies, &target->inode, sizeof target->inode) != NULL;
}

void baseline_release(struct baseline *baseline)
{
    for (size_t i = 0; i < baseline->list_count; i++) {
        tree_names_release(&baseline->lists[i]);
    }
    free(baseline->lists);
    tdestroy(baseline->nodes, free);
    tdestroy(baseline->copies, free);
}
