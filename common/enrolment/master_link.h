/*
 * master_link: sends one request to all masters at once, so that one that is silent delays nothing.
 * Only the leader carries it out. Layer 4. One thread at a time.
 */
#ifndef COMMON_ENROLMENT_MASTER_LINK_H
#define COMMON_ENROLMENT_MASTER_LINK_H

#include <stdatomic.h>

#include "common/masters/masters.h"
#include "common/rpc/rpc.h"

#define MASTER_LINK_LISTS 3U
#define MASTER_LINK_CALLS ((size_t)(MASTER_LINK_LISTS + 1) * MASTERS_MAX)

struct master_call {
    char addr[ADDR_TEXT_MAX_BYTES]; /* "": not a call of the current request */
    uint64_t sent_ms;
    atomic_bool is_pending; /* meanwhile the rest belongs to the loop */
    enum gfs_err err;
    char detail[AUTH_DETAIL_BYTES], leader[ADDR_TEXT_MAX_BYTES];
    ProtobufCMessage *reply;
};

/* Zero it, and set auth. */
struct master_link {
    struct auth *auth;
    struct loop *loop;
    struct rpc_client *rpc;
    enum gfs_msg type;
    const ProtobufCMessage *msg;
    uint64_t until_ms;
    struct master_call calls[MASTER_LINK_CALLS];
};

/* Each list may be NULL or "". Answers to earlier requests are dropped. */
void master_link_send(struct master_link *link, const char *const lists[MASTER_LINK_LISTS],
                      enum gfs_msg type, const ProtobufCMessage *msg);
/* Waits for a call that succeeded; set its `err` to go on waiting. NULL: none did. */
struct master_call *master_link_next(struct master_link *link, const atomic_bool *stops);
/* The most telling of the failures. */
enum gfs_err master_link_failure(const struct master_link *link,
                                 char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* It can be used again afterwards. */
void master_link_close(struct master_link *link);

#endif
