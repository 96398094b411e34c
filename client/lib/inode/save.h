/*
 * save: keeps a session's records in client/lib/saved up to date, for resume.c. Layer 6.
 *
 * Whatever the master may have is recorded before the request that obtains it, and until the reply
 * that gives it up. All of this does nothing without inode_resume.
 */
#ifndef CLIENT_INODE_SAVE_H
#define CLIENT_INODE_SAVE_H

#include "inode.h"

/* Whether this thread works for a request that a successor may get again. */
bool save_has_request(const struct inode_client *client);
/* An operation id; see inode_set_request. */
void save_make_id(const struct inode_client *client, uint8_t ret_id[FS_ID_BYTES]);
/* Replaces the earlier session's record. REQUIRES: the client's lock. */
void save_session(const struct client_session *session);
void save_session_ended(const struct client_session *session); /* likewise */
void save_handle(struct handle *handle);
void save_handle_opened(const struct handle *handle, uint32_t chunk_size_bytes);
struct saved_lock *save_lock(const struct handle *handle, enum saved_type type,
                             const struct lock_range *range, uint64_t number);
struct lock_range save_range_of(const struct saved_lock *lock);
/* After a change of the locks on the handle's inode. REQUIRES: the client's lock. */
void save_locks(const struct handle *handle);
/* Removes the user's record, and frees it. */
void save_free_user(struct lock_user *take_user);

#endif
