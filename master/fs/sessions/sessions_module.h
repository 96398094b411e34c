/*
 * sessions: the requests about sessions and open files, their expiry, and the delivery of
 * invalidations. Door of master/fs/sessions. Floor 6. The tables are in master/fs/sessions, and
 * docs/internals/sessions.md has the drawing.
 */
#ifndef MASTER_SERVICE_SESSIONS_ROOM_H
#define MASTER_SERVICE_SESSIONS_ROOM_H

#include "master/core/service/core.h"
#include "session.pb-c.h"
#include "sessions.h"
#include "write_delegations.h"

#define SESSION_REQUEST_ITEMS_MAX 4096U /* handles, files or locks in one request */

/* A change that its client has seen done: request->returned. */
struct returned_change {
    struct write_holder *holder; /* whose next change it is */
    uint32_t type;
    ProtobufCBinaryData request;
    int64_t now_ms;
    struct ns_draw draw;
    request_stage_fn *check; /* before it is authorized; NULL: an earlier leader has done both */
};

typedef void service_fenced_fn(struct service *service, uint64_t session);

/* A session's writes to these files are to be stopped: master/chunks/lease/service_fence.c. */
struct fence {
    uint64_t session;
    uint64_t began_ms;
    service_fenced_fn *done;
    bool unknown_files; /* it may have others open, through an earlier leader */
    /* The progress; at first zero. */
    uint32_t chunk_count; /* that it still waits for */
    size_t next_file, touched_count;
    uint32_t next_index;
    struct fence *prev, *next;
    size_t file_count;
    uint64_t files[];
};

/* ---- service_session.c: the session and the open file that a request names ---- */
struct sessions *service_sessions(const struct service *service) SERVICE_GETTER;
/* The active session that the request names; NULL: none. */
struct session *op_session(const struct op *op);
/* Finds a session of the sender that has not ended; it may still have to reclaim. SESSION_EXPIRED,
 * ACCESS, with *ret_why. */
enum gfs_err service_session_find(const struct service *service, const struct rpc_request *rpc,
                                  uint64_t id, struct session **ret_session,
                                  const char **ret_why) GFS_MUST_CHECK;
/* The same for an active one, which is renewed. RECLAIM and BUSY too. */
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
/* The list of unfinished fences, the oldest first. */
struct fence *session_fences(const struct service *service);
/* Call once no write of the session to those files can be applied. */
void session_fence_end(struct service *service, struct fence *take_fence);

/* ---- session_life.c ---- */
/* Tells this leader from others, in RECLAIM. */
uint64_t session_leader(const struct service *service);
/* Ends the grace period if every session has reclaimed or is gone. */
void session_check_grace(struct service *service);

/* ---- session_files.c ---- */
/* Adds open files of an earlier leader. ACCESS: a proof is wrong. */
enum gfs_err session_reclaim_files(struct op *op, struct session *session,
                                   Gfs__OpenFile *const *files, size_t count) GFS_MUST_CHECK;
/* Opens the inode as the request's handle, and makes the proof in the op's memory. created: the
 * request made it, so its mode does not bind its owner. An error's detail goes into op->detail. */
enum gfs_err service_open_file(struct op *op, const struct request *request, struct inode *inode,
                               unsigned access, bool created,
                               ProtobufCBinaryData *ret_proof) GFS_MUST_CHECK;
/* After that, for reading. Returns the epoch; 0: the file is not delegated. */
uint64_t service_delegate_file(struct op *op, const struct request *request);
/* Likewise for the permission to list a directory. */
uint64_t service_delegate_listing(struct op *op, const struct request *request,
                                  const struct inode *dir);

/* ---- request_keepalive.c ---- */
/* Call when sessions may have got invalidations. */
void session_polls_wake(struct service *service);

/* ---- session_scopes.c ---- */
/* Call before the session gets a lock on an inode that it has open. WOULD_BLOCK: call again when
 * the journal is durable. BUSY: the journal takes nothing now. */
enum gfs_err session_cover_lock(struct service *service, struct session *session,
                                uint64_t inode) GFS_MUST_CHECK;
/* Call for a lock that it reclaims. */
void session_keep_lock(struct service *service, struct session *session, uint64_t inode);
/* Whether a session of an earlier leader may have a lock that this one does not know. */
bool service_awaits_locks(const struct service *service, uint64_t inode);

/* ---- write_recalls.c, write_grants.c ---- */
#define SESSION_WRITE_RECALL_TEXT                                                            \
    "a mount is sending its changes; if it has died, see gfsctl sessions, or wait until it " \
    "expires"
struct write_delegations *service_write_delegations(const struct service *service) SERVICE_GETTER;
void service_recall_write(struct service *service, struct write_delegation *delegation);
/* For the list of locks. False: ask again. It waits for a holder only briefly. */
bool service_recall_locks(struct service *service);
/* True: the snapshot may be taken in this turn. */
bool service_recall_for_snapshot(struct service *service, const struct inode *dir);
/* For a lock request with this number that has just been granted. */
bool service_delegate_locks(struct service *service, struct session *session, uint64_t file,
                            uint64_t sequence);

#endif
