/* raft_node_impl: what the files of raft_node share. Floor 6. */
#ifndef MASTER_RAFT_NODE_IMPL_H
#define MASTER_RAFT_NODE_IMPL_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/loop/loop.h"
#include "raft_core.h"
#include "raft_node.h"
#include "raft_store.h"

/* Allocated separately, since it may be in the loop's mailbox when the node is freed. */
struct raft_node_wake {
    struct loop_task task;
    struct raft_node *node; /* NULL: freed */
};

/* The founding or joining of a group; one at a time. */
struct raft_node_entering {
    struct raft_node_entering *next;
    uint64_t group_id;
    void *first; /* raft_conf; NULL: joins */
    size_t first_bytes;
    raft_node_done *done;
    void *arg;
    enum gfs_err err;
    struct raft_loaded loaded;
};

struct raft_node {
    struct loop *loop;
    struct raft_node_io io;
    struct raft_node_options options;
    char *dir;
    char *address;
    struct raft_store *store; /* the disk thread's, when that runs */
    uint64_t member_id;
    pthread_t thread;
    bool has_thread;
    _Atomic uint64_t leads_until_ms;

    /* Both threads, under the lock. */
    pthread_mutex_t lock;
    pthread_cond_t work;
    const struct raft_ops *ops; /* to be written; NULL again when it is */
    struct raft_node_entering *entering;
    bool ops_done;
    bool entering_done;
    bool stopping;
    bool wake_posted;
    enum gfs_err error; /* of a write: final */
    enum gfs_err lacks; /* why the current write is being retried */

    /* Loop's thread. */
    struct raft_node_wake *wake;
    struct loop_timer timer;
    struct raft_core *core; /* NULL: of no group */
    struct raft_node_proposal *refused_first;
    struct raft_node_proposal *refused_last;
    struct raft_node_entering *answered; /* without the disk, or refused */
    bool failed;
};

/* raft_node_life.c */
bool raft_node_works(const struct raft_node *node);
void raft_node_moved(struct raft_node *node); /* after an event of the core */
void raft_node_post(struct raft_node *node);  /* under the lock */
void raft_node_end_entering(struct raft_node_entering *entering, enum gfs_err err);

#endif
