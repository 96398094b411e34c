/*
 * baseline: what has changed on either side since a snapshot that both have. It pairs the inodes of
 * the two clusters by their paths in that snapshot, so a renamed one is found without any mark.
 * Its size and cost are proportional to the changes. For one thread.
 */
#ifndef GFSCTL_ARCHIVE_BASELINE_H
#define GFSCTL_ARCHIVE_BASELINE_H

#include "client/gfsctl/archive_tree/archive_tree.h"

enum baseline_side { BASELINE_SOURCE, BASELINE_TARGET, BASELINE_SIDES };

/* An inode that has changed, has lost a name, or has such an inode below it. */
struct baseline_node {
    uint64_t inodes[BASELINE_SIDES]; /* in the common snapshot */
    uint64_t chunks_hashes[BASELINE_SIDES];
    uint64_t size_bytes;
    uint64_t copy;           /* the live number of the target's */
    struct tree_names names; /* of a directory: those that may have changed */
};

/* Set the first two fields and zero the rest. */
struct baseline {
    struct tree *trees[BASELINE_SIDES];
    uint64_t until_inode; /* of the source's newer snapshot */
    void *nodes, *copies;
    struct tree_names *lists;
    size_t list_count;
};

/* tops: the directory in the common snapshot. Prints its failure. */
bool baseline_load(struct baseline *baseline, const uint64_t tops[BASELINE_SIDES]);
/* NULL: it is new or unchanged. */
const struct baseline_node *baseline_find(const struct baseline *baseline,
                                          const Gfs__ArchiveEntry *source);
/* Whether a live entry of the target is the copy of some node. */
bool baseline_has_copy(const struct baseline *baseline, const Gfs__ArchiveEntry *target);
void baseline_release(struct baseline *baseline);

#endif
