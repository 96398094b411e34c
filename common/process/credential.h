/*
 * credential: a daemon's credential, and whether it may run without one. Floor 4. Only a daemon
 * that listens on loopback needs none: any other would be open to whoever can connect.
 */
#ifndef COMMON_CREDENTIAL_H
#define COMMON_CREDENTIAL_H

#include <stdbool.h>

#include "common/auth/auth.h"
#include "common/loop/loop.h"

#define CREDENTIAL_DETAIL_BYTES AUTH_DETAIL_BYTES

struct credential_wanted {
    const char *file; /* "": none */
    enum auth_role role;
    const char *listen; /* the address it will listen on; "": none */
    const char *http;   /* likewise for its pages */
    bool insecure;      /* it may run without a credential on any address */
    enum auth_switching switching;
};

/* *ret_auth NULL: it runs without a credential. PERM: it needs one. Blocks on the resolver. */
enum gfs_err credential_open(const struct credential_wanted *wanted, struct auth **ret_auth,
                             char ret_detail[CREDENTIAL_DETAIL_BYTES]) GFS_MUST_CHECK;
/* For --check-config: whether credential_open would succeed. */
enum gfs_err credential_check(const struct credential_wanted *wanted,
                              char ret_detail[CREDENTIAL_DETAIL_BYTES]) GFS_MUST_CHECK;

/* What operators are to be warned of. */
struct credential_state {
    bool is_open;    /* to peers without a credential: --insecure, --switching */
    int64_t until_s; /* since the epoch; 0: there is no credential */
    bool renews;     /* automatically, and on schedule */
};
struct credential_state credential_state(struct auth *auth, bool insecure);

/* These two may be called often, on any thread: they log an error every ten minutes at most. */
/* For a program without a credential_watch: logs if until_s has passed. 0: it has no credential. */
void credential_log_expiry(int64_t until_s);
/* A connection to a master failed because of its credential or ours. */
void credential_log_refusal(const char *addr, const char *why);

/* For renewer_new. */
void credential_log_renewal(enum gfs_err err, const char *why);

/* Reads the file again when it has changed, and logs when expiry is near or past. On the loop's
 * thread, or before it runs. auth may be NULL. */
struct credential_watch {
    /* Set by the owner. Called after each reload; why: the reason for a failure, else "". */
    void (*on_read)(void *arg, enum gfs_err err, const char *why);
    void *arg;
    struct auth *auth;
    uint64_t warned_ms;
    struct loop_timer timer;
};
enum gfs_err credential_watch_begin(struct credential_watch *watch, struct loop *loop,
                                    struct auth *auth) GFS_MUST_CHECK;
/* SIGHUP: the file may have changed. Logs what came of it. */
void credential_renew(struct credential_watch *watch);
void credential_watch_end(struct credential_watch *watch); /* a zeroed one is fine */

#endif
