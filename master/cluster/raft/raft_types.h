/* raft_types: what is said about members, entries and proposals. Floor 5. */
#ifndef MASTER_RAFT_TYPES_H
#define MASTER_RAFT_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define RAFT_NODE_MEMBERS_MAX       9
#define RAFT_NODE_ADDRESS_MAX_BYTES 256
#define RAFT_NODE_DATA_MAX_BYTES    (3U << 20)                 /* of one entry */
#define RAFT_NODE_SEND_MAX_BYTES    ((3U << 20) + (64U << 10)) /* of one message */

typedef void raft_node_done(void *arg, enum gfs_err err);

enum raft_node_role {
    RAFT_NODE_NEW,      /* of no group yet */
    RAFT_NODE_LEARNER,  /* gets the log, has no vote (or is not in the configuration) */
    RAFT_NODE_FOLLOWER, /* has a vote */
    RAFT_NODE_CANDIDATE,
    RAFT_NODE_LEADER, /* its own no-op is committed and all before it was given to apply */
};

/* How ready a member is to lead. The leader is told, and hands over to the fittest. */
enum raft_node_fitness {
    RAFT_NODE_FIT,
    RAFT_NODE_COLD,  /* its state has to be loaded first: so at the start */
    RAFT_NODE_UNFIT, /* its state is of no use: it votes, and does not stand for election */
};

struct raft_node_member {
    uint64_t id;
    char address[RAFT_NODE_ADDRESS_MAX_BYTES];
    bool voter;
};

/* An entry that a majority has. data is NULL, size 0 for what the log does for itself (no-ops,
 * changes of the group): the caller only notes the index. */
struct raft_node_entry {
    uint64_t index;
    uint64_t term;
    const void *data;
    size_t size_bytes;
};

/* Replaces the log up to an index, with the caller's state there: term and members at that
 * index. */
struct raft_point {
    uint64_t index; /* 0: none */
    uint64_t term;
    uint64_t members_index;
    void *members; /* raft_conf; raft_malloc's */
    size_t members_bytes;
};

struct raft_node_leader { /* id 0: none known */
    uint64_t id;
    char address[RAFT_NODE_ADDRESS_MAX_BYTES];
};

/* Intrusive, untouched by the caller until done. OK: committed by a majority and applied here
 * (raft_node_applied was called for index). NOT_LEADER before anything was done; BUSY: too much in
 * flight, try again; CANCELLED: leadership was lost, the entry may be committed by the next leader
 * or not. */
struct raft_node_proposal {
    void (*done)(struct raft_node_proposal *proposal, enum gfs_err err);
    uint64_t index; /* set when done with OK */
    struct raft_node_proposal *next;
};

struct raft_node_peer_stat {
    struct raft_node_member member;
    uint64_t match_index; /* leader only: what it is known to have */
    uint64_t heard_ms;    /* since its last message, UINT64_MAX: never */
};
struct raft_node_stat {
    uint64_t self_id;
    uint64_t group_id; /* 0: of no group yet */
    enum raft_node_role role;
    bool elected; /* it leads, or will when its no-op is committed */
    uint64_t term;
    uint64_t voted_for; /* in that term, perhaps not on disk yet; 0: nobody */
    struct raft_node_leader leader;
    uint64_t last_index;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t dropped;  /* messages that were not for us or not well-formed */
    bool is_changing;  /* a membership change is under way: peers may be rolled back */
    size_t peer_count; /* all of the configuration, this one too */
    struct raft_node_peer_stat peers[RAFT_NODE_MEMBERS_MAX];
};

#endif
