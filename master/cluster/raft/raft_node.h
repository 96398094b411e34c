/*
 * raft_node: one member of a group of masters, with its log on its disk. Door of
 * master/cluster/raft. Floor 6.
 *
 *   propose --> core (libraft, see raft_lib.h) ----> io.send --> the other members
 *                 |                        ^
 *                 v                        | raft_node_receive
 *               disk thread, one synced LevelDB batch for all that waits
 *                 |
 *                 v on a majority
 *               io.apply, in order --> raft_node_applied --> propose's done
 *
 * All calls are made on the thread of the loop given, all callbacks come there, none of them within
 * raft_node_new; raft_node_leads_until_ms may be asked by any thread. Nothing here blocks but
 * raft_node_new (opens the log) and raft_node_free (joins the disk thread).
 *
 * Identity. A data directory mints a random 64-bit id of its member at its first start, and it
 * belongs to one group for ever. So a member whose disk was emptied comes back as somebody new: it
 * is in no configuration, votes for nobody and cannot help to elect over those who have the data.
 *
 *   NEW ---- raft_node_form (founding, all members at once) ----> MEMBER, may elect and vote
 *    \------ raft_node_join (a later one) ----------------------> MEMBER, silent until the leader
 *                                                                 has added it (raft_node_add)
 *
 * Founding is the caller's: every member tells its id and whether it is new; when ALL of the list
 * have said that they are new, the first one of the list chooses a group id and sends it, with all
 * ids and addresses, to the others; each (the founder too) calls raft_node_form with the same
 * arguments. To form twice with the same arguments is OK, with others EXISTS. A group whose
 * majority has formed works; a member that was away forms when it is told again.
 *
 * A failed disk (IO, CORRUPT) ends the node: on_failed, and nothing is sent or voted any more.
 * Lack of space, descriptors or memory is waited out by the disk thread.
 */
#ifndef MASTER_RAFT_NODE_H
#define MASTER_RAFT_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "raft_types.h"

struct loop;
struct raft_node;

struct raft_node_io {
    void *arg;
    /* Best effort: may drop, delay, double. bytes are borrowed for the call. */
    void (*send)(void *arg, uint64_t peer, const char *address, const void *bytes,
                 size_t len_bytes);
    /* The role, the term or the known leader changed. LEADER comes only after all entries of
     * earlier terms have been given to apply AND raft_node_applied was called for them: the
     * caller's state is complete. */
    void (*on_role)(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader);
    /* Committed entries in order, each once in this process's life from `applied` on. The list and
     * its data stay valid until raft_node_applied(last index of the list), which may be called from
     * within or later; the next list comes after that. */
    void (*apply)(void *arg, const struct raft_node_entry *list, size_t count);
    /* Called repeatedly while the leader has cut entries that this member lacks. The member needs
     * the leader's state, and a log that begins there (raft_node_begin_at). */
    void (*on_behind)(void *arg, const struct raft_node_leader *leader);
    /* Once; err and one line for the log: what, where. Only raft_node_free may follow. */
    void (*on_failed)(void *arg, enum gfs_err err, const char *text);
};

struct raft_node_options {
    const char *dir;       /* of the log, made if missing: DATA/raft */
    const char *address;   /* of this member, as the others reach it */
    uint64_t applied;      /* what the caller's state holds: apply begins at the next index */
    uint32_t election_ms;  /* 0: 300; a follower waits once to twice this long */
    uint32_t heartbeat_ms; /* 0: 60 */
    uint32_t keep;         /* entries that stay in the log although the state has them; 0: 4096 */
};

/* IO, CORRUPT (the log is damaged, or ends before `applied`), LOCKED, NO_SPACE,
 * INVAL. ret_text: words for the log on failure; may be NULL. */
enum gfs_err raft_node_new(struct loop *loop, const struct raft_node_options *options,
                           const struct raft_node_io *io, struct raft_node **ret_node,
                           char *ret_text, size_t text_bytes) GFS_MUST_CHECK;
/* Proposals in flight end with CANCELLED (outcome unknown). NULL is fine. */
void raft_node_free(struct raft_node *node);

/* The group, see above. done comes when it is on disk. */
void raft_node_form(struct raft_node *node, uint64_t group_id,
                    const struct raft_node_member *members, size_t count, raft_node_done *done,
                    void *arg);
void raft_node_join(struct raft_node *node, uint64_t group_id, raft_node_done *done, void *arg);

/* A message of a member, whoever carried it. What is not ours, of another group, from nobody we
 * know or malformed is dropped and counted. */
void raft_node_receive(struct raft_node *node, const void *bytes, size_t len_bytes);

/* Copies data. done is never called from within. BUSY, NO_MEMORY: it is not in the log, and may be
 * proposed again. */
void raft_node_propose(struct raft_node *node, const void *data, size_t size_bytes,
                       struct raft_node_proposal *proposal);
void raft_node_applied(struct raft_node *node, uint64_t index);
/* The caller will apply nothing more: proposals end with CANCELLED, from within. */
void raft_node_give_up(struct raft_node *node);
/* The caller's state is durable up to index. The log is cut some way before it, so options.applied
 * must never be lower. */
void raft_node_saved(struct raft_node *node, uint64_t index);

/*
 * Membership changes, on the leader, one at a time. done is never called from within. It gets OK,
 * NOT_LEADER, BUSY (another change is under way), CANCELLED (leadership was lost: ask the next
 * leader for the outcome), NO_MEMORY, or an error named below.
 *
 * add: a member that has joined (raft_node_join) gets the log, and a vote when it has caught up.
 * EXISTS. TIMEOUT: it does not catch up, or is silent, and stays a learner: retry, or remove it.
 *
 * remove: NOT_FOUND. CANNOT_MEET: no majority of the remaining members answers. INVAL: it is the
 * leader itself, which must transfer first.
 *
 * transfer: `to` leads next; 0: any fit member. OK: this one no longer leads. CANNOT_MEET: `to`
 * does not answer, or is too far behind. TIMEOUT: it did not take over, so the group elects.
 * Another change under way ends at once with CANCELLED. No proposal is taken up meanwhile. Stop
 * reads that rely on raft_node_leads_until_ms first: the others do not wait for the lease to end.
 */
void raft_node_add(struct raft_node *node, uint64_t id, const char *address, raft_node_done *done,
                   void *arg);
void raft_node_remove(struct raft_node *node, uint64_t id, raft_node_done *done, void *arg);
void raft_node_transfer(struct raft_node *node, uint64_t to, raft_node_done *done, void *arg);
/* The error with which a transfer would be refused now. */
enum gfs_err raft_node_check_transfer(struct raft_node *node, uint64_t to) GFS_MUST_CHECK;
/* A leader becomes a follower, and the group elects. Does nothing during a transfer. */
void raft_node_step_down(struct raft_node *node);

/* A member that yields counts as COLD at best, and asks for votes only if the others have failed to
 * elect a leader for several election timeouts. It still votes, and accepts a transfer. */
void raft_node_set_yields(struct raft_node *node, bool yields);
/* UNFIT is permanent. */
void raft_node_set_fitness(struct raft_node *node, enum raft_node_fitness fitness);

/* Any thread: until then (loop_now_ms) no other member can have become leader, if clock rates
 * differ by at most 10%; 0 when this one does not lead. A linearizable read asks before it
 * answers. */
uint64_t raft_node_leads_until_ms(const struct raft_node *node);

/* For a member that is too far behind: the leader names the log position of its state (point),
 * keeps the later entries for a while (lend), and sends its state as of then or later. Once that
 * state is durable, the member frees its node and restarts its log there. point: the caller frees
 * it with raft_point_release. NOT_FOUND; NO_MEMORY. */
enum gfs_err raft_node_point(const struct raft_node *node, uint64_t index,
                             struct raft_point *ret_point) GFS_MUST_CHECK;
void raft_node_lend(struct raft_node *node, uint64_t index, uint64_t for_ms);
void raft_point_release(struct raft_point *point);
/* Copies the members. CORRUPT: not a valid configuration. */
enum gfs_err raft_point_set_members(struct raft_point *point, const void *members,
                                    size_t members_bytes) GFS_MUST_CHECK;
/* Makes a closed log begin at the point. STALE_HANDLE: it already begins later. group_id: the group
 * that a new member's log joins. Errors as for raft_node_new. */
enum gfs_err raft_node_begin_at(const char *dir, uint64_t group_id, struct raft_point *take_point,
                                char *ret_text, size_t text_bytes) GFS_MUST_CHECK;
/* A new log, of a group of one: this member, whose state is at index 1. */
enum gfs_err raft_node_begin_alone(const char *dir, uint64_t group_id, const char *address,
                                   uint64_t term, char *ret_text, size_t text_bytes) GFS_MUST_CHECK;
/* Appends a configuration with only this member to a closed log, in a new group and at a term above
 * `term`. All its entries will be committed. The other members must never lead again. */
enum gfs_err raft_node_recover(const char *dir, uint64_t group_id, const char *address,
                               uint64_t term, char *ret_text, size_t text_bytes) GFS_MUST_CHECK;

/* Why the log cannot be written for now, such as NO_SPACE; OK if it can. */
enum gfs_err raft_node_lacks(struct raft_node *node);
void raft_node_stat(const struct raft_node *node, struct raft_node_stat *ret_stat);

#endif
