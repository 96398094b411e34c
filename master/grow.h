/*
 * grow: the only master becomes a group of one when it is asked to add another. Floor 7.
 *
 *   gfsctl masters add --> DATA/raft is made, on a thread --> the program begins anew, leads, and
 * is asked again, since the call broke off
 */
#ifndef MASTER_GROW_H
#define MASTER_GROW_H

#include <stdbool.h>
#include <stdint.h>

#include "common/loop/loop.h"
#include "common/rpc/rpc.h"
#include "gfs_err.h"

struct grow_options {
    struct loop *loop; /* of the metadata */
    const char *data_dir;
    const char *listen;
    uint32_t term;
    void (*on_grown)(void *arg); /* on the loop: the program is to begin anew */
    void *arg;
};

/* Zero it, then set the options. */
struct grow {
    struct grow_options options;
    struct loop *disk; /* NULL: it was not asked yet */
    struct loop_task task;
    struct rpc_request *request; /* NULL: nothing is under way */
    bool ended;
    enum gfs_err err;
    char detail[256];
};

/* Any thread. True: the request is taken. */
bool grow_takes(struct grow *grow, struct rpc_request *request);
/* On the thread of the loop, before that ends. Zeroed ones are fine. */
void grow_end(struct grow *grow);

#endif
