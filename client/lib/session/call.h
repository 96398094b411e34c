/*
 * call: one request to the master and its answer, waited for by the user's thread and tried again
 * until the deadline while the error's class says so. Mutations carry an op_id, so that a retry
 * after a lost answer finds its first try.
 */
#ifndef CLIENT_CALL_H
#define CLIENT_CALL_H

#include <protobuf-c/protobuf-c.h>

#include "context.h"
#include "fs.h"

/* Copies out of the answer what is wanted; on the loop's thread, which must not be held up. */
typedef enum gfs_err call_take_fn(void *arg, const ProtobufCMessage *msg);

struct call {
    enum gfs_msg type;
    const ProtobufCMessage *msg;
    call_take_fn *take; /* NULL: nothing is wanted */
    void *arg;
    struct buf **ret_payload; /* NULL: not wanted; else the caller's, NULL when it is empty */
    const char *what;         /* for the error text: "stat" */
    const char *path;         /* likewise, may be NULL */
    uint32_t budget_ms;       /* 0: the option timeout_ms */
    /* A read-only call whose msg has shadow_ms: with the option shadow_reads a follower may
     * answer. */
    bool reads;
    /* Any master can answer it; the leader is preferred. */
    bool any;
    bool is_quiet;                 /* a failure leaves the error text as it is */
    const struct context *context; /* that of msg; NULL: it has none */
    uint64_t first_sent_ms;        /* of an earlier call with the same op_id; 0: there was none */
};

/* Sets the thread's error text on failure. */
enum gfs_err call_master(struct gfs *fs, const struct call *call) GFS_MUST_CHECK;

/* call_master without waiting, for calls that go to the leader only. */
struct call_async {
    /* Set by the caller. `done` runs once, on the loop's thread, and may free this struct. */
    const struct call *call;
    void (*done)(struct call_async *async);
    /* The result, for call_failed. */
    enum gfs_err err;
    char detail[RPC_DETAIL_MAX_BYTES];

    struct gfs *fs;
    struct retry retry;
    struct meter_ticket ticket;
    struct loop_task task;
    struct loop_timer timer;
    bool has_timer;
    char addr[ADDR_TEXT_MAX_BYTES];
};
/* Any thread. REQUIRES: gfs_disconnect waits for `done`. */
void call_master_async(struct gfs *fs, struct call_async *async);

/* The same request type for many messages, CALL_MANY_WINDOW in flight. msgs(arg, i) gives the
 * i-th, which is consumed before the next is asked for; take(arg, i, msg) its answer; ret_errs[i]
 * its fate. Returns the first error, or GFS_OK. */
struct call_many {
    enum gfs_msg type;
    size_t count;
    const ProtobufCMessage *(*msg)(void *arg, size_t i);
    /* Loop's thread. NULL: not wanted. */
    enum gfs_err (*take)(void *arg, size_t i, const ProtobufCMessage *msg);
    void *arg;
    const char *what;
    const char *const *paths;
    enum gfs_err *ret_errs;
};
enum gfs_err call_many(struct gfs *fs, const struct call_many *many) GFS_MUST_CHECK;
/* The error text for a call to the master that ended in err. Returns err. */
enum gfs_err call_failed(struct gfs *fs, const char *what, const char *path, enum gfs_err err,
                         const char *detail);
#define CALL_SHOWN_BYTES     200 /* of each of two paths in an error text */
#define CALL_TWO_PATHS_BYTES (2 * CALL_SHOWN_BYTES + 16)
/* Error texts show both paths, since either may be at fault. */
void call_two_paths(const char *from, const char *to, char ret_text[CALL_TWO_PATHS_BYTES]);
/* GFS_OK, or why the path cannot be sent. Sets the error text. */
enum gfs_err call_check_path(const char *what, const char *path) GFS_MUST_CHECK;
ProtobufCBinaryData call_bytes(const char *text);
void call_sleep_ms(uint32_t ms); /* user threads only */

#endif
