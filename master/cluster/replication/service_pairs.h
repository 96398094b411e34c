/* service_pairs: changes the records of pairs and their snapshots. Layer 6. */
#ifndef MASTER_REPLICATION_SERVICE_PAIRS_H
#define MASTER_REPLICATION_SERVICE_PAIRS_H

#include "master/cluster/pairs/pairs.h"
#include "pair.h"
#include "replication.h"

/* A pair as it is to become. Pointers are borrowed. */
struct pair_draft {
    Gfs__PairState state;
    uint64_t dir;
    const char *peer;       /* NULL: it stays */
    const char *credential; /* likewise */
    const char *keep;       /* the name of a further snapshot to take; NULL: none */
    bool is_removed;
};

/* NULL: there is none. Valid until a pair is removed. */
struct pair *service_pairs_find(const struct service *service, uint64_t id);
/* The pair whose other cluster has sent the request. */
struct pair *service_pairs_find_peer(const struct service *service, const struct rpc_request *rpc);
/* The number of the directory in that snapshot; 0: there is no such snapshot. */
uint64_t service_pairs_view(const struct namespace *ns, uint64_t dir, uint64_t snapshot);
bool service_pairs_is_served(const struct service *service, const struct pair *pair);

struct pair_draft service_pairs_draft(const struct pair *pair);
/* The same with what a recovery of this cluster means for the pair. */
struct pair_draft service_pairs_present(const struct service *service, const struct pair *pair);
/* The snapshot that storing it would take, which needs a hold; 0: none. */
uint64_t service_pairs_new_snapshot(const struct service *service, const struct pair_draft *draft);
/* Takes and removes snapshots to match. The caller journals service_changes, also on an error. */
enum gfs_err service_pairs_store(struct op *op, const struct pair_draft *draft) GFS_MUST_CHECK;

/* These use the op's memory. */
char *service_pairs_path(struct op *op, uint64_t dir);
Gfs__PairState *service_pairs_state(struct op *op, const struct pair *pair);
void service_pairs_describe(struct op *op, const struct pair *pair, bool hides_paths,
                            Gfs__PairInfo *ret_info);
enum gfs_err service_pairs_credential(struct op *op, const struct pair *pair,
                                      char **ret_text) GFS_MUST_CHECK;

#endif
