/*
 * state: how a member that is too far behind gets the database of the leader. Floor 6.
 *
 *   the log: "behind" --> STATE_POINT --> what the leader's database stands for: an index
 *                         BACKUP, part by part, checked, paced --> DATA/meta.next; after a broken
 *                         connection from the next part on, as long as the leader is the same
 *                         STATE_POINT again: up to where it may have more
 *                         all of it there --> DATA/meta.point, by one rename
 *   the program begins anew --> state_finish: log and APPLIED begin at the point, meta.next is meta
 *
 * BACKUP names the index, because a power cut in between can take unsynced entries from the
 * leader's database. So the copy has that much at least; entries that it has beyond are applied
 * again, which changes nothing (entry.h). Killed at any moment, the member has the old state, or
 * the new one as soon as it is started: meta.point is what decides, and each step of state_finish
 * may be done again.
 */
#ifndef MASTER_GROUP_STATE_H
#define MASTER_GROUP_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/cluster/raft/raft_node.h"

#define STATE_DETAIL_BYTES 320u

struct state_point {
    uint64_t group;
    uint32_t epoch; /* the highest one that was in use */
    uint64_t whole; /* the database has no entry after this index */
    struct raft_point log;
};

/* Durably makes the complete DATA/meta.next the member's state. LOCAL, NO_MEMORY. */
enum gfs_err state_decide(const char *data_dir, const struct state_point *point) GFS_MUST_CHECK;
/* At a start, before anything of data_dir is open. Removes what a copy that broke off has left. */
enum gfs_err state_finish(const char *data_dir, char ret_detail[STATE_DETAIL_BYTES]) GFS_MUST_CHECK;

/* Raises DATA/EPOCH to this epoch, if it is lower. */
enum gfs_err state_keep_epoch(const char *data_dir, uint32_t epoch) GFS_MUST_CHECK;

/* The copying, on a thread of its own. */
struct auth;
struct state_copy;
struct loop;
struct state_copy_options {
    const char *data_dir;
    const char *addr; /* of the leader */
    struct loop *loop;
    struct auth *auth; /* as in rpc_identity */
    /* On the loop: all is here; state_copy_decide is to follow. */
    void (*copied)(void *arg);
    /* On the loop, once. OK: the program must restart; else the reason for the failure. */
    void (*done)(void *arg, enum gfs_err err, const char *words);
    void *arg;
};
enum gfs_err state_copy_new(const struct state_copy_options *options,
                            struct state_point *take_point,
                            struct state_copy **ret_copy) GFS_MUST_CHECK;
/* Call after `copied`. whole: the leader's index, requested after the copy ended. */
void state_copy_decide(struct state_copy *copy, uint64_t whole);
/* Aborts an unfinished copy: done comes soon, with CANCELLED. */
void state_copy_give_up(struct state_copy *copy);
/* On the loop. Gives up what is not done, and waits for that; no callback follows. NULL is fine. */
void state_copy_free(struct state_copy *copy);

#endif
