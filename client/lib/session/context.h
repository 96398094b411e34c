/*
 * context: the caller, session and open file that requests are made for. Floor 6.
 *
 * A context does not change while requests use it. Functions take NULL for the plain requests of
 * gfs.h, which every master understands.
 */
#ifndef CLIENT_CONTEXT_H
#define CLIENT_CONTEXT_H

#include <stdatomic.h>

#include "context.pb-c.h"
#include "gfs_inode.h"

#define SESSION_JEOPARDY_POLL_MS 20U

struct buf;

/*
 * How long a session is known to be alive. For grace_ms after that it is in jeopardy, as in Chubby:
 * the master may or may not have expired it, so file data is neither read nor written. A renewal
 * ends that. Once a thread has found the session expired, it stays so.
 */
struct session_lease {
    _Atomic uint64_t until_ms; /* 0: expired */
    uint32_t grace_ms;         /* constant */
};

bool session_lease_is_valid(struct session_lease *lease); /* also in jeopardy */
bool session_lease_in_jeopardy(struct session_lease *lease);
void session_lease_extend(struct session_lease *lease, uint64_t until_ms);
void session_lease_expire(struct session_lease *lease);

struct context {
    Gfs__Context msg;
    Gfs__Caller caller;          /* msg.caller points here, or is NULL */
    struct session_lease *lease; /* of msg.session; NULL: there is none */
    _Atomic uint64_t features;   /* that the master must have beside GFS_FEATURE_INODES */
};

/* Copies `caller`, which may be NULL. The context can be released after a failure too. */
enum gfs_err context_init(struct context *context, const Gfs__Caller *caller) GFS_MUST_CHECK;
void context_release(struct context *context);
/* For the field `context` of a request. */
Gfs__Context *context_msg(const struct context *context);
/* The features that the master must have. */
uint64_t context_features(const struct context *context);
static inline bool context_has_session(const struct context *context)
{
    return context != NULL && context->lease != NULL;
}
bool context_has_expired(const struct context *context);
/* SESSION_EXPIRED, with the error text, or GFS_OK. */
enum gfs_err context_check(const struct context *context, const char *what,
                           const char *path) GFS_MUST_CHECK;
bool context_in_jeopardy(const struct context *context);
/* context_check, after waiting while the session is in jeopardy. User threads only. */
enum gfs_err context_await(const struct context *context, const char *what,
                           const char *path) GFS_MUST_CHECK;
/* Takes note of a request's result. */
void context_note(const struct context *context, enum gfs_err err);

#endif
