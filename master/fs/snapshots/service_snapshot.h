/*
 * service_snapshot: a snapshot in progress. Private to service_snapshot*.c: the request and the
 * copy (service_snapshot.c), settling chunks first (service_snapshot_settle.c), cleanup
 * (service_snapshot_end.c), and hooks for other requests (service_snapshot_touch.c). Floor 6.
 */
#ifndef MASTER_SERVICE_SNAPSHOT_H
#define MASTER_SERVICE_SNAPSHOT_H

#include <uthash.h>

#include "master/core/service/core.h"
#include "view_clone.h"

#define SNAPSHOT_TODO_MAX    4096u /* the scan pauses at this backlog */
#define SNAPSHOT_DELAYED_MAX 64U

struct settled_chunk {
    uint64_t handle;
    uint32_t version;
    bool is_listed; /* as empty */
    struct settled_chunk *next_empty;
    UT_hash_handle hh;
};

struct service_snapshot {
    struct service_work work; /* in the service's list while `works` */
    bool works;
    struct service *service;
    struct op *op; /* NULL: answered; the snapshot lives until its settle rounds end */
    uint64_t root;
    struct ns_snapshot copy;
    struct view_clone clone;  /* if the source is in a read-only snapshot */
    uint64_t closes_until_ms; /* it waits for closed files, and holds nothing yet; 0: no longer */
    bool is_overdue;          /* it goes on without them */
    bool copying;
    bool is_range;                   /* of a file, into another file */
    const struct service_hold *hold; /* NULL: it is a SNAPSHOT request */
    struct ns_walk hold_walk;
    uint64_t earlier_top; /* this and the next: of a hold */
    bool has_stepped;
    bool is_unnamed;
    bool in_slice; /* no other request or round is being handled */
    struct ns_walk look;
    uint64_t look_file; /* the file being scanned; look_chunk is its next chunk */
    uint32_t look_chunk;
    uint32_t look_left;    /* chunks left in this slice */
    uint64_t look_servers; /* module_servers(service)->server_changes when the scan began */
    bool look_unheard;     /* service_is_somebody_unheard when the scan began */
    bool looked;           /* the scan has reached the end */
    bool look_again;
    uint64_t *leased;    /* handles that the scan takes instead of the tree; NULL: it walks */
    size_t leased_count; /* that are left */
    size_t found;        /* of them, those that this scan has settled */
    bool is_preparing;   /* nothing is held during this scan, and another follows */
    uint64_t *todo;      /* handles to settle; those before todo_next are begun or done */
    size_t todo_count, todo_cap, todo_next;
    bool no_memory;
    struct settled_chunk *settled;
    struct settled_chunk *empty; /* those of them that were skipped because they were empty */
    uint32_t settling;
    void (*on_settled)(struct service_snapshot *snapshot); /* per round; may free the snapshot */
    uint32_t looks;
    bool has_progress; /* since a retry last asked */
    bool was_reported; /* to the last retry, so the next one takes over */
    bool running, again;
    uint64_t until_ms;
    struct loop_timer timer;
    struct service_snapshot *prev, *next;
};

/* ---- service_snapshot_end.c ---- */
/* Adds the snapshot to the work in slices, or removes it. */
void snapshot_works(struct service_snapshot *snapshot, bool on);
/* Releases the hold on the source and returns the op, which the caller must answer. */
struct op *snapshot_let_go(struct service_snapshot *snapshot);
/* Answers with the error. The caller frees the snapshot once no settle round is running. */
void snapshot_fail(struct service_snapshot *snapshot, enum gfs_err err, const char *detail);
const char *snapshot_detail(enum gfs_err err);
void snapshot_release(struct service_snapshot *take_snapshot);

/* ---- service_snapshot_closes.c ---- */
/* Waits for closed files, or begins the scan. Call again on the timer while closes_until_ms is set;
 * only then may the snapshot fail. */
void snapshot_begin(struct service_snapshot *snapshot);
/* Call just before it is taken. False: it has failed, since a closed file was moved in. */
bool snapshot_has_closes(struct service_snapshot *snapshot);

/* ---- service_snapshot_unnamed.c ---- */
/* Takes the copy only on success. */
enum gfs_err snapshot_keep_unnamed(struct service *service, uint64_t session,
                                   struct ns_snapshot *take_copy) GFS_MUST_CHECK;

/* ---- service_snapshot_range.c ---- */
/* *ret_why: the detail of an error; it may stay NULL. */
enum gfs_err snapshot_range_check(struct service *service, struct request *request,
                                  const char **ret_why) GFS_MUST_CHECK;
/* Shares the chunks and answers. REQUIRES: the source is settled. */
void snapshot_range_finish(struct service_snapshot *snapshot);

/* ---- service_snapshot_settle.c ---- */
/* False: the snapshot has failed. */
bool snapshot_begin_look(struct service_snapshot *snapshot);
bool snapshot_look_slice(struct service_snapshot *snapshot);
void snapshot_settle_some(struct service_snapshot *snapshot);
/* Queues the chunks that were skipped as empty and have data by now. */
void snapshot_recheck_empty(struct service_snapshot *snapshot);
/* Extends the deadline; called on progress. */
void snapshot_more_time(struct service_snapshot *snapshot);
/* The inode was created or moved, perhaps into the source tree. */
void snapshot_enters(struct service_snapshot *snapshot, const struct inode *inode);

/* A tree whose snapshots have had to wait for closed files. */
struct delayed_tree {
    uint64_t top, first_ms, last_ms;
};

struct service_snapshots {
    struct delayed_tree delayed[SNAPSHOT_DELAYED_MAX];
    struct service_snapshot *list; /* under way */
    struct unnamed_snapshot *unnamed;
};

/* The module's hooks. */
enum gfs_err service_snapshot_touch(struct service *service,
                                    const struct inode *inode) GFS_MUST_CHECK;
enum gfs_err service_snapshot_touch_name(struct service *service,
                                         const struct ns_resolved *at) GFS_MUST_CHECK;
void service_snapshot_entered(struct service *service, const struct ns_resolved *before);
/* The chunk needs a settle round: pending snapshots that include it must wait for one. */
void service_snapshot_chunk_event(struct service *service, const struct chunk_event *event);
/* Frees those whose sessions have ended, and all if the service stops. */
void service_snapshot_drop_unnamed(struct service *service);

#endif
