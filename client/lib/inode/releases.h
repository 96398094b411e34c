/*
 * releases: what follows the last reference to a handle or a session. Closed handles wait in the
 * session, and go to the master with another request or in batches (keepalive.c). Layer 6.
 */
#ifndef CLIENT_INODE_RELEASES_H
#define CLIENT_INODE_RELEASES_H

#include "inode.h"

/* These require the client's lock. */

/* Has the loop look at the session soon: it has expired, or has something to send. */
void client_session_wake(struct client_session *session);
void client_session_unref(struct client_session *session); /* NULL is fine */
void client_session_want_name_lease(struct client_session *session, uint64_t dir);

void handle_unref_locked(struct handle *handle);
/* Releases the handle at the master, and frees it. */
void releases_add(struct handle *take_handle);
/* Frees the first handles of session->released. */
void releases_free(struct client_session *session, uint32_t most);

/* Without the client's lock, around a request: moves waiting releases into its context. */
void releases_carry(struct client_session *session, struct carried_releases *carried,
                    Gfs__Context *context);
void releases_end(struct carried_releases *carried, Gfs__Context *context, enum gfs_err err);

#endif
