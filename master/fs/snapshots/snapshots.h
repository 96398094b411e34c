/*
 * snapshots: snapshots, holds on a tree, and copy on write. Public header of master/fs/snapshots.
 * Layer 6.
 */
#ifndef MASTER_FS_SNAPSHOTS_H
#define MASTER_FS_SNAPSHOTS_H

#include "history.h"
#include "master/cluster/servers/servers.h"
#include "master/core/service/core.h"
#include "share.h"

/* ---- service_cow.c ---- */
/*
 * Gives the file op->inode its own copy of the shared chunk (references > 1) at op->index. Calls
 * op->copied when done, perhaps before returning. On GFS_OK check everything again, including the
 * snapshot hold: the file may have changed meanwhile. On an error nothing has changed and
 * op->detail says more: end with op_fail(op, err, 0, op->detail).
 */
void service_cow_begin(struct op *op, const struct chunk *chunk);
size_t service_cow_count(const struct service *service); /* under way */

/* ---- service_snapshot.c ---- */
/* True while a pending snapshot or a rollback holds this file. Leases, fresh chunks and truncation
 * must then be answered BUSY. */
bool service_snapshot_holds(const struct service *service, const struct inode *inode);
/* Whether a snapshot of the file is about to be taken. It must then get no close lock. */
bool service_snapshot_is_pending(const struct service *service, const struct inode *file);
/* Work on a file or a tree whose leases have ended as for a snapshot, and that gets no new ones. */
struct service_hold {
    /* One slice. `walk` begins at the top, and `copy` is zeroed at first; both are released when
     * the hold ends. BUSY: it is called again after a pause. Another error fails the op. */
    enum gfs_err (*step)(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                         bool *ret_more);
    void (*done)(struct op *take_op); /* in the turn of the last step */
    /* Replaces op_fail, so the op needs no request. Both it and `detail` may be NULL. */
    void (*failed)(struct op *take_op, enum gfs_err err, const char *detail);
    /* It has one step, which changes nothing in the tree. The leases are found in their table. Like
     * any snapshot, it first waits for the files that mounts have closed early. */
    bool is_instant;
};
/* earlier_top: a tree that a hold of the same request has just left, and that stays held; or 0. */
void service_hold_begin(struct op *take_op, const struct inode *top, uint64_t earlier_top,
                        const struct service_hold *hold);
/* Whether the tree is small enough to settle all its chunks. An instant hold needs that while the
 * master is young. */
bool service_hold_may_walk(const struct service *service, const struct inode *top);
/* Whether such work includes the inode; with only_begun, work that has made a step. */
bool service_hold_covers(const struct service *service, const struct inode *inode, bool only_begun);
/* True if a snapshot is copying part of this tree; with even_waiting, also if it is about to. */
bool service_snapshot_overlaps(const struct service *service, uint64_t top_id, bool even_waiting);
/* The server went down or registered again. Its leases may still be live, and writes under them may
 * have reached only some replicas, so those chunks are marked as in doubt. Call before
 * lease_server_down. */
void service_snapshot_server_down(struct service *service, const struct registry_server *server);
/* The unnamed snapshot of this session; NULL: it has none. */
const struct ns_snapshot *service_snapshot_of(const struct service *service, uint64_t session);

/* ---- service_histories.c: read-only snapshots ---- */
/* In both, an empty name stands for the snapshot that the directory's policy asks for. The detail
 * of an error goes into op->detail. Neither needs op->request. */
enum gfs_err service_histories_check(struct op *op, const struct inode *dir,
                                     struct path_name name) GFS_MUST_CHECK;
/* The step of a hold. The caller journals service_changes, also on an error. */
enum gfs_err service_histories_take(struct op *op, uint64_t dir,
                                    struct path_name name) GFS_MUST_CHECK;
/* Likewise. NOT_FOUND. */
enum gfs_err service_histories_remove(struct service *service, const struct inode *dir,
                                      struct path_name name) GFS_MUST_CHECK;
uint64_t service_histories_held_bytes(const struct service *service, uint32_t number);
/* The part of the check that does not depend on the name. */
enum gfs_err service_histories_check_now(struct op *op, const struct inode *dir) GFS_MUST_CHECK;
struct service_histories_totals {
    uint32_t count;
    uint32_t failing_schedules;
    uint64_t held_bytes;
};
struct service_histories_totals service_histories_totals(const struct service *service);
/* status may be NULL. */
void service_histories_fill(const struct service *service, Gfs__ClusterStatus *status);

#endif
