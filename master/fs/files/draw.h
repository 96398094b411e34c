/*
 * draw: the inode number and the timestamps of a change that its client has seen done
 * already. Part of files.h. Layer 5.
 */
#ifndef MASTER_NAMESPACE_DRAW_H
#define MASTER_NAMESPACE_DRAW_H

#include "master/fs/inodes/inodes.h"

struct ns_draw {
    uint64_t inode; /* 0: the change makes none */
    int64_t stamp_ms;
    uint32_t stamp_count;
};

/* Sets so many consecutive numbers aside. Tell nobody of them before `changes` are durable. */
enum gfs_err ns_set_inodes_aside(struct namespace *ns, uint32_t count, struct changes *changes,
                                 uint64_t *ret_first) GFS_MUST_CHECK;
/* False: no master can have set it aside. */
bool ns_may_draw_again(const struct namespace *ns, const struct ns_draw *draw);
/* The next change gets this. Call it again afterwards, with NULL. */
void ns_draw_again(struct namespace *ns, const struct ns_draw *draw);

#endif
