/* open_table: the handles, inodes and shared caches of a session. Floor 6. */
#ifndef CLIENT_INODE_OPEN_TABLE_H
#define CLIENT_INODE_OPEN_TABLE_H

#include "inode.h"

/* handle_attach without its check. REQUIRES: the client's lock. */
enum gfs_err handle_enter(struct handle *handle, uint64_t inode) GFS_MUST_CHECK;

/* All others take the client's lock. */

/* A handle with a new number, for OPEN or CREATE. NULL: out of memory. */
struct handle *handle_new(struct client_session *session, const Gfs__Caller *caller, int flags);
/* A reference to an open handle of the inode, with the caller's uid unless that is NULL. One that
 * writes is preferred. NULL: there is none. */
struct handle *handle_find(struct client_session *session, uint64_t inode,
                           const Gfs__Caller *caller);
/* With the last reference it is released at the master. NULL is fine. */
void handle_unref(struct handle *handle);
uint64_t open_table_reclaims(struct client_session *session);
/* Enters a handle that the master has opened. `reclaims` is open_table_reclaims from before the
 * request. RECLAIM: a reclaim has missed the handle since, so it must be opened again. */
enum gfs_err handle_attach(struct handle *handle, uint64_t inode, uint64_t reclaims) GFS_MUST_CHECK;

/* The cache of an attached handle's inode: made from `args`, or else revalidated. */
enum gfs_err shared_cache_get(struct handle *handle, const struct file_cache_args *args,
                              struct shared_cache **ret_shared) GFS_MUST_CHECK;
/* Requires the client's lock. */
void shared_caches_invalidate(struct open_inode *inode);
/* Undoes shared_cache_get. May wait for read-ahead. */
void shared_cache_close(struct shared_cache *shared, const struct handle *handle);
/* The cache of an inode that is open in the current session, or NULL. */
struct shared_cache *shared_cache_find(struct inode_client *client, uint64_t inode);
bool open_table_is_empty(struct inode_client *client);
/* Syncs the descriptor's cache, and the inode's current one if that is another. */
enum gfs_err shared_caches_sync(struct descriptor *descriptor) GFS_MUST_CHECK;
/* Undoes shared_cache_find. May wait for read-ahead. NULL is fine. */
void shared_cache_unref(struct shared_cache *shared);
/* Whether writes to the inode may have been committed since that time, by a cache that is gone. */
bool open_table_closed_since(struct inode_client *client, uint64_t inode, uint64_t since_us);

/* Call before a request whose reply has locations. */
uint64_t open_table_data_changes(struct client_session *session);
/* Keeps those locations, unless they may be outdated. commits: the writer's generation before. */
void shared_cache_locate(struct shared_cache *shared, const struct locations_reply *locations,
                         uint64_t data_changes, uint64_t commits);

#endif
