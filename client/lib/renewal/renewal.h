/* renewal: when a session renews itself and its name lease. Public header of client/lib/renewal.
 * Layer 5. */
#ifndef CLIENT_INODE_RENEWAL_H
#define CLIENT_INODE_RENEWAL_H

#include "common/filter/inode_filter.h"

#define RENEWAL_DRIFT_PART 10U /* of a duration, by which the master's clock may be faster */

struct Gfs__NameLeaseReply;

struct renewal_poll {
    uint32_t wait_ms;  /* as in KeepaliveRequest */
    uint32_t quiet_ms; /* as in rpc_call_args */
};

/* Of the name lease. Zero it first. */
struct renewal {
    uint64_t until_ms;
    struct inode_filter granted; /* the directories that it covers */

    struct inode_filter wanted, asked;
    uint64_t used_ms; /* of the last call that could have used it; 0: none */
    uint64_t sent_ms, due_ms;
    uint32_t duration_ms; /* in the last reply */
    bool is_asking;
    bool is_void; /* the lease has ended since the request was sent */
};

/* For a healthy session. pace_ms is that of the last KeepaliveReply. */
struct renewal_poll renewal_plan_poll(uint32_t timeout_ms, uint32_t pace_ms);

/* A call in this directory could have used the lease. */
void renewal_want(struct renewal *renewal, uint64_t dir, uint64_t now_ms);
/* A KEEPALIVE is being sent. A renewal in the same packet costs the master less. */
void renewal_polled(struct renewal *renewal, uint64_t now_ms);
/* When to send NAME_LEASE; UINT64_MAX: not for now. */
uint64_t renewal_due_ms(const struct renewal *renewal, uint64_t now_ms);
/* Returns the length of the request's `dirs`. */
size_t renewal_ask(struct renewal *renewal, uint64_t now_ms, uint8_t ret_dirs[INODE_FILTER_BYTES]);
/* reply is NULL after an error. True: there is a new lease. */
bool renewal_answered(struct renewal *renewal, const struct Gfs__NameLeaseReply *reply);
/* Ends the lease, and one that is being asked for. */
void renewal_drop(struct renewal *renewal);

#endif
