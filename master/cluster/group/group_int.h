/* group_int: the group's insides. Floor 6. Private to master/cluster/group. */
#ifndef MASTER_GROUP_INT_H
#define MASTER_GROUP_INT_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/loop/loop.h"
#include "entry.h"
#include "form.h"
#include "formats.h"
#include "group.h"
#include "group.pb-c.h"
#include "master/cluster/backup/backup_module.h"
#include "master/cluster/raft/raft_node.h"
#include "members.h"
#include "replica.h"
#include "state.h"

#define GROUP_WHY_BYTES   384u
#define GROUP_TICK_MS     200u
#define GROUP_HELLO_MS    1000u
#define GROUP_LOADING_MS  50u
#define GROUP_LEFT_OUT_MS 1500u

/* Another master and our traffic with it; calls in flight hold references. The raft loop. */
struct group_peer {
    struct group *group;
    uint32_t refs;
    char name[ADDR_TEXT_MAX_BYTES]; /* as the group has it */
    char addr[ADDR_TEXT_MAX_BYTES]; /* numeric; "": its name is not known (yet) */
    bool asked;                     /* its name is being looked up */
    uint64_t asked_ms;
    uint64_t sending_bytes;
    uint32_t sending;
    uint64_t heard_ms; /* time of its last answer */
    bool hello_out;
    bool answers; /* the last hello was answered, by the master of this name */
};

/* Entries on their way to database and memory. Owned by the raft loop, except that the news belong
 * to the metadata loop while `out` is set. */
struct group_news {
    const struct raft_node_entry *list;
    size_t count;
    size_t at;
    struct entry_join join;
};
struct group_follow {
    struct group_news news;
    struct loop_task to_memory;
    struct loop_task from_memory;
    bool writing;                       /* the database is being written */
    bool out;                           /* the metadata loop has the news */
    bool begun;                         /* on_news was called before */
    uint64_t whole_at;                  /* the database is consistent from this index on */
    uint64_t applied;                   /* the last in the database */
    const struct raft_node_entry *next; /* came while they were out */
    size_t next_count;
    /* Freshness of memory: once in_memory reaches asked_index, memory has every change acknowledged
     * before asked_ms. */
    uint64_t in_memory;
    uint64_t asked_index; /* 0: nothing is waited for */
    uint64_t asked_ms;
    bool asking;
    uint64_t asking_ms;         /* since when */
    bool yields;                /* to a warmer follower, in elections */
    _Atomic uint64_t as_of_ms;  /* any thread */
    bool is_paused, has_parked; /* the metadata loop: to_memory waits for group_follow_again */
};

/* A transfer that waits for the leader to resign. The raft loop. */
struct group_resignation {
    raft_node_done *done; /* NULL: none waits */
    void *arg;
    uint64_t to;
    uint64_t until_ms;
    struct loop_task ask, answer;
};

/* Requests to confirm that this master still leads. The raft loop. */
struct group_confirm;
struct group_confirms {
    struct group_confirm *waiting; /* for the next round */
    struct group_confirm *asked;   /* NULL: none is under way */
    uint32_t round;
    uint32_t awaited;
    uint64_t yes[MEMBERS_MAX]; /* ids */
    uint32_t yes_count;
};

/* This member gets the leader's database. The raft loop. */
struct group_behind {
    struct state_copy *copy;
    char leader[ADDR_TEXT_MAX_BYTES]; /* numeric; "": nothing is under way */
    uint64_t index;                   /* 0: asked for */
    uint64_t kept_ms;                 /* when the leader was told to keep its log */
    uint64_t again_ms;                /* not before, after a failure */
    uint64_t copied_ms;               /* 0: not yet */
    bool ends;                        /* asking the leader for its current index */
};

struct group {
    struct group_options options;
    struct group_events events;
    char dir[4352]; /* of the log */
    struct loop *loop;
    struct rpc_client *client;
    struct replica *replica;
    struct loop *names; /* for name lookups, which block */
    struct form form;   /* the raft loop; its list is the group's members, once there is one */
    struct group_peer *peers[MEMBERS_MAX];  /* by place in the list */
    struct group_peer *guests[MEMBERS_MAX]; /* not on the list; the oldest gives way */
    uint32_t guest_next;
    bool peers_moved; /* since the last tick */
    struct raft_node *node;
    struct group_follow follow;
    struct group_confirms confirms;
    struct change_op *waiting_change; /* for the next tick; NULL: none */
    struct group_resignation resignation;
    atomic_bool has_resigned; /* from on_resign until it is elected again */
    struct group_behind behind;
    struct backup_giver giver; /* of the database, to members that are behind */
    struct loop_task hand_over;
    atomic_bool handing_over;
    uint64_t progress_index, progress_ms; /* when a leader last applied an entry, or had none */
    struct loop_timer tick;
    enum raft_node_role role;
    uint64_t term;
    /* The last term with a known leader. Later terms are not announced: others refuse terms below
     * the highest seen, and a removed candidate reaches terms that the group never will. */
    uint64_t elected_term;
    struct raft_node_leader leader;
    uint64_t hello_at_ms;
    bool led; /* memory may be ahead of the log */
    uint32_t lead_term;
    uint64_t anew_at_ms;    /* once it is lost: on_anew comes then at the latest */
    uint64_t load_until_ms; /* deadline of a load that waits for an entry; 0: none */
    bool told_anew;
    bool started;
    bool forming;
    char told[MEMBERS_DETAIL_BYTES]; /* of forming, in the log */
    /* The leader that says this master was removed from the group; "": it was not. */
    char left_out_by[ADDR_TEXT_MAX_BYTES];
    uint64_t left_out_ms; /* since then; 0: it is not */
    atomic_bool stopping;
    atomic_bool failed;
    atomic_bool lost;
    atomic_bool damaged; /* the database is damaged */

    struct loop_task lead;    /* to the metadata loop */
    struct loop_task fail;    /* to the metadata loop */
    struct loop_task cluster; /* to the metadata loop */

    /* Any thread, under the lock. */
    pthread_mutex_t lock;
    pthread_cond_t stopped;
    uint8_t cluster_id[GFS_UUID_BYTES];
    char leader_addr[ADDR_TEXT_MAX_BYTES]; /* numeric; "": none */
    bool leading;                          /* this one, perhaps not loaded yet */
    char why[GROUP_WHY_BYTES];             /* why nobody leads */
    struct formats formats;
    struct group_greeting {
        char name[AUTH_NAME_BYTES];
        uint64_t at_ms;
    } greetings[MEMBERS_MAX]; /* the last hello of each member, if it has a certificate */
    struct group_presence {
        char addr[ADDR_TEXT_MAX_BYTES]; /* numeric if that is known; "": no member */
        bool is_up;
    } presence[MEMBERS_MAX];
};

/* ---- group_peers.c ---- */
/* Before anything runs: the first list. Blocks: looks its names up. INVAL: one has two of them. */
enum gfs_err group_peers_begin(struct group *group, const struct members *members,
                               char ret_detail[GROUP_DETAIL_BYTES]) GFS_MUST_CHECK;
/* On each tick: updates the list from the log. True: a member or an address is new. */
bool group_peers_tick(struct group *group, uint64_t now_ms);
/* The next tick will change the list. */
bool group_peers_lag(const struct group *group);
void group_peers_release(struct group *group);
/* NULL: it is not of the list, or is this one, or its name is not known. */
struct group_peer *group_peer_at(struct group *group, const char *name);
/* Likewise, but one that is not of the list becomes a guest: NULL until its name is known. */
struct group_peer *group_peer_reach(struct group *group, const char *name);
void group_peer_hold(struct group_peer *peer);
void group_peer_release(struct group_peer *peer);
/* done: the raft loop, later; addr: numeric, or last_addr when it is not known. NO_MEMORY. */
typedef void group_named(void *arg, const char *addr);
enum gfs_err group_look_up(struct group *group, const char *name, const char *last_addr,
                           group_named *done, void *arg) GFS_MUST_CHECK;

/* ---- group_process.c ---- */
uint64_t group_id_new(void);
/* Calls on_anew, unless that was done. The raft loop. */
void group_tell_anew(struct group *group);

/* ---- group_net.c ---- */
/* Sends a request without a payload to the master at this numeric address. */
void group_call(struct group *group, const char *addr, enum gfs_msg type,
                const ProtobufCMessage *msg, uint32_t timeout_ms, rpc_done_fn *done, void *arg);
void group_send(void *arg, uint64_t peer, const char *address, const void *bytes, size_t len_bytes);
void group_receive(struct group *group, struct rpc_request *take_request);

/* ---- group_hello.c ---- */
/* On each tick: founds or finds the group, learns the cluster. */
void group_hello_tick(struct group *group, uint64_t now_ms);
void group_hello_answer(struct group *group, struct rpc_request *take_request);
/* True: left_out_by is another one now. */
bool group_see_left_out(struct group *group, uint64_t now_ms);
/* What this master says of itself; lists and strings in `text` live as long as it. */
struct group_hello_text {
    char *peers[MEMBERS_MAX];
    Gfs__GroupMember members[RAFT_NODE_MEMBERS_MAX];
    Gfs__GroupMember *member_list[RAFT_NODE_MEMBERS_MAX];
    uint8_t cluster_id[GFS_UUID_BYTES];
    struct raft_node_stat stat;
};
void group_hello_fill(struct group *group, struct group_hello_text *text, Gfs__MasterHello *hello);

/* ---- group_format.c: the raft loop, while there is a node ---- */
/* Copies the members from the log. */
void group_format_refresh(struct group *group);
void group_format_heard(struct group *group, const Gfs__MasterHello *hello);
/* False: a master with this MasterHello.newest_format cannot read the database. */
bool group_format_admits(const struct group *group, uint32_t newest_format,
                         char ret_detail[GROUP_DETAIL_BYTES]);

/* ---- group_follow.c ---- */
void group_follow_init(struct group *group);
void group_follow_release(struct group *group);
/* From the log, to the database. */
void group_follow_apply(void *group, const struct raft_node_entry *list, size_t count);
/* In the database, on to memory. */
void group_follow_applied(void *group, uint64_t index);
/* On each tick: memory may begin without news; the leader is asked how far it is. */
void group_follow_tick(struct group *group);

/* ---- group_check.c ---- */
#define GROUP_SAME_MASTER "--peers: %s and %s are one master"
#define GROUP_WAS_SINGLE                                                                \
    "it has the metadata of a single master: start it without --peers and --join, and " \
    "add the others to it (gfsctl masters add)"
/* The members that the command line names. Once there is a group, the log has the list. */
enum gfs_err group_read_list(const struct group_options *options, struct members *ret_members,
                             char *ret_detail) GFS_MUST_CHECK;

/* ---- group_confirm.c ---- */
/* Answers all pending confirmations with no. */
void group_confirm_end(struct group *group);

/* ---- group_behind.c ---- */
void group_on_behind(void *group, const struct raft_node_leader *leader);
void group_behind_tick(struct group *group, uint64_t now_ms);
/* Answers STATE_POINT: the log position of this master's database. */
void group_point_answer(struct group *group, struct rpc_request *take_request);

/* ---- group_change.c ---- */
void group_change(struct group *group, struct rpc_request *take_request);
/* Tries the waiting change again. */
void group_change_tick(struct group *group);
/* A leader whose own disk holds up the group hands over. */
void group_stall_tick(struct group *group, uint64_t now_ms);
/* Answers it with STOPPING. Call after the node is freed. */
void group_change_end(struct group *group);
/* Handles INVITE on a new master. */
void group_invited(struct group *group, struct rpc_request *take_request);

/* ---- group_resign.c ---- */
/* As raft_node_transfer, but the leader resigns first. done may be called from within. */
void group_transfer(struct group *group, uint64_t to, raft_node_done *done, void *arg);
void group_resign_tick(struct group *group, uint64_t now_ms);
/* Ends a waiting transfer with CANCELLED. */
void group_resign_end(struct group *group);

/* ---- group_status.c ---- */
const char *group_role_name(enum raft_node_role role);
void group_masters(struct group *group, struct rpc_request *take_request);
/* Why there is no leader, for people. */
void group_why(struct group *group, const struct raft_node_stat *stat, uint64_t now_ms,
               char ret_text[GROUP_WHY_BYTES]);

#endif
