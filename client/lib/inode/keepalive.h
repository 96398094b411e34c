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

/* All of them require the client's lock. */

/* The session that the master opened for a request that was sent at sent_ms, with one reference.
 * NULL: out of memory. */
struct client_session *keepalive_start(struct inode_client *client, uint64_t id,
                                       uint32_t timeout_ms, uint64_t sent_ms);
/* Has the loop look at the session soon: it has expired, or has handles to release. */
void keepalive_wake(struct client_session *session);
void keepalive_unref(struct client_session *session); /* NULL is fine */
/* Releases the handle at the master, and frees it. */
void keepalive_release_handle(struct handle *take_handle);

void keepalive_want_name_lease(struct client_session *session, uint64_t dir);

/* Without the client's lock, around a request: moves waiting releases into its context. */
void keepalive_carry_releases(struct client_session *session, struct carried_releases *carried,
                              Gfs__Context *context);
void keepalive_end_releases(struct carried_releases *carried, Gfs__Context *context,
                            enum gfs_err err);

#endif
