/*
 * group: one of several masters that keep the metadata together. Door of master/group. Floor 6.
 *
 *   journal thread                raft loop                     apply thread      the other masters
 *   commit --> proposal --------> master/raft  <-- RAFT parts --------------------> master/raft
 *      |                            | on a majority
 *      |                            +--- entries, in order -----> the database
 *      |                                                              |
 *      |                                 metadata loop, on_news <-----+ while it follows
 *      |                                 memory     |
 *      +<--- done ------------------+<-- applied ---+-----------------+
 *
 * A master follows until it is elected. Meanwhile it is told what its database got (on_news), so
 * that memory can follow too; who asks it is sent to the leader. Once elected, with every entry of
 * earlier terms in its database and memory, it is told to lead (on_lead), and serves. A leader's
 * memory changes before an entry is committed, so when it leads no more, what it has in memory is
 * worth nothing: it is to stop serving at once (on_lost), and to begin anew (on_anew). If it has
 * just voted for another master, on_anew waits until that one leads, or for an election time: the
 * vote leaves only when it is on disk, and may be needed.
 *
 * The list of masters, the first founding: form.h. What stands in the log: entry.h.
 */
#ifndef MASTER_GROUP_H
#define MASTER_GROUP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/rpc/rpc.h"
#include "gfs_err.h"
#include "master/journal/journal.h"

#define GROUP_DETAIL_BYTES 256u

struct changes;
struct group;
struct kv;

/* What the database got since the last time, one commit after the other. Those that are not asked
 * for are over when on_news returns. */
struct group_news;
/* False: that was all. Valid until the next call. */
bool group_news_next(struct group_news *news, struct changes *ret_changes);

struct group_events {
    /* The metadata loop, while it follows. The database is as some leader's was at one moment, and
     * nothing is written to it until this returns. The first time there may be no news. */
    void (*on_news)(void *arg, struct group_news *news);
    void (*on_lead)(void *arg, uint32_t term); /* the metadata loop */
    void (*on_lost)(void *arg);                /* the raft loop, once; not after group_stop */
    void (*on_failed)(void *arg);              /* the metadata loop: the program is to end */
    /* The raft loop, once: the program is to begin anew. After on_lost, when the leader's database
     * was copied, or when a change of the group was taken back. */
    void (*on_anew)(void *arg);
    /* What clients and chunkservers are to be told: the raft loop. */
    void (*on_standing)(void *arg, const struct rpc_standing *standing);
    /* The group's cluster, learnt from another master: the metadata loop. */
    void (*on_cluster)(void *arg, const uint8_t cluster_id[GFS_UUID_BYTES]);
    void *arg;
};

struct group_options {
    const char *data_dir;
    const char *listen; /* as the others reach it */
    /* "A,B,C", or "": of a group that is to be founded, this one is of it; of one that is there and
     * is to be joined. Neither counts any more when there is a log: that has the members. */
    const char *peers;
    const char *join;
    uint32_t election_ms;
    uint32_t log_entries;               /* that stay for who was away */
    struct kv *kv;                      /* the group writes it, nobody else */
    struct loop *loop;                  /* of the metadata */
    struct auth *auth;                  /* as in rpc_identity */
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: not known */
    uint8_t server_id[GFS_UUID_BYTES];
};

/* Blocks: looks names up, opens the log. detail: GROUP_DETAIL_BYTES, set on failure. */
enum gfs_err group_new(const struct group_options *options, const struct group_events *events,
                       struct group **ret_group, char *ret_detail) GFS_MUST_CHECK;
/* Its loop runs from now on: connections may live there too. */
enum gfs_err group_start(struct group *group) GFS_MUST_CHECK;
struct loop *group_loop(struct group *group);
/* From now on a commit that cannot be known to come through ends in CANCELLED, and on_lost is not
 * called. NULL is fine for these three. */
void group_stop(struct group *group);
/* Takes no part in the group any more; what was asked of others is answered. Commits have ended. */
void group_end(struct group *group);
/* After group_end: loop_drain, of its loops. */
bool group_drain(struct group *group);
/* After what is on its loop, and the loop of the metadata, have ended. */
void group_free(struct group *group);

/* Any loop. True: it was a request of another master, or about the group, and is taken. */
bool group_takes(struct group *group, struct rpc_request *request);
/* Answers NOT_LEADER, with who leads, or why nobody does. Any thread. */
void group_redirect(struct group *group, struct rpc_request *take_request);
/* The database cannot be read: the leader's takes its place, with on_anew. Any thread. */
void group_mend(struct group *group);
/* The cluster is known now. Any thread. */
void group_set_cluster(struct group *group, const uint8_t cluster_id[GFS_UUID_BYTES]);

/* The changes of one commit of a journal: fits one entry. */
#define GROUP_COMMIT_MAX_BYTES ((1u << 20) - 1)
/* While it leads. */
struct journal_backend group_backend(struct group *group);
/* As epoch_next, for the whole group. Blocks. CANCELLED. */
enum gfs_err group_epoch_next(void *group, uint32_t least, uint32_t *ret_epoch) GFS_MUST_CHECK;
/* Before the database is opened: puts one in place that was copied. ret_detail as in group_new. */
enum gfs_err group_take_state(const char *data_dir, char *ret_detail) GFS_MUST_CHECK;
/* If it leads another one is to lead, at once; group_hands_over says how long it takes. It serves
 * meanwhile, and on_lost comes at the end. Any thread; NULL is fine. */
void group_hand_over(struct group *group);
bool group_hands_over(const struct group *group);
/* Whether DATA was a group's before: it is no single master's then. Blocks on the disk. */
bool group_was_here(const char *data_dir);
/* The request is to add a master. */
bool group_adds(const struct rpc_request *request);
/* The only master is to be a group of one, which leads alone and can get others: it is when the
 * program begins anew, with the database as it is by then. term: that it had at most. Blocks on the
 * disk; killed meanwhile, it is one or the other. INVAL: others cannot reach it by `listen`. */
enum gfs_err group_begin_alone(const char *data_dir, const char *listen, uint32_t term,
                               char *ret_detail) GFS_MUST_CHECK;
/* Runs the program again, with the same arguments, in this process; does not return. */
void group_begin_anew(char *const *argv) __attribute__((noreturn));
/* What was to be done once, before it served, was done in this process's life before. */
bool group_has_begun_anew(void);
/* Of a follower: all that any client was told was done before this moment (loop_now_ms) is in
 * memory, if on_news took it. 0: not known. Any thread. */
uint64_t group_as_of_ms(const void *group);
/* The same, by a round to the others instead of clocks: what memory held when this was called may
 * be told. done: the metadata loop, later. */
void group_confirm(void *group, void (*done)(void *arg, bool leads), void *done_arg);
/* No other master can have begun to lead: what memory holds may be told. Any thread. */
bool group_leads(const void *group);

#endif
