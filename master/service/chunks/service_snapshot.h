/*
 * service_snapshot: a snapshot on its way. Private to service_snapshot*.c: the request and the copy
 * (service_snapshot.c), what is settled before (service_snapshot_settle.c), its end
 * (service_snapshot_end.c), and what other requests ask (service_snapshot_touch.c). Floor 6.
 */
#ifndef MASTER_SERVICE_SNAPSHOT_H
#define MASTER_SERVICE_SNAPSHOT_H

#include <uthash.h>

#include "chunks.h"

#define SNAPSHOT_TODO_MAX 4096u /* then looking waits */

struct settled_chunk {
    uint64_t handle;
    uint32_t version;
    UT_hash_handle hh;
};

struct service_snapshot {
    struct service_work work; /* in the service's list while `works` */
    bool works;
    struct service *service;
    struct op *op; /* NULL: answered; it lives until its settles have ended */
    uint64_t root;
    struct ns_snapshot copy;
    bool copying;
    struct ns_walk look;
    uint64_t look_file; /* of which only the chunks before look_chunk were looked at */
    uint32_t look_chunk;
    uint32_t look_left;    /* chunks in this slice */
    uint64_t look_servers; /* service->server_changes when it began */
    bool look_unheard;     /* service_is_somebody_unheard, then */
    bool looked;           /* to the end */
    bool look_again;
    uint64_t *todo; /* handles to settle; those before todo_next are begun or done */
    size_t todo_count, todo_cap, todo_next;
    bool no_memory;
    struct settled_chunk *settled;
    uint32_t settling;
    void (*on_settled)(struct service_snapshot *snapshot); /* one of them; it may be released */
    uint32_t looks;
    bool running, again;
    uint64_t until_ms;
    struct loop_timer timer;
    struct service_snapshot *prev, *next;
};

/* ---- service_snapshot_end.c ---- */
/* Into, or out of, the service's works. */
void snapshot_works(struct service_snapshot *snapshot, bool on);
/* Nothing is held any more; the caller answers the op. */
struct op *snapshot_let_go(struct service_snapshot *snapshot);
/* Answers; it is released by the caller when nothing settles any more. */
void snapshot_fail(struct service_snapshot *snapshot, enum gfs_err err, const char *detail);
const char *snapshot_detail(enum gfs_err err);
void snapshot_release(struct service_snapshot *take_snapshot);

/* ---- service_snapshot_settle.c ---- */
/* False: the snapshot has failed. */
bool snapshot_begin_look(struct service_snapshot *snapshot);
bool snapshot_look_slice(struct service_snapshot *snapshot);
void snapshot_settle_some(struct service_snapshot *snapshot);
/* It gets on. */
void snapshot_more_time(struct service_snapshot *snapshot);
/* Something came to its place, perhaps into the source. */
void snapshot_enters(struct service_snapshot *snapshot, const struct inode *inode);

#endif
