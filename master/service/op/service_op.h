/*
 * service_op: one request on its way through the master, and the service's insides. Floor 6.
 * Part of op.h.
 */
#ifndef MASTER_SERVICE_OP_H
#define MASTER_SERVICE_OP_H

#include "admin.pb-c.h"
#include "chunk.pb-c.h"
#include "control.pb-c.h"
#include "explain.pb-c.h"
#include "master.pb-c.h"
#include "master/backup/backup.h"
#include "master/service/service.h"
#include "rpc.pb-c.h"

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
    struct service_recount *recount;    /* NULL: never asked for */
    struct service_settle *settles;     /* chunks to be reconciled */
    struct service_settle *settle_next; /* where the next tick continues; NULL: at the first */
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
/* op->reply: the attributes; none without memory. */
void op_make_lookup(struct op *op, const struct inode *inode);
/* NULL: no memory. */
Gfs__ReaddirReply *op_make_listing(struct op *op, const struct ns_entry *entries, size_t count,
                                   bool more);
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

/* ---- service_records.c: what is kept of chunkservers ---- */
/* Takes over the servers of earlier runs. CORRUPT. */
enum gfs_err service_records_load(struct service *service) GFS_MUST_CHECK;
/* Room in service->changes for one of the two below. */
enum gfs_err service_records_reserve(struct service *service) GFS_MUST_CHECK;
void service_records_put(struct service *service, struct registry_server *server);
void service_records_delete(struct service *service, const struct registry_server *server);
/* Hands the journal the records that are not as the servers are now. */
void service_records_save(struct service *service);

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

/* ---- service_epoch.c ---- */
/* Has the next epoch written, off the loop, and then used. */
void service_epoch_begin(struct service *service);
/* Blocks until it is written. */
void service_epoch_join(struct service *service);
void service_epoch_free(struct service *service);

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

/* ---- handlers, by file ---- */
/* service_events.c */
service_handler_fn service_events;
/* service_wait.c */
service_handler_fn service_wait;

#endif
