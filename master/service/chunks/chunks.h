/*
 * chunks: requests and timers about chunks: locations, leases, appends, reports, repair, snapshots
 * and copy on write. Door of master/service/chunks. Floor 6.
 */
#ifndef MASTER_SERVICE_CHUNKS_ROOM_H
#define MASTER_SERVICE_CHUNKS_ROOM_H

#include "master/service/op/op.h"

/* ---- service_lease.c: effects, and fresh chunks ---- */
void service_run_effects(struct service *service);
/* Fills what a lease machine must know of the chunk; `exclude` servers are left out. */
void service_lease_chunk(const struct service *service, const struct chunk *chunk,
                         const uint16_t *exclude, size_t exclude_count,
                         struct lease_chunk *ret_chunk);
/* Leases go elsewhere, where they can. */
bool service_lease_shuns(const struct registry_server *server);
/* Makes a chunk in the hole, appends nothing yet: service->changes has it. NULL op waiter: none.
 * The caller calls service_fresh_begin after the journal has the changes. */
struct fresh;
enum gfs_err service_fresh_prepare(struct service *service, struct inode *inode, uint32_t index,
                                   const uint16_t *exclude, size_t exclude_count,
                                   struct fresh **ret_fresh) GFS_MUST_CHECK;
void service_fresh_begin(struct service *service, struct fresh *take_fresh, struct op *op);
Gfs__Lease *op_make_lease(struct op *op, const struct lease_grant *grant);
/* The end of a lease that its holder does not use. */
uint32_t service_margin_ms(const struct service *service);
/* Chunkservers may still be about to report what they hold. */
bool service_is_starting(const struct service *service);
/* Some server has not told this master yet what it holds: any chunk's replica may be there. */
bool service_awaits_reports(const struct service *service);
/* A new version made now would leave behind replicas that are about to be reported. */
bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk,
                             uint32_t goal);

/* ---- service_report.c ---- */
void service_sweep_drop(struct service *service, uint16_t slot);
void service_apply_report(struct service *service, uint16_t slot, const Gfs__ChunkState *state);
/* A replica that is of no use at the chunk's version, nor at an older one. */
void service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot);

/* ---- service_cow.c ---- */
/*
 * Gives the file op->inode a chunk of its own at op->index, in the place of the shared one there
 * (references > 1). Ends with op->copied, perhaps before it returns: the file may have changed
 * meanwhile, so on GFS_OK look at everything again (the snapshot hold too); on an error nothing has
 * changed, and op->detail says more: end with op_fail(op, err, 0, op->detail).
 */
void service_cow_begin(struct op *op, const struct chunk *chunk);
/* Unknown so far, and no orphan: chunkservers are making it. */
bool service_cow_makes(const struct service *service, uint64_t handle);
void service_cow_stop(struct service *service);
void service_cow_free(struct service *service);

/* ---- service_snapshot.c ---- */
/* A snapshot of a tree with this file is being made: no lease, no fresh chunk, no truncation now:
 * answer BUSY. */
bool service_snapshot_holds(const struct service *service, const struct inode *inode);
/* Before the file or directory itself changes: what is being copied gets it as it was. BUSY. */
enum gfs_err service_snapshot_touch(struct service *service,
                                    const struct inode *inode) GFS_MUST_CHECK;
/* Before a name appears, vanishes or is replaced. When something appeared there, it is told by
 * service_snapshot_entered, with these bytes of the path. BUSY. */
enum gfs_err service_snapshot_touch_name(struct service *service, ProtobufCBinaryData path,
                                         size_t *ret_new_bytes) GFS_MUST_CHECK;
void service_snapshot_entered(struct service *service, ProtobufCBinaryData path, size_t new_bytes);
/* Something in this tree is being copied. */
bool service_snapshot_overlaps(const struct service *service, uint64_t top_id);
/* A round is wanted for the chunk. */
void service_snapshot_doubts(struct service *service, uint64_t handle);
/* It went away, or is here anew. Its leases may be out still, and what was written under those that
 * it took part in may be on some replicas only: those chunks are in doubt. Before
 * lease_server_down. */
void service_snapshot_server_down(struct service *service, const struct registry_server *server);
/* Some server may have replicas that this master has not heard of, or not all of it. */
bool service_is_somebody_unheard(const struct service *service);
void service_snapshot_stop(struct service *service);

/* ---- service_removed.c ---- */
/* Ends leases of what has gone to the trash, or has other rights now. */
void service_removed_tick(struct service *service);
/* A lease of a removed file may have come out since the last look. */
void service_removed_look_again(struct service *service);
/* Of this inode, and of all below it. Not while service_rights_full: BUSY. */
bool service_rights_full(const struct service *service);
void service_rights_changed(struct service *service, const struct inode *inode);
/* May the lease be extended: is the chunk's file where it was? */
bool service_removed_extends(const struct service *service, uint64_t handle);
enum gfs_err service_removed_init(struct service *service) GFS_MUST_CHECK;
void service_removed_free(struct service *service);

/* ---- service_settle.c ---- */
/* A replica does not know how its last mutations ended, or is corrupt: a round will reconcile. */
void service_settle_want(struct service *service, uint64_t handle);
bool service_settle_is_wanted(const struct service *service, uint64_t handle);
/* Wanted, and not for so long that something must be in its way. */
bool service_settle_is_likely(const struct service *service, uint64_t handle);
void service_settle_tick(struct service *service);
void service_settle_free(struct service *service);

/* ---- service_heat.c ---- */
enum gfs_err service_heat_init(struct service *service) GFS_MUST_CHECK;
void service_heat_free(struct service *service);
void service_heat_told(struct service *service, uint16_t slot, const Gfs__HeartbeatRequest *msg);
/* Each second. */
void service_heat_tick(struct service *service);

/* ---- service_repair.c ---- */
enum gfs_err service_repair_init(struct service *service) GFS_MUST_CHECK;
struct repair *service_repair_core(const struct service *service);
struct repair_view;
/* How repair sees the cluster now. */
void service_repair_view(const struct service *service, struct repair_view *ret_view);
/* The chunk's copy that is under way; NULL: none is. */
const struct repair_copy *service_repair_copy(const struct service *service, uint64_t handle);
/* A client waits for the chunk. */
void service_repair_hurry(struct service *service, uint64_t handle);
void service_repair_stop(struct service *service);
void service_repair_free(struct service *service);

/* ---- service_count.c: chunks below their goal, and lost ones ---- */
#define SERVICE_NO_SLOT UINT16_MAX
/* Up to date, on servers that are up; the one in that slot is left out. */
uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot);
/* On each tick: a part of a round. */
void service_count_slice(struct service *service);
/* A whole round at once, unless there are too many chunks. */
void service_count_replicas(struct service *service);

/* ---- handlers, by file ---- */
/* service_append.c */
service_handler_fn service_appended;
/* service_chunks.c */
service_handler_fn service_chunks, service_lease, service_report_bad;
/* service_repair_status.c */
service_handler_fn service_repair_show;
/* service_report.c */
service_handler_fn service_chunk_report;
/* service_snapshot.c */
service_handler_fn service_snapshot;

#endif
