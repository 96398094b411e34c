/*
 * lock_set: the advisory locks on one file. Door of common/locks. Floor 1, pure.
 *
 * The master keeps a set for each locked file. A client keeps one of its own locks, to reclaim them
 * from a new leader. include/proto/lock.proto says when the client changes it.
 *
 * Invariant: the locks are sorted by owner and start. Those of one owner do not overlap, and
 * adjacent ones differ in type.
 */
#ifndef COMMON_LOCK_SET_H
#define COMMON_LOCK_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"

#define LOCK_SET_MAX  8192U      /* ranges on one file */
#define LOCK_LAST_END UINT64_MAX /* however long the file becomes */

/* In order of strength, with the values of LockType in lock.proto. */
enum lock_mode { LOCK_MODE_NONE, LOCK_MODE_SHARED, LOCK_MODE_EXCLUSIVE };

/* The flock and the byte-range locks of one id are different owners, and never conflict. */
struct lock_owner {
    uint64_t session; /* a client may leave it 0 */
    uint64_t id;
    bool flock;
};

struct lock_range {
    struct lock_owner owner;
    uint64_t start;
    uint64_t end; /* the last byte; a flock covers 0 to LOCK_LAST_END */
    enum lock_mode mode;
    uint32_t pid;
};

/* Zeroed memory is an empty set. Callers may read the fields. */
struct lock_set {
    struct lock_range *ranges;
    uint32_t count;
};

void lock_set_release(struct lock_set *set);

/*
 * Both change the locks of range->owner between start and end, and ignore other owners. A POSIX
 * conversion is a raise followed by a lower. NO_LOCKS: the set would grow beyond max_count. After
 * that error or NO_MEMORY the set is unchanged.
 */
/* Makes them at least range->mode. */
enum gfs_err lock_set_raise(struct lock_set *set, const struct lock_range *range,
                            uint32_t max_count) GFS_MUST_CHECK;
/* Makes them at most range->mode. */
enum gfs_err lock_set_lower(struct lock_set *set, const struct lock_range *range,
                            uint32_t max_count) GFS_MUST_CHECK;

/* True if range->owner holds a byte of the range in a mode above range->mode. */
bool lock_set_holds_above(const struct lock_set *set, const struct lock_range *range);
/* The next lock after `after` (NULL: the first) that conflicts with the range, or NULL. */
const struct lock_range *lock_set_conflict(const struct lock_set *set,
                                           const struct lock_range *range,
                                           const struct lock_range *after);
void lock_set_remove_session(struct lock_set *set, uint64_t session);

/* See GFS_LOCK_OWNER_CLOSE. */
bool lock_owner_is_close(const struct lock_owner *owner);
bool lock_owners_equal(const struct lock_owner *a, const struct lock_owner *b);
bool lock_ranges_overlap(const struct lock_range *a, const struct lock_range *b);
bool lock_ranges_conflict(const struct lock_range *a, const struct lock_range *b);

#endif
