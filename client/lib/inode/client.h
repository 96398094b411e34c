/* client: a connection's state for gfs_inode.h, and its current session. Floor 6. */
#ifndef CLIENT_INODE_CLIENT_H
#define CLIENT_INODE_CLIENT_H

#include "inode.h"

/* Made on first use. NULL: out of memory. */
struct inode_client *inode_client_of(struct gfs *fs);
/* A reference to the session; NULL if there is none that is valid. REQUIRES: the client's lock. */
struct client_session *inode_client_session(struct inode_client *client);
/* The same without the lock, but it opens a session if need be. Sets the error text. */
enum gfs_err inode_client_open_session(struct inode_client *client,
                                       struct client_session **ret_session) GFS_MUST_CHECK;
/* See inode_set_guard. */
enum gfs_err inode_client_ask_guard(uint64_t session) GFS_MUST_CHECK;

#endif
