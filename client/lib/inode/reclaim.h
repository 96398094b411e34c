/* reclaim: a session's open files and locks at one moment, as RECLAIM requests. Floor 6. */
#ifndef CLIENT_INODE_RECLAIM_H
#define CLIENT_INODE_RECLAIM_H

#include "inode.h"
#include "lock.pb-c.h"

struct reclaim_part {
    struct reclaim_part *next;
    size_t len_bytes;
    uint8_t data[]; /* a packed ReclaimRequest, without `leader` and `last` */
};

/* At least one part; NULL: out of memory. REQUIRES: the client's lock. */
struct reclaim_part *reclaim_parts_new(const struct client_session *session);
void reclaim_parts_free(struct reclaim_part *parts);
void reclaim_describe_lock(uint64_t inode, const struct lock_range *range, Gfs__Lock *ret_lock);

#endif
