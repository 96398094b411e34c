/*
 * sessions: the requests about sessions and open files, their expiry, and the delivery of
 * invalidations. Door of master/service/sessions. Floor 6. The tables are in master/sessions, and
 * docs/internals/sessions.md has the drawing.
 */
#ifndef MASTER_SERVICE_SESSIONS_ROOM_H
#define MASTER_SERVICE_SESSIONS_ROOM_H

#include "master/service/op/op.h"

/* ---- session_life.c ---- */
/* Loads the sessions of earlier leaders, and begins the grace period if there are any. CORRUPT. */
enum gfs_err service_sessions_init(struct service *service) GFS_MUST_CHECK;
void service_sessions_tick(struct service *service);
/* Answers waiting KEEPALIVEs with STOPPING. Safe without service_sessions_init, as is the next. */
void service_sessions_stop(struct service *service);
void service_sessions_free(struct service *service);

/* ---- session_changes.c ---- */
/* What is known about the request whose changes are being journaled. */
struct session_actor {
    uint64_t session; /* 0: none */
    uint64_t file;    /* the inode that it names by number; 0: none */
    bool has_paths;
    bool keeps_contents; /* it changes the data of no file */
};
/* Brackets the execution of an authorized request. Its session watches its targets from now on.
 * The result is for service_sessions_leave. */
struct session_actor service_sessions_enter(struct service *service, const struct request *request);
void service_sessions_leave(struct service *service, struct session_actor outer);

typedef void session_resume_fn(struct service *service, struct rpc_request *take_request);
/* False: it has taken a request that must follow its session's invalidations. That is refused with
 * BUSY, or passed to `resume` once they are acknowledged. */
bool service_sessions_admit(struct service *service, struct rpc_request *request,
                            session_resume_fn *resume);

/* ---- request_name_lease.c ---- */
/* For a change that is about to be applied. False: it has refused the op with BUSY, and recalls the
 * name leases that are in the way. */
bool service_leases_admit(struct op *take_op, const struct request *request);

/* ---- session_files.c ---- */
/* Opens the inode as the request's handle, and makes the proof in the op's memory. created: the
 * request made it, so its mode does not bind its owner. An error's detail goes into op->detail. */
enum gfs_err service_open_file(struct op *op, const struct request *request, struct inode *inode,
                               unsigned access, bool created,
                               ProtobufCBinaryData *ret_proof) GFS_MUST_CHECK;

#endif
