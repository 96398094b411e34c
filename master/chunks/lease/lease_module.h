/*
 * lease_module: leases and their rounds, the locations and lengths of chunks, and the end of a
 * writer's leases. Public header of master/chunks/lease. Layer 6.
 */
#ifndef MASTER_CHUNKS_LEASE_MODULE_H
#define MASTER_CHUNKS_LEASE_MODULE_H

#include "chunk_viewer.h"
#include "lease.h"
#include "leases.h"
#include "master/cluster/servers/servers.h"
#include "master/core/service/core.h"

/* ---- service_epoch.c ---- */
/* Writes the next epoch, above `least`, on another thread, then switches to it. */
void service_epoch_begin(struct service *service, uint32_t least);

/* ---- service_lease_chunk.c ---- */
/* True if raising the version now could make replicas stale that are about to be reported. */
bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk);
/* Fills in the chunk's state for the lease machine; `exclude` servers are left out. A chunk that
 * has only parts gets no replicas and a goal of 0. */
void service_lease_chunk(const struct service *service, const struct chunk *chunk,
                         const uint16_t *exclude, size_t exclude_count,
                         struct lease_chunk *ret_chunk);
/* Adds servers that copy the chunk during the round, up to `total` members. Those on other machines
 * come first. */
void service_lease_add_joining(struct service *service, const struct chunk *chunk, uint32_t total,
                               struct lease_chunk *inout_chunk);
enum lease_members {
    LEASE_MEMBERS_UNCHANGED,
    LEASE_MEMBERS_ADDED, /* *inout_chunk now has enough servers that join the round */
    LEASE_MEMBERS_MOVED, /* likewise, but they copy from a full server, which may refuse the round
                          */
    LEASE_MEMBERS_FULL,  /* too few replicas have space, and too few other servers */
};
/* For a writer's round. Helps where too few replicas can be written, and repair would make no more:
 * it counts those on full servers as good, and copies no chunk without committed bytes. */
enum lease_members service_lease_add_members(struct service *service, const struct chunk *chunk,
                                             struct lease_chunk *inout_chunk);
/* True if leases should avoid this server where possible. */
bool service_lease_shuns(const struct registry_server *server);
uint32_t service_least_members(const struct service *service, uint32_t copies);
/* The safety margin at the end of a lease, which the holder does not use. */
uint32_t service_margin_ms(const struct service *service);

/* ---- service_lease.c: effects, and fresh chunks ---- */
void service_run_effects(struct service *service);
/* Creates a chunk at `index`. The changes stay in service_changes until service_fresh_begin
 * appends them to the journal; its op may be NULL if no request waits for the lease, and `writer`
 * if none is known. */
struct fresh;
enum gfs_err service_fresh_prepare(struct service *service, const struct rpc_conn *writer,
                                   struct inode *inode, uint32_t index, const uint16_t *exclude,
                                   size_t exclude_count, struct fresh **ret_fresh) GFS_MUST_CHECK;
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

/* ---- service_removed.c ---- */
/* Asks for another scan: a removed file may have been granted a lease since the last one. */
void service_removed_look_again(struct service *service);
/* Notes changed permissions of an inode and all below it. While service_rights_full, answer BUSY
 * instead of making the change. */
bool service_rights_full(const struct service *service);
void service_rights_changed(struct service *service, const struct inode *inode);
/* True if the lease may be extended: the chunk's file has not been removed. */
bool service_removed_extends(const struct service *service, uint64_t handle);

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
/* For fences: a client has got this lease, and whether one was noted for the file since then. */
void service_stable_note_grant(struct service *service, uint64_t handle);
bool service_stable_was_leased(const struct service *service, uint64_t inode, uint64_t since_ms);
/* The chunk may change without a commit during the next lease_ms. */
void service_stable_expect_change(struct service *service, const struct chunk *chunk);
/* Sets has_writer and is_unsynced. REQUIRES: a leader. */
void service_stable_fill_writers(struct service *service, uint64_t inode, Gfs__ChunksReply *reply);
/* Answers ChunksRequest.for_cache in a reply that is otherwise complete. REQUIRES: a leader. */
void service_stable_fill(struct op *op, const struct inode *inode, Gfs__ChunksReply *reply);

/* ---- service_grow.c ---- */
/* Makes the chunk, and its file, so long. The change is left in service_changes. */
enum gfs_err service_append_commit(struct service *service, const struct chunk *chunk,
                                   uint32_t length_bytes, uint64_t *ret_inode) GFS_MUST_CHECK;
/* The same for records that may have been acknowledged, which no quota may refuse. */
enum gfs_err service_append_recover(struct service *service, const struct chunk *chunk,
                                    uint32_t length_bytes, uint64_t *ret_inode) GFS_MUST_CHECK;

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

#endif
