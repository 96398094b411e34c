/* workers: threads that run jobs which may block. They are started as needed. Floor 6.
 * Public header of client/lib/workers. */
#ifndef CLIENT_INODE_WORKERS_H
#define CLIENT_INODE_WORKERS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"

/* The poster embeds it, and limits how many there are. */
struct job {
    void (*run)(struct job *job);
    struct job *prev, *next;
};

struct workers {
    pthread_mutex_t lock; /* of the rest */
    uint32_t thread_max;
    pthread_cond_t changed;
    struct job *jobs;
    uint32_t job_count;
    uint32_t thread_count;
    uint32_t idle_count;
    bool is_stopping;
    pthread_t *threads;
};

/* For a zeroed struct. With one thread, jobs run in the order of posting. */
void workers_init(struct workers *workers, uint32_t thread_max);
/* Starts the first thread, unless there is one. */
enum gfs_err workers_start(struct workers *workers) GFS_MUST_CHECK;
/* Any thread. REQUIRES: workers_start has succeeded. */
void workers_post(struct workers *workers, struct job *job);
/* Any thread. A lower maximum ends no thread. */
void workers_set_max(struct workers *workers, uint32_t thread_max);
/* Waits for all jobs and ends the threads. REQUIRES: nothing is posted any more. */
void workers_release(struct workers *workers);

#endif
