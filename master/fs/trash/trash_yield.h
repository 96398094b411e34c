/*
 * trash_yield: evicts trash entries early, so that they do not use up a limit of the namespace.
 * Part of trash.h. Layer 5, pure.
 *
 * When less than a tenth of a limit is free, two passes go over the trash, oldest first, in slices.
 * The first counts how much of the limit the trash holds. The second evicts only entries that hold
 * some, until 15 % are free. If live files leave less than 30 %, it keeps between a third and a
 * half of what they leave free. If they leave nothing, it evicts nothing.
 *
 * The count continues with new entries, and does not notice entries that leave. It is repeated
 * after each eviction and every ten minutes. Nothing is stored, so a new leader counts again.
 */
#ifndef MASTER_TRASH_YIELD_H
#define MASTER_TRASH_YIELD_H

#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"

/* Zero it, and set `limit` to one below LIMITS_OF_TRASH. */
struct ns_yield {
    enum limit limit;
    uint64_t wanted;             /* by a refused request */
    bool is_counted;             /* the count has been complete once */
    int64_t counted_ms;          /* the uptime then */
    uint64_t held;               /* by the entries counted so far */
    uint32_t *owner_inodes;      /* by owner: its inodes among those; NULL: none yet */
    uint64_t free_target;        /* of the second pass; 0 during the first */
    struct ns_trash_place place; /* the last entry that the pass has finished */
    uint64_t walk_seq;           /* the entry that `walk` is in; 0: none */
    struct ns_walk walk;
};
/* It can be used again afterwards. */
void ns_yield_release(struct ns_yield *yield);
/* False: ns_yield_run has nothing to do. Cheap. */
bool ns_yield_is_due(const struct namespace *ns, const struct ns_yield *yield);
/* One slice of about `look` inodes. Pending deletions are finished first. Without may_evict it
 * only counts. True: call it again soon. */
bool ns_yield_run(struct namespace *ns, struct ns_yield *yield, bool may_evict, uint32_t look,
                  int64_t now_ms, struct changes *changes);
/* For a request that was refused `more`. True: ns_yield_run may free that much, and will try. */
bool ns_yield_ask(struct namespace *ns, struct ns_yield *yield, uint64_t more);

/* For a file with too many names: evicts the oldest entry that holds one of them, unless such a
 * deletion is pending. Returns the request's error: BUSY, or TOO_MANY_LINKS if all are live. */
enum gfs_err ns_yield_link(struct namespace *ns, const struct inode *file, int64_t now_ms,
                           struct changes *changes) GFS_MUST_CHECK;

#endif
