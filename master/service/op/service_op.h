/*
 * service_op: a request in progress at the master, and the service's internal state. Floor 6.
 * Part of op.h.
 */
#ifndef MASTER_SERVICE_OP_H
#define MASTER_SERVICE_OP_H

#include "admin.pb-c.h"
#include "chunk.pb-c.h"
#include "control.pb-c.h"
#include "explain.pb-c.h"
#include "lineage_state.h"
#include "master.pb-c.h"
#include "master/backup/backup.h"
#include "master/replay/replay.h"
#include "master/service/service.h"
#include "repair.pb-c.h"
#include "replay.pb-c.h"
#include "request.h"
#include "rpc.pb-c.h"
#include "service_reads.h"

#define SERVICE_RETRY_MS       100u
#define SERVICE_CHUNKS_MAX     256u /* in one reply, so that it fits a message */
#define SERVICE_OP_FIRST_BYTES 512u
#define SERVICE_COMES_BACK_MS  60000u /* a server that is down for longer is not waited for */
#define SERVICE_STRANGERS_MS   10000u /* wait for servers if none was known at start */

#define SERVICE_MAINTENANCE_MAX_MS (365ull * 86400 * 1000)

/* Work in slices (service_work.c). slice and stop call service_work_end when it is over. */
struct service_work {
    void (*slice)(struct service_work *work); /* a few milliseconds; the journal is not full */
    void (*stop)(struct service_work *work);  /* the master stops: ends it at once */
    bool only_reads;                          /* it goes on while the journal is full */
    struct service_work *prev, *next;
};

/* All fields: the metadata loop. */
struct service {
    /* Shared by all modules. */
    struct service_parts parts;
    struct registry registry;
    struct lease_table *leases;
    struct collect *collect;
    struct events *events;
    struct sessions *sessions;
    struct replay_table replays;
    struct replay_session *writer;    /* owns the entries of the current request; may be NULL */
    uint64_t early_sequence;          /* the last entry whose reply was early */
    struct journal_observer observer; /* is told after the reads; zeroed: none */
    struct changes changes;           /* of the current request; empty between requests */
    /* Rewrites a failure that a limit of the namespace caused: see service_yield.c. */
    void (*explain_limit)(struct op *op);
    uint64_t random_state;
    uint64_t request_us; /* when the current handler began */
    uint64_t started_ms;
    uint64_t tick_count;
    uint32_t first_epoch; /* versions of earlier epochs came from a previous master */
    uint32_t op_count;
    bool stopping;

    /* What is known about the chunkservers as a whole. */
    bool saw_impossible; /* a chunkserver has proved that the metadata is outdated */
    struct service_lineage lineage;
    uint64_t server_changes; /* counts servers coming and going */
    uint64_t came_back_ms;   /* when a server last registered */
    uint64_t doubted_ms;     /* when a member of a lease last went down or came back */
    uint32_t known_at_start; /* number of servers loaded from records */
    uint32_t term_told;      /* highest later term seen from a server and logged */
    /* By slot: the server may hold unacknowledged writes that this master does not know of. */
    bool unheard[REGISTRY_SERVERS_MAX];

    /* The state of one module each. A type named service_* is defined only inside its module. */
    struct service_block *blocks; /* from service_alloc */
    struct op *reads;             /* whose replies wait for the journal */
    struct service_access_keys *access_keys;
    struct service_adopt *adopt;
    struct backup_giver backups;
    struct service_ca *ca;
    struct service_clients *clients;
    struct service_clock *clock;
    struct service_compares *compares;
    struct voters *voters; /* a part of compares */
    struct service_converts *converts;
    struct service_count *count;
    struct service_cow *cows;   /* copies on write under way, by file and index */
    struct service_cow *copies; /* the same, by the handle of the new chunk */
    struct service_direct *direct;
    struct service_drain *drain;
    struct service_epoch *epoch_under_way;
    struct service_event_log *event_log;
    struct service_fences *fences;
    struct service_leased_file *leased_files; /* see service_stable.c */
    struct heat *heat;
    bool heat_unsaved; /* the hot chunks changed since they were last saved */
    struct service_history *history;
    struct service_last *last; /* the one walk of service_last.c */
    struct service_lazy *lazy;
    struct service_length *lengths; /* chunks whose replicas are longer, after a restore */
    struct service_limits *limits;
    struct service_locks *locks;
    struct service_maintain *maintain;
    struct service_recount *recount; /* NULL: never asked for */
    struct service_removed *removed;
    struct service_repair *repair;
    struct service_retain *retain;
    struct service_sessions *session_state;
    struct service_set_options *set_options;
    struct service_settles *settles;
    struct service_snapshot *snapshots; /* under way */
    struct unnamed_snapshot *unnamed_snapshots;
    struct service_spares *spares;
    struct service_status *status;
    struct service_sweeps *sweeps;
    struct service_tell *tell;
    struct service_tenants *tenants;
    struct service_top *top;
    struct service_trash *trash;
    struct service_tree *trees; /* permission checks under way */
    struct service_version_writer *version_writers;
    struct service_waits *waits;
    struct service_works *works;
    struct service_yield *yield;
};

/* Zeroed memory for a module's state, freed by service_free_blocks. NULL: out of memory. */
void *service_alloc(struct service *service, size_t bytes);
void service_free_blocks(struct service *service);

/* A request from its admission to its reply. It may wait: for the journal, or for a chunk. */
struct op {
    struct service *service; /* NULL on a follower */
    const struct namespace *ns;
    struct rpc_request *request;
    struct journal_wait wait;
    struct lease_waiter waiter;
    uint64_t since_us;             /* when the current wait began */
    const ProtobufCMessage *reply; /* in the arena, as is all it points to */
    enum gfs_err err;              /* if set, sent instead, with the next two */
    uint32_t retry_ms;
    char detail[RPC_DETAIL_MAX_BYTES];
    bool committed;        /* the commit proves leadership: no need to confirm it */
    bool is_early;         /* op_commit replies at once, and nobody replays the change */
    Gfs__Receipt *receipt; /* op_commit replies at once, with this; NULL: it waits */
    void *state;           /* what one type of request keeps while it waits, from op_alloc */
    void (*sending)(struct op *op); /* completes op->reply once the changes are durable */
    /* The chunk that it waits for: a lease, a round or a copy on write. */
    uint64_t inode;
    uint64_t handle;
    uint32_t index;
    void (*leased)(struct op *op, enum gfs_err err, const struct lease_grant *grant);
    void (*copied)(struct op *op, enum gfs_err err); /* after service_cow_begin */
    struct op *cow_next;
    /* A read in service->reads */
    struct read_needs needs;
    struct op *read_prev, *read_next;
    struct msg_arena arena;
    uint64_t first[SERVICE_OP_FIRST_BYTES / 8];
};

/* ---- service_op.c: how requests end ---- */
/* For an op that never waits. The caller replies, and releases op->arena. */
void op_init(struct op *op, const struct namespace *ns, struct rpc_request *take_request);
/* NULL: the request was answered BUSY. */
struct op *op_new(struct service *service, struct rpc_request *take_request);
/* Zeroed memory that lives as long as the op. NULL: out of memory; the reply becomes NO_MEMORY. */
void *op_alloc(struct op *op, size_t count, size_t bytes);
/* Sends op->reply or op->err once the changes that it can reveal are durable; frees the op. A read
 * waits for those it depends on (service_reads.h), any other request for all. */
void op_finish(struct op *op);
/* The same for a reply that reveals no change after this journal entry. */
void op_finish_after(struct op *op, uint64_t sequence);
/* Starts to track the journal's changes for op_finish. NO_MEMORY. */
enum gfs_err op_reads_init(struct service *service) GFS_MUST_CHECK;
/* Ends the waits of reads that a stalled journal would block. Called each tick. */
void op_reads_tick(struct service *service);
/* Answers waiting reads with STOPPING. Safe without op_reads_init. */
void op_reads_stop(struct service *service);
/* Frees the op without a reply, for a request that waits under limits of its own. */
struct rpc_request *op_give_up_request(struct op *take_op);
void op_fail(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail);
/* Gives the audit log the whole paths of a request that has relative ones or follows links. */
void op_name_paths(struct op *op, const struct request *request);
/* As op_fail, but leaves it to the caller to end the op. */
void op_set_failure(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail);
/* Call when a wait ends: charges the time waited to `spent`. */
void op_spent(struct op *op, enum rpc_spent spent);
/* Appends service->changes to the journal, then as op_finish. */
void op_commit(struct op *op);
/* Whether the changes overwrite a pending one that is not the session's. */
bool op_overwrites_foreign(struct service *service, const struct replay_session *session,
                           const struct changes *changes);
void op_answer_empty(struct op *op);
/* Sends an error without an op or a wait. The error must not depend on state not yet durable. */
void service_refuse(struct rpc_request *take_request, enum gfs_err err, const char *detail);
/* Sends an error that depends on the namespace, once that state is durable. */
void service_fail(struct service *service, struct rpc_request *take_request, enum gfs_err err,
                  const char *detail);
/* True: the journal is full, and the request was answered BUSY. */
bool service_is_full(struct service *service, struct rpc_request *take_request);
/* The active session that the request names; NULL: none. */
struct session *op_session(const struct op *op);
/* Fills in the attributes that the requester may see. Its session is told when they change. */
void op_set_attr(const struct op *op, const struct inode *inode, Gfs__Attr *ret_attr);
/* The same in the op's memory; NULL as from op_alloc. */
Gfs__Attr *op_make_attr(struct op *op, const struct inode *inode);
/* An ACL counts. */
bool op_has_xattrs(const struct namespace *ns, const struct inode *inode);
/* Sets op->reply to a new message with default values, and returns it; NULL as from op_alloc. */
void *op_make_reply(struct op *op, const ProtobufCMessageDescriptor *descriptor);
/* For timestamps that are shown. It may be wrong by any amount: measure ages by ns_uptime_ms. */
int64_t service_wall_ms(void);
ProtobufCBinaryData op_copy(struct op *op, const void *data, size_t len_bytes);
/* NULL as from op_alloc. */
char *op_copy_text(struct op *op, const char *text);
#define SERVICE_NO_SLOT UINT16_MAX
/* Counts up-to-date replicas on servers that are up, except the one on but_slot. */
uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot);
/* The state that clients are shown. */
Gfs__ReplicaState service_replica_state(const struct registry *registry,
                                        const struct chunk_location *location);

/* ---- service_clock.c ---- */
/* Call after service_events_init. */
enum gfs_err service_clock_init(struct service *service) GFS_MUST_CHECK;
/* Brings ns_uptime_ms up to date. Called before each request. */
void service_clock_advance(struct service *service);
/* Advances and saves the uptime, and reports steps of the wall clock. */
void service_clock_tick(struct service *service);

/* ---- service_events.c ---- */
/* Logs one line and stores it as an event: see include/gfs_events.tbl. */
void service_event(struct service *service, enum event_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
enum gfs_err service_events_init(struct service *service) GFS_MUST_CHECK;
/* Appends new events to the journal, and reports a journal that stalls. Called each tick. */
void service_events_save(struct service *service);

void service_events_fill(struct op *op, const struct event *event, Gfs__Event *ret_event);

/* ---- service_history.c ---- */
enum gfs_err service_history_init(struct service *service) GFS_MUST_CHECK;
void service_history_request(struct service *service); /* counts one request */
/* Adds the difference between a chunkserver's previous and current counters. */
void service_history_heard(struct service *service, const struct registry_load *before,
                           const struct registry_load *now);
void service_history_tick(struct service *service); /* each second */
void service_history_fill(struct op *op, Gfs__TopReply *reply);

/* ---- service_client.c ---- */
struct service_client {
    uint8_t id[GFS_UUID_BYTES];
    uint64_t requester; /* service_requester */
    char addr[64];
    uint64_t count; /* of its requests */
    uint64_t last_ms;
    uint64_t conn_number; /* of its newest connection */
};
enum gfs_err service_clients_init(struct service *service) GFS_MUST_CHECK;
/* A number for the role and name in the requester's certificate; 0: there is none. Clients choose
 * their own ids, so an id counts only together with this number. */
uint64_t service_requester(const struct rpc_request *request);
/* The same for the requester together with its caller, to whom an operation id belongs. */
uint64_t service_retrier(const struct rpc_request *request);
/* It is a retry whose first try may have been done and forgotten. */
bool service_retry_is_too_late(const struct service *service, const struct rpc_request *request,
                               ProtobufCBinaryData id);
/* opwindow_find and opwindow_record, for the op's retrier and type of request. */
bool op_find_done(const struct op *op, ProtobufCBinaryData id, struct opwindow_result *ret_result);
void op_record_done(const struct op *op, ProtobufCBinaryData id,
                    const struct opwindow_result *result);
/* False: the request is stale. Its client has given this connection up for a newer one, and may
 * already have the answer to a retry. */
bool service_client_heard(struct service *service, const struct rpc_request *request);
/* Makes all further requests of a dead client stale, if it had the successor's credential. */
void service_client_dismiss(struct service *service, const struct rpc_request *successor,
                            const uint8_t id[GFS_UUID_BYTES]);
/* Iterates over the clients; start with *inout_at = 0. NULL at the end. */
const struct service_client *service_client_next(const struct service *service, size_t *inout_at);

/* ---- service_tree.c ---- */
typedef void service_tree_done_fn(struct service *service, struct rpc_request *take_request,
                                  uint64_t top_id);
/* Checks permissions on the tree below `top` in slices, then refuses the request or calls done. */
void service_tree_authorize(struct service *service, struct rpc_request *take_request,
                            const struct inode *top, service_tree_done_fn *done);
/* Call when an inode is created or moved, or its permissions change. */
void service_tree_changed(struct service *service, struct inode *inode);

/* ---- service_work.c ---- */
void service_work_begin(struct service *service, struct service_work *work);
void service_work_end(struct service *service, struct service_work *work);
/* How many jobs with this slice function are under way; NULL: with any. */
size_t service_work_count(const struct service *service, void (*slice)(struct service_work *work));
enum gfs_err service_work_init(struct service *service) GFS_MUST_CHECK;
void service_work_stop(struct service *service);

/* ---- service_wait.c ---- */
/* The file may have grown. Call it after the change is in the journal: not before journal_append or
 * op_commit, or the answer could get ahead of the disk. */
void service_wait_wake(struct service *service, uint64_t inode);
/* Files may have been removed or replaced. */
void service_wait_check(struct service *service);
void service_wait_forget(struct service *service, const struct rpc_conn *conn);
enum gfs_err service_wait_init(struct service *service) GFS_MUST_CHECK;
/* Answers all waiters with STOPPING. */
void service_wait_stop(struct service *service);
void service_wait_free(struct service *service);

/* ---- service_records.c: what is kept of chunkservers ---- */
/* Loads the servers known from earlier runs. May return CORRUPT. */
enum gfs_err service_records_load(struct service *service) GFS_MUST_CHECK;
typedef enum gfs_err service_load_fn(struct service *service, const uint8_t *key, size_t key_bytes,
                                     const uint8_t *value, size_t value_bytes);
/* At the start: passes each stored record of one kind to `load`. */
enum gfs_err service_load_kind(struct service *service, uint8_t kind,
                               service_load_fn *load) GFS_MUST_CHECK;
/* Reserves room in service->changes for one put or delete below. */
enum gfs_err service_records_reserve(struct service *service) GFS_MUST_CHECK;
void service_records_put(struct service *service, struct registry_server *server);
void service_records_delete(struct service *service, const struct registry_server *server);
/* Appends the records of servers that have changed to the journal. */
void service_records_save(struct service *service);

/* ---- service_state.c ---- */
#define SERVICE_WHY_BYTES 200u
void service_fill_server(struct op *op, const struct registry_server *server,
                         Gfs__ServerInfo *info);
/* What blocks the counted copies, in op memory. NULL: nothing does, or memory is out. assumed_down:
 * by slot, or NULL. */
Gfs__BlockedCopies *service_blocked_copies(struct op *op, const struct shortage_count *count,
                                           const bool *assumed_down);
/* Warning lines about insecure daemons, expiring credentials and wrong clocks, in op memory. */
char *service_warnings(struct op *op);
#define SERVICE_BLOCKER_BYTES (SHORTAGE_TEXT_BYTES + 32U)
/* ret_blocker: why no file with the default goal can be written; "": it can. */
struct space service_space(const struct service *service, char ret_blocker[SERVICE_BLOCKER_BYTES]);
/* Adds the space and the status to the reply. */
void service_fill_status(struct op *op, Gfs__StatfsReply *reply);
/* Names of server states, the most severe first. */
#define SERVICE_STATES 7u
extern const char *const service_states[SERVICE_STATES];
/* The server's index in service_states; the most severe state if several apply. */
unsigned service_state_of(const struct registry_server *server);

/* ---- service_foreign.c ---- */
#define SERVICE_FOREIGN_TEXT_BYTES 512U
size_t service_foreign_count(const struct service *service);
/* What those servers mean, and what to do; "": there are none. */
void service_foreign_text(const struct service *service, char ret_text[SERVICE_FOREIGN_TEXT_BYTES]);
/* False: the master looks empty, and the request has been refused. */
bool service_foreign_admits(const struct service *service, const struct request *request);

/* ---- service_epoch.c ---- */
/* Writes the next epoch, above `least`, on another thread, then switches to it. */
void service_epoch_begin(struct service *service, uint32_t least);
/* Blocks until it is written. */
void service_epoch_join(struct service *service);
void service_epoch_free(struct service *service);

/* ---- service_policy_met.c ---- */
/* True if the servers that are up, or current usage, cannot meet the value; ret_text says why. */
bool service_policy_unmet(const struct service *service, const struct inode *dir,
                          enum policy_key key, uint64_t value, char *ret_text, size_t text_bytes);
bool service_label_unmet(const struct service *service, const char *word, uint64_t goal,
                         char *ret_text, size_t text_bytes);
/* Also true if the code is less safe than the other policies ask. `none` and `auto` are always met.
 */
bool service_code_unmet(const struct service *service, const struct safety_policy *policy,
                        char *ret_text, size_t text_bytes);
/* True if a policy set on this very directory cannot be met now; ret_text says why. */
bool service_policy_fault(const struct service *service, const struct inode *dir,
                          enum policy_key key, char *ret_text, size_t text_bytes);
/* The inode's path, in the op's memory. */
ProtobufCBinaryData service_policy_path(struct op *op, const struct inode *inode);
/* LABEL_ENCRYPTED for an encrypted chunk, else ns_label of its file. 0 if the file is not known, as
 * can happen to a chunk shared with a snapshot. */
uint64_t service_chunk_label(const struct namespace *ns, const struct chunk *chunk);
/* That label's name; "": none. */
const char *service_chunk_label_word(const struct namespace *ns, const struct chunk *chunk);
/* For a directory, these three are about its new files. */
struct safety_policy service_safety_policy(const struct service *service,
                                           const struct inode *inode);
struct safety_plan service_safety_plan(const struct service *service, const struct inode *inode);
/* The plan's `copies`. */
uint32_t service_copies(const struct service *service, const struct inode *inode);
/* Gives a chunk of the file at least that goal. The change is left in service->changes. */
void service_raise_goal(struct service *service, const struct inode *file, struct chunk *chunk);

#endif
