/*
 * rights: whether a peer may do what it asks of a chunk. Part of server.h. Floor 6.
 *
 * gfs_msg.tbl says which requests need a token; it is looked at before anything else, on the loop
 * of the connection. Masters need none: their certificates are enough.
 */
#ifndef CHUNKSERVER_RIGHTS_H
#define CHUNKSERVER_RIGHTS_H

#include "common/rpc/rpc.h"
#include "common/token/token.h"

/* The subject whose tokens must be checked. NULL, no check: without credentials (auth NULL), or
 * while the cluster is switching to them, when a master may not have issued tokens. */
const struct auth_subject *rights_who(const struct auth *auth, const struct rpc_request *request);
/* who: from rights_who. TOKEN: not allowed. Any thread. */
enum gfs_err rights_check(struct token_ring *tokens, const struct auth_subject *who,
                          const struct rpc_request *request) GFS_MUST_CHECK;
/* Checks the token against the replica's current version. A token is valid from the version it was
 * issued for up to its version_over. A chunkserver's token is valid for all later versions, since a
 * chunk may be written while it is copied. TOKEN. */
enum gfs_err rights_check_version(const struct auth_subject *who, const struct rpc_request *request,
                                  uint32_t version) GFS_MUST_CHECK;

#endif
