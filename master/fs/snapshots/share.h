/* share: one file takes over a range of another's chunks, as a snapshot does for a whole tree. */
#ifndef MASTER_NAMESPACE_SHARE_H
#define MASTER_NAMESPACE_SHARE_H

#include "master/fs/inodes/inodes.h"

/* The chunks keep their places, so a chunk has the same index in all of its files. */
struct ns_share {
    const struct inode *from;
    struct inode *to;
    uint64_t offset;
    uint64_t length_bytes;
};

/* Why the range cannot be shared, or NULL. */
const char *ns_share_refusal(const struct namespace *ns, const struct ns_share *share);
/* Also extends the target to the end of the range. After an error nothing has changed.
 * REQUIRES: there is no refusal, and no chunk of the range has a lease. */
enum gfs_err ns_share(struct namespace *ns, const struct ns_share *share, int64_t now_ms,
                      struct changes *changes) GFS_MUST_CHECK;

#endif
