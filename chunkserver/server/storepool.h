/*
 * storepool: the bounded pool of threads that may block on the store. Floor 6. Thread-safe.
 *
 * Jobs run in the order of submission, except that jobs of one key never take more than half of the
 * threads (at least one): a chunk whose disk is slow does not make the others wait. With one thread
 * it is the sequential server.
 *
 * Background jobs (copies for other servers) have their own low-priority threads, a
 * quarter as many and at least one: they never occupy a foreground thread, and make progress under
 * any load.
 */
#ifndef CHUNKSERVER_STOREPOOL_H
#define CHUNKSERVER_STOREPOOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "disk_watch.h"
#include "gfs_err.h"

#define STOREPOOL_THREADS_MAX    64u
#define STOREPOOL_BACKGROUND_MAX ((STOREPOOL_THREADS_MAX + 3) / 4)

struct storepool;

struct storepool_job {
    void (*fn)(struct storepool_job *job); /* on a pool thread; the job is the caller's again */
    void (*dropped)(struct storepool_job *job); /* see storepool_drop; NULL: stays queued */
    uint64_t key;                               /* 0: none */
    bool background;
    bool unwatched; /* left out of storepool_progress: its end says nothing about the store */
    struct storepool_job *next; /* the pool's */
};

enum gfs_err storepool_new(size_t thread_count, size_t queue_max,
                           struct storepool **ret_pool) GFS_MUST_CHECK;
/* Runs what is queued, joins the threads. NULL is fine. */
void storepool_free(struct storepool *pool);
/* Queued jobs get `dropped` called instead of fn, on this thread. */
void storepool_drop(struct storepool *pool);
/* Jobs submitted and finished; background jobs count separately, so they cannot mask a hang. */
#define STOREPOOL_LANES 2u
void storepool_progress(struct storepool *pool, struct disk_lane ret_lanes[STOREPOOL_LANES]);
/* BUSY: the queue is full; fn will not be called. */
enum gfs_err storepool_submit(struct storepool *pool, struct storepool_job *job) GFS_MUST_CHECK;

#endif
