/*
 * rpc_conn: one connection, inside the rpc layer. Floor 4; only rpc_*.c include this.
 *
 *   any thread: rpc_reply, rpc_call --> inbox (under lock) --one task--> loop thread
 *
 *                       loop thread, one "turn" for each event:
 *   readable --> rpc_in --> hello | requests --> on_request      inbox --> out queue --> sendmsg
 *                                 | replies  --> done
 *   A turn ends with the inbox drained and the out queue sent as far as the socket takes it, so
 *   the replies to a batch of requests leave in one system call.
 *
 * States: NEW -> (WAITING -> CONNECTING, outgoing) -> (SHAKING, with credentials) -> HELLO -> OPEN
 *         -> CLOSED;  refused: HELLO -> ENDING -> CLOSED
 * Invariants:
 *  - The loop owns one reference until CLOSED; every request, queued task and user holds another.
 *  - Only rpc_conn_shut makes it CLOSED, and only at the end of a turn: callbacks run before that
 *    never see the connection go away under them.
 *  - `closed` is set under the lock in the same step that empties the inbox: what is pushed later
 *    is refused, and touches neither loop nor owner, which may be gone.
 */
#ifndef COMMON_RPC_CONN_H
#define COMMON_RPC_CONN_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "msg_arena.h"
#include "rpc.h"
#include "rpc.pb-c.h"
#include "rpc_calls.h"
#include "rpc_in.h"
#include "rpc_out.h"

#define RPC_TIMEOUT_DEFAULT_MS 30000u
#define RPC_TIMEOUT_MAX_MS     600000u
#define RPC_FAIL_DETAIL_BYTES  512
#define RPC_NO_CALL_ID         0u   /* of frames that belong to no call */
#define RPC_TLS_FIRST_BYTE     0x16 /* of a handshake; a hello begins with G */
#define RPC_LOCAL_RANDOM_BYTES 16
#define RPC_LOCAL_ROUTE_BYTES  256

struct event;

/* What server and client have in common: the set of their connections. */
struct rpc_owner {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct rpc_identity identity; /* lock */
    struct rpc_standing standing; /* lock */
    struct rpc_trace *trace;      /* lock; of all calls, may be NULL */
    atomic_bool is_traced;        /* any thread: there is one */
    struct rpc_conn *conns;       /* lock; list of those not yet CLOSED */
    _Atomic size_t conn_count;    /* lock, for changes */
    struct rpc_conn *strangers;   /* lock; accepted, no hello yet; oldest first */
    size_t stranger_count;        /* lock */
    bool is_stopping;             /* lock */
    _Atomic uint64_t total_bytes; /* any loop; of complete requests being served */
    struct rpc_limits limits;     /* constant */
    atomic_bool judges_masters;   /* any thread; instead of the limit */
    struct rpc_events events;     /* constant */
    /* Each may be NULL. Loop thread, before pending calls fail, when a connection is about to be
     * CLOSED. */
    void (*on_shut)(struct rpc_owner *owner, struct rpc_conn *conn);
    void (*on_open)(struct rpc_owner *owner, struct rpc_conn *conn);
    /* Whether an idle connection may go: no call is on its way to it. */
    bool (*on_idle)(struct rpc_owner *owner, struct rpc_conn *conn);
};

enum rpc_conn_state {
    RPC_CONN_NEW,
    RPC_CONN_WAITING,    /* outgoing: for the pause after a failure */
    RPC_CONN_CONNECTING, /* outgoing */
    RPC_CONN_SHAKING,    /* TLS */
    RPC_CONN_HELLO,      /* hello or its answer has not come */
    RPC_CONN_OPEN,
    RPC_CONN_ENDING, /* refused: the reason is being sent, then we wait for the peer's end */
    RPC_CONN_CLOSED,
};

/* As it is sent. */
struct rpc_local_offer {
    uint8_t name[RPC_LOCAL_RANDOM_BYTES];
    uint8_t server_secret[RPC_LOCAL_RANDOM_BYTES];
    uint8_t client_secret[RPC_LOCAL_RANDOM_BYTES];
};

struct rpc_local {
    struct rpc_local_offer offer;
    int fd;             /* the Unix socket, only during the hello; otherwise -1 */
    bool is_used;       /* frames bypass TLS */
    bool awaits_secret; /* incoming: the client's */
};

/* The TLS state of a connection. */
struct rpc_secure {
    struct auth_tls *tls;            /* NULL: the peer uses no TLS, and only gets a refusal */
    bool is_tls;                     /* the peer's first byte says so */
    struct auth_subject subject;     /* its verified identity, unless it is refused */
    char refusal[AUTH_DETAIL_BYTES]; /* "": not refused */
    bool is_guest;                   /* the peer has no credential, and may only ask for one */
    uint32_t guest_requests;
    struct rpc_local local;
};

/* A request being served, around the public part. */
struct rpc_served {
    struct rpc_request request;
    struct rpc_out out; /* the reply */
    const struct rpc_type *type;
    uint64_t id;
    size_t memory_bytes;    /* of this struct */
    uint64_t charged_bytes; /* against limits.request_bytes */
    uint16_t type_sent;     /* differs from type's if the type is unknown */
    enum gfs_err refuse;    /* error to reply with instead of dispatching; later, the error sent */
    uint64_t began_us;
    struct rpc_stats *stats; /* the owner's, which a late reply may find gone; may be NULL */
    struct rpc_slow *slow;   /* likewise */
    struct rpc_audit *audit; /* likewise */
    struct msg_arena arena;
    _Alignas(16) uint8_t memory[]; /* the arena's first block */
};

struct rpc_conn {
    struct loop *loop; /* changes under lock, by its own thread: rpc_conn_leave */
    /* constant */
    struct rpc_owner *owner;
    struct loop *home; /* its loop after hello; before that it may be on another */
    bool is_outgoing;
    bool keeps_below;     /* obeys limits.conn_below; the server checks incoming ones */
    uint64_t number;      /* incoming */
    uint64_t start_at_ms; /* outgoing: not before */
    uint32_t hello_ms;    /* for connecting, and for hello */
    char peer_addr[ADDR_TEXT_MAX_BYTES];

    /* any thread */
    atomic_int refs;
    _Atomic uint32_t term; /* the owner's: a late reply may find the owner gone */

    /* any thread, under lock */
    pthread_mutex_t lock;
    struct rpc_out *inbox_first, *inbox_last;
    bool is_posted; /* task */
    bool wants_close;
    bool closed;
    struct loop_task task;

    /* under the owner's lock */
    struct rpc_conn *owner_next, *owner_prev;
    struct rpc_conn *stranger_next, *stranger_prev;
    bool is_stranger;

    /* loop thread */
    int fd;
    enum rpc_conn_state state;
    bool was_open; /* passed hello and reached its home loop */
    bool in_turn;
    struct loop *moves_to;       /* at the end of a turn; NULL: it stays */
    bool is_moving;              /* its events are not yet set up on the new loop */
    bool is_paused;              /* reading, by a limit */
    bool is_blocked;             /* the socket takes no more: wait for it */
    bool is_reading, is_writing; /* events added */
    struct event *read_event, *write_event;
    struct loop_timer timer;
    uint64_t timer_at_ms; /* 0: not armed */
    void *user;
    char local_addr[ADDR_TEXT_MAX_BYTES];
    enum gfs_err fail_err; /* what pending calls end with */
    char fail_detail[RPC_FAIL_DETAIL_BYTES];

    /* loop thread: peer, from its hello */
    enum gfs_role peer_role;
    uint64_t peer_features; /* from its hello, or its answer to ours */
    uint8_t peer_id[GFS_UUID_BYTES];
    char peer_user[RPC_USER_TEXT_BYTES];
    uint8_t peer_cluster[GFS_UUID_BYTES];
    struct auth_subject *subject; /* the verified identity of an incoming peer; NULL: we have no
                                     credentials. Valid while the connection is referenced */
    struct rpc_secure *secure;    /* NULL: without TLS */
    uint64_t leave_at_ms; /* loop thread: close then if it has no calls; 0: only when idle */

    /* loop thread: input */
    struct rpc_in in;
    bool has_unread;              /* TLS may hold more input: do not wait for the socket */
    struct rpc_served *in_served; /* request whose payload is being received */
    struct rpc_call *in_call;     /* call whose reply's payload is being received */
    struct rpc_answer in_answer;  /* to that call, so far */
    struct msg_arena in_arena;    /* of its message */
    uint64_t frame_since_ms;      /* 0: no frame is half received */
    uint64_t frame_seen;          /* in.frames at that time */

    /* loop thread: serving and output */
    uint32_t requests;      /* being served */
    uint64_t request_bytes; /* of them */
    uint64_t total_bytes;   /* our part of the owner's */
    uint64_t reply_bytes;   /* replies not yet sent */
    uint64_t call_bytes;    /* calls not yet sent */
    uint64_t next_id;
    struct rpc_out_queue out;
    struct rpc_out_queue held; /* calls until OPEN */
    struct rpc_calls *calls;   /* NULL until the first */
    uint64_t active_ms;        /* last time anything moved */
    uint64_t stalled_since_ms; /* output waits, nothing leaves; 0: not */
    uint64_t state_until_ms;   /* deadline of the states before OPEN and of ENDING */

    /* loop thread: whether the peer lives, see rpc_silence.c */
    uint64_t life_ms;     /* last sign of it, or when it first owed us something */
    uint64_t heard_ms;    /* when bytes last came in */
    uint64_t asked_ms;    /* when it was pinged for its silence; 0: not since */
    uint64_t patience_ms; /* how long from then on */
    uint64_t pinged_ms;   /* last ping, for any reason */
    uint64_t witness_ms;  /* when the others were pinged */
    uint64_t told_ms;     /* when we last sent an unsolicited pong while paused */
    uint64_t lost_seen;   /* packets, in all */
    uint64_t lossy_ms;    /* when the peer was last heard after a loss; 0: never */
    bool is_losing;       /* some were lost since it was last heard of */
    uint64_t spared_ms;   /* after an outage of our own: TCP may pause until then */
    bool had_outage;      /* was_alone has been true since the last sign of life */
    bool was_alone;       /* no other peer answered either */
    bool was_silent;      /* closed because the peer was silent */

    /* loop thread: what moves, see rpc_progress.c */
    uint64_t sent_bytes;     /* given to the socket, in all */
    uint64_t queued_bytes;   /* of them, not acknowledged by the peer's kernel when last seen */
    uint64_t taken_bytes;    /* of them, acknowledged */
    uint64_t received_bytes; /* in all */
    uint64_t out_moved_ms;   /* when data was last taken; 0: never */
    uint64_t in_moved_ms;    /* when data last came */
    uint64_t peer_moved_ms;  /* when the peer last passed data on, as far as it told */
};

/* rpc_conn.c: life and inbox. */
struct rpc_conn *rpc_conn_new(struct rpc_owner *owner, struct loop *loop,
                              void (*on_task)(struct loop_task *task), const char *peer_addr);
void rpc_conn_launch(struct rpc_conn *conn); /* start it on its loop */
/* false: closed, nothing was taken. */
bool rpc_conn_push(struct rpc_conn *conn, struct rpc_out *take_out);
/* True: there is output, and the connection's task will end the turn. The task runs after the other
 * events that are ready, so what they add goes out in the same system call. */
bool rpc_conn_defer_output(struct rpc_conn *conn);
/* A frame that belongs to no call. Loop thread; it leaves at the end of the turn. */
enum gfs_err rpc_conn_send_control(struct rpc_conn *conn, enum gfs_msg type, uint16_t flags,
                                   const ProtobufCMessage *msg) GFS_MUST_CHECK;
/* Hands the connection to the loop moves_to, at the end of a turn; this thread must not touch it
 * afterwards. If its task is still queued on this loop, the move waits for the end of that turn. */
void rpc_conn_leave(struct rpc_conn *conn);
enum gfs_err rpc_conn_fail(struct rpc_conn *conn, enum gfs_err err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* rpc_io.c: socket, turns, timer. Loop thread. */
/* What a connection does when it is launched, and for what other threads asked of it. */
void rpc_io_on_task(struct loop_task *task);

/* rpc_socket.c */
void rpc_socket_tune(int fd, const char *congestion);
/* "ip:port", "[ip]:port" */
bool rpc_socket_parse(const char *addr, struct sockaddr_storage *ret_addr, socklen_t *ret_len);

/* rpc_secure.c: TLS, and what follows from the peer's certificate. Without credentials it reads and
 * writes the socket as it is. */
bool rpc_secure_is_wanted(const struct rpc_conn *conn);
enum gfs_err rpc_secure_begin(struct rpc_conn *conn) GFS_MUST_CHECK;
enum gfs_err rpc_secure_shake(struct rpc_conn *conn, bool *ret_done) GFS_MUST_CHECK;
void rpc_secure_end(struct rpc_conn *conn);
/* As sendmsg. *ret_full: the socket takes no more. */
ssize_t rpc_secure_write(struct rpc_conn *conn, struct iovec *iov, int count, bool *ret_full);
ssize_t rpc_secure_read(struct rpc_conn *conn, const struct iovec *iov, int count);
/* Bytes that are encrypted but not yet written to the socket. */
static inline size_t rpc_secure_unsent(const struct rpc_conn *conn)
{
    return conn->secure && conn->secure->tls ? auth_tls_unsent(conn->secure->tls) : 0;
}
static inline bool rpc_secure_is_guest(const struct rpc_conn *conn)
{
    return conn->secure && conn->secure->is_guest;
}
/* At hello, for a peer that asks to be a guest. */
void rpc_secure_admit_guest(struct rpc_conn *conn);
/* Whether a guest may send the frame that has begun. */
bool rpc_secure_guest_may(struct rpc_conn *conn);
/* Fails an outgoing connection that was refused in the handshake or hello. */
void rpc_secure_fail_refused(struct rpc_conn *conn, enum gfs_err err, const char *what,
                             const char *why);
/* Tells the peer of our renewed certificate, and takes its own. */
enum gfs_err rpc_secure_send_update(struct rpc_conn *conn) GFS_MUST_CHECK;
void rpc_secure_take_update(struct rpc_conn *conn, const Gfs__Pong *pong);
/* At hello. CREDENTIAL: the peer has not proven to be what it says that it is. */
enum gfs_err rpc_secure_check(const struct rpc_conn *conn, enum gfs_role said,
                              char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Reports a denial to the owner's on_denied, and to its audit unless the reply will be audited. */
void rpc_secure_denied(const struct rpc_conn *conn, const char *what, const char *why,
                       bool is_answered);
/* At each request, in or out, and each reply that comes in. CREDENTIAL: the peer's certificate has
 * expired or was revoked since hello; the connection's calls end with CONN. */
enum gfs_err rpc_secure_check_again(struct rpc_conn *conn) GFS_MUST_CHECK;
/* After hello: whether it may send such a request. */
bool rpc_secure_may(const struct rpc_conn *conn, const struct rpc_type *type);

/* rpc_local.c. Errors end the connection. */
/* Adds an offer if the server may be local. The hello then points into route. */
void rpc_local_offer(struct rpc_conn *conn, Gfs__Hello *hello, char route[RPC_LOCAL_ROUTE_BYTES]);
enum gfs_err rpc_local_on_answer(struct rpc_conn *conn, const Gfs__HelloOk *ok) GFS_MUST_CHECK;
/* REQUIRES: the peer is authenticated. True: queue the answer, and call rpc_local_send_answer. */
bool rpc_local_connect(struct rpc_conn *conn, const Gfs__Hello *hello);
enum gfs_err rpc_local_send_answer(struct rpc_conn *conn) GFS_MUST_CHECK;
ssize_t rpc_local_read(struct rpc_conn *conn, const struct iovec *iov, int count);
void rpc_local_release(struct rpc_local *local);

/* rpc_hello.c. Errors end the connection. */
enum gfs_err rpc_hello_send(struct rpc_conn *conn) GFS_MUST_CHECK;
enum gfs_err rpc_hello_on_head(struct rpc_conn *conn) GFS_MUST_CHECK;
/* Whether the peer began a TLS handshake instead of a hello, while we have no credentials. */
bool rpc_hello_is_tls(const struct rpc_conn *conn);
enum gfs_err rpc_hello_refuse_tls(struct rpc_conn *conn) GFS_MUST_CHECK;

/* rpc_serve.c: requests coming in. */
bool rpc_serve_is_full(const struct rpc_conn *conn);
enum gfs_err rpc_serve_on_head(struct rpc_conn *conn) GFS_MUST_CHECK;
void rpc_serve_on_payload(struct rpc_conn *conn);
void rpc_serve_free(struct rpc_served *served);
void rpc_serve_abort(struct rpc_conn *conn); /* the connection ends */
void rpc_serve_drop(struct rpc_out *out);    /* a reply that will not be queued */
void rpc_serve_on_pushed(struct rpc_conn *conn, struct rpc_out *out); /* a reply leaves the inbox */

/* rpc_stats.c */
struct rpc_stats_one {
    bool refused;
    uint64_t received_bytes, sent_bytes, took_us;
};
void rpc_stats_note(struct rpc_stats *stats, const struct rpc_type *type,
                    const struct rpc_stats_one *one);

/* rpc_slow.c: the reply is built. */
void rpc_slow_note(const struct rpc_served *served, enum gfs_err err);

/* rpc_call.c: calls going out. */
/* owner: whose stats and trace count, or NULL. addr: of the peer. */
struct rpc_call *rpc_call_new(struct rpc_owner *owner, const char *addr,
                              const struct rpc_call_args *args);
/* Ends it on the loop with fail_err if that is set, else with err. */
void rpc_call_fail_later(struct rpc_call *take_call, struct loop *loop, enum gfs_err err);
void rpc_call_on_pushed(struct rpc_conn *conn, struct rpc_out *out); /* a call leaves the inbox */
void rpc_call_on_open(struct rpc_conn *conn);
enum gfs_err rpc_call_on_head(struct rpc_conn *conn) GFS_MUST_CHECK;
void rpc_call_on_payload(struct rpc_conn *conn);
enum gfs_err rpc_call_expire(struct rpc_conn *conn, uint64_t now_ms) GFS_MUST_CHECK;
void rpc_call_abort_input(struct rpc_conn *conn); /* of the reply being received */
bool rpc_call_detach(struct rpc_conn *conn, const void *arg);
void rpc_call_fail_all(struct rpc_conn *conn);
void rpc_call_fail(struct rpc_conn *conn, struct rpc_call *take_call); /* never queued */

/* rpc_progress.c. Call sample before the functions that use its results. */
void rpc_progress_sample(struct rpc_conn *conn, uint64_t now_ms);
void rpc_progress_received(struct rpc_conn *conn, size_t bytes, uint64_t now_ms);
void rpc_progress_told(struct rpc_conn *conn, const Gfs__Pong *pong, uint64_t now_ms);
void rpc_progress_tell(const struct rpc_conn *conn, uint64_t now_ms, Gfs__Pong *pong);
/* The new deadline of a call that is past its own; 0: it has failed. */
uint64_t rpc_progress_until_ms(const struct rpc_conn *conn, struct rpc_call *call, uint64_t now_ms);
/* The value of received_bytes by which all replies requested so far have arrived. */
uint64_t rpc_progress_due_bytes(const struct rpc_conn *conn);

/* rpc_life.c: signs of life. */
void rpc_life_outage_end(struct rpc_conn *conn, uint64_t now_ms);
void rpc_life_begin(struct rpc_conn *conn, uint64_t now_ms); /* it owes us the first reply */
void rpc_life_heard(struct rpc_conn *conn, uint64_t now_ms);
void rpc_life_sign(struct rpc_conn *conn, uint64_t now_ms); /* any sign but received bytes */
/* Whether the peer owes us a reply and is subject to failure detection. */
bool rpc_life_matters(const struct rpc_conn *conn);
/* Until then the peer owes nothing, since only a long poll waits; 0: that is not so. */
uint64_t rpc_life_quiet_until_ms(const struct rpc_conn *conn);
/* Whether the peer is silent, but the network may be the cause. */
bool rpc_life_is_doubted(const struct rpc_conn *conn, uint64_t now_ms);

/* rpc_silence.c. CONN: the peer is taken for dead. */
enum gfs_err rpc_silence_check(struct rpc_conn *conn, uint64_t now_ms) GFS_MUST_CHECK;
void rpc_silence_after_handshake(struct rpc_conn *conn);
void rpc_silence_tell(struct rpc_conn *conn, uint64_t now_ms);

/* rpc_owner.c. */
enum gfs_err rpc_owner_init(struct rpc_owner *owner, const struct rpc_identity *identity,
                            const struct rpc_limits *limits,
                            const struct rpc_events *events) GFS_MUST_CHECK;
void rpc_owner_release(struct rpc_owner *owner);
void rpc_owner_get_identity(struct rpc_owner *owner, struct rpc_identity *ret_identity);
void rpc_owner_set_cluster(struct rpc_owner *owner, const uint8_t cluster_id[GFS_UUID_BYTES]);
void rpc_owner_get_standing(struct rpc_owner *owner, struct rpc_standing *ret_standing);
/* A reference; NULL: none. */
struct rpc_trace *rpc_owner_get_trace(struct rpc_owner *owner);
void rpc_owner_set_standing(struct rpc_owner *owner, const struct rpc_standing *standing);
/* lock held */
void rpc_owner_add(struct rpc_owner *owner, struct rpc_conn *conn);
void rpc_owner_remove(struct rpc_owner *owner, struct rpc_conn *conn);
void rpc_owner_add_stranger(struct rpc_owner *owner, struct rpc_conn *conn);
void rpc_owner_know(struct rpc_owner *owner, struct rpc_conn *conn); /* no longer a stranger */
void rpc_owner_close_all(struct rpc_owner *owner);
/* Waits, lock held, until *flag is false (NULL: not asked) and no connection is left. Runs loops
 * that no thread runs. */
void rpc_owner_wait(struct rpc_owner *owner, struct loop *const *loops, size_t loop_count,
                    const bool *flag);

#endif
