/*
 * worker: the one process of a cluster that works on a pair. It holds a claim at its master, which
 * a thread renews. Failures are printed.
 */
#ifndef GFSCTL_REPLICATION_WORKER_H
#define GFSCTL_REPLICATION_WORKER_H

#include <pthread.h>
#include <semaphore.h>

#include "client/gfsctl/archive/archive.h"
#include "peer.h"

struct worker {
    /* Any thread. */
    struct gfs *fs; /* borrowed */
    uint64_t pair, writer;
    atomic_bool is_over;  /* the claim has ended */
    atomic_bool given_up; /* the round has */
    atomic_uint_least64_t peer_bytes_per_s;
    sem_t stop;
    pthread_t renewer;

    struct ctl ctl; /* its connection may change the standby while the claim lasts */
    struct ctl_failure failure;
    struct peer peer;
    char *credential;    /* as the masters have it */
    Gfs__PairInfo *info; /* as of the last step */
    struct archive_accounts accounts;
    uint64_t accounts_version; /* of this cluster, before those were copied */
    uint64_t failed, rejects;  /* snapshots whose files could not be copied, once and twice */
    char first_missing[ARCHIVE_NAME_BYTES];
    char first_failure[2 * ARCHIVE_NAME_BYTES]; /* a name that was not copied, and a cause */
    uint64_t visit_all_us;             /* when locked names and lost chunks are looked for again */
    uint64_t retry_us, retry_pause_us; /* likewise names that were not copied */
    Gfs__ReplicationPullReply *pulled; /* in the last round; NULL: it got no offer */
};

/* step: a claim. NULL: see gfs_last_error. */
struct worker *worker_new(const struct ctl *ctl, uint64_t pair, Gfs__PairStep step);
/* Takes the claim from the service, which could otherwise begin a round between a command's steps
 * and remove its snapshots. NULL: it has printed why not. */
struct worker *worker_take_over(const struct ctl *ctl, uint64_t pair);
/* Tells the other side this one's state, and returns its own. NULL: it failed. */
Gfs__ReplicationPullReply *worker_greet(struct worker *worker);
/* Tells this cluster the last error and a changed credential, after greeting the other one. */
bool worker_report(struct worker *worker, bool greets);
/* A standby catches up. Either side then reports to both clusters. */
bool worker_round(struct worker *worker);
/* Undoes an unfinished round, and keeps its files in a snapshot. */
bool worker_roll_back(struct worker *worker);
/* A round, and then a slice of the comparison of what a promotion would show with the primary. */
bool worker_compare(struct worker *worker, struct archive_comparison *comparison);
/* Prints a warning if a standby lacks files that it could not copy. */
void worker_warn_of_failures(const struct worker *worker);
void worker_free(struct worker *worker);
/* Reads `info` again. False: it has printed why not. */
bool worker_refresh(struct worker *worker);

/* Never 0. */
uint64_t worker_random_id(void);

#endif
