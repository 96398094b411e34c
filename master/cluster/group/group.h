/*
 * group: one of several masters that keep the metadata together. Door of master/cluster/group.
 * Floor 6.
 *
 *   journal thread                raft loop                     apply thread      the other masters
 *   commit --> proposal --------> master/cluster/raft  <-- RAFT parts -------------------->
 * master/cluster/raft |                            | on a majority | +--- entries, in order ----->
 * the database |                                                              | | metadata loop,
 * on_news <-----+ while it follows |                                 memory     |
 *      +<--- done ------------------+<-- applied ---+-----------------+
 *
 * A master follows until it is elected. Meanwhile on_news reports each change to its database, so
 * that memory can follow too, and callers are redirected to the leader. Once elected, with all
 * entries of earlier terms in database and memory, it gets on_lead and serves. A leader changes
 * memory before an entry is committed. So one that is to hand over first resigns (on_resign): it
 * commits what it has, and can then follow with the same memory. If it loses the lead in any other
 * way, its memory is invalid: it must stop serving at once (on_lost) and restart (on_anew). If it
 * has just voted for another master, on_anew waits until that one leads, or for one election
 * timeout: the vote is sent only once it is on disk, and may be needed.
 *
 * The list of masters, the first founding: form.h. What stands in the log: entry.h.
 */
#ifndef MASTER_GROUP_H
#define MASTER_GROUP_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "common/rpc/rpc.h"
#include "gfs_err.h"
#include "master/core/journal/journal.h"

#define GROUP_DETAIL_BYTES 256u
#define GROUP_LOG_LOST                                                                        \
    "this group member has lost its log (raft): run gfsctl masters remove, start it with an " \
    "empty --data, then run gfsctl masters add"

struct changes;
struct group;
struct kv;
struct ns_readers;

/* The commits applied to the database since the last on_news, in order. Any not read by the time
 * on_news returns are skipped. */
struct group_news;
/* False: that was all. Valid until the next call. */
bool group_news_next(struct group_news *news, struct changes *ret_changes);

struct group_events {
    /* On the metadata loop, while following. The database is a consistent past state of some
     * leader, and is not written until this returns. The first call may have no news. */
    void (*on_news)(void *arg, struct group_news *news);
    void (*on_lead)(void *arg, uint32_t term); /* the metadata loop */
    void (*on_resign)(void *arg); /* likewise; group_resigned answers it, or else on_lost follows */
    void (*on_lost)(void *arg);   /* the raft loop, once; not after group_stop */
    void (*on_failed)(void *arg); /* the metadata loop: the program is to end */
    /* The raft loop, once: the program is to begin anew. After on_lost, when the leader's database
     * was copied, or when a change of the group was taken back. */
    void (*on_anew)(void *arg);
    /* What clients and chunkservers are to be told: the raft loop. */
    void (*on_standing)(void *arg, const struct rpc_standing *standing);
    /* The group's cluster, learnt from another master: the metadata loop. */
    void (*on_cluster)(void *arg, const uint8_t cluster_id[GFS_UUID_BYTES]);
    /* The database has a format above the first: in group_new or on the apply thread. May block. */
    void (*on_format)(void *arg, uint32_t format);
    void *arg;
};

struct group_options {
    const char *data_dir;
    const char *listen; /* as the others reach it */
    /* "A,B,C" or "". peers: a group to found, this master included. join: an existing group. Both
     * are ignored once there is a log, which has the members. */
    const char *peers;
    const char *join;
    uint32_t election_ms;
    uint32_t log_entries;               /* kept for members that were away */
    struct kv *kv;                      /* the group writes it, nobody else */
    struct loop *loop;                  /* of the metadata */
    struct auth *auth;                  /* as in rpc_identity */
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: not known */
    uint8_t server_id[GFS_UUID_BYTES];
    const _Atomic uint32_t *reported_servers; /* as in shadow_parts */
};

/* Blocks: looks names up, opens the log. detail: GROUP_DETAIL_BYTES, set on failure. */
enum gfs_err group_new(const struct group_options *options, const struct group_events *events,
                       struct group **ret_group, char *ret_detail) GFS_MUST_CHECK;
/* For --check-config: the mistakes in options that show without opening the log. stamped_term: of
 * the data directory. */
enum gfs_err group_check_start(const struct group_options *options, uint32_t stamped_term,
                               char *ret_detail) GFS_MUST_CHECK;
/* Its loop runs from now on: connections may live there too. */
enum gfs_err group_start(struct group *group) GFS_MUST_CHECK;
struct loop *group_loop(struct group *group);
/* From now on a commit with an unknown outcome ends in CANCELLED, and on_lost is not called. This
 * and the next two functions accept NULL. */
void group_stop(struct group *group);
/* Leaves the group's work and completes calls to other masters. No commit may be under way. */
void group_end(struct group *group);
/* After group_end: loop_drain, of its loops. */
bool group_drain(struct group *group);
/* Call after the users of its loop, and the metadata loop, have ended. */
void group_free(struct group *group);

/* Any loop. True: it was a request of another master, or about the group, and is taken. */
bool group_takes(struct group *group, struct rpc_request *request);
/* Answers NOT_LEADER, naming the leader or why there is none. Any thread. */
void group_redirect(struct group *group, struct rpc_request *take_request);
/* Why the metadata is not in memory, for people. Any thread. */
void group_write_unloaded(struct group *group, FILE *out);
/* Replaces an unreadable database with the leader's; on_anew follows. Any thread. */
void group_mend(struct group *group);
/* The cluster is known now. Any thread. */
void group_set_cluster(struct group *group, const uint8_t cluster_id[GFS_UUID_BYTES]);

/* The changes of one commit of a journal: fits one entry. */
#define GROUP_COMMIT_MAX_BYTES ((1u << 20) - 1)
/* While it leads. */
struct journal_backend group_backend(struct group *group);
/* As epoch_next, for the whole group. Blocks. CANCELLED. */
enum gfs_err group_epoch_next(void *group, uint32_t least, uint32_t *ret_epoch) GFS_MUST_CHECK;
/* As formats_readers (formats.h). Any thread. */
enum gfs_err group_format_readers(void *group, uint32_t format, struct ns_readers *inout_readers,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* As formats_allow_many_links. Any thread. */
bool group_allows_many_links(void *group);
/* Calls `visit` with the certificate's name of each other member that is up. Any thread. */
void group_visit_peers(void *group, void (*visit)(void *arg, const char *name), void *arg);
/* Calls `visit` with the address of each member, as of the last tick. Any thread. */
void group_visit_members(void *group, void (*visit)(void *arg, const char *addr, bool is_up),
                         void *arg);
/* Call before opening the database: installs a copy fetched from the leader, if there is one.
 * ret_detail as in group_new. */
enum gfs_err group_take_state(const char *data_dir, char *ret_detail) GFS_MUST_CHECK;
/* After on_resign: every change in memory is committed, and no more will be made. on_news and
 * on_lead then wait for group_follow_again. Both on the metadata loop. */
void group_resigned(struct group *group);
void group_follow_again(struct group *group);
/* If this master leads, hands the lead over now; group_hands_over is true until that is done. It
 * serves meanwhile, and on_lost comes at the end. Any thread; NULL is fine. */
void group_hand_over(struct group *group);
bool group_hands_over(const struct group *group);
/* Whether DATA has belonged to a group; if so, no single master may use it. Blocks on the disk. */
bool group_was_here(const char *data_dir);
/* The request is to add a master. */
bool group_adds(const struct rpc_request *request);
/* Makes a single master, or one member of a group, the only member of a new group at `listen`. It
 * keeps its log, and leads at a term above `term`. Otherwise as group_begin_alone. */
enum gfs_err group_recover(const char *data_dir, const char *listen, uint32_t term,
                           char *ret_detail) GFS_MUST_CHECK;
/* Turns a single master into a group of one, to which others can be added. Takes effect at the
 * restart, with the database as it is then. term: the highest it has had. Blocks on the disk;
 * atomic if killed. INVAL: others cannot reach it at `listen`. */
enum gfs_err group_begin_alone(const char *data_dir, const char *listen, uint32_t term,
                               char *ret_detail) GFS_MUST_CHECK;
/* Runs the program again, with the same arguments, in this process; does not return. */
void group_begin_anew(char *const *argv) __attribute__((noreturn));
/* True after group_begin_anew: one-time startup work has been done already. */
bool group_has_begun_anew(void);
/* After group_begin_anew the kernel names the process "exe"; this gives it its name back, and the
 * addresses that it knew. Call it first in main: threads inherit the name. */
void group_restore_process(char *const *argv);
/* On a follower: memory has every change acknowledged before this time (loop_now_ms), provided that
 * on_news applied it. 0: not known. Any thread. */
uint64_t group_as_of_ms(const void *group);
/* Like group_leads, but asks the other masters instead of trusting clocks: if `leads`, what memory
 * held at this call may be returned to clients. done is called later, on the metadata loop. */
void group_confirm(void *group, void (*done)(void *arg, bool leads), void *done_arg);
/* True if no other master can be leader yet, so reads may be served from memory. Any thread. */
bool group_leads(const void *group);

#endif
