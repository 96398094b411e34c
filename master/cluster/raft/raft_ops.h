/*
 * raft_ops: what the core wants on disk, and what a log that was read has. Floor 5.
 *
 * Operations are made durable in order, all that wait in one synced batch.
 */
#ifndef MASTER_RAFT_OPS_H
#define MASTER_RAFT_OPS_H

#include <raft.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "raft_types.h"

enum raft_op_kind {
    RAFT_OP_TERM,     /* term and vote */
    RAFT_OP_TRUNCATE, /* all entries from index on go */
    RAFT_OP_APPEND,
    RAFT_OP_COMPACT, /* a snapshot stands for all up to index; entries below first go */
};

struct raft_op {
    enum raft_op_kind kind;
    struct raft_op *next;
    uint64_t term;
    uint64_t vote;
    uint64_t index;                   /* of the first entry */
    const struct raft_entry *entries; /* stay as they are until the operation is done */
    size_t count;
    struct raft_point point; /* of COMPACT */
    uint64_t first;          /* of COMPACT */
    /* The core's. */
    struct raft_io_append *append;
    struct raft_io_snapshot_put *put;
    uint64_t append_term; /* when it was made */
    uint64_t stamp_ms;
};

struct raft_ops {
    struct raft_op *first;
    struct raft_op *last;
    size_t count;
};

struct raft_loaded {
    uint64_t term;
    uint64_t vote;
    struct raft_point point;
    uint64_t first_index;       /* of entries; 1 if there are none and there is no point */
    struct raft_entry *entries; /* raft_malloc's, each with data of its own (no batch) */
    size_t count;
};

/* Makes the log begin at the point, after this member got another's state. Later entries stay if
 * they continue from the point. False, with nothing changed: the log begins later, so the state is
 * outdated. */
bool raft_loaded_begin_at(struct raft_loaded *loaded, struct raft_point *take_point);
void raft_loaded_release(struct raft_loaded *loaded);

#endif
