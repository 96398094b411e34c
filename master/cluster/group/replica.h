/*
 * replica: the database of a master of a group, made of the entries that the group has committed.
 * Floor 6. Its work is done on a thread of its own, the others wait for nothing.
 *
 * Each list of entries is one batch, which is not synced: saved.h. EPOCH entries go to DATA/EPOCH.
 * A batch that lacks space, descriptors or memory is tried again until there are some; any other
 * failure is told once, and nothing is applied any more.
 */
#ifndef MASTER_GROUP_REPLICA_H
#define MASTER_GROUP_REPLICA_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

struct kv;
struct loop;
struct raft_node_entry;
struct replica;

struct replica_events {
    /* All on the loop given. */
    void (*on_applied)(void *arg, uint64_t index);
    void (*on_saved)(void *arg, uint64_t index); /* it has all up to there for good */
    void (*on_failed)(void *arg, enum gfs_err err, const char *words);
    void *arg;
    /* The database gets, or has, a format above the first. Called in replica_new or on the
     * replica's thread, before the write, and may block. May be NULL. */
    void (*on_format)(void *arg, uint32_t format);
};

/* data_dir: of the master; dir: of the log; save_every: entries (saved.h). CORRUPT: APPLIED is not
 * ours. */
enum gfs_err replica_new(struct kv *kv, const char *data_dir, const char *dir, uint32_t save_every,
                         struct loop *loop, const struct replica_events *events,
                         struct replica **ret_replica) GFS_MUST_CHECK;
/* Ends its threads; the list is not read any more. Events that are in the loop's mailbox still
 * come. NULL is fine for both. */
void replica_stop(struct replica *replica);
/* Notes what is applied; after the loop has ended. */
void replica_free(struct replica *replica);
/* What is known to be applied; before the first replica_apply. */
uint64_t replica_applied(const struct replica *replica);
/* The last applied entry that ends a commit. A member that started after any other entry would get
 * only the tail of a long commit. Loop's thread. */
uint64_t replica_ended(const struct replica *replica);
/* Until this index is applied the database may be inconsistent (saved.h). */
uint64_t replica_whole(const struct replica *replica);
/* The format of the database (master/fs/inodes/super.h). Any thread. */
uint32_t replica_format(const struct replica *replica);
/* The list stays valid until on_applied of its last index; one list at a time. Loop's thread. */
void replica_apply(struct replica *replica, const struct raft_node_entry *list, size_t count);
#endif
