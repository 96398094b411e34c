/*
 * service_op: one request on its way through the master, and the service's insides. Floor 6.
 * Private to service*.c.
 */
#ifndef MASTER_SERVICE_OP_H
#define MASTER_SERVICE_OP_H

#include "admin.pb-c.h"
#include "chunk.pb-c.h"
#include "control.pb-c.h"
#include "explain.pb-c.h"
#include "master.pb-c.h"
#include "master/backup/backup.h"
#include "rpc.pb-c.h"
#include "service.h"

#define SERVICE_RETRY_MS       100u
#define SERVICE_NO_SERVERS     "too few with free space are connected"
#define SERVICE_CHUNKS_MAX     256u /* in one reply, so that it fits a message */
#define SERVICE_OP_FIRST_BYTES 512u
#define SERVICE_COMES_BACK_MS  60000u /* a server that is down for longer is not waited for */
#define SERVICE_STRANGERS_MS   10000u /* where no server was known at start */

#define SERVICE_MAINTENANCE_MAX_MS (365ull * 86400 * 1000)

struct service_sweep;
struct service_tell;
struct service_cow;
struct service_snapshot;
struct service_last;
struct service_recount;
struct service_set_options;
struct service_settle;
struct service_top;
struct service_history;
struct service_clients;
struct service_waits;
struct heat;
struct service_repair;
struct service_tree;

/* Work in slices (service_work.c). slice and stop end it with service_work_end when it is over. */
struct service_work {
    void (*slice)(struct service_work *work); /* a few milliseconds; the journal is not full */
    void (*stop)(struct service_work *work);  /* the master stops: ends it at once */
    struct service_work *prev, *next;
};

/* All fields: the metadata loop. */
struct service {
    struct service_parts parts;
    struct registry registry;
    struct lease_table *leases;
    struct collect *collect;
    struct service_sweep *sweeps; /* full reports being compared */
    struct loop_task sweep_task;
    bool sweep_posted;
    struct service_work *works; /* by turns */
    struct loop_task work_task;
    bool work_posted;
    struct loop_timer work_timer;
    struct service_work cut; /* of long files that were truncated; in the list while `cuts` */
    bool cuts;
    uint32_t goal_count;        /* SETATTR of goals under way */
    uint32_t purge_count;       /* PURGE under way */
    struct service_tree *trees; /* being looked at */
    struct pressure pressure;
    struct service_trimmed {
        uint64_t records, entries, files, bytes; /* of the trash, that no event has told of yet */
        uint64_t tell_ms;                        /* not before */
    } trimmed;
    struct changes changes; /* of the request at hand; empty between requests */
    struct events *events;
    struct changes event_changes; /* empty between turns: events come in the middle of requests */
    struct service_set_options *set_options;
    struct service_top *top; /* counters */
    struct service_history *history;
    struct service_clients *clients;
    uint64_t random_state;
    uint64_t request_us; /* when the handler at hand began */
    uint64_t started_ms;
    int64_t started_wall_ms;
    uint32_t first_epoch; /* of versions: those of earlier ones are of a master before */
    uint32_t op_count;
    uint32_t term_told; /* that servers have obeyed masters of this later one */
    bool stopping;
    struct service_epoch *epoch_under_way;
    struct service_cow *cows;           /* copies on write under way, by file and index */
    struct service_cow *copies;         /* of them, by the handle of the chunk being made */
    struct service_snapshot *snapshots; /* under way */
    struct service_waits *waits;
    struct backup_giver backups;
    uint32_t drain_at; /* the count of what drains have left */
    bool drain_counting;
    bool saw_impossible;       /* a chunkserver reported what cannot be: REPORT_IMPOSSIBLE */
    struct service_last *last; /* the one walk of service_last.c */
    struct service_tell *tell;
    struct service_recount *recount; /* NULL: never asked for */
    struct service_settle *settles;  /* chunks to be reconciled */
    uint32_t settle_count;
    struct service_removed *removed;
    struct service_repair *repair;
    struct op *leaving; /* see service_leaving_add */
    struct heat *heat;
    bool heat_unsaved;       /* what is hot has changed since it was written */
    uint64_t server_changes; /* servers that came or went */
    uint64_t came_back_ms;   /* when a server registered last */
    uint32_t known_at_start; /* servers, from their records */
    /* It may have what nobody acknowledged, without this master knowing of it. */
    bool unheard[REGISTRY_SERVERS_MAX];
    struct loop_timer tick;
    uint64_t tick_count;
    struct journal_wait tick_wait;
    bool tick_waiting;
    uint64_t tick_released[CHUNK_QUEUES]; /* so many chunks, before tick_wait began */
    /* Counted by a walk in slices: what STATFS tells. */
    uint32_t count_at;
    uint64_t counting_under, counting_lost;
    uint64_t under_replicated, lost;
    uint64_t told_under, told_lost; /* by events */
    uint64_t counting_replicas[CHUNK_LOCATION_STATES], replicas[CHUNK_LOCATION_STATES];
};

/* A request that waits: for the journal, or for a lease. */
struct op {
    struct service *service;
    struct rpc_request *request;
    struct journal_wait wait;
    struct lease_waiter waiter;
    uint64_t since_us;             /* when it began to wait for what it waits for */
    const ProtobufCMessage *reply; /* in arena, what it points at too */
    enum gfs_err err;              /* else this, with... */
    uint32_t retry_ms;
    char detail[256];
    /* LEASE, CREATE with a first chunk, TRUNCATE */
    uint64_t inode;
    uint64_t handle;
    uint32_t index;
    uint32_t tries;
    bool tells_moving;     /* of chunks in the middle of a round */
    uint32_t cut_bytes;    /* TRUNCATE: of the last chunk, what is before the cut; 0: not known, */
    uint32_t cuts;         /* ...nor when these are not the chunk's any more */
    bool committed;        /* by this master as the leader: nobody needs to confirm that */
    uint8_t exclude_count; /* servers that failed the caller */
    uint16_t exclude[GFS_GOAL_MAX];
    /* DRAIN, MAINTENANCE, FORGET */
    uint16_t server;
    uint64_t for_ms;
    uint64_t wait_until_ms;
    struct op *leaving_next;
    void (*leased)(struct op *op, enum gfs_err err, const struct lease_grant *grant);
    void (*copied)(struct op *op, enum gfs_err err); /* after service_cow_begin */
    struct op *cow_next;
    struct msg_arena arena;
    uint64_t first[SERVICE_OP_FIRST_BYTES / 8];
};

typedef void service_handler_fn(struct service *service, struct rpc_request *take_request);

/* ---- service_op.c: how requests end ---- */
/* NULL: answered BUSY. */
struct op *op_new(struct service *service, struct rpc_request *take_request);
/* Zeroed memory that lives as long as the op; NULL: none, and the reply becomes NO_MEMORY. */
void *op_alloc(struct op *op, size_t count, size_t bytes);
/* Answers op->reply, or op->err, once all is durable that answers tell of; frees the op. */
void op_finish(struct op *op);
/* Likewise, and what was appended aside, too: the answer tells of it. */
void op_finish_whole(struct op *op);
void op_fail(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail);
/* As op_fail, of an operation that had done a part: what is in service->changes. */
void op_fail_in_part(struct op *op, enum gfs_err err, const char *detail);
/* What it waited for has come: the time since then was spent on that. */
void op_spent(struct op *op, enum rpc_spent spent);
/* Appends service->changes to the journal, then as op_finish. */
void op_commit(struct op *op);
void op_answer_empty(struct op *op);
/* For requests that need no op: an error that depends on no state that is not durable. */
void service_refuse(struct rpc_request *take_request, enum gfs_err err, const char *detail);
/* True: the journal is full, and the request was answered BUSY. */
bool service_is_full(struct service *service, struct rpc_request *take_request);
void op_set_attr(struct op *op, const struct inode *inode, Gfs__Attr *ret_attr);
/* As much as who asks may know. */
void service_fill_attr(const struct namespace *ns, const struct rpc_request *request,
                       const struct inode *inode, Gfs__Attr *ret_attr);
int64_t service_wall_ms(void);
/* Wall time as of the start, and on from there without steps: for how long a file is silent. */
int64_t service_steady_ms(const struct service *service);
ProtobufCBinaryData op_copy(struct op *op, const void *data, size_t len_bytes);

/* ---- service_events.c ---- */
/* One line in the log, and an event that is kept: see master/events/events.tbl. */
void service_event(struct service *service, enum event_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
enum gfs_err service_events_init(struct service *service) GFS_MUST_CHECK;
/* Hands the journal what is new. At each tick. */
void service_events_save(struct service *service);

void service_events_fill(struct op *op, const struct event *event, Gfs__Event *ret_event);

/* ---- service_history.c ---- */
enum gfs_err service_history_init(struct service *service) GFS_MUST_CHECK;
void service_history_free(struct service *service);
void service_history_request(struct service *service); /* one was answered */
/* What a chunkserver told last, and now. */
void service_history_heard(struct service *service, const struct registry_load *before,
                           const struct registry_load *now);
void service_history_tick(struct service *service); /* each second */
void service_history_fill(struct op *op, Gfs__TopReply *reply);

/* ---- service_top.c ---- */
enum gfs_err service_top_init(struct service *service) GFS_MUST_CHECK;
void service_top_free(struct service *service);
/* After a request's handler, which began then (clock_now_us). */
void service_top_end(struct service *service, uint32_t type, uint64_t began_us);

/* ---- service_client.c ---- */
struct service_client {
    uint8_t id[GFS_UUID_BYTES];
    char addr[64];
    uint64_t count; /* of its requests */
    uint64_t last_ms;
    uint64_t conn_number; /* of its newest connection */
};
enum gfs_err service_clients_init(struct service *service) GFS_MUST_CHECK;
void service_clients_free(struct service *service);
/* False: the request came late. Its client has another connection, so it has given this one up, and
 * may have been told already what became of a later try. */
bool service_client_heard(struct service *service, const struct rpc_request *request);
/* One after the other, from *inout_at 0 on; NULL: that is all. */
const struct service_client *service_client_next(const struct service *service, size_t *inout_at);

/* ---- service_options.c ---- */
/* Takes over what was set in an earlier run. */
enum gfs_err service_options_init(struct service *service) GFS_MUST_CHECK;
void service_options_free(struct service *service);

/* ---- service_lease.c: effects, and fresh chunks ---- */
void service_run_effects(struct service *service);
/* Fills what a lease machine must know of the chunk; `exclude` servers are left out. */
void service_lease_chunk(const struct service *service, const struct chunk *chunk,
                         const uint16_t *exclude, size_t exclude_count,
                         struct lease_chunk *ret_chunk);
/* Leases go elsewhere, where they can. */
bool service_lease_shuns(const struct registry_server *server);
/* Makes a chunk in the hole, appends nothing yet: service->changes has it. NULL op waiter: none.
 * The caller calls service_fresh_begin after the journal has the changes. */
struct fresh;
enum gfs_err service_fresh_prepare(struct service *service, struct inode *inode, uint32_t index,
                                   const uint16_t *exclude, size_t exclude_count,
                                   struct fresh **ret_fresh) GFS_MUST_CHECK;
void service_fresh_begin(struct service *service, struct fresh *take_fresh, struct op *op);
Gfs__Lease *op_make_lease(struct op *op, const struct lease_grant *grant);
/* The end of a lease that its holder does not use. */
uint32_t service_margin_ms(const struct service *service);
/* Chunkservers may still be about to report what they hold. */
bool service_is_starting(const struct service *service);
/* Some server has not told this master yet what it holds: any chunk's replica may be there. */
bool service_awaits_reports(const struct service *service);
/* A new version made now would leave behind replicas that are about to be reported. */
bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk,
                             uint32_t goal);
void service_forget_link(struct service *service, struct rpc_conn *conn);

/* ---- service_report.c ---- */
void service_sweep_drop(struct service *service, uint16_t slot);
void service_apply_report(struct service *service, uint16_t slot, const Gfs__ChunkState *state);
/* A replica that is of no use at the chunk's version, nor at an older one. */
void service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot);

/* ---- service_cut.c ---- */
/* Goes on giving back what truncations cut off, if there is any. */
void service_cut(struct service *service);

/* ---- service_recount.c ---- */
/* A count that nobody drives on is let go. */
void service_recount_tick(struct service *service);
void service_recount_free(struct service *service);

/* ---- service_access.c ---- */
#define SERVICE_NOT_IN_TRASH "nothing in the trash had this path"
#define SERVICE_ACCESS_BYTES 512u /* of the detail of a denial */
struct ns_user service_user(const struct rpc_request *request);
#define SERVICE_SNAPSHOT_STAYS                                                                 \
    "a snapshot keeps owners and modes, so you could not remove this one: copy it, or ask an " \
    "administrator"
/* "may not read /a". */
void service_denial_text(const struct ns_denial *denial, ProtobufCBinaryData path,
                         char ret_text[SERVICE_ACCESS_BYTES]);
/* Adds why to a denial, if he who asks is nobody by the option root_squash. */
void service_explain_squashed(const struct rpc_request *request,
                              char inout_text[SERVICE_ACCESS_BYTES]);
/* False: who asks may not, and has been told. */
bool service_may(struct namespace *ns, struct rpc_request *take_request);

/* ---- service_tree.c ---- */
/* True: the request is for a whole tree, that is looked at first; then it is handled or refused. */
bool service_looks_at_tree(struct service *service, struct rpc_request *take_request,
                           service_handler_fn *handler);
/* It came to its place, or its rights changed. */
void service_tree_changed(struct service *service, struct inode *inode);

/* ---- service_work.c ---- */
void service_work_begin(struct service *service, struct service_work *work);
void service_work_end(struct service *service, struct service_work *work);
enum gfs_err service_work_init(struct service *service) GFS_MUST_CHECK;
void service_work_stop(struct service *service);

/* ---- service_cow.c ---- */
/*
 * Gives the file op->inode a chunk of its own at op->index, in the place of the shared one there
 * (references > 1). Ends with op->copied, perhaps before it returns: the file may have changed
 * meanwhile, so on GFS_OK look at everything again (the snapshot hold too); on an error nothing has
 * changed, and op->detail says more: end with op_fail(op, err, 0, op->detail).
 */
void service_cow_begin(struct op *op, const struct chunk *chunk);
/* Unknown so far, and no orphan: chunkservers are making it. */
bool service_cow_makes(const struct service *service, uint64_t handle);
void service_cow_stop(struct service *service);
void service_cow_free(struct service *service);

/* ---- service_snapshot.c ---- */
/* A snapshot of a tree with this file is being made: no lease, no fresh chunk, no truncation now:
 * answer BUSY. */
bool service_snapshot_holds(const struct service *service, const struct inode *inode);
/* Before the file or directory itself changes: what is being copied gets it as it was. BUSY. */
enum gfs_err service_snapshot_touch(struct service *service,
                                    const struct inode *inode) GFS_MUST_CHECK;
/* Before a name appears, vanishes or is replaced. When something appeared there, it is told by
 * service_snapshot_entered, with these bytes of the path. BUSY. */
enum gfs_err service_snapshot_touch_name(struct service *service, ProtobufCBinaryData path,
                                         size_t *ret_new_bytes) GFS_MUST_CHECK;
void service_snapshot_entered(struct service *service, ProtobufCBinaryData path, size_t new_bytes);
/* Something in this tree is being copied. */
bool service_snapshot_overlaps(const struct service *service, uint64_t top_id);
/* A round is wanted for the chunk. */
void service_snapshot_doubts(struct service *service, uint64_t handle);
/* It went away, or is here anew. Its leases may be out still, and what was written under those that
 * it took part in may be on some replicas only: those chunks are in doubt. Before
 * lease_server_down. */
void service_snapshot_server_down(struct service *service, const struct registry_server *server);
/* Some server may have replicas that this master has not heard of, or not all of it. */
bool service_is_somebody_unheard(const struct service *service);
void service_snapshot_stop(struct service *service);

/* ---- service_wait.c ---- */
/* The file may have grown. Call it after the change is in the journal: not before journal_append or
 * op_commit, or the answer could get ahead of the disk. */
void service_wait_wake(struct service *service, uint64_t inode);
/* Files may have been removed or replaced. */
void service_wait_check(struct service *service);
void service_wait_forget(struct service *service, const struct rpc_conn *conn);
enum gfs_err service_wait_init(struct service *service) GFS_MUST_CHECK;
/* All that wait are answered STOPPING. */
void service_wait_stop(struct service *service);
void service_wait_free(struct service *service);

/* ---- service_removed.c ---- */
/* Ends leases of what has gone to the trash, or has other rights now. */
void service_removed_tick(struct service *service);
/* A lease of a removed file may have come out since the last look. */
void service_removed_look_again(struct service *service);
/* Of this inode, and of all below it. Not while service_rights_full: BUSY. */
bool service_rights_full(const struct service *service);
void service_rights_changed(struct service *service, const struct inode *inode);
/* May the lease be extended: is the chunk's file where it was? */
bool service_removed_extends(const struct service *service, uint64_t handle);
enum gfs_err service_removed_init(struct service *service) GFS_MUST_CHECK;
void service_removed_free(struct service *service);

/* ---- service_settle.c ---- */
/* A replica does not know how its last mutations ended, or is corrupt: a round will reconcile. */
void service_settle_want(struct service *service, uint64_t handle);
bool service_settle_is_wanted(const struct service *service, uint64_t handle);
/* Wanted, and not for so long that something must be in its way. */
bool service_settle_is_likely(const struct service *service, uint64_t handle);
void service_settle_tick(struct service *service);
void service_settle_free(struct service *service);

/* ---- service_heat.c ---- */
enum gfs_err service_heat_init(struct service *service) GFS_MUST_CHECK;
void service_heat_free(struct service *service);
void service_heat_told(struct service *service, uint16_t slot, const Gfs__HeartbeatRequest *msg);
/* Each second. */
void service_heat_tick(struct service *service);

/* ---- service_repair.c ---- */
enum gfs_err service_repair_init(struct service *service) GFS_MUST_CHECK;
struct repair *service_repair_core(const struct service *service);
struct repair_view;
/* How repair sees the cluster now. */
void service_repair_view(const struct service *service, struct repair_view *ret_view);
/* A client waits for the chunk. */
void service_repair_hurry(struct service *service, uint64_t handle);
void service_repair_stop(struct service *service);
void service_repair_free(struct service *service);

/* ---- service_servers.c ---- */
/* What is wrong with the request; NULL: nothing. */
const char *service_register_fault(const struct master_options *options,
                                   const struct rpc_request *request,
                                   const Gfs__RegisterRequest *msg);
/* Of a REGISTER without a fault; it points into the request. */
struct registry_claim service_register_claim(const struct rpc_request *request);
/* Servers silent for too long are down; late ones get no new chunks. */
void service_drop_silent(struct service *service);

/* ---- service_backup.c ---- */
void service_backup_init(struct service *service);

/* ---- service_records.c: what is kept of chunkservers ---- */
/* Takes over the servers of earlier runs. CORRUPT. */
enum gfs_err service_records_load(struct service *service) GFS_MUST_CHECK;
/* Room in service->changes for one of the two below. */
enum gfs_err service_records_reserve(struct service *service) GFS_MUST_CHECK;
void service_records_put(struct service *service, struct registry_server *server);
void service_records_delete(struct service *service, const struct registry_server *server);
/* Hands the journal the records that are not as the servers are now. */
void service_records_save(struct service *service);

/* ---- service_last.c ---- */
/* The server's replica is still there when the other one is not. */
typedef bool service_last_keeps_fn(const struct registry_server *server);
typedef void service_last_done_fn(struct op *take_op);
/* Calls done when every chunk with a good replica in slot has another that is kept; else the op is
 * answered UNSAFE, with the chunks. */
void service_last_begin(struct op *take_op, uint16_t slot, service_last_keeps_fn *keeps,
                        service_last_done_fn *done);

/* ---- service_state.c ---- */
#define SERVICE_WHY_BYTES 200u
void service_fill_server(struct op *op, const struct registry_server *server,
                         Gfs__ServerInfo *info);
/* Of daemons that are open to all, or whose credential ends soon: lines, in the op's memory. */
char *service_warnings(struct op *op);
/* One word each, the gravest first. */
#define SERVICE_STATES 7u
extern const char *const service_states[SERVICE_STATES];
/* Which of them it is in: the gravest when several are right. */
unsigned service_state_of(const struct registry_server *server);

/* ---- service_drain.c ---- */
/* A part of the count of what drains have left, and of the leases that are to go elsewhere. */
void service_drain_tick(struct service *service);

/* ---- service_drain.c ---- */
/* As op_commit, once op->server is the primary of nothing that another could be, and no round has
 * it as a member: it can go without being missed in the middle of one. After a while in any case.
 */
void service_leaving_add(struct op *take_op);
void service_leaving_stop(struct service *service);

/* ---- service_duty.c ---- */
void service_duty_tick(struct service *service);

/* ---- service_tell.c ---- */
/* After the registry is there. Does nothing without an inbox. */
enum gfs_err service_tell_init(struct service *service) GFS_MUST_CHECK;
void service_tell_stop(struct service *service);
void service_tell_join(struct service *service);
void service_tell_free(struct service *service);
/* All that is durable has been told, and chunkservers know that it is all. */
bool service_tell_is_done(const struct service *service);
/* It has registered: what it keeps is looked at. */
void service_tell_server_up(struct service *service, uint16_t slot);

/* ---- service_maintain.c ---- */
enum gfs_err service_maintain_init(struct service *service) GFS_MUST_CHECK;

/* ---- service_count.c: chunks below their goal, and lost ones ---- */
#define SERVICE_NO_SLOT UINT16_MAX
/* Up to date, on servers that are up; the one in that slot is left out. */
uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot);
/* On each tick: a part of a round. */
void service_count_slice(struct service *service);
/* A whole round at once, unless there are too many chunks. */
void service_count_replicas(struct service *service);

/* ---- service_epoch.c ---- */
/* Has the next epoch written, off the loop, and then used. */
void service_epoch_begin(struct service *service);
/* Blocks until it is written. */
void service_epoch_join(struct service *service);
void service_epoch_free(struct service *service);

/* ---- service_trash.c ---- */
struct service_bin {
    struct ns_bin bin;
    char by[128];
};
/* What is to become of what loses this name by this request. */
const struct ns_bin *service_bin(const struct service *service, const struct rpc_request *request,
                                 ProtobufCBinaryData path, struct service_bin *store);
/* Of the name alone, when what has it is moved. */
const struct ns_bin *service_bin_moved(const struct service *service,
                                       const struct rpc_request *request, ProtobufCBinaryData path,
                                       struct service_bin *store);
/* op->reply: the attributes; none without memory. */
void op_make_lookup(struct op *op, const struct inode *inode);
/* NULL: no memory. */
Gfs__ReaddirReply *op_make_listing(struct op *op, const struct ns_entry *entries, size_t count,
                                   bool more);
/* service_at.c: LOOKUP and READDIR with a time. */
service_handler_fn service_lookup_at, service_readdir_at;
/* Gives back what has been in the trash for long enough. */
void service_trash_tick(struct service *service);
service_handler_fn service_undelete, service_trash, service_purge;

/* ---- handlers, by file ---- */
service_handler_fn service_repair_show; /* service_repair_status.c */
service_handler_fn service_lookup, service_readdir, service_mkdir, service_remove,
    service_rename;                 /* service_names.c */
service_handler_fn service_setattr; /* service_attr.c */
service_handler_fn service_create, service_publish, service_abandon, service_commit,
    service_truncate;                                                 /* service_files.c */
service_handler_fn service_chunks, service_lease, service_report_bad; /* service_chunks.c */
service_handler_fn service_snapshot;                                  /* service_snapshot.c */
service_handler_fn service_wait;                                      /* service_wait.c */
service_handler_fn service_register, service_heartbeat, service_statfs,
    service_servers; /* service_servers.c */
service_handler_fn service_drain, service_undrain, service_maintenance, service_end_maintenance,
    service_forget;                                                        /* service_duty.c */
service_handler_fn service_chunk_report;                                   /* service_report.c */
service_handler_fn service_backup, service_orphans;                        /* service_backup.c */
service_handler_fn service_rebuild;                                        /* service_tell.c */
service_handler_fn service_appended;                                       /* service_append.c */
service_handler_fn service_policy_get, service_policy_set;                 /* service_policy.c */
service_handler_fn service_masters, service_masters_change;                /* service_masters.c */
service_handler_fn service_whoami, service_access;                         /* service_whoami.c */
service_handler_fn service_events;                                         /* service_events.c */
service_handler_fn service_set_option, service_options;                    /* service_options.c */
service_handler_fn service_fsck, service_why, service_whatif, service_top; /* of their names */

/* ---- service_policy_met.c ---- */
/* Can the value not be met by the chunkservers that are up, or by what is there? In words. */
bool service_policy_unmet(const struct service *service, const struct inode *dir,
                          enum policy_key key, uint64_t value, char *ret_text, size_t text_bytes);
bool service_label_unmet(const struct service *service, const char *word, uint64_t goal,
                         char *ret_text, size_t text_bytes);
/* Does the directory itself say what cannot be met now? In words. */
bool service_policy_fault(const struct service *service, const struct inode *dir,
                          enum policy_key key, char *ret_text, size_t text_bytes);
/* Its path, in the op's memory. */
ProtobufCBinaryData service_policy_path(struct op *op, const struct inode *inode);
/* ns_label of the file that has it. Of a chunk that more than one file holds nobody knows whose
 * says it: 0. */
uint64_t service_chunk_label(const struct namespace *ns, const struct chunk *chunk);
/* Its word; "": none. */
const char *service_chunk_label_word(const struct namespace *ns, const struct chunk *chunk);
/* On how many racks are good replicas of the chunk? */
uint32_t service_chunk_racks(const struct service *service, const struct chunk *chunk);
/* service_policy_count.c: answers op->reply, a Gfs__PolicyGetReply, when all below is counted. */
void service_policy_count(struct op *op, uint64_t inode);

#endif
