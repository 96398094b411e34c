/*
 * keep_alive: tells the master that this client still writes its anonymous files, which the master
 * would otherwise delete. Floor 6.
 *
 * One timer serves all files of a connection, so opening and closing a file does not wake the loop.
 */
#ifndef CLIENT_KEEP_ALIVE_H
#define CLIENT_KEEP_ALIVE_H

#include <pthread.h>

#include "common/loop/loop.h"
#include "context.h"
#include "leader.h"

/* The caller embeds it in its file. */
struct keep_alive_file {
    uint64_t inode;
    const struct context *context; /* set by the caller; may be NULL */
    uint64_t due_ms;
    struct keep_alive_file *prev, *next;
};

struct keep_alive {
    struct leader *leader;
    struct loop *loop; /* NULL: not initialized */
    struct loop_task task;
    struct loop_timer timer;

    pthread_mutex_t lock;          /* guards the rest */
    struct keep_alive_file *files; /* in order of due_ms */
    bool is_scheduled;             /* the task is posted, or the timer armed */
};

/* REQUIRES: the loop does not run yet. */
enum gfs_err keep_alive_init(struct keep_alive *keep, struct loop *loop,
                             struct leader *leader) GFS_MUST_CHECK;
/* REQUIRES: the loop is drained. A zeroed struct is fine. */
void keep_alive_release(struct keep_alive *keep);

/* Any thread. */
void keep_alive_add(struct keep_alive *keep, struct keep_alive_file *file, uint64_t inode);
void keep_alive_remove(struct keep_alive *keep, struct keep_alive_file *file);

#endif
