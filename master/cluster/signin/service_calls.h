/*
 * service_calls: requests to providers that clients wait for, each on a thread. Layer 6.
 *
 * A provider may take longer than a client waits for a reply. So the master answers BUSY, and the
 * client's retry of the same message finds the call.
 */
#ifndef MASTER_SERVICE_CALLS_H
#define MASTER_SERVICE_CALLS_H

#include <pthread.h>

#include "common/fetch/fetch.h"
#include "master/core/service/core.h"

#define PROVIDER_CALLS_MAX 36U

struct provider_call {
    Gfs__OidcProvider *provider;     /* a copy; NULL: the slot is free */
    ProtobufCMessage *question;      /* a copy of an OidcGrantRequest or an OidcDiscoverRequest */
    uint8_t hash[AUTH_SHA256_BYTES]; /* of the question */
    uint64_t asked_ms;
    pthread_t thread;
    atomic_bool cancels, is_done;
    /* The thread's, until it is done. */
    char secret[ACCOUNT_SECRET_MAX_BYTES + 1];
    ProtobufCMessage *answer;
    char error[FETCH_ERROR_BYTES];
};

/* *ret_answer is an OidcGrantReply or an OidcDiscovery in the op's memory. INVAL: no discovery. */
enum gfs_err service_calls_ask(struct op *op, struct provider_call *calls,
                               const Gfs__OidcProvider *provider, const char *secret,
                               const ProtobufCMessage *question, void *ret_answer) GFS_MUST_CHECK;
/* Frees the calls that nobody waits for any more; with `all`, it waits for every thread. */
void service_calls_expire(struct provider_call *calls, bool all);
/* A deep copy in the op's memory. NULL: op->err is set. */
void *service_calls_copy(struct op *op, const ProtobufCMessage *msg);

#endif
