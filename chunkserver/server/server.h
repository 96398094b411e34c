/*
 * server: what the rooms of a chunkserver share: the struct with everything, answers, the threads'
 * loops. Door of chunkserver/server. Floor 6.
 *
 * Each room exports one `struct cs_part`: the requests it serves and what it does at start, at each
 * tick and at the end. Only chunkserver.c knows the parts; this header knows none of them.
 */
#ifndef CHUNKSERVER_SERVER_H
#define CHUNKSERVER_SERVER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/masters/masters.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"
#include "cs_options.h"
#include "cs_store.h"
#include "debug_delay.h"
#include "delta.h"
#include "disk_watch.h"
#include "heat.h"
#include "peers.h"
#include "rights.h"
#include "storepool.h"
#include "streams.h"
#include "throttle.h"
#include "vitals.h"

struct append_lease;
struct cs_build;
struct cs_clone;
struct cs_compare;
struct cs_facts;
struct cs_scrub;
struct mutation_core;
struct mutation_have;
struct pushbuf;
struct read_job;
struct store;
struct write_op;

#define CS_HEARTBEAT_CHANGES_MAX 4096u
#define CS_HEARTBEAT_EXTENDS_MAX 8192u
#define CS_HEARTBEAT_STUCK_MAX   1024u
#define CS_REPORT_CHUNKS_MAX     10000u
#define CS_HEARTBEAT_HOT_MAX     16u
#define CS_DELTA_MAX             262144u
#define CS_SHADOW_DELTA_MAX      65536u
#define CS_SESSIONS_MAX          262144u
#define CS_RETRY_HINT_MS         50u

struct chunkserver;

/* One loop of ours and the calls that leave from it. */
struct cs_net {
    struct chunkserver *cs;
    struct loop *loop;
    struct rpc_client *client;
};

/* How far the chunk report to one master is. */
struct cs_report_cursor {
    uint64_t from;       /* the next part's first handle */
    uint64_t last;       /* of the part under way */
    uint64_t next_ms;    /* when the next part is due */
    uint32_t chunks_max; /* in a part */
    bool is_full;        /* the first pass, which the master waits for; else the rolling report */
};

/* Our registration with the master. Control thread only, except for the first field. */
struct cs_master {
    atomic_bool registered; /* any thread may look */
    atomic_bool may_stop;   /* likewise: by HeartbeatReply.is_fragile */
    bool calling;           /* a REGISTER or HEARTBEAT is under way */
    bool reporting;
    bool stamping;
    bool outdated;       /* the master serves only reads: its term and marks are not taken */
    uint32_t generation; /* of the registration: late answers of an older one are ignored */
    uint32_t failures;   /* since the last good answer */
    uint32_t refusals;   /* of REGISTERs, by leaders of refused_term */
    uint32_t refused_term;
    uint64_t refused_until_ms; /* no REGISTER in that term before this time */
    uint32_t heartbeat_ms;
    uint32_t lease_ms;
    uint64_t device; /* of the data directory; 0: not known */
    uint64_t beat_sent_ms;
    uint64_t used_since_ms;
    struct cs_report_cursor report;
    struct loop_timer report_timer;
    bool was_read_only, was_failed;
    uint64_t lost_pages_told;
    uint64_t late_databases_told;
    struct loop_timer timer;
};

struct chunkserver;
struct cs_mark;
struct Gfs__HistoryMark;

/* The masters given, and which of them leads. Control thread only. cs_masters.c. */
struct cs_masters {
    void (*leads)(struct chunkserver *cs, const char *addr); /* called for a new leader */
    struct masters list;
    bool pinged[MASTERS_MAX];
    bool told[MASTERS_MAX]; /* logged as belonging to another cluster */
    bool all_foreign;       /* all were, and none has registered us since */
    uint64_t foreign_ms;    /* when to ping those again */
    bool was_known;         /* the leader was known */
    bool told_old;          /* logged that a master has an old term */
    uint64_t old_since_ms;  /* since then only such a master leads; 0: no */
    struct loop_timer timer;
    struct loop *names; /* resolves names; NULL: no address can change */
    bool naming;
    uint64_t named_ms;
    char own_addr[ADDR_TEXT_MAX_BYTES]; /* the advertised address, which may change */
    bool told_kept;                     /* logged that it does not follow its name */
    struct loop_timer own_timer;
};

/* What a shadow master has been sent. Control thread only. cs_shadow.c. */
struct cs_shadow {
    bool calling;
    bool registered;
    uint32_t heartbeat_ms;
    uint64_t next_ms;
    struct cs_report_cursor report;
    struct delta delta; /* changes since, while it is registered */
};
struct cs_shadows {
    struct cs_shadow list[MASTERS_MAX]; /* as in cs_masters */
    struct loop_timer timer;
};

/* Appends that wait for the master. Control thread only. append.c. */
struct cs_append {
    struct append_lease *leases;
    struct write_op *waiting;
    bool calling;
    bool binds_producers; /* as the last grant said: see write_set_producer */
    struct loop_timer timer;
};

/* Telling secondaries what is settled, and reads that wait for it. Control thread only. settle.c.
 */
struct cs_settle {
    struct loop_timer timer;
    bool armed;
    struct read_job *parked;
    uint32_t parked_count;
};

/* Statistics of reads. Any thread. */
struct cs_reads {
    atomic_ullong count;
    atomic_ullong took_us;
    atomic_ullong bytes;   /* given to clients */
    atomic_ullong refused; /* by the disk */
    pthread_mutex_t lock;
    struct heat heat;       /* under lock */
    struct streams streams; /* likewise */
};

struct cs_throttle {
    pthread_mutex_t lock;
    struct throttle core; /* any thread, under lock */
    uint64_t reported;    /* control thread: in the last heartbeat */
};

struct chunkserver {
    /* Set before the threads start, then read-only. */
    const struct cs_options *options;
    struct auth_squash squash; /* by the option root_squash */
    struct store *store;
    struct storepool *pool;
    struct pushbuf *pushbuf;
    struct debug_delay *delay;
    struct cs_net control;
    struct cs_net *nets;
    size_t net_count;
    struct rpc_server *server;
    struct rpc_moves moves;              /* any thread: data passed on along chains */
    struct rpc_stats *stats;             /* any thread: requests; NULL: nobody counts */
    struct rpc_slow slow;                /* any thread */
    struct audit *audit;                 /* any thread; the program's; NULL: nothing is recorded */
    char labels[LABEL_LIST_BYTES];       /* constant: as reported to masters */
    struct token_ring *tokens;           /* any thread: keys to check clients' tokens */
    struct seal_box *key_box;            /* decrypts those keys; NULL without a credential */
    uint32_t conn_below;                 /* see descriptors.h; 0: not limited */
    const char *congestion;              /* of TCP; NULL: the system's */
    char advertise[ADDR_TEXT_MAX_BYTES]; /* at the start; see masters.own_addr */
    void (*stopped)(void *arg);          /* control thread: drained, or cannot go on */
    void *stopped_arg;

    /* Any thread. */
    atomic_uint term; /* of the leader: orders of another one are refused */
    atomic_bool stopping;
    atomic_bool read_only;
    atomic_bool hangs;      /* the disk: see disk_watch.h */
    atomic_uint in_service; /* requests not answered yet */
    atomic_int exit_code;
    struct cs_reads reads;
    struct cs_throttle throttle;
    atomic_uint
        unsettled; /* chunks with mutations not to be shown: raised before they are stored */

    /* Control thread. */
    struct daemon_dir *dir;
    char master_addr[ADDR_TEXT_MAX_BYTES]; /* of the one that leads, as far as known */
    struct mutation_core *mutations;
    struct delta delta;
    struct disk_watch disk;
    struct vitals vitals;
    struct peers peers;
    struct cs_master master;
    struct cs_mark *mark;
    struct cs_masters masters;
    struct cs_shadows shadows;
    struct cs_append append;
    struct cs_settle settle;
    struct cs_scrub *scrub;
    struct cs_build *build;
    struct cs_clone *clone;
    struct cs_compare *compare;
    struct cs_facts *facts; /* storage threads */
    uint32_t sync_count;    /* SYNC_CHUNKs under way */
    struct loop_timer tick;
    uint64_t drain_until_ms; /* 0: not draining */
    bool closed;             /* `stopped` was called: no new work starts */
};

/* One kind of request and who serves it. */
struct cs_handler {
    enum gfs_msg type;
    /* On the loop of its connection, which may be a net thread's. Else on the control loop. */
    bool on_any_loop;
    bool is_new_work; /* refused once the server is stopping */
    bool is_diskless; /* served while the disk hangs */
    void (*serve)(struct chunkserver *cs, struct rpc_request *take_request);
};

/* A room as chunkserver.c sees it. A function may be NULL. All but init and drop: control thread.
 */
struct cs_part {
    const struct cs_handler *handlers;
    size_t handler_count;
    enum gfs_err (*init)(struct chunkserver *cs);
    enum gfs_err (*prepare)(struct chunkserver *cs); /* before anything is served or sent */
    void (*go)(struct chunkserver *cs);
    void (*tick)(struct chunkserver *cs);
    void (*release)(struct chunkserver *cs); /* the timers */
    void (*drop)(struct chunkserver *cs);    /* the rest; no thread runs any more */
};

#define CS_HANDLERS(table) .handlers = (table), .handler_count = sizeof(table) / sizeof((table)[0])

struct store_mutation;

/* A step of a request that ends on a storage thread or on the committer. Its task then runs on the
 * control thread. */
struct cs_step {
    struct loop_task task;
    struct chunkserver *cs; /* set by cs_step_submit */
    enum gfs_err err;       /* the step's result */
};

/* Any thread: posts `next` to the control thread. */
void cs_step_end(struct chunkserver *cs, struct cs_step *step, enum gfs_err err,
                 void (*next)(struct loop_task *task));
/* store_submit for a mutation whose end is that of the step. On failure `next` is not called. */
enum gfs_err cs_step_submit(struct chunkserver *cs, struct cs_step *step,
                            struct store_mutation *mutation,
                            void (*next)(struct loop_task *task)) GFS_MUST_CHECK;

/* Every request ends in one of these. */
void cs_reply(struct chunkserver *cs, struct rpc_request *take_request,
              const ProtobufCMessage *reply, const struct rpc_payload *payload);
/* An empty reply for GFS_OK, else the error without a detail. */
void cs_reply_status(struct chunkserver *cs, struct rpc_request *take_request, enum gfs_err err);
void cs_reply_error(struct chunkserver *cs, struct rpc_request *take_request, enum gfs_err err,
                    const char *detail);
/* cs_mark.c: the latest position in the master's history that this server was sent. */
enum gfs_err cs_mark_load(struct chunkserver *cs) GFS_MUST_CHECK; /* blocks on the disk */
const struct Gfs__HistoryMark *cs_mark_get(const struct chunkserver *cs);
/* From the master that the server is registered with. NULL and older marks are ignored. */
void cs_mark_take(struct chunkserver *cs, const struct Gfs__HistoryMark *sent);
void cs_mark_tick(struct chunkserver *cs);
void cs_mark_drop(struct chunkserver *cs); /* blocks on the disk */
/* The error of a master's answer; a success from another term becomes NOT_LEADER. */
enum gfs_err cs_answer_err(const struct chunkserver *cs, const struct rpc_answer *answer);
/* The chunk as the store has it. */
struct mutation_have cs_have(struct chunkserver *cs, uint64_t handle);
/* The cs_net that owns this loop. */
struct cs_net *cs_net_of(struct chunkserver *cs, const struct loop *loop);
/* Control thread. Before a mutation is given to the store: readers must be able to see that it is
 * unsettled. */
void cs_unsettled_note(struct chunkserver *cs);
/* Any thread: calls `note` on the control thread, at once if this is it. Without memory the call is
 * dropped. */
typedef void cs_note_fn(struct chunkserver *cs, uint64_t handle);
void cs_chunk_note(struct chunkserver *cs, uint64_t handle, cs_note_fn *note);
/* Any thread: tell the master about this chunk with the next heartbeat. */
void cs_chunk_changed(struct chunkserver *cs, uint64_t handle);
/* Control thread: starts no new work and calls `stopped`. */
void cs_stop(struct chunkserver *cs);
/* Control thread: stop the process, it cannot go on. */
void cs_give_up(struct chunkserver *cs);

#endif
