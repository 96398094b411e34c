/*
 * leader: calls to the leading master. Wraps common/masters with pings, waiting and a lock.
 *
 * We search for the leader only when it is unknown: at connect, and after the master we asked has
 * failed. All listed masters are pinged at once and the first that claims to lead is used, so a
 * failover costs a client one round trip once there is a new leader.
 *
 * A silent leader may be stalled or partitioned, so the others are pinged meanwhile. Once one of
 * them leads in a later term, calls to the silent one fail with CONN and are retried.
 *
 * The member list is refreshed periodically from a master that answers: one address is enough to
 * begin with, and a group may change while a client lives.
 */
#ifndef CLIENT_LEADER_H
#define CLIENT_LEADER_H

#include <pthread.h>

#include "client/lib/retry/retry.h"
#include "common/auth/auth.h"
#include "common/masters/masters.h"
#include "common/rpc/rpc.h"
#include "resolver.h"

struct leader {
    struct rpc_client *rpc;    /* set before the first call */
    struct resolver *resolver; /* likewise; NULL: the list has no names */
    struct auth *_Atomic auth; /* NULL until connected, which uses only the given masters */
    _Atomic uint32_t quiet_ms; /* of the last KEEPALIVE */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* under lock */
    struct masters masters;
    bool pinged[MASTERS_MAX];           /* the answer is awaited */
    uint32_t pings;                     /* that ended, in all */
    char silent[ADDR_TEXT_MAX_BYTES];   /* the presumed leader, if silent; else "" */
    uint64_t learn_ms;                  /* when to ask again which masters there are */
    char bad[MASTERS_TEXT_BYTES];       /* what was wrong with the list from the start */
    char refusal[RPC_DETAIL_MAX_BYTES]; /* why authentication with a master failed, in either
                                         * direction; "": it did not */
};

void leader_init(struct leader *leader);
/* Has the names in the list looked up again whenever a master fails. */
enum gfs_err leader_follow_names(struct leader *leader, const char *list) GFS_MUST_CHECK;
void leader_release(struct leader *leader);
/* Waits until the leader is known, at most until retry's deadline. False: there is none. User
 * threads only. */
bool leader_seek(struct leader *leader, const struct retry *retry);
/* The first search, which also determines the cluster's id and passes it to the rpc client. CONN:
 * the cluster could not be identified; CREDENTIAL: see refusal. *ret_retry: what is left of the
 * time. */
enum gfs_err leader_settle(struct leader *leader, uint32_t budget_ms,
                           struct retry *ret_retry) GFS_MUST_CHECK;
/* Whom to ask now. */
void leader_addr(struct leader *leader, char ret_addr[ADDR_TEXT_MAX_BYTES]);
/* Every answer of a master to a call goes through here: its leader hint is noted, and an answer
 * from a deposed leader is rejected. Returns the answer's error, or NOT_LEADER. */
enum gfs_err leader_note(struct leader *leader, const char *addr, const struct rpc_answer *answer);
/* rpc_events.on_silent; arg: the leader. */
void leader_on_silent(void *arg, const char *addr);
/* Whether a master other than addr is known to lead, so that a retry need not wait. */
bool leader_moved(struct leader *leader, const char *addr);
/* Asynchronous rpc_client_call to the leader; the answer passes leader_note before `done`. */
void leader_call(struct leader *leader, const struct rpc_call_args *args);
bool leader_is_list(struct leader *leader); /* there are several */
/* Lists the presumed followers, those that answered recently first. Returns their count. */
uint32_t leader_others(struct leader *leader, uint32_t turn,
                       char ret_addrs[MASTERS_MAX][ADDR_TEXT_MAX_BYTES]);
/* All masters of the list and what is wrong with each. */
void leader_text(struct leader *leader, char ret_text[MASTERS_TEXT_BYTES]);

#endif
