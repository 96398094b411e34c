/*
 * fs: a connection to a cluster: one loop thread, one rpc client, the masters.
 * User threads send calls themselves and wait; the loop thread runs answers and timers.
 */
#ifndef CLIENT_FS_H
#define CLIENT_FS_H

#include <pthread.h>

#include "client/lib/retry/retry.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/rpc/rpc.h"
#include "gfs.h"
#include "gfs_limits.h"
#include "keep_alive.h"
#include "leader.h"
#include "master_clock.h"
#include "meter.h"
#include "receivers.h"

#define FS_ID_BYTES 16 /* of an op_id and a data_id */

/* State that a higher module adds to a connection on first use. gfs_disconnect ends it. */
struct fs_extension {
    void (*stop)(struct fs_extension *extension); /* while calls still work */
    void (*free)(struct fs_extension *extension); /* once the loop is drained */
};

struct gfs {
    /* set by gfs_connect, then only read */
    uint32_t forks; /* as from fs_count_forks */
    struct loop *loop;
    struct rpc_client *rpc;
    struct renewer *renewer; /* NULL: the credential does not renew itself */
    struct auth *auth;       /* our credential; NULL: none */
    struct rpc_stats *stats;
    struct gfs_options opts; /* defaults filled in */
    bool widens_streams;     /* write_window was left to us */
    /* A read of unavailable data fails with WOULD_BLOCK after a second or two. Set before use. */
    bool limits_read_waits;
    struct read_cache *read_cache; /* owned; NULL: none. Set before use */
    uint8_t client_id[GFS_UUID_BYTES];
    /* Prefix of op_ids and data_ids; it would let others impersonate us, so only servers see it. */
    uint8_t secret_id[GFS_UUID_BYTES];
    uint64_t producers;                 /* producer ids are visible to readers of records */
    char (*hosts)[ADDR_TEXT_MAX_BYTES]; /* addresses of this machine, or of servers near it */
    size_t host_count;
    char rack[64]; /* of this host; empty: not known */

    struct leader leader;         /* has its own lock */
    struct keep_alive keep_alive; /* likewise */
    struct meter *meter;          /* likewise */
    struct receivers receivers;

    /* any thread, atomic */
    struct fs_extension *_Atomic inodes; /* of client/lib/inode; NULL: not used yet */
    uint64_t counter;
    uint64_t chance;
    uint32_t shadow_oldest_ms;  /* age of the stalest follower reply */
    uint32_t read_bytes_per_ms; /* recent rate of large reads; 0: unknown */
    uint64_t retries, hedges;   /* see gfs_stats */
    uint64_t writing_bytes;     /* of the WRITEs in flight */
    uint64_t window_bytes;      /* of the mutations in all write windows */
    uint64_t window_max_bytes;  /* see gfs_set_write_memory */
    uint32_t whole_chunks;      /* that client/lib/direct keeps whole in memory */
    uint64_t push_busy_ms;      /* when a push was last refused with BUSY; 0: never */

    /* under lock */
    pthread_mutex_t lock;
    uint8_t acks[GFS_OPS_ACK_MAX][FS_ID_BYTES]; /* see acks.h */
    uint32_t ack_count;
    uint64_t acks_due_ms;
    struct suspect_list suspects;
    struct speed speed;
    struct hedge hedge;
    struct master_clock master_clock;
    struct rpc_trace *trace; /* of all requests; NULL: they are not traced */
    uint64_t report_ms;      /* when the last second of reports began */
    uint32_t report_count;   /* in it */
};

/* How many forks have led to this process, since the first call. */
uint32_t fs_count_forks(void);
/* INVAL, with an error text, in a child of the process that connected: it lacks the threads. */
enum gfs_err fs_check_process(const struct gfs *fs) GFS_MUST_CHECK;
/* With the defaults filled in. */
const struct gfs_options *fs_options(const struct gfs *fs);
struct meter *fs_meter(const struct gfs *fs);
/* See loop_share. Callers then run callbacks, so this is not for the threads of other programs. */
void fs_share_loop(struct gfs *fs);
/* These two come before the first read. See the fields. */
void fs_limit_read_waits(struct gfs *fs);
void fs_set_read_cache(struct gfs *fs, struct read_cache *take_cache);

/* Ids are our client id and a counter: never twice the same. Reserves `count`, returns the first
 * number. */
uint64_t fs_reserve_ids(struct gfs *fs, uint64_t count);
void fs_id(const struct gfs *fs, uint64_t number, uint8_t ret_id[FS_ID_BYTES]);
/* Reserves one. The result points to ret_id, for the op_id of a request. */
ProtobufCBinaryData fs_make_id(struct gfs *fs, uint8_t ret_id[FS_ID_BYTES]);
/* gfs_connect for the holder of this claim on a standby; 0: for an ordinary client. */
enum gfs_err fs_connect_writer(const char *master, const struct gfs_options *opts, uint64_t writer,
                               struct gfs **ret_fs) GFS_MUST_CHECK;
/* For data that is pushed. With credentials the ids are unpredictable: a chunkserver that guessed
 * one could push its own bytes to others under that id. */
void fs_make_data_id(struct gfs *fs, uint8_t ret_id[FS_ID_BYTES]);
/* Names one source of appends or writes, for ever; never 0. */
uint64_t fs_producer(struct gfs *fs);
/* How stale a master's reply may be; 0: only the leader may answer. */
uint32_t fs_shadow_ms(const struct gfs *fs);
/* retry_next, counted: see gfs_stats. */
bool fs_retry(struct gfs *fs, struct retry *retry, enum gfs_err err, uint32_t hint_ms,
              uint32_t *ret_wait_ms);
/* Increments fs->retries or fs->hedges. */
void fs_count(uint64_t *counter);
/* See master_clock.h. A change counter is the ctime in nanoseconds, plus 1. */
void fs_sample_clock(struct gfs *fs, int64_t wall_ms);
void fs_observe_change(struct gfs *fs, uint64_t change);
int64_t fs_stamp(struct gfs *fs);
/* For jitter and for choosing among equals. */
uint32_t fs_random(struct gfs *fs);
/* Whether "ip:port" is on this machine, or was said to be near it. */
bool fs_is_near(const struct gfs *fs, const char *addr);
bool fs_is_in_rack(const struct gfs *fs, const char *rack);
/* Tells the master of a bad replica, at most a few a second; does not wait. */
void fs_report_bad(struct gfs *fs, uint64_t handle, uint32_t version,
                   const uint8_t server[GFS_UUID_BYTES], enum gfs_err err);

#endif
