/*
 * service_op: a request in progress at the master, and what the core offers to modules. Floor 6.
 * Part of core.h.
 */
#ifndef MASTER_SERVICE_OP_H
#define MASTER_SERVICE_OP_H

#include "admin.pb-c.h"
#include "chunk.pb-c.h"
#include "control.pb-c.h"
#include "explain.pb-c.h"
#include "master.pb-c.h"
#include "module.h"
#include "repair.pb-c.h"
#include "request.h"
#include "rpc.pb-c.h"
#include "service.h"
#include "service_reads.h"

#define SERVICE_TICK_MS        100U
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

/* ---- service_get.c: struct service is private to the core ---- */
const struct service_parts *service_parts(const struct service *service) SERVICE_GETTER;
struct namespace *service_ns(const struct service *service) SERVICE_GETTER;

static inline struct journal *service_journal(const struct service *service)
{
    return service_parts(service)->journal;
}

static inline struct master_options *service_options(const struct service *service)
{
    return service_parts(service)->options;
}

static inline struct loop *service_loop(const struct service *service)
{
    return service_parts(service)->loop;
}

/* NULL: it is unknown or released. */
struct chunk *service_live_chunk(const struct service *service, uint64_t handle);
/* ns_chunk_owner by a handle, which may be unknown. */
const struct inode *service_chunk_owner(const struct service *service, uint64_t handle);

/* The changes of the current request or tick; empty in between. */
struct changes *service_changes(struct service *service) SERVICE_GETTER;
uint64_t *service_random(struct service *service) SERVICE_GETTER;
/* The request that is being executed; NULL: none. Its message may be gone. */
const struct request *service_current_request(const struct service *service);
struct service_load {
    uint32_t op_count;
    uint64_t request_us; /* when the latest request began, by clock_now_us */
    uint64_t tick_count;
};
struct service_load service_load(const struct service *service);
bool service_is_stopping(const struct service *service);
/* A chunkserver has proved that the metadata is outdated, so nothing may change it. */
bool service_is_outdated(const struct service *service);
/* For a module's `stop`: whether it may still journal what it has put off. */
bool service_may_flush(const struct service *service);
void service_set_outdated(struct service *service, bool is_outdated);
void service_set_epoch(struct service *service, uint32_t epoch);

/* ---- service_change.c ---- */
/* The ways of journal_append and its variants. */
enum service_saving { SAVE_NOW, SAVE_ASIDE, SAVE_LAZILY };
/* Every change of the metadata passes here. It leaves `changes` empty. wait may be NULL. */
void service_save_as(struct service *service, struct changes *changes, enum service_saving how,
                     struct journal_wait *wait);
/* The same for service_changes, now and without a wait. */
void service_save(struct service *service);
void service_save_if_changed(struct service *service);
/* Saves them if there are any, and releases held room. Even a failed change may have left what
 * snapshots have saved for it. */
void service_end_change(struct service *service);
/* Call before changing an inode, so that running snapshots copy its old state. May return BUSY. */
enum gfs_err service_before_change(struct service *service,
                                   const struct inode *inode) GFS_MUST_CHECK;
/* Call before a name is added, removed or replaced; may return BUSY. */
enum gfs_err service_before_name_change(struct service *service,
                                        const struct ns_resolved *at) GFS_MUST_CHECK;
/* The same for what else the change of an object key may move or prune. */
enum gfs_err service_before_key_change(struct service *service,
                                       const struct ns_resolved *at) GFS_MUST_CHECK;
/* Call after a name was added, with the path as it resolved before. */
void service_name_added(struct service *service, const struct ns_resolved *before);
/* For the hook of that name: the inodes that have got a name, and their number. */
size_t service_added_inodes(const struct service *service, const struct ns_resolved *before,
                            struct inode *ret_inodes[2]);
/* True while a snapshot, or other work that holds a tree, is under way. */
bool service_is_copying(const struct service *service);
/* True while a module works on this chunk, or is creating this handle. Its replicas must stay. */
bool service_uses_chunk(const struct service *service, uint64_t handle);
void service_chunk_event(struct service *service, struct chunk_event event);

struct lease_grant;

/* A request from its admission to its reply. It may wait: for the journal, or for a chunk. */
struct op {
    struct service *service; /* NULL on a follower */
    const struct namespace *ns;
    struct rpc_request *request;
    struct journal_wait wait;
    struct lease_waiter waiter;
    uint64_t since_us; /* when the current wait began */
    void *reply; /* of the request's type, at first empty; in the arena, as is all it points to */
    enum gfs_err err; /* if set, sent instead, with the next two */
    uint32_t retry_ms;
    char detail[RPC_DETAIL_MAX_BYTES];
    unsigned exemptions; /* of its request */
    bool is_applied;     /* its change is made, and it only completes that */
    bool committed;      /* the commit proves leadership: no need to confirm it */
    bool is_early;       /* op_commit replies at once */
    void *state;         /* what one type of request keeps while it waits, from op_alloc */
    void (*sending)(struct op *op); /* completes op->reply once the changes are durable */
    /* The chunk that it waits for: a lease, a round or a copy on write. */
    uint64_t inode;
    uint64_t handle;
    uint32_t index;
    void (*leased)(struct op *op, enum gfs_err err, const struct lease_grant *grant);
    void (*copied)(struct op *op, enum gfs_err err); /* after service_cow_begin */
    struct op *cow_next;
    /* A read that waits for the journal */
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
/* Frees the op without a reply, for a request that waits under limits of its own. */
struct rpc_request *op_give_up_request(struct op *take_op);
void op_set_detail(struct op *op, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* For a stage: sets the cause and yields `err`. A macro, so that static analysis sees the error. */
#define op_refuse(op, err, ...) (op_set_detail((op), __VA_ARGS__), (enum gfs_err)(err))
void op_fail(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail);
/* op_finish after a success, else op_fail. */
void op_conclude(struct op *op, enum gfs_err err, const char *detail);
/* Gives the audit log the whole paths of a request that has relative ones or follows links. */
void op_name_paths(struct op *op, const struct request *request);
/* The same for a request that has only an inode number, after request_find_file. */
void op_name_file(struct op *op, const struct request *request);
/* As op_fail, but leaves it to the caller to end the op. */
void op_set_failure(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail);
/* Call when a wait ends: charges the time waited to `spent`. */
void op_spent(struct op *op, enum rpc_spent spent);
/* Appends service_changes to the journal, then as op_finish. */
void op_commit(struct op *op);
/* The newest format of the release that a client or chunkserver runs; at least 2. */
uint32_t service_peer_format(const struct rpc_conn *conn);
/* Sends an error without an op or a wait. The error must not depend on state not yet durable. */
void service_refuse(struct rpc_request *take_request, enum gfs_err err, const char *detail);
/* Sends an error that depends on the namespace, once that state is durable. */
void service_fail(struct service *service, struct rpc_request *take_request, enum gfs_err err,
                  const char *detail);
/* True: the journal is full, and the request was answered BUSY. */
bool service_is_full(struct service *service, struct rpc_request *take_request);
/* Fills in the attributes that the requester may see. Its session is told when they change. */
void op_set_attr(const struct op *op, const struct inode *inode, Gfs__Attr *ret_attr);
/* The same in the op's memory; NULL as from op_alloc. */
Gfs__Attr *op_make_attr(struct op *op, const struct inode *inode);
/* An ACL counts. */
bool op_has_xattrs(const struct namespace *ns, const struct inode *inode);
/* A new message with default values; NULL as from op_alloc. */
void *op_make_message(struct op *op, const ProtobufCMessageDescriptor *descriptor);
/* An array of pointers to `count` new messages, for a repeated field; NULL as from op_alloc. */
void *op_make_list(struct op *op, const ProtobufCMessageDescriptor *descriptor, size_t count);
/* Sets op->reply, as op_init does for an op with a request; NULL as from op_alloc. */
void op_make_reply(struct op *op, enum gfs_msg type);
/* For timestamps that are shown. It may be wrong by any amount: measure ages by ns_uptime_ms. */
int64_t service_wall_ms(void);
/* While this machine's clock is behind most others, service_wall_ms follows them, or new files
 * would look old to lifecycle rules. This one never does. */
int64_t service_own_wall_ms(void);
/* offset_ms: their time minus loop_now_ms; 0: unknown. */
void service_agree_on_time(int64_t offset_ms);
ProtobufCBinaryData op_copy(struct op *op, const void *data, size_t len_bytes);
/* NULL as from op_alloc. */
char *op_copy_text(struct op *op, const char *text);
/* The inode's path as ns_path gives it, in the op's memory; empty if it is too long. */
ProtobufCBinaryData op_copy_path(struct op *op, const struct inode *inode);

/* ---- service_events.c ---- */
/* Logs one line and stores it as an event: see include/gfs_events.tbl. */
void service_event(struct service *service, enum event_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
struct events *service_events(const struct service *service);
/* Appends new events to the journal, and reports a journal that stalls. Called each tick. */
void service_events_save(struct service *service);

void service_events_fill(struct op *op, const struct event *event, Gfs__Event *ret_event);

/* ---- service_client.c ---- */
struct service_client {
    uint8_t id[GFS_UUID_BYTES];
    uint64_t requester; /* service_requester */
    char addr[64];
    uint64_t count; /* of its requests */
    uint64_t last_ms;
    uint64_t conn_number; /* of its newest connection */
};
/* A number for the role and name in the requester's certificate; 0: there is none. Clients choose
 * their own ids, so an id counts only together with this number. */
uint64_t service_requester(const struct rpc_request *request);
/* The same for the requester together with its caller, to whom an operation id belongs. */
uint64_t service_retrier(const struct rpc_request *request);
/* opwindow_find and opwindow_record, for the op's retrier and type of request. */
bool op_find_done(const struct op *op, ProtobufCBinaryData id, struct opwindow_result *ret_result);
void op_record_done(const struct op *op, ProtobufCBinaryData id,
                    const struct opwindow_result *result);
/* Makes all further requests of a dead client stale, if it had the successor's credential. */
void service_client_dismiss(struct service *service, const struct rpc_request *successor,
                            const uint8_t id[GFS_UUID_BYTES]);
/* Iterates over the clients; start with *inout_at = 0. NULL at the end. */
const struct service_client *service_client_next(const struct service *service, size_t *inout_at);

/* ---- service_tree.c ---- */
/* Call when an inode is created or moved, or its permissions change. */
void service_tree_changed(struct service *service, struct inode *inode);
/* Whether the permissions of a tree with this inode are being checked. */
bool service_tree_check_covers(const struct service *service, const struct inode *inode);

/* ---- service_work.c ---- */
void service_work_begin(struct service *service, struct service_work *work);
void service_work_end(struct service *service, struct service_work *work);
/* How many jobs with this slice function are under way; NULL: with any. */
size_t service_work_count(const struct service *service, void (*slice)(struct service_work *work));

#endif
