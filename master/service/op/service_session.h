/*
 * service_session: the session and the open file that a request names. Floor 6. Part of op.h.
 */
#ifndef MASTER_SERVICE_SESSION_H
#define MASTER_SERVICE_SESSION_H

#include "master/sessions/sessions.h"
#include "request.h"

struct sessions *service_sessions(const struct service *service) SERVICE_GETTER;
/* The active session that the request names; NULL: none. */
struct session *op_session(const struct op *op);
/* Finds a session of the sender that has not ended; it may still have to reclaim. SESSION_EXPIRED,
 * ACCESS, with *ret_why. */
enum gfs_err service_session_find(const struct service *service, const struct rpc_request *rpc,
                                  uint64_t id, struct session **ret_session,
                                  const char **ret_why) GFS_MUST_CHECK;
/* The same for an active one, which is renewed. RECLAIM too. */
enum gfs_err service_session_renew(struct service *service, const struct rpc_request *rpc,
                                   uint64_t id, struct session **ret_session,
                                   const char **ret_why) GFS_MUST_CHECK;
/* Sets request->session and request->open_file from the context. Errors as above, and BAD_HANDLE.
 */
enum gfs_err request_find_session(struct service *service, struct request *request,
                                  const char **ret_why) GFS_MUST_CHECK;
/* Whether the session, which may be NULL, has the file open for writing. */
bool service_session_writes(const struct service *service, const struct session *session,
                            uint64_t inode);
/* For an op that has waited: whether its session has ended, or its handle was closed, meanwhile. */
enum gfs_err op_session_err(const struct op *op) GFS_MUST_CHECK;
/* True if the op's handle is open, and for this inode. */
bool op_has_open(const struct op *op, uint64_t inode);

#endif
