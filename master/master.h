/*
 * master: runs a master in an opened data directory: database, memory, service, network, and its
 * part in a group. Floor 7. main.c makes a process of it; the simulator has processes of its own.
 *
 *   alone       master_open: database, memory, service        master_serve: network
 *               asked for another master: grow.h, on_anew
 *   in a group  master_open: database, log                    master_serve: network, a follower
 *               elected: memory, service                      lost: on_anew
 *               asked to hand over: master_resign, and a follower again
 *
 * All calls are made on the loop's thread.
 */
#ifndef MASTER_MASTER_H
#define MASTER_MASTER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/audit/audit.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "master/cluster/group/group.h"
#include "master/cluster/metadata/metadata.h"
#include "master/cluster/servers/servers.h"
#include "master/core/journal/journal.h"
#include "master/core/service/core.h"
#include "master/fs/image/images.h"
#include "master/grow.h"
#include "master/stamp.h"

#define MASTER_NET_MAX 16

/* On the loop's thread, after which the loop is to end. */
struct master_events {
    void (*on_failed)(void *arg);
    /* It lost the lead, or its database is to be replaced: the program must restart at once. */
    void (*on_anew)(void *arg);
    void (*on_left)(void *arg); /* see master_leave */
    void *arg;
};

/* State of an orderly shutdown. */
struct master_leave {
    bool begun;
    bool stopped; /* it serves no more */
    uint64_t hand_over_until_ms;
    uint64_t until_ms;
    struct loop_timer step;
};

/* State of a leader on its way to being a follower: master_resign.c. */
struct master_resignation {
    uint64_t began_ms; /* 0: none is under way */
    struct loop_timer step;
    struct loop_task tour;
    size_t toured;        /* loops so far */
    uint32_t quiet_tours; /* in a row */
    struct ns_demotion demoted;
};

/* Zero it, then set the first group of fields; what they point to must outlive the master. */
struct master {
    struct master_options *options;
    struct master_events events;
    struct loop *loop; /* of the metadata */
    struct daemon_dir dir;
    struct rpc_slow slow;      /* least_ms: by the program, and by the service when it leads */
    uint32_t conn_below;       /* see descriptors.h */
    struct rpc_stats *stats;   /* of requests; NULL: nobody counts */
    struct audit *audit;       /* likewise; its mode: as least_ms */
    uint32_t cut_at_once;      /* see ns_options; 0: its default */
    const char *meta_path;     /* of the database */
    struct auth_squash squash; /* by the option root_squash */
    /* With events.arg, once it leads a group; may be NULL. */
    void (*on_elected)(void *arg);

    /* The rest is private. */
    struct kv *kv;
    struct token_mint *mint; /* NULL: without credentials */
    struct loop *net[MASTER_NET_MAX];
    size_t net_count;
    struct metadata metadata;
    struct journal_backend backend;
    struct lineage *lineage;
    struct export_log *export_log;
    struct journal *journal;
    struct service *service;
    struct group *group;              /* NULL: the only master */
    struct grow grow;                 /* used by a single master */
    struct shadow *shadow;            /* of a group's master */
    _Atomic(struct service *) serves; /* of a group's master, while it leads */
    pthread_mutex_t serves_lock;      /* keeps `serves` alive for threads that no tour visits */
    struct master_resignation resignation;
    atomic_bool lost; /* set when it loses the lead */
    struct stamp stamp;
    struct foreign foreign;
    _Atomic uint32_t reported_servers; /* from the shadow to the group */
    atomic_uint foreign_queued;        /* refusals on their way to the loop */
    struct loop_task anew;
    struct rpc_server *server;
    bool stopping;
    struct master_leave leave;
};

/* Both: false when it failed, which is logged. */
bool master_open(struct master *master);
bool master_serve(struct master *master);
/* Orderly shutdown: a leader hands over first, so the others need not detect its absence; running
 * work gets a few seconds to finish; then on_left. LOCAL, NO_MEMORY: not possible, the master ends
 * as if killed. */
enum gfs_err master_leave(struct master *master) GFS_MUST_CHECK;
/* Also for a master that was not, or only partly, opened. Frees the loop, which must have ended,
 * but not the directory. */
void master_release(struct master *master);
/* group_events.on_resign; arg is the master. */
void master_resign(void *arg);
/* NULL: another master leads, or none. */
struct service *master_service(struct master *master);
/* See foreign_master_looks_empty. */
bool master_looks_empty(struct master *master);
/* rpc_events.on_foreign; arg is the master. Any thread. */
void master_on_foreign(void *arg, const struct rpc_foreign *peer);
/* Logs why the master cannot start, and returns false. detail may be NULL. */
bool master_complain(const char *what, enum gfs_err err, const char *detail);

#endif
