/*
 * delegations: handles that stay open at the master after their files are closed, for the next open
 * by the same caller; and files whose locks the session keeps to itself.
 * docs/internals/delegations.md. Layer 6.
 *
 *   OPEN --> in use <-- inode_reopen -- idle
 *              +------- close ---------> +---- recalled, changed, old, or too many --> RELEASE
 */
#ifndef CLIENT_INODE_DELEGATIONS_H
#define CLIENT_INODE_DELEGATIONS_H

#include "inode.h"
#include "session.pb-c.h"

/* These take the client's lock. `returns` is delegations_returns from before the OPEN. */
uint64_t delegations_returns(struct client_session *session);
void delegations_accept(struct handle *handle, uint64_t epoch, uint64_t change, uint64_t returns);
/* The same for a READDIR. Returns its inode_listing_grant, or 0. */
uint64_t delegations_accept_listing(struct client_session *session, uint64_t epoch,
                                    uint64_t returns);
/* The files that an OPEN asks for besides its own, because the caller reads many in a row. */
struct opens_ahead {
    struct handle *handles[GFS_OPEN_AHEAD_MAX];
    uint64_t numbers[GFS_OPEN_AHEAD_MAX];
    size_t count;
    struct location *locations[GFS_OPEN_AHEAD_MAX]; /* references, of those that were granted */
    size_t location_count;
    uint64_t reclaims, returns;
};
void delegations_ask_ahead(struct opens_ahead *ahead, struct client_session *session,
                           const Gfs__Caller *caller, Gfs__OpenRequest *inout_msg);
void delegations_take_ahead(struct opens_ahead *ahead, const Gfs__OpenReply *reply);
/* Closes the rest. */
void delegations_end_ahead(struct opens_ahead *ahead);
/* Instead of handle_unref, for a descriptor. */
void delegations_close(struct handle *take_handle);
/* An idle handle that the lease covers, with its reference; NULL: none. Returns an outdated one. */
struct handle *delegations_take(struct inode_client *client, uint64_t inode, uint64_t change,
                                const struct gfs_caller *caller, uint64_t *ret_data_changes);

/* The others require that lock. Inode 0: of all files. */
void delegations_return(struct client_session *session, uint64_t inode);
/* The file's change counter is this now. */
void delegations_note_change(struct client_session *session, uint64_t inode, uint64_t change);
void delegations_note_epoch(struct client_session *session, uint64_t epoch);
void delegations_expire(struct client_session *session, uint64_t now_ms);
/* Also if this process does not know of that write delegation. */
void delegations_recall_locks(struct client_session *session, uint64_t inode);
/* After an ACQUIRE of the handle's file was granted. `returns` is from before it. */
void delegations_note_lock(struct handle *handle, uint64_t sequence, bool is_delegated,
                           uint64_t returns);
bool delegations_wants_locks(const struct handle *handle);
/* Whether the session may take or test this lock without a request. */
bool delegations_covers_lock(const struct open_inode *inode, const struct lock_range *range);
bool delegations_is_leased(const struct client_session *session);

/* Gives the file's locks to the master. It may wait. REQUIRES: the inode's `turn`. */
void delegations_return_locks(struct handle *handle);

#endif
