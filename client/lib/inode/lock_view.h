/* lock_view: the file's attributes and first chunk, as they come with a lock. Layer 6. */
#ifndef CLIENT_INODE_LOCK_VIEW_H
#define CLIENT_INODE_LOCK_VIEW_H

#include "lock.pb-c.h"
#include "operation.h"

struct lock_view {
    struct operation *op;
    const struct descriptor *descriptor;
    uint64_t data_changes, commits; /* before the request */
    struct gfs_inode_attr attr;     /* inode 0: the reply had none */
    struct locations_reply locations;
};

/* Asks for them in `msg`, if the op's caller wants them. */
void lock_view_begin(struct lock_view *view, struct operation *op,
                     const struct descriptor *descriptor, Gfs__LockRequest *msg);
/* For each reply. `view` may be NULL. */
enum gfs_err lock_view_take(struct lock_view *view, const Gfs__LockReply *reply) GFS_MUST_CHECK;
/* Without the client's lock, once a granted lock has emptied the reader. */
void lock_view_end(struct lock_view *view, bool is_granted);

#endif
