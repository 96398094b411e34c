/*
 * delegations: handles that stay open at the master after their files are closed, for the next open
 * by the same caller. docs/internals/delegations.md. Layer 6.
 *
 *   OPEN --> in use <-- inode_reopen -- idle
 *              +------- close ---------> +---- recalled, changed, old, or too many --> RELEASE
 */
#ifndef CLIENT_INODE_DELEGATIONS_H
#define CLIENT_INODE_DELEGATIONS_H

#include "inode.h"

/* These take the client's lock. `returns` is delegations_returns from before the OPEN. */
uint64_t delegations_returns(struct client_session *session);
void delegations_accept(struct handle *handle, uint64_t epoch, uint64_t change, uint64_t returns);
/* Instead of handle_unref, for a descriptor. */
void delegations_close(struct handle *take_handle);
/* An idle handle that the lease covers, with its reference; NULL: none. Returns an outdated one. */
struct handle *delegations_take(struct inode_client *client, uint64_t inode, uint64_t change,
                                const struct gfs_caller *caller);

/* The others require that lock. Inode 0: of all files. */
void delegations_return(struct client_session *session, uint64_t inode);
/* The file's change counter is this now. */
void delegations_note_change(struct client_session *session, uint64_t inode, uint64_t change);
void delegations_note_epoch(struct client_session *session, uint64_t epoch);
void delegations_expire(struct client_session *session, uint64_t now_ms);

#endif
