/*
 * operation: one call of gfs_inode.h, synchronous or not. Floor 6.
 *
 *   session -> before -> request to the master, with retries -> after -> result
 *      ^                                                          |
 *      +------------------------ repeats, after `wait` -----------+
 *
 * A synchronous call runs all steps on the caller's thread. An asynchronous one sends its request
 * from the caller's thread if nothing before it can block, and has no thread while it waits for the
 * reply. Its other steps and its completion run on workers.
 *
 * A function of the API embeds an op at the start of its own struct, checks and copies its
 * arguments, and ends with operation_run. The first bad argument is kept in op->err, which
 * operation_run returns.
 */
#ifndef CLIENT_INODE_OPERATION_H
#define CLIENT_INODE_OPERATION_H

#include <semaphore.h>

#include "inode.h"

/* What a call accepts, or needs. */
enum operation_flags {
    OPERATION_PATH = 1, /* call->file; it uses the session once the application watches */
    OPERATION_CONDITION = 2,
    OPERATION_CANCEL = 4,
    OPERATION_FETCH = 8,
};

struct operation_block;

struct operation {
    /* Set by the API function. All steps are optional, may block, and set the error text. */
    enum gfs_err (*before)(struct operation *op);
    struct call call; /* without a msg, nothing is sent */
    enum gfs_err (*after)(struct operation *op, enum gfs_err err);
    void (*wait)(struct operation *op);    /* before a repetition: arranges for operation_resume */
    void (*release)(struct operation *op); /* runs in any case, before the completion */
    bool needs_session;
    /* Runs in each round once op->session is set, and must not block. */
    enum gfs_err (*bind)(struct operation *op);
    bool repeats; /* set by `after` */

    /* Set by operation_new and operation_run. */
    struct gfs *fs;
    struct inode_client *client;
    struct gfs_call options;
    struct context context;
    struct client_session *session; /* NULL: none, or that of options.file */
    uint64_t began_us;
    enum gfs_err err;

    /* See attrs.h. */
    struct gfs_inode_attr attr;
    struct gfs_inode_attr *ret_attr;
    ProtobufCBinaryData fetched; /* for options.fetch; owned */

    /* operation.c */
    struct operation_block *blocks;
    struct call_async async;
    struct job job;
    sem_t resumed;
    struct loop_task pause_task;
    struct loop_timer pause_timer;
    uint64_t inode;          /* that an empty path names; 0: none */
    struct handle *borrowed; /* see GFS_CALL_OPEN_FILES */
    enum gfs_err refusal;    /* without it */
    struct carried_releases carried;
    uint32_t flags;
    uint32_t sessions; /* used so far */
};

/* A zeroed struct of `size` bytes that begins with an op. NULL: see operation_no_memory. */
void *operation_new(struct gfs *fs, size_t size, const char *what, uint32_t flags,
                    const struct gfs_call *call);
enum gfs_err operation_no_memory(void);
/* Runs the op, or starts it, and frees it in the end. */
enum gfs_err operation_run(struct operation *take_op) GFS_MUST_CHECK;
/* Any thread; does not block. */
void operation_resume(struct operation *op);
void operation_resume_later(struct operation *op); /* after a short pause */

/* False also if the struct is too small to tell. */
static inline bool operation_is_sync(const struct gfs_call *call)
{
    return call == NULL || (SIZED_IS_VALID(call) && call->done == NULL);
}

/* ---- arguments; memory lasts as long as the op ---- */

/* Sets op->err and the error text, unless an earlier argument was bad. */
void operation_refuse(struct operation *op, enum gfs_err err, const char *why);
void *operation_alloc(struct operation *op, size_t bytes); /* zeroed; NULL: op->err is set */
/* Followed by a NUL. */
ProtobufCBinaryData operation_bytes(struct operation *op, const void *data, size_t len_bytes);
/* Also adds the path to the error texts. */
ProtobufCBinaryData operation_path(struct operation *op, uint64_t base, const char *path);
ProtobufCBinaryData operation_id(struct operation *op);
/* See INODE_PLAIN. */
static inline bool operation_is_plain(const struct operation *op)
{
    return op->call.context == NULL;
}
/* NULL: the caller wants none. */
static inline struct inode_extras *operation_extras(const struct operation *op)
{
    return op->options.flags & INODE_CALL_EXTRAS ? op->options.arg : NULL;
}
/* Whether to ask for the first chunk. A disk cache needs to know more about it. */
static inline bool operation_locates(const struct operation *op)
{
    return operation_extras(op) != NULL && op->fs->read_cache == NULL;
}
static inline bool operation_has_keys(const struct operation *op)
{
    return (op->options.flags & GFS_CALL_OBJECT_KEY) != 0;
}
Gfs__Follow operation_follow(const struct operation *op);
Gfs__Condition *operation_condition(struct operation *op); /* NULL: there is none */
void operation_check_flags(struct operation *op, uint32_t flags, uint32_t known);
/* Copies a caller's struct that begins with struct_size. False: it is missing or invalid. */
#define operation_struct(op, given, ret_own) \
    operation_copy(op, given, SIZED_MIN_BYTES(ret_own), ret_own, sizeof(*(ret_own)))
bool operation_copy(struct operation *op, const void *given, size_t least_size, void *ret_own,
                    size_t own_size);
/* NULL is fine. */
#define operation_check_output(op, output) operation_check_size(op, output, SIZED_MIN_BYTES(output))
void operation_check_size(struct operation *op, const void *given, size_t least_size);
void operation_request(struct operation *op, enum gfs_msg type, const ProtobufCMessage *msg,
                       call_take_fn *take);

/* ---- for steps ---- */

/* A further request, made and retried on this thread. `take` gets the op. */
enum gfs_err operation_call(struct operation *op, enum gfs_msg type, const ProtobufCMessage *msg,
                            call_take_fn *take) GFS_MUST_CHECK;
/* Sets the error text, and returns err. */
enum gfs_err operation_failed(struct operation *op, enum gfs_err err, const char *detail);
/* The uid and gid for a new inode. */
void operation_owner(const struct operation *op, uint32_t *ret_uid, uint32_t *ret_gid);

#endif
