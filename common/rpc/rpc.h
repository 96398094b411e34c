/*
 * rpc: framed requests and replies over TCP, both ways on one connection. Door of common/rpc.
 * Floor 4.
 *
 *   frame  = magic u32 | version u16 | type u16 | request id u64 | flags u16 | reserved u16
 *          | message bytes u32 | payload bytes u32 | timeout ms u32 | term u32
 *          | CRC-32C u32 of header+message | message | payload
 *                                                            (little-endian, 40 bytes of header)
 *   flags  = REPLY, ERROR
 *
 * Either side of a connection may send requests. Many are in flight; replies come in any order.
 * The first frame is HELLO; before dispatch one place checks the peer's role against gfs_msg.tbl,
 * decodes the message, and drops what is past its deadline. A frame that breaks the rules (magic,
 * sizes, CRC, role) ends the connection; a request of a type that is not known, as later releases
 * may send, is answered with VERSION.
 *
 * With credentials (common/auth) there is a TLS handshake before the hello, and the role that a
 * peer claims must be that of its certificate. A server handles connections before their hello on
 * separate threads, so handshakes do not hold up requests.
 *
 * Every connection has limits: requests being served, bytes of their payloads, bytes of replies not
 * yet sent. At a limit the connection is not read until usage drops: back-pressure, not growth.
 *
 * Threads: a connection lives on one loop at a time; its callbacks run there. rpc_reply,
 * rpc_reply_error, rpc_call, rpc_conn_ref/unref may be called from any thread.
 */
#ifndef COMMON_RPC_H
#define COMMON_RPC_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "gfs_err.h"
#include "gfs_limits.h"
#include "gfs_msg.h"
#include "msg_arena.h"

struct auth;
struct auth_squash;
struct auth_subject;
struct rpc_conn;
struct rpc_server;
struct rpc_client;

#define RPC_DETAIL_MAX_BYTES 512
#define RPC_USER_TEXT_BYTES  80

/* Who we are, told to every peer. cluster_id all zeros: not known (any cluster is accepted). */
struct rpc_identity {
    enum gfs_role role;
    uint8_t cluster_id[GFS_UUID_BYTES];
    uint8_t peer_id[GFS_UUID_BYTES];
    char user[RPC_USER_TEXT_BYTES]; /* of a client: who runs it, user@host; may be "" */
    /* NULL: we have no credentials, and ask nobody for theirs. Else all connections are TLS, and a
     * peer is what its certificate says. It outlives them. */
    struct auth *auth;
};

/* Outgoing payload: pieces that stay valid until release(arg) is called, exactly once, on any
 * thread, when they are sent or will never be. pieces itself is copied by the call. */
struct rpc_piece {
    const void *data;
    size_t len_bytes;
};
struct rpc_payload {
    const struct rpc_piece *pieces;
    size_t piece_count;
    void (*release)(void *arg); /* NULL: nothing to release */
    void *arg;
};

/* Where the time of a request went, as far as its program knows. The rest is its own work. */
enum rpc_spent {
    RPC_SPENT_QUEUE,   /* until its turn came */
    RPC_SPENT_STORE,   /* reading and writing */
    RPC_SPENT_SYNC,    /* until it was durable */
    RPC_SPENT_NETWORK, /* waiting for other servers */
    RPC_SPENT_COUNT
};

struct rpc_trace;

/* An incoming request. The dispatcher owns it until rpc_reply or rpc_reply_error takes it, which
 * must happen exactly once. */
struct rpc_request {
    enum gfs_msg type;
    const ProtobufCMessage *msg; /* decoded, of the table's type; valid until the reply */
    struct buf *payload;         /* NULL when empty; buf_ref to keep it past the reply */
    uint64_t deadline_ms;        /* on loop_now_ms's clock */
    uint32_t term;               /* of a master that sent it */
    uint16_t retry_age_s;        /* as in rpc_call_args */
    struct rpc_conn *conn;       /* referenced until the reply */
    struct rpc_trace *trace;     /* NULL: not traced. Pass it to calls made for this request */
    enum gfs_role peer_role;
    uint8_t peer_id[GFS_UUID_BYTES];

    struct loop_task task;              /* the dispatcher's, to hand the request to another loop */
    void *arg;                          /* the dispatcher's */
    uint32_t spent_us[RPC_SPENT_COUNT]; /* the dispatcher's, before it answers */
    bool is_patient;          /* the dispatcher's: a wait was requested, so it is not slow */
    struct rpc_request *next; /* the dispatcher's, for queues */
    /* The dispatcher's, until the reply: whole paths for the audit, in place of the message's. */
    ProtobufCBinaryData path, to_path;
    const char *signs_in; /* likewise: the user who has signed in; NULL: none */
    /* The dispatcher's: for whom a credential with a delegation acts, or a user's present ids. */
    struct auth_ids caller;
    bool is_identified; /* `caller` has the groups that its account gives it */
};

/* The time since the request arrived. */
uint64_t rpc_request_age_us(struct rpc_request *request);
/* reply: of the table's type. payload may be NULL. Both are consumed before the call returns,
 * payload bytes excepted (see rpc_payload). */
void rpc_reply(struct rpc_request *take_request, const ProtobufCMessage *reply,
               const struct rpc_payload *payload);
/* detail may be NULL; for people, cut at RPC_DETAIL_MAX_BYTES. */
void rpc_reply_error(struct rpc_request *take_request, enum gfs_err err, uint32_t retry_after_ms,
                     const char *detail);
/* NOT_LEADER. leader: "ip:port" as clients reach it; NULL or "": not known. detail as above. */
void rpc_reply_not_leader(struct rpc_request *take_request, const char *leader, const char *detail);

/* An answer to one of our calls; valid during the callback only (buf_ref the payload to keep it).
 */
struct rpc_answer {
    enum gfs_err err;        /* GFS_OK, the peer's error, or CONN / TIMEOUT / PROTO of our own */
    uint32_t retry_after_ms; /* hint with an error */
    const char *detail;      /* never NULL */
    uint32_t term;           /* of a master that answered */
    const char *leader;      /* with NOT_LEADER: who leads, "" when it is not known; else NULL */
    const ProtobufCMessage *msg; /* on GFS_OK */
    struct buf *payload;         /* NULL when empty, or when it went to `dest` */
    size_t payload_bytes;
};
typedef void rpc_done_fn(void *arg, const struct rpc_answer *answer);

/* What to send and how. Zero it first. */
struct rpc_call_args {
    enum gfs_msg type;
    const ProtobufCMessage *msg;
    const struct rpc_payload *payload; /* NULL: none. Released also when the call fails */
    uint32_t timeout_ms;               /* sent along; 0: 30000. Data that moves between us and the
                                          peer, or from it on, stops the clock: rpc_progress.c */
    void *dest;                        /* reply payload is received straight into it, if it fits */
    size_t dest_bytes;                 /* a longer reply payload is an error PROTO */
    struct scatter scatter;            /* of the payload in dest */
    rpc_done_fn *done;                 /* called exactly once, on the connection's loop, never from
                                          within the call itself */
    void *arg;
    struct rpc_trace *trace; /* of the request that the call is made for; may be NULL */
    const char *traced_as;   /* the peer, in traces; NULL: by the address of the connection */
    /* The address came from a peer: a new connection to it must stay below conn_below. */
    bool is_named_by_peer;
    /* The name that the peer's certificate must have; otherwise nothing is sent and the call ends
     * in CONN. NULL or "": any. */
    const char *host;
    /* GFS_FEATURE_* that the peer must have announced; otherwise nothing is sent and the call ends
     * in UNSUPPORTED. */
    uint64_t features;
    /* An earlier try, at most so long ago, may have had its effect. 0: none; UINT16_MAX: longer. */
    uint16_t retry_age_s;
    /* Of a long poll: while no other call waits, the peer may be silent so long without a ping. */
    uint32_t quiet_ms;
};
/* `dest` is not touched after done. If a call times out while its reply is being received into
 * dest, the connection is closed. */
void rpc_call(struct rpc_conn *conn, const struct rpc_call_args *args);

struct rpc_conn *rpc_conn_ref(struct rpc_conn *conn);
void rpc_conn_unref(struct rpc_conn *conn);
void rpc_conn_close(struct rpc_conn *conn); /* any thread: soon; pending calls end in CONN */
struct loop *rpc_conn_loop(struct rpc_conn *conn);
/* Accepted connections are numbered in ascending order. */
uint64_t rpc_conn_number(const struct rpc_conn *conn);
/* Moves an accepted connection to the server's limits.moves_to loop, soon. Call on the thread of
 * its current loop. */
void rpc_conn_move(struct rpc_conn *conn);
/* "host:port" of the peer, and our own address on this connection. */
const char *rpc_conn_peer_addr(const struct rpc_conn *conn);
const char *rpc_conn_local_addr(const struct rpc_conn *conn);
/* The user of an incoming connection: from its certificate, or else as it claims. Printable; "":
 * unknown. */
const char *rpc_conn_peer_user(const struct rpc_conn *conn);
/* Likewise its verified identity. NULL: we have no credentials, and everything is allowed. */
const struct auth_subject *rpc_conn_subject(const struct rpc_conn *conn);
/* The GFS_FEATURE_* that the peer of an incoming connection has announced. */
uint64_t rpc_conn_peer_features(const struct rpc_conn *conn);
/* The dispatcher's pointer for this connection; loop thread. */
void rpc_conn_set_user(struct rpc_conn *conn, void *user);
void *rpc_conn_user(const struct rpc_conn *conn);

/* With credentials: a connection or a request was denied. */
struct rpc_denied {
    const char *addr;
    const char *who;  /* from the certificate, "user ann"; "": not authenticated */
    const char *what; /* the message type */
    const char *why;
    const uint8_t *server_id; /* the id claimed by a peer whose certificate is refused, or NULL */
};

/* A peer that was refused in the handshake because it belongs to another cluster. */
struct rpc_foreign {
    const char *addr;
    enum gfs_role role;
    const uint8_t *peer_id;
    const uint8_t *cluster_id;
};

/* Events that both servers and clients deliver, on the connection's loop. */
struct rpc_events {
    void (*on_request)(void *arg, struct rpc_request *take_request);
    /* After the last callback of a connection that had passed hello. NULL: not wanted. */
    void (*on_close)(void *arg, struct rpc_conn *conn);
    /* A server closed a new connection, or one without a hello yet, because of conn_max or
     * conn_below; total counts since its start. At most every 10 s, on the accepting thread. NULL:
     * not wanted. */
    void (*on_refused)(void *arg, uint64_t total);
    /* The number of connections has changed, and the most that there may be. On any thread, under
     * a lock: it must not call this module. NULL: not wanted. */
    void (*on_connections)(void *arg, uint64_t count, uint64_t max);
    /* For a client with limits.silence_ms: the peer at addr has owed a reply or hello for a third
     * of that time, and does not answer a ping. Repeats while that lasts. NULL: not wanted. */
    void (*on_silent)(void *arg, const char *addr);
    /* Servers only; on the connection's loop. NULL: not wanted. */
    void (*on_denied)(void *arg, const struct rpc_denied *denied);
    void (*on_foreign)(void *arg, const struct rpc_foreign *peer); /* likewise */
    void *arg;
};

/* When data that this program forwards last made progress. Shared by its clients, which update it,
 * and its server, which reports it in pongs. */
struct rpc_moves {
    _Atomic uint64_t moved_ms;
};

/* Request statistics, by message type. Shared by a program's server and clients; must outlive their
 * requests. Any thread. */
#define RPC_STAT_STEPS 11u
struct rpc_stats;
struct rpc_stat {
    const char *name; /* of the message type */
    uint64_t answered;
    uint64_t refused;                    /* of them: with an error */
    uint64_t received_bytes, sent_bytes; /* payloads */
    uint64_t took_us;
    uint64_t took[RPC_STAT_STEPS]; /* at most rpc_stat_steps_us[i], and more than the one before */
};
extern const uint32_t rpc_stat_steps_us[RPC_STAT_STEPS];
/* The index in took[] for this duration; RPC_STAT_STEPS: longer than all steps. */
unsigned rpc_stat_step(uint64_t took_us);
enum gfs_err rpc_stats_new(struct rpc_stats **ret_stats) GFS_MUST_CHECK;
void rpc_stats_free(struct rpc_stats *stats);
/* The first type from *type on of which there was a request; false: none. stats may be NULL. */
bool rpc_stats_next(const struct rpc_stats *stats, unsigned *type, struct rpc_stat *ret_stat);

/* Reports slow requests when they are answered, on any thread, at most RPC_SLOW_PER_S a second.
 * Shared like rpc_stats; zero it first. */
#define RPC_SLOW_PER_S 10u
struct rpc_slow_one {
    const struct rpc_request *request;
    const char *name; /* of the message type */
    enum gfs_err err;
    uint64_t took_us;
    uint64_t trace_id; /* 0: it is not traced */
    uint32_t left_out; /* slow requests not reported since the last report */
};
struct rpc_slow {
    _Atomic uint32_t least_ms; /* 0: none is slow */
    void (*tell)(const struct rpc_slow_one *one);
    struct per_second limit; /* rpc's */
};

/* The outcome of each request, reported on any thread. Shared like rpc_stats. */
struct rpc_audit_one {
    const struct rpc_request *request;
    const char *name; /* of the message type */
    enum gfs_err err;
    uint64_t began_us;  /* on clock_now_us's clock */
    const char *detail; /* of an error; may be NULL */
};
struct rpc_audit {
    void (*answered)(struct rpc_audit *audit, const struct rpc_audit_one *one);
    /* With credentials: a denial that closes the connection, so `answered` is not called. */
    void (*denied)(struct rpc_audit *audit, const struct rpc_denied *denied);
};

/*
 * Traces. A request that is traced carries an id, which goes along with the calls that are made for
 * it; each reply brings back the timings of the servers involved. The id is a field that no message
 * declares (rpc.proto: Traced): untraced requests send nothing extra, and a peer that does not know
 * the field ignores it. Any thread.
 */
struct rpc_span {
    const char *name;               /* of the message type */
    char addr[ADDR_TEXT_MAX_BYTES]; /* who was asked */
    uint32_t depth;     /* 0: our own call; else a child of the last span of depth - 1 */
    uint64_t began_us;  /* since the trace was made */
    uint64_t took_us;   /* as seen by the caller */
    uint64_t served_us; /* as seen by the server; 0: not reported */
    uint32_t spent_us[RPC_SPENT_COUNT];
    enum gfs_err err;
};
enum gfs_err rpc_trace_new(size_t spans_max, struct rpc_trace **ret_trace) GFS_MUST_CHECK;
void rpc_trace_unref(struct rpc_trace *trace);        /* NULL is fine */
uint64_t rpc_trace_id(const struct rpc_trace *trace); /* never 0 */
/* Takes the spans of finished calls, in order of completion, each followed by its children.
 * *ret_spans is malloc'd, NULL: none. *ret_left_out: spans dropped for lack of room. */
void rpc_trace_take(struct rpc_trace *trace, struct rpc_span **ret_spans, size_t *ret_count,
                    uint64_t *ret_left_out);

struct rpc_limits {            /* 0: default */
    uint32_t conn_max;         /* connections of a server, default 4096; half before hello */
    uint32_t conn_below;       /* their descriptors must be below this; default: any */
    uint32_t requests_max;     /* being served per connection, default 1024 */
    uint64_t request_bytes;    /* payload bytes of requests being served per connection, 32 MiB */
    uint64_t reply_bytes;      /* unsent per connection, 32 MiB */
    uint32_t hello_timeout_ms; /* a connection that has not said hello is ended, 5000 */
    /* Of a server with credentials, beside the one of low priority: 1 by default, 8 at most. */
    uint32_t handshake_threads;
    uint32_t frame_timeout_ms; /* a frame begun must end, 60000 */
    uint32_t idle_timeout_ms;  /* a client's connection that is not used is closed, 300000 */
    uint64_t total_bytes;      /* of requests being served by all connections, 256 MiB */
    /* A chunkserver that owes replies and is silent for this long, even to a ping, is considered
     * dead: its calls end in CONN. On a busy link it gets several times as long, see rpc_silence.c.
     * 0: only the calls' own timeouts apply. */
    uint32_t silence_ms;
    bool judges_masters;     /* also for masters, if several; see rpc_client_judge_masters */
    struct rpc_moves *moves; /* NULL: the program forwards no data */
    struct loop *moves_to;   /* of a server: for rpc_conn_move; NULL: nothing moves */
    struct rpc_stats *stats; /* NULL: nobody counts */
    struct rpc_stats *calls; /* likewise for outgoing calls; received counts replies */
    struct rpc_slow *slow;   /* NULL: no reports */
    struct rpc_audit *audit; /* likewise */
    /* A server's root squash rules; must outlive it. NULL: no squashing. */
    const struct auth_squash *squash;
    /* TCP congestion control; the caller owns the string. NULL or unavailable: the default. */
    const char *congestion;
    uint64_t features;  /* GFS_FEATURE_* that a server announces */
    bool local_sockets; /* if both ends set it, a Unix socket replaces TLS within one machine */
};

/* The system has that congestion control, and lets us use it. */
bool rpc_has_congestion(const char *name);

/* Listens on "ADDR:PORT" (port 0: any) with the loops given, connections spread over them. The
 * loops must be running, or run later; they outlive the server. identity is copied. CONN: it cannot
 * listen there, errno says why. */
enum gfs_err rpc_server_new(const char *listen, struct loop *const *loops, size_t loop_count,
                            const struct rpc_identity *identity, const struct rpc_limits *limits,
                            const struct rpc_events *events,
                            struct rpc_server **ret_server) GFS_MUST_CHECK;
const char *rpc_server_addr(const struct rpc_server *server); /* with the real port */
/* A chunkserver learns its cluster when it registers. Any thread. */
void rpc_server_set_cluster(struct rpc_server *server, const uint8_t cluster_id[GFS_UUID_BYTES]);
/* Closes all current connections, so that peers reconnect and repeat the hello. Any thread. */
void rpc_server_begin_anew(struct rpc_server *server);
/* A master's state in its group. Zeroed: it is the only master. The term is sent in every frame
 * header; a peer that has seen a later term ignores its requests and replies. The rest is sent in
 * pongs. */
#define RPC_MASTERS_BYTES 640u
struct rpc_standing {
    uint32_t term;
    bool follows;
    char leader[ADDR_TEXT_MAX_BYTES]; /* numeric, as clients reach it; "": not known */
    char
        masters[RPC_MASTERS_BYTES]; /* all of them, likewise, with commas; "": it is the only one */
};
uint32_t rpc_conn_term(const struct rpc_conn *conn); /* ours, as the peer is told it */
/* Any thread, any time. */
void rpc_server_set_standing(struct rpc_server *server, const struct rpc_standing *standing);
/* Stops accepting and ends every connection; returns when none is left. Not from a loop of it. */
void rpc_server_free(struct rpc_server *server);

/* Outgoing connections by address, one per (client, address), made on first use, made again after
 * a failure (with a pause of 50 ms doubling to 2 s while failing), closed when idle for 5 min. */
enum gfs_err rpc_client_new(struct loop *loop, const struct rpc_identity *identity,
                            const struct rpc_limits *limits, const struct rpc_events *events,
                            struct rpc_client **ret_client) GFS_MUST_CHECK;
/* addr: numeric "ip:port" (names are resolved before, off the loop: addr_resolve). Any thread.
 * args as in rpc_call. A call waits for the connection within its timeout; when connecting fails
 * it ends in CONN at once. */
void rpc_client_call(struct rpc_client *client, const char *addr, const struct rpc_call_args *args);
void rpc_client_set_cluster(struct rpc_client *client, const uint8_t cluster_id[GFS_UUID_BYTES]);
/* Turns on limits.judges_masters. Any thread. */
void rpc_client_judge_masters(struct rpc_client *client);
/* Sets limits.conn_below, for calls with is_named_by_peer. Call before the first of them. */
void rpc_client_keep_below(struct rpc_client *client, uint32_t conn_below);
/* Takes back `dest` from the call to addr with that arg: no more of the reply is written there;
 * done is still called. False: no such call is in flight; it may be about to begin or end. Loop
 * thread. */
bool rpc_client_detach(struct rpc_client *client, const char *addr, const void *arg);
/* All calls from now on belong to this trace, of which a reference is kept; NULL: to none. */
void rpc_client_trace(struct rpc_client *client, struct rpc_trace *trace);
/* Drops the connection to addr: pending calls end in CONN. Any thread. */
void rpc_client_drop(struct rpc_client *client, const char *addr);
/* Ends every call with CONN. Not from its loop. */
void rpc_client_free(struct rpc_client *client);

/* The id of a client that updates a standby is this number and then its claim, both little-endian.
 * So the master can refuse all its requests once the claim has ended. */
#define RPC_STANDBY_WRITER UINT64_C(0x7962646e61747367)

/* 0: it is an ordinary client. */
static inline uint64_t rpc_standby_writer(const uint8_t peer_id[GFS_UUID_BYTES])
{
    return le64_get(peer_id) == RPC_STANDBY_WRITER ? le64_get(peer_id + sizeof(uint64_t)) : 0;
}

#endif
