/*
 * raft_core: a member of the group as a machine: events in, effects out. libraft decides;
 * raft_lib.h hides its version. Decisions 25 and 60 list the defects of each version and the rules
 * that correct them. Rule E holds for both: entries that were cut from the log do not come to
 * libraft again.
 *
 * What libraft takes for done at once (its term, its vote, truncation) is queued in order with the
 * entries, and no message leaves before the term and vote it speaks of are durable.
 *
 * It reads no clock, disk or socket: each event has `now`. After each event the effects are called,
 * on the same thread, never one within another. Floor 5.
 */
#ifndef MASTER_RAFT_CORE_H
#define MASTER_RAFT_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "raft_ops.h"
#include "raft_types.h"

struct raft_core;

struct raft_core_io {
    void *arg;
    void (*send)(void *arg, uint64_t peer, const char *address, const void *bytes,
                 size_t len_bytes);
    /* One at a time: raft_core_persisted answers it. */
    void (*persist)(void *arg, const struct raft_ops *ops);
    void (*apply)(void *arg, const struct raft_node_entry *list, size_t count);
    void (*on_role)(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader);
    void (*on_failed)(void *arg, enum gfs_err err, const char *text);
    /* Called repeatedly while this member lacks entries that the leader has cut from its log. */
    void (*on_behind)(void *arg, const struct raft_node_leader *leader);
    uint32_t (*random)(void *arg, uint32_t below); /* [0, below) */
};

struct raft_core_options {
    uint64_t self_id;
    const char *address;
    uint64_t group_id;
    uint64_t applied;
    uint32_t election_ms;
    uint32_t heartbeat_ms;
    uint32_t keep; /* entries that stay although the state has them; 0: 4096 */
};

/* Takes what was loaded, also when it fails. CORRUPT: it cannot be continued. NO_MEMORY. */
enum gfs_err raft_core_new(const struct raft_core_options *options, struct raft_loaded *take_loaded,
                           const struct raft_core_io *io, uint64_t now_ms,
                           struct raft_core **ret_core) GFS_MUST_CHECK;
/* Proposals are done with CANCELLED. Nobody uses the operations handed to persist any more. */
void raft_core_free(struct raft_core *core);

void raft_core_tick(struct raft_core *core, uint64_t now_ms); /* each heartbeat / 3 */
void raft_core_receive(struct raft_core *core, uint64_t now_ms, const void *bytes,
                       size_t len_bytes);
void raft_core_persisted(struct raft_core *core, uint64_t now_ms);
/* OK: done will be called. On NOT_LEADER, BUSY, TOO_LARGE, NO_MEMORY it will not. */
enum gfs_err raft_core_propose(struct raft_core *core, uint64_t now_ms, const void *data,
                               size_t size_bytes,
                               struct raft_node_proposal *proposal) GFS_MUST_CHECK;
/* All proposals end, with CANCELLED. */
void raft_core_end_proposals(struct raft_core *core);
void raft_core_applied(struct raft_core *core, uint64_t now_ms, uint64_t index);
/* The caller's state has all up to index for good, whatever crashes: the log may be cut there. */
void raft_core_saved(struct raft_core *core, uint64_t now_ms, uint64_t index);
/* A member is fetching the state at index: keep the later entries for for_ms, within bounds. */
void raft_core_lend(struct raft_core *core, uint64_t now_ms, uint64_t index, uint64_t for_ms);
/* The snapshot point at index, which must have been given to apply. The caller frees members with
 * raft_free. NOT_FOUND: the log was cut past index; NO_MEMORY. */
enum gfs_err raft_core_point(const struct raft_core *core, uint64_t index,
                             struct raft_point *ret_point) GFS_MUST_CHECK;

/* OK: done will be called, never from within a call. On NOT_LEADER, BUSY, EXISTS, NOT_FOUND, INVAL,
 * CANNOT_MEET, NO_MEMORY it will not. */
enum gfs_err raft_core_add(struct raft_core *core, uint64_t now_ms, uint64_t id,
                           const char *address, raft_node_done *done, void *arg) GFS_MUST_CHECK;
enum gfs_err raft_core_remove(struct raft_core *core, uint64_t now_ms, uint64_t id,
                              raft_node_done *done, void *arg) GFS_MUST_CHECK;
/* As in raft_node.h. */
void raft_core_set_yields(struct raft_core *core, bool yields);
/* UNFIT is for ever. */
void raft_core_set_fitness(struct raft_core *core, enum raft_node_fitness fitness);

enum gfs_err raft_core_check_transfer(struct raft_core *core, uint64_t now_ms,
                                      uint64_t id) GFS_MUST_CHECK;
void raft_core_step_down(struct raft_core *core, uint64_t now_ms);
/* Ends a change that is under way at once, with CANCELLED. */
enum gfs_err raft_core_transfer(struct raft_core *core, uint64_t now_ms, uint64_t id,
                                raft_node_done *done, void *arg) GFS_MUST_CHECK;

/* No other member can lead before this time. 0: this one does not lead. */
uint64_t raft_core_leads_until_ms(const struct raft_core *core);
void raft_core_stat(const struct raft_core *core, struct raft_node_stat *ret_stat);

#endif
