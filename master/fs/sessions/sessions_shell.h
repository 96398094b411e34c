/* sessions_impl: what the files of master/fs/sessions share. Floor 6. */
#ifndef MASTER_SERVICE_SESSIONS_IMPL_H
#define MASTER_SERVICE_SESSIONS_IMPL_H

#include "sessions_module.h"
#include "writeback.pb-c.h"

/* session->shell. */
struct session_shell {
    struct session *session;
    struct rpc_request *poll; /* its KEEPALIVE that waits; NULL: none */
    uint64_t poll_until_ms;
    struct held_request *held; /* by session_barrier.c; the oldest first */
    uint32_t held_count;
    uint64_t scope_sequence[SCOPE_COUNT]; /* of the entry that last changed it */
    uint64_t silence_sequence;            /* likewise */
    uint64_t long_lease_ms;               /* when it last asked for one, on the table's clock */
    uint64_t narrowed_ms;                 /* when SCOPE_LOCKS was last reviewed, likewise */
    struct inode_filter recent_locks;     /* the files that it has locked since */
    uint64_t fence_number;                /* of its last FENCE */
    bool is_fencing;
    bool has_record; /* once its end is journaled */
    bool end_journaled;
    uint64_t end_sequence;                             /* of that entry */
    struct session_shell *prev, *next;                 /* in `ending` */
    struct session_shell *delayed_prev, *delayed_next; /* NULL: not in `delayed` */
};

struct service_sessions {
    struct service *service;
    struct sessions *table;
    uint64_t leader; /* tells this leader from others, in RECLAIM */
    bool in_grace;
    struct session_shell *ending; /* in state ENDING or RELEASING: there is work to do */
    struct fence *fences;
    struct loop_timer timer; /* runs the next slice of work */
    bool is_armed;
    struct loop_timer answer_timer; /* answers the KEEPALIVEs of ready sessions */
    bool answers_are_armed;
    uint64_t answers_from_ms;
    uint64_t returning_until_ms;   /* until then, more clients may be waiting for a handshake */
    struct session_shell *delayed; /* their KEEPALIVEs have invalidations for the next tick */
    uint32_t swept;                /* the index of the last session that a tick has visited */
    uint32_t held_count;           /* of all sessions */
};

static inline struct session_shell *shell_of(const struct session *session)
{
    return session->shell;
}

/* ---- session_changes.c ---- */
/* Has the timer run soon. */
void session_work_soon(struct service *service);
/* Hooks of the module. A request's session watches its targets from `enter` on. `receive` takes a
 * request that must follow its session's invalidations. */
void session_enter(struct service *service, struct request *request);
void session_leave(struct service *service, const struct request *request);
void session_describe(const struct op *op, const struct inode *inode, Gfs__Attr *inout_attr);
bool session_receive(struct service *service, struct rpc_request *request);
void session_changes_saving(struct service *service, struct changes *changes);
void session_changes_durable(struct service *service);
/* Turns a slice of the durable changes into invalidations. True: there are more. */
bool session_changes_notify(struct service *service);

/* ---- service_session.c ---- */
/* Queues a struct fence; `done` is called from a later tick. NO_MEMORY. REQUIRES: the session gets
 * no lease any more, not even for a request that is waiting. */
enum gfs_err session_fence(struct service *service, uint64_t session, const uint64_t *files,
                           size_t file_count, bool unknown_files,
                           service_fenced_fn *done) GFS_MUST_CHECK;

/* KeepaliveReply.pace_ms. */
uint32_t session_pace_ms(const struct service *service);

/* ---- session_silence.c ---- */
/* Replaces the session's record, and journals it. False: the journal takes nothing now. */
bool session_save(struct service *service, struct session *session,
                  const struct session_record *record);
void session_inherit_silence(const struct service *service, struct session *session);
/* Brings the silence in its record up to date. False: that is not durable yet. */
bool session_save_silence(struct service *service, struct session *session);

/* ---- session_scopes.c ---- */
/* Adds the directories to SCOPE_NAMES. False: that is not durable yet. */
bool session_cover_dirs(struct service *service, struct session *session,
                        const struct inode_filter *dirs);
/* Drops from its scopes what it no longer holds. */
void session_narrow_scopes(struct service *service, struct session *session);

/* ---- request_name_lease.c ---- */
#define SESSION_RECALL_RETRY_MS 1U
#define SESSION_RECALL_TEXT     "a mount is giving up what it has cached"
/* For a change that is about to be applied. False: it has refused the op with BUSY, and recalls the
 * name leases and delegations that are in the way. */
bool service_leases_admit(struct op *take_op, const struct request *request);

/* ---- request_keepalive.c ---- */
/* The function of answer_timer. */
void session_polls_on_timer(struct loop_timer *timer);
/* Answers the session's waiting KEEPALIVE now, if it has one. */
void session_poll_answer(struct service *service, struct session *session);
/* The same with an error. It also refuses the session's held requests. */
void session_poll_fail(struct service *service, struct session *session, enum gfs_err err);

/* ---- session_barrier.c ---- */
/* Answers BUSY. */
void session_barrier_refuse(struct rpc_request *take_request);
/* Holds the request for the invalidations that are queued now, or refuses it. */
void session_barrier_hold(struct service *service, struct session *session,
                          struct rpc_request *take_request);
/* Resumes the held requests whose invalidations are acknowledged. */
void session_barrier_release(struct service *service, struct session *session);
/* Refuses those that have waited too long. Their clients send them again. */
void session_barrier_expire(struct service *service, struct session *session, uint64_t now_ms);

/* ---- session_apply.c ---- */
enum gfs_err session_apply_change(struct op *op,
                                  const struct returned_change *change) GFS_MUST_CHECK;
/* The hook `commit`. */
void session_count_change(struct op *op, const struct request *request);
/* Turns a final error into a text for the reply. Others are returned. */
enum gfs_err session_describe_refusal(struct op *op, enum gfs_err err,
                                      char **ret_text) GFS_MUST_CHECK;

/* ---- write_recalls.c, write_grants.c ---- */
/* An earlier release would not recall them, and the audit log would miss requests. */
bool service_may_delegate_writes(const struct service *service);
/* Whether its holder can foresee the result of each change in it. */
bool service_is_plain_dir(const struct service *service, const struct inode *dir);
/* To the request's session and caller; it adds to service_changes. */
bool service_delegate_dir(struct service *service, const struct request *request, uint64_t id,
                          Gfs__DirectoryDelegation *inout_grant);

/* ---- session_files.c ---- */
/* An HMAC under the session's secret, in the op's memory. Without credentials, any proof is right.
 */
enum gfs_err session_make_proof(struct op *op, const struct session *session,
                                ProtobufCBinaryData text,
                                ProtobufCBinaryData *ret_proof) GFS_MUST_CHECK;
enum gfs_err session_check_proof(const struct session *session, ProtobufCBinaryData text,
                                 ProtobufCBinaryData proof) GFS_MUST_CHECK;
bool session_may_delegate(const struct service *service);
void session_close_file(struct service *service, struct session *session, uint64_t handle);

/* ---- session_life.c ---- */
/* Adds a session, and its record to service_changes. An error's detail goes into op->detail. */
enum gfs_err session_begin(struct op *op, const struct session_record *record) GFS_MUST_CHECK;
/* Ends the session by a request, whose commit journals it. NO_MEMORY: nothing has changed. */
enum gfs_err session_end_by_request(struct service *service,
                                    struct session *session) GFS_MUST_CHECK;

#endif
