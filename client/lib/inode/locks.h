/*
 * locks: the calls for advisory locks. Floor 6. include/proto/lock.proto has the protocol.
 *
 * Numbered requests are made by a thread that waits for the answer, and holds the inode's turn.
 * They are repeated as long as the session lasts. A call that waits for a lock holds no thread.
 */
#ifndef CLIENT_INODE_LOCKS_H
#define CLIENT_INODE_LOCKS_H

#include "inode.h"

/* Releases the locks of the owners that have locked through the descriptor. */
enum gfs_err locks_close(struct descriptor *descriptor) GFS_MUST_CHECK;
/* Has the master drop the ticket, or without one lower the range, whatever our own table says. */
enum gfs_err locks_undo(const struct descriptor *descriptor, const struct lock_range *range,
                        uint64_t ticket);

#endif
