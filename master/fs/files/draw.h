/*
 * draw: the inode number and the timestamps that a change gets, so that its replay can get the
 * same. Part of files.h. Layer 5.
 */
#ifndef MASTER_NAMESPACE_DRAW_H
#define MASTER_NAMESPACE_DRAW_H

#include "master/fs/inodes/inodes.h"

struct ns_draw {
    uint64_t inode; /* 0: the change makes none */
    int64_t stamp_ms;
    uint32_t stamp_count;
};

/* What the next change will get. */
struct ns_draw ns_next_draw(const struct namespace *ns);
/* False: an earlier master cannot have given it to a change that was lost. */
bool ns_may_draw_again(const struct namespace *ns, const struct ns_draw *draw);
/* The next change gets this. Call it again afterwards, with NULL. */
void ns_draw_again(struct namespace *ns, const struct ns_draw *draw);

#endif
