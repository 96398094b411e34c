/* refresher: goes on copying accounts and keys while a round copies files, which may take days. */
#ifndef GFSCTL_REPLICATION_REFRESHER_H
#define GFSCTL_REPLICATION_REFRESHER_H

#include <pthread.h>
#include <semaphore.h>

#include "client/gfsctl/archive/archive.h"

struct refresher {
    /* Its thread's, from refresher_start to refresher_stop. */
    struct ctl ctls[2]; /* the primary's and the standby's; they borrow the connections */
    const char *paths[2];
    struct ctl_failure failure;
    char error[sizeof(((struct ctl_failure *)NULL)->known)]; /* of the last round */
    struct archive_round round;
    Gfs__ReplicationPullRequest greeting;
    atomic_uint_least64_t *peer_bytes_per_s;

    sem_t stop;
    pthread_t thread;
};

/* It borrows `state`, the standby's, and keeps the primary's limit up to date. */
void refresher_start(struct refresher *ret_refresher, struct archive_operand source,
                     struct archive_operand target, const struct archive_round *round,
                     Gfs__PairState *state, atomic_uint_least64_t *peer_bytes_per_s);
void refresher_stop(struct refresher *refresher);

#endif
