/*
 * chunks: requests and timers about chunks: locations, leases, appends, reports, repair, snapshots
 * and copy on write. Door of master/service/chunks. Floor 6.
 */
#ifndef MASTER_SERVICE_CHUNKS_ROOM_H
#define MASTER_SERVICE_CHUNKS_ROOM_H

#include "master/convert/convert.h"
#include "master/service/op/op.h"

/* ---- service_leases.c ---- */
struct service_leases {
    struct lease_table *table;
};

static inline struct lease_table *service_leases(const struct service *service)
{
    return module_leases(service)->table;
}

/* True if raising the version now could make replicas stale that are about to be reported. */
bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk,
                             uint32_t goal);
/* Fills in the chunk's state for the lease machine; `exclude` servers are left out. A chunk that
 * has only parts gets no replicas and a goal of 0. */
void service_lease_chunk(const struct service *service, const struct chunk *chunk,
                         const uint16_t *exclude, size_t exclude_count,
                         struct lease_chunk *ret_chunk);
/* True if leases should avoid this server where possible. */
bool service_lease_shuns(const struct registry_server *server);
uint32_t service_least_members(const struct service *service, uint32_t goal);
/* The safety margin at the end of a lease, which the holder does not use. */
uint32_t service_margin_ms(const struct service *service);

/* ---- service_suspect.c ---- */
/* Places no new chunks on the server until it answers again. */
void service_suspect(struct service *service, const struct registry_server *server);

/* ---- service_lease.c: effects, and fresh chunks ---- */
void service_run_effects(struct service *service);
/* Creates a chunk at `index`. The changes stay in service_changes until service_fresh_begin
 * appends them to the journal; its op may be NULL if no request waits for the lease. */
struct fresh;
enum gfs_err service_fresh_prepare(struct service *service, struct inode *inode, uint32_t index,
                                   const uint16_t *exclude, size_t exclude_count,
                                   struct fresh **ret_fresh) GFS_MUST_CHECK;
void service_fresh_begin(struct service *service, struct fresh *take_fresh, struct op *op);
/* The same for a chunk that nobody waits for: it begins no commit. */
void service_fresh_begin_lazily(struct service *service, struct fresh *take_fresh);
Gfs__Lease *op_make_lease(struct op *op, const struct lease_grant *grant);

/* ---- request_chunks.c ---- */
/* Fills an initialized reply to `msg`. REQUIRES: the request's user may read the file. */
enum gfs_err service_list_chunks(struct op *op, const struct request *request,
                                 const Gfs__ChunksRequest *msg, const struct inode *inode,
                                 Gfs__ChunksReply *reply) GFS_MUST_CHECK;
/* The first chunk, for a reply that can do without it. NULL: it is not at hand. */
Gfs__ChunksReply *service_first_chunk(struct op *op, const struct request *request,
                                      const struct inode *inode);
/* BAD_FORMAT, with the cause in op->detail: the chunk has parts, and the requester is too old. */
enum gfs_err service_check_knows_coding(struct op *op, const struct chunk *chunk) GFS_MUST_CHECK;
/* Makes a read wait for the chunks that it shows. `reply` may be NULL. */
void service_require_chunks(struct read_deps *deps, const Gfs__ChunksReply *reply);

/* ---- request_compare.c ---- */
struct compare_totals {
    uint64_t equal, conflicts; /* chunks */
    uint64_t outvoted;         /* replicas */
};
const struct compare_totals *service_compare_totals(const struct service *service);

/* ---- service_voters.c ---- */
/* The replica on `target` is about to take the bytes of another one, and loses its vote. */
void service_note_copy(struct service *service, const struct chunk *chunk, uint16_t target);

/* ---- service_start.c ---- */
/* True during the startup wait, while chunkservers may still report their replicas. */
bool service_is_starting(const struct service *service);
/* True if some server has yet to report to this master: it may hold a replica of any chunk. */
bool service_awaits_reports(const struct service *service);
/* True if some server may have replicas, or writes to them, that this master does not know of. */
bool service_is_somebody_unheard(const struct service *service);

/* ---- service_report.c ---- */
void service_sweep_drop(struct service *service, uint16_t slot);
void service_apply_report(struct service *service, uint16_t slot, const Gfs__ChunkState *state);
/* Queues the replica for deletion. The caller knows it is useless at this or any older version. */
void service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot);

/* ---- service_cow.c ---- */
/*
 * Gives the file op->inode its own copy of the shared chunk (references > 1) at op->index. Calls
 * op->copied when done, perhaps before returning. On GFS_OK check everything again, including the
 * snapshot hold: the file may have changed meanwhile. On an error nothing has changed and
 * op->detail says more: end with op_fail(op, err, 0, op->detail).
 */
void service_cow_begin(struct op *op, const struct chunk *chunk);
size_t service_cow_count(const struct service *service); /* under way */

/* ---- service_convert*.c: conversions between replicas and parts ---- */
/* True if a writer of this range must call service_overlay_begin before it gets a lease. */
bool service_overlay_is_needed(const struct service *service, const struct chunk *chunk,
                               uint32_t offset, uint32_t length_bytes);
/* Gives the chunk an overlay that holds the range. Otherwise like service_cow_begin. */
void service_overlay_begin(struct op *op, const struct inode *file, const struct chunk *chunk,
                           uint32_t offset, uint32_t length_bytes);
/* The same for a truncation. Its overlay is empty, so full servers can hold it. */
void service_overlay_begin_cut(struct op *op, const struct inode *file, const struct chunk *chunk);
/* True while a job has this chunk, or is creating this handle. Its replicas must then stay. */
bool service_convert_uses(const struct service *service, uint64_t handle);
enum convert_holder {
    CONVERT_HOLDER_TRACKED, /* a session that has the file open */
    CONVERT_HOLDER_UNTRACKED,
    CONVERT_HOLDER_RETRYING,
};
/* A client is about to write or append, and may have to retry. The chunk is not coded meanwhile. */
void service_convert_hold(struct service *service, uint64_t handle, enum convert_holder holder);
/* Call when a file may have to survive more than before. */
void service_convert_policies_changed(struct service *service);
const struct convert_status *service_convert_status(const struct service *service);
/* What the file's policy asks of this chunk, and what is in the way. */
struct convert_verdict service_convert_verdict(struct service *service, const struct inode *file,
                                               const struct chunk *chunk);

/* ---- service_direct.c ---- */
/* The code of direct stripes in this directory, or for this file with a name; zeroed: none. goal:
 * of a new file, or 0. */
struct code service_direct_code(const struct service *service, const struct inode *inode,
                                uint32_t goal);
/* The stages `check` and `apply` of STRIPES_COMMIT. */
enum gfs_err service_direct_check(struct op *op, struct request *request) GFS_MUST_CHECK;
enum gfs_err service_direct_commit(struct op *op, struct request *request) GFS_MUST_CHECK;

/* ---- service_snapshot.c ---- */
/* True while a pending snapshot holds this file. Leases, fresh chunks and truncation must then be
 * answered BUSY. */
bool service_snapshot_holds(const struct service *service, const struct inode *inode);
/* Work on a file or a tree whose leases have ended as for a snapshot, and that gets no new ones. */
struct service_hold {
    /* One slice. `walk` begins at the top, and `copy` is zeroed at first; both are released when
     * the hold ends. BUSY: it is called again after a pause. Another error fails the op. */
    enum gfs_err (*step)(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                         bool *ret_more);
    void (*done)(struct op *take_op); /* in the turn of the last step */
};
/* earlier_top: a tree that a hold of the same request has just left, and that stays held; or 0. */
void service_hold_begin(struct op *take_op, const struct inode *top, uint64_t earlier_top,
                        const struct service_hold *hold);
/* Whether such work includes the inode; with only_begun, work that has made a step. */
bool service_hold_covers(const struct service *service, const struct inode *inode, bool only_begun);
/* True if a snapshot is copying part of this tree. */
bool service_snapshot_overlaps(const struct service *service, uint64_t top_id);
/* The server went down or registered again. Its leases may still be live, and writes under them may
 * have reached only some replicas, so those chunks are marked as in doubt. Call before
 * lease_server_down. */
void service_snapshot_server_down(struct service *service, const struct registry_server *server);
/* The unnamed snapshot of this session; NULL: it has none. */
const struct ns_snapshot *service_snapshot_of(const struct service *service, uint64_t session);

/* ---- service_removed.c ---- */
/* Asks for another scan: a removed file may have been granted a lease since the last one. */
void service_removed_look_again(struct service *service);
/* Notes changed permissions of an inode and all below it. While service_rights_full, answer BUSY
 * instead of making the change. */
bool service_rights_full(const struct service *service);
void service_rights_changed(struct service *service, const struct inode *inode);
/* True if the lease may be extended: the chunk's file has not been removed. */
bool service_removed_extends(const struct service *service, uint64_t handle);

/* ---- service_retain.c ---- */
/* The last session that had the file open for writing has closed it. */
void service_retain_closed(struct service *service, struct inode *file);

/* ---- service_data.c ---- */
/* As ns_check_data, with the cause in op->detail. */
enum gfs_err service_check_data(struct op *op, const struct inode *inode,
                                bool to_write) GFS_MUST_CHECK;
/* Call before the requester may change the file's data. Checks as above, and journals the loss of
 * setuid, setgid and capabilities if that is due. */
enum gfs_err service_begin_write(struct op *op, struct inode *inode) GFS_MUST_CHECK;

/* ---- service_settle.c ---- */
/* Asks for a round to reconcile replicas: one is corrupt or unsure how its last mutations ended. */
void service_settle_want(struct service *service, uint64_t handle);
bool service_settle_is_wanted(const struct service *service, uint64_t handle);
/* True if a round is wanted and has not waited so long that it seems blocked. */
bool service_settle_is_likely(const struct service *service, uint64_t handle);

/* ---- service_revoke.c ---- */
struct service_revocation {
    struct op *op;
    uint32_t pending;            /* replies, and what the caller adds */
    void (*done)(struct op *op); /* when a reply takes `pending` to 0; never within the call */
};
/* True if a truncation to this length should wait: its leases cannot be revoked yet. */
bool service_revoke_awaits_reports(const struct service *service, const struct inode *inode,
                                   uint64_t length_bytes);
/* Call before a truncation to this length, in the same turn of the loop. Harmless if it fails. */
void service_revoke_dropped(struct service_revocation *revocation, const struct inode *inode,
                            uint64_t length_bytes);
/* The same two for chunks that become holes. */
bool service_revoke_range_awaits_reports(const struct service *service, const struct inode *inode,
                                         uint32_t first, uint32_t count);
void service_revoke_range(struct service_revocation *revocation, const struct inode *inode,
                          uint32_t first, uint32_t count);

/* ---- service_stable.c ---- */
/* Call whenever a client is given a lease. */
void service_stable_note_holder(const struct op *op, const struct lease_grant *grant);
/* Likewise when a lease is extended. */
void service_stable_note_extension(struct service *service, uint64_t handle);
void service_stable_note_commit(struct service *service, uint64_t inode);
/* The chunk may change without a commit during the next lease_ms. */
void service_stable_expect_change(struct service *service, const struct chunk *chunk);
/* Answers ChunksRequest.for_cache in a reply that is otherwise complete. REQUIRES: a leader. */
void service_stable_fill(struct op *op, const struct inode *inode, Gfs__ChunksReply *reply);

/* ---- service_heat.c ---- */
struct service_heat {
    struct heat *core;
    bool is_unsaved; /* the hot chunks changed since they were last saved */
};

static inline struct heat *service_heat(const struct service *service)
{
    return module_heat(service)->core;
}

void service_heat_told(struct service *service, uint16_t slot, const Gfs__HeartbeatRequest *msg);

/* ---- service_repair.c ---- */
struct repair *service_repair_core(const struct service *service);
struct repair_view;
/* How repair sees the cluster now. */
void service_repair_view(const struct service *service, struct repair_view *ret_view);
/* The chunk's running copy, or NULL. */
const struct repair_copy *service_repair_copy(const struct service *service, uint64_t handle);
/* A client waits for the chunk. */
void service_repair_hurry(struct service *service, uint64_t handle);

/* ---- service_count.c: chunks below their goal, and lost ones ---- */
struct replica_counts {
    uint64_t under_replicated, lost, on_one_machine;
    uint64_t fragile; /* await repair, and would have no copy to spare without one more machine */
    uint64_t coded_chunks, coded_bytes; /* that have parts, and their length */
    uint64_t overlay_chunks;            /* of those */
    uint64_t stored_bytes;              /* of their parts and overlays */
    int64_t saved_bytes;                /* by those, compared with their goal of replicas */
    uint64_t replicas[CHUNK_LOCATION_STATES];
};
/* The result of the last complete walk. */
const struct replica_counts *service_replica_counts(const struct service *service);
/* True unless it is known that any one machine may be stopped without risk to chunks that await
 * repair. */
bool service_is_fragile(const struct service *service);
/* Call when a server goes down. */
void service_count_outdate(struct service *service);
/* Each tick: counts one slice of the chunks. */
void service_count_slice(struct service *service);
/* Counts all chunks at once, unless there are too many. */
void service_count_replicas(struct service *service);
/* Estimates for a chunk with parts that so many chunks share: what it takes on disks, and what that
 * saves against `goal` replicas. Holes take no space either way. */
struct coded_space {
    uint64_t stored_bytes;
    int64_t saved_bytes;
};
struct coded_space service_coded_space(const struct layout *layout, uint32_t length_bytes,
                                       uint32_t goal, uint32_t sharers);

/* ---- service_coding_status.c ---- */
/* A chunk's replicas, or with a code its parts. */
struct redundancy {
    struct code code;
    uint32_t good, wanted;
};
/* The number of replicas that survive as many further failures; 0: it cannot be read. */
uint32_t redundancy_copies(struct redundancy redundancy);
/* The one in more danger. If both are complete, parts come first. */
struct redundancy redundancy_worse(struct redundancy one, struct redundancy other);
/* Of a chunk with an overlay: the worse of the two. */
struct repair_health;
struct redundancy redundancy_of(const struct chunkmap *map, const struct chunk *chunk,
                                const struct repair_health *health);
/* NULL: no memory. */
Gfs__CodingStatus *service_coding_status(struct op *op);

/* ---- service_grow.c ---- */
/* Makes the chunk, and its file, so long. The change is left in service_changes. */
enum gfs_err service_append_commit(struct service *service, const struct chunk *chunk,
                                   uint32_t length_bytes, uint64_t *ret_inode) GFS_MUST_CHECK;

/* ---- service_spares.c ---- */
/* Call for each CREATE of an anonymous file with a first chunk, while service_changes is empty.
 * Makes spares if many such requests come in a row. */
void service_spares_restock(struct service *service, const struct ns_resolved *at,
                            const struct ns_create_args *args);
/* A spare for such a request, durable and with this lease; NULL: none is ready. */
struct inode *service_spare_find(struct service *service, const struct ns_create_args *args,
                                 struct lease_grant *ret_grant);
/* Call after ns_create has succeeded with args->spare. */
void service_spare_offered(struct service *service, const struct ns_create_args *args, bool taken);
/* Each is one file and one chunk, which totals leave out. */
uint64_t service_spare_count(const struct service *service);

/* ---- service_lazy.c ---- */
/* Call for each chunk of an APPENDED, with its result. True: the chunk is listed. */
bool service_lazy_note_append(struct service *service, uint64_t handle, enum gfs_err err);
/* Then op_commit, or a reply at once if the lengths can be recovered. */
void service_lazy_commit(struct op *take_op, bool all_listed);
/* True if some file, or this one, may have acknowledged records beyond its recorded length. */
bool service_lazy_recovers_any(const struct service *service);
bool service_lazy_recovers(const struct service *service, uint64_t inode);
bool service_lazy_recovers_chunk(const struct service *service, uint64_t handle);
/* A good replica of this length was reported. */
void service_lazy_note_report(struct service *service, const struct chunk *chunk, uint16_t slot,
                              uint32_t length_bytes);
/* Call before a round's version goes to the journal, while service_changes is empty. */
void service_lazy_note_round(struct service *service, uint64_t handle, uint32_t version,
                             uint32_t agreed_bytes);
/* Also when the service stops. want_round is called for chunks whose recovery needs a round. */
typedef void service_round_fn(struct service *service, uint64_t handle);
void service_lazy_tick(struct service *service, service_round_fn *want_round);

/* ---- service_lengths.c ---- */
/* A good replica of the chunk was reported. */
void service_lengths_note(struct service *service, const struct chunk *chunk, uint16_t slot,
                          const Gfs__ChunkState *state);
bool service_lengths_are_pending(const struct service *service);

#endif
