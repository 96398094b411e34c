/*
 * keepalive: the life of a session, on the loop's thread. Floor 6.
 *
 * One KEEPALIVE is always in flight. Each reply extends the session's lease from the time at which
 * the request was sent, so the client stops its I/O before the master expires it. A new leader
 * answers RECLAIM, and is sent the open files and locks. Closed handles are released in batches.
 */
#ifndef CLIENT_INODE_KEEPALIVE_H
#define CLIENT_INODE_KEEPALIVE_H

#include "inode.h"

/* The session that the master opened for a request that was sent at sent_ms, with one reference.
 * NULL: out of memory. REQUIRES: the client's lock. */
struct client_session *keepalive_start(struct inode_client *client, uint64_t id,
                                       uint32_t timeout_ms, uint64_t sent_ms);

#endif
