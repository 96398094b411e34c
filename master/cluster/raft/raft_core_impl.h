/* raft_core_impl: what the files of raft_core share. Floor 5. */
#ifndef MASTER_RAFT_CORE_IMPL_H
#define MASTER_RAFT_CORE_IMPL_H

#include "raft_core.h"
#include "raft_lib.h"
#include "raft_wire.h"

#define RAFT_CORE_IN_MAX        256
#define RAFT_CORE_IN_BYTES      (32U << 20)
#define RAFT_CORE_OUT_MAX       1024
#define RAFT_CORE_PENDING_MAX   4096
#define RAFT_CORE_PENDING_BYTES (16U << 20)
#define RAFT_CORE_KEEP          4096U
/* Entries in memory that the caller's state has not had yet. */
#define RAFT_CORE_NOT_GIVEN_BYTES (128U << 20)
/* A new member may fetch the state for so long. */
#define RAFT_CORE_CATCH_UP_MS (60U * 60 * 1000)
/* In election times: a new member that is silent for so long is given up. */
#define RAFT_CORE_SILENCE 30U
#define RAFT_CORE_BATCH   256 /* entries that libraft gets at once, and that apply gets */

struct raft_core_in {
    struct raft_core_in *next;
    struct raft_wire_head head;
    struct raft_message message;
    size_t len_bytes;
};

struct raft_core_out {
    struct raft_core_out *next;
    uint64_t peer;
    uint64_t after; /* operations that must be durable first */
    uint8_t *bytes;
    size_t len_bytes;
    char address[RAFT_NODE_ADDRESS_MAX_BYTES];
};

struct raft_core_peer {
    uint64_t id;
    uint64_t heard_ms; /* UINT64_MAX: never */
    uint64_t acked_ms; /* when we sent the last message that it answered, in this term */
    enum raft_node_fitness fitness;
};

/* How much of the log the message being answered has proved to match (rule B). */
struct raft_core_proof {
    bool is_set;
    bool from_disk;
    uint64_t index;
    uint64_t term;
    uint64_t stamp_ms;
};

enum raft_core_step {
    RAFT_CORE_NO_CHANGE,
    RAFT_CORE_CHANGES,
    RAFT_CORE_PROMOTES, /* is in the group now, and is to get a vote */
    RAFT_CORE_CHANGED,
};

struct raft_core_change {
    enum raft_core_step step;
    bool promotes;
    bool transfers;
    uint64_t id;
    uint64_t began_ms;
    enum gfs_err err;
    raft_node_done *done;
    void *arg;
};

struct raft_core {
    struct raft_lib lib;
    struct raft_core_io io;
    struct raft_core_options options;
    char address[RAFT_NODE_ADDRESS_MAX_BYTES];
    struct raft_loaded loaded;
    uint64_t now_ms;
    uint64_t began_ms;
    bool failed;
    enum raft_node_fitness fitness;
    bool yields;
    uint64_t append_heard_ms;             /* or the start */
    void (*pump)(struct raft_core *core); /* takes up what follows from an event */
    bool pumping;
    bool again;

    /* disk */
    struct raft_ops waiting;
    struct raft_ops writing;
    uint64_t queued;  /* operations so far */
    uint64_t durable; /* of them */
    uint64_t term_op; /* the last one about term or vote */
    uint64_t disk_term;
    uint64_t disk_vote;
    uint64_t tail;          /* index of the last entry that was queued */
    uint64_t durable_index; /* of the last entry on disk */
    uint64_t saved;         /* the caller's state has them for good */
    uint64_t first;         /* of the entries to be kept */
    uint64_t lent;          /* entries after it are kept until lent_until_ms */
    uint64_t lent_until_ms;
    struct raft_point point;

    /* messages */
    struct raft_core_in *in_first;
    struct raft_core_in *in_last;
    size_t in_count;
    size_t in_bytes;
    struct raft_core_out *out_first;
    struct raft_core_out *out_last;
    size_t out_count;
    struct raft_core_proof proof;
    uint64_t asked_term;   /* of the request for a pre-vote that is being answered */
    uint64_t disrupt_term; /* the one in which we may be elected over a leader */
    struct raft_core_peer peers[2 * RAFT_NODE_MEMBERS_MAX];
    size_t peer_count;
    uint64_t dropped;

    /* leading */
    uint64_t lead_term; /* 0: not */
    uint64_t barrier_index;
    uint64_t batch_end; /* index of the last entry of the batch in flight */
    struct raft_core_pending *pending_first;
    struct raft_core_pending *pending_last;
    size_t pending_count;
    size_t pending_bytes;
    struct raft_node_proposal *flying_first; /* in order of index */
    struct raft_node_proposal *flying_last;

    struct raft_core_change change;
    bool steps_down;

    /* applying */
    struct raft_node_entry list[RAFT_CORE_BATCH];
    uint64_t given;   /* index of the last entry that apply got */
    uint64_t applied; /* that it is done with */
    size_t not_given_bytes;

    enum raft_node_role role;
    uint64_t role_term;
    struct raft_node_leader leader;
};

struct raft_core_pending {
    struct raft_core_pending *next;
    struct raft_node_proposal *proposal;
    void *data; /* raft_malloc's */
    size_t size_bytes;
};

/* raft_core_parts.c */
bool raft_core_disk_is_idle(const struct raft_core *core);
/* Queued behind the others; NULL: no memory. */
struct raft_op *raft_core_op(struct raft_core *core, enum raft_op_kind kind);
struct raft_core_peer *raft_core_peer(struct raft_core *core, uint64_t id);
/* NULL: not a member. */
const struct raft_server *raft_core_server(const struct raft_core *core, uint64_t id);
/* 0: not known (any more). */
uint64_t raft_core_term_at(const struct raft_core *core, uint64_t index);
/* The first entry that libraft would take back for this; 0: none. */
uint64_t raft_core_takes_back(const struct raft_core *core,
                              const struct raft_append_entries *append);
/* A vote request with an empty log, which only makes libraft enter the term. */
struct raft_message raft_core_term_message(const struct raft_core *core, uint64_t term);
/* The last configuration up to index, borrowed from the log or, if that was cut, from the point. */
void raft_core_members_at(const struct raft_core *core, uint64_t index, struct raft_point *point);
/* Cuts the log on disk before core->first. NULL: no memory. */
struct raft_op *raft_core_queue_cut(struct raft_core *core);
enum gfs_err raft_core_err(int rv);
/* These only note the outcome, which raft_core_members then acts on. */
void raft_core_changed(struct raft_core *core, int status);
void raft_core_transferred(struct raft_core *core);

/* raft_core_io.c: 0 or RAFT_NOMEM; the operation or NULL */
int raft_core_queue_term(struct raft_core *core, uint64_t term, uint64_t vote);
struct raft_op *raft_core_queue_append(struct raft_core *core, const struct raft_entry *entries,
                                       unsigned count);
int raft_core_queue_truncate(struct raft_core *core, uint64_t index);
void raft_core_send(struct raft_core *core, const struct raft_message *message);
void raft_core_flush(struct raft_core *core);
void raft_core_hand_over(struct raft_core *core);

/* raft_core_lead.c */
void raft_core_lead(struct raft_core *core);
void raft_core_deliver(struct raft_core *core);
void raft_core_tell_role(struct raft_core *core);

/* raft_core_members.c */
void raft_core_members(struct raft_core *core);
/* Before libraft's tick. */
void raft_core_watch_new(struct raft_core *core);
void raft_core_end_change(struct raft_core *core, enum gfs_err err);

#endif
