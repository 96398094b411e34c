/* raft_sim_impl: what the files of raft_sim share. */
#ifndef TESTS_RAFT_SIM_IMPL_H
#define TESTS_RAFT_SIM_IMPL_H

#include "master/cluster/raft/raft_core.h"
#include "master/cluster/raft/raft_core_impl.h"
#include "raft_sim.h"

#define SIM_MEMBERS_MAX 5
#define SIM_ENTRIES_MAX 20000
#define SIM_TERMS_MAX   20000
#define SIM_DATA_BYTES  64

struct sim_entry {
    uint64_t term;
    uint64_t digest; /* of kind and data */
    unsigned short kind;
    uint8_t *data;
    size_t size_bytes;
};

/* What survives a crash. */
struct sim_disk {
    uint64_t term;
    uint64_t vote;
    uint64_t first;
    struct sim_entry *entries;
    size_t count;
    struct raft_point point;
    uint64_t applied; /* of the state */
};

struct sim_node {
    struct sim *sim;
    size_t number;
    uint64_t id;            /* number + 1, and more for each disk that it lost */
    struct raft_core *core; /* NULL: down */
    raft_io_recv_cb recv;   /* libraft's */
    uint64_t life;          /* events of an earlier one are void */
    struct sim_disk disk;
    const struct raft_ops *writing;
    struct raft_node_entry *giving;
    size_t giving_count;
    uint64_t applied;
    struct raft_point fetching; /* the state that it is being given */
    uint64_t asked_term;        /* in which it became a candidate */
    uint64_t led_term;          /* what was committed when it began to lead in it */
    uint64_t led_commit;
    uint8_t *echo; /* a message to it that is to come again; NULL: none */
    size_t echo_bytes;
    double rate;
    uint64_t offset_ms;
    uint64_t hangs_until; /* its disk */
    bool ended;           /* to be started again */
    bool dead;            /* never */
};

enum sim_kind {
    SIM_TICK,
    SIM_MESSAGE,
    SIM_PERSISTED,
    SIM_APPLIED,
    SIM_PROPOSE,
    SIM_TROUBLE,
    SIM_RESTART,
    SIM_CRASH,
    SIM_ISOLATE, /* nothing to it nor from it */
    SIM_HEAL,
    SIM_CHANGE, /* of the group */
    SIM_FETCHED,
    SIM_EMPTY,
};

struct sim_event {
    uint64_t at_us;
    uint64_t order;
    enum sim_kind kind;
    size_t node;
    uint64_t life;
    uint8_t *bytes;
    size_t len_bytes;
};

struct sim {
    uint64_t seed;
    uint64_t random;
    size_t members;
    bool verbose;
    bool calm;   /* no trouble any more */
    bool moves;  /* three of five to begin with; members come, go and hand over */
    bool storm;  /* leaders fall as soon as they stand, disks are slow */
    bool echoes; /* the first entries of the log come again when they were cut */
    uint64_t now_us;
    uint64_t order;
    struct sim_event *heap;
    size_t heap_count;
    size_t heap_cap;
    struct sim_node nodes[SIM_MEMBERS_MAX];
    bool cut[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX]; /* from, to */
    uint32_t loss;                              /* of 1000 */
    struct sim_entry committed[SIM_ENTRIES_MAX];
    uint64_t committed_in[SIM_ENTRIES_MAX]; /* the term of who applied it first */
    uint64_t committed_count;
    uint64_t leader_of[SIM_TERMS_MAX];
    uint64_t proposals;
    size_t emptied; /* members that lost what they had */
    uint64_t emptied_us;
    uint64_t calm_acknowledged;
    struct raft_sim_result *result;
};

struct sim_proposal {
    struct raft_node_proposal base;
    struct sim *sim;
    uint64_t digest;
    size_t node;
};

/* raft_sim_world.c */
uint64_t sim_random(struct sim *sim, uint64_t below);
uint64_t sim_clock(const struct sim_node *node); /* ms */
void sim_event(struct sim *sim, enum sim_kind kind, size_t node, uint64_t delay_us,
               uint8_t *take_bytes, size_t len_bytes);
void sim_fail(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
void sim_log(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* raft_sim_node.c */
void sim_node_start(struct sim_node *node);
void sim_node_end(struct sim_node *node);
void sim_node_crash(struct sim_node *node);
void sim_node_persisted(struct sim_node *node);
void sim_node_applied(struct sim_node *node);
void sim_node_propose(struct sim_node *node);
void sim_node_change(struct sim_node *node);
const char *sim_address(size_t number);

/* raft_sim_disk.c */
uint64_t sim_digest(unsigned short kind, const void *data, size_t size_bytes);
uint64_t sim_disk_last(const struct sim_disk *disk);
const struct sim_entry *sim_disk_entry(const struct sim_disk *disk, uint64_t index); /* or NULL */
uint64_t sim_disk_term(const struct sim_disk *disk, uint64_t index); /* 0: not known */
void sim_disk_first(struct sim_disk *disk, const void *members, size_t size_bytes);
void sim_disk_release(struct sim_disk *disk);
void sim_disk_write(struct sim_node *node, const struct raft_ops *ops);
void sim_disk_load(const struct sim_disk *disk, struct raft_loaded *ret_loaded);
void sim_node_fetch(struct sim_node *node, uint64_t from);
void sim_node_fetch_ends(struct sim_node *node);
void sim_node_fetched(struct sim_node *node);
void sim_node_empty(struct sim_node *node);

/* raft_sim_check.c */
void sim_check_applied(struct sim_node *node, const struct raft_node_entry *entry);
void sim_check_acknowledged(struct sim_proposal *proposal);
void sim_check_vote(struct sim_node *node, const void *bytes, size_t len_bytes);
void sim_check_asked(struct sim_node *node);
bool sim_check_append(struct sim_node *node, const struct raft_append_entries *append);
void sim_check_leader(struct sim_node *node, uint64_t term);
void sim_check_all(struct sim *sim);
void sim_check_end(struct sim *sim);

#endif
