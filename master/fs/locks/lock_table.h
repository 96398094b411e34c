/*
 * lock_table: the locks of all sessions, and the requests that wait for them. Public header of the
 * core of master/fs/locks. Floor 5, pure. include/proto/lock.proto describes the protocol, and
 * docs/reference/locks.md the semantics.
 *
 *   acquire --conflict--> queued --range is free--> reserved --acquire--> held
 *                                                      '--LOCK_RESERVE_MS--> dropped
 *
 * Invariants:
 * - No two held or reserved ranges of a file conflict.
 * - Every queued request conflicts with a held or reserved range.
 */
#ifndef MASTER_LOCK_TABLE_H
#define MASTER_LOCK_TABLE_H

#include "common/locks/lock_set.h"

#define LOCK_TABLE_MAX           1000000U /* ranges */
#define LOCK_SESSION_MAX         65536U
#define LOCK_WAITERS_MAX         65536U
#define LOCK_SESSION_WAITERS_MAX 4096U
#define LOCK_FILE_WAITERS_MAX    1024U
#define LOCK_RESERVE_MS          3000U

struct lock_table;

/* Hands back a watcher of lock_table_watch. It must not call into the table. */
typedef void lock_wake_fn(void *watcher);

struct lock_request {
    uint64_t inode;
    struct lock_range range;
    uint64_t sequence;
    uint64_t ticket; /* 0: do not queue */
    bool in_grace;   /* other sessions may have locks that they have not reclaimed yet */
    bool is_blocked; /* WOULD_BLOCK even without a conflict. REQUIRES: no ticket */
};

/* NULL: out of memory. */
struct lock_table *lock_table_new(lock_wake_fn *wake);
/* REQUIRES: it has no watchers. */
void lock_table_free(struct lock_table *table);

/*
 * The numbered requests. A repetition returns the first result, and an overtaken request INVAL.
 * NO_LOCKS: a limit is reached, or memory is out.
 */
/* Also WOULD_BLOCK, DEADLOCK, or STARTING in the grace period. Sets *ret_conflict with WOULD_BLOCK,
 * except for a repetition or with is_blocked. */
enum gfs_err lock_table_acquire(struct lock_table *table, const struct lock_request *request,
                                uint64_t now_ms, struct lock_range *ret_conflict) GFS_MUST_CHECK;
enum gfs_err lock_table_release(struct lock_table *table, const struct lock_request *request,
                                uint64_t now_ms) GFS_MUST_CHECK;
enum gfs_err lock_table_cancel(struct lock_table *table, const struct lock_request *request,
                               uint64_t now_ms) GFS_MUST_CHECK;

/* GFS_OK, WOULD_BLOCK or STARTING, as lock_table_acquire would return. */
enum gfs_err lock_table_test(const struct lock_table *table, const struct lock_request *request,
                             struct lock_range *ret_conflict) GFS_MUST_CHECK;
/* Enters a lock from an earlier leader. May be repeated. WOULD_BLOCK, NO_LOCKS. */
enum gfs_err lock_table_reclaim(struct lock_table *table, uint64_t inode,
                                const struct lock_range *range) GFS_MUST_CHECK;
/* Drops all that the session has on the file. */
void lock_table_close(struct lock_table *table, uint64_t session, uint64_t inode, uint64_t now_ms);
/* Drops the reservations that were not used in time. */
void lock_table_tick(struct lock_table *table, uint64_t now_ms);

/* Wakes `watcher` when the ticket stops being queued, and its previous watcher now. `watcher` may
 * be NULL. False: the ticket is not queued. */
bool lock_table_watch(struct lock_table *table, uint64_t session, uint64_t ticket, void *watcher);

uint32_t lock_table_count(const struct lock_table *table, uint64_t session);
/* Of all sessions. */
uint32_t lock_table_total(const struct lock_table *table);

/* Zeroed, it is the start. Files that stay locked are listed once, whatever happens to others. */
struct lock_position {
    uint64_t file;
    uint32_t index;
};
struct lock_entry {
    uint64_t inode;
    struct lock_range range;
    bool waiting;
};
/* Lists each file's locks, then its waiters in order of arrival. False: there are no more. */
bool lock_table_next(const struct lock_table *table, struct lock_position *inout_position,
                     struct lock_entry *ret_entry);
/* Lists the files that have a close lock, or had one and are still locked otherwise. 0 begins and
 * ends the list, which must not change meanwhile. */
uint64_t lock_table_next_closing(const struct lock_table *table, uint64_t inode);

#endif
