/*
 * pairs: the table of directories that are paired with another cluster, and what other features ask
 * of it. master/cluster/replication fills it. Public header of master/cluster/pairs. Layer 6.
 */
#ifndef MASTER_CLUSTER_PAIRS_H
#define MASTER_CLUSTER_PAIRS_H

#include "master/core/service/core.h"
#include "replication.pb-c.h"

#define PAIRS_MAX       64U
#define PAIR_TEXT_BYTES 512U

struct pair {
    Gfs__PairRecord *record;
    uint64_t claimed_ms;         /* when its writer was last heard, by loop_now_ms */
    char error[PAIR_TEXT_BYTES]; /* of this cluster's last round */
    char peer_error[PAIR_TEXT_BYTES];
    uint64_t peer_own;   /* the last state of a demoted peer, as of its last call */
    uint64_t awaited_ms; /* no round begins before, so that a waiting snapshot gets its turn */
};

struct service_pairs {
    struct pair list[PAIRS_MAX];
    size_t count;
};

/* Of the replicated directory that has an inode. */
enum service_pairing {
    SERVICE_UNPAIRED,
    SERVICE_PRIMARY,
    SERVICE_STANDBY,
};

enum service_pairing service_pairing(const struct service *service, const struct inode *inode);
/* pair: only that one counts; 0: all do. */
size_t service_count_standbys(const struct service *service, uint64_t pair);
/* By the lower half of its id, as in the names of copied policies. */
bool service_has_pair(const struct service *service, uint32_t short_id);
bool service_is_whole_standby(const struct service *service);
/* Whether a replicated directory is at or below this one, which then keeps its name. */
bool service_holds_pair(const struct service *service, const struct inode *dir);
bool service_holds_standby(const struct service *service, const struct inode *dir);
/* STARTING while a snapshot of the tree would show a state that never existed. */
enum gfs_err service_check_moment(struct op *op, const struct inode *top) GFS_MUST_CHECK;

#endif
