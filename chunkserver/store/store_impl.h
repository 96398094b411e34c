/*
 * store_impl: what the parts of the store share. Not for users of the store. Floor 6.
 *
 * Locks, in the order in which they are taken:
 *   publish  read-write: the index, the table and the set of databases change together under it; a
 *            reader holds it just long enough to take a chunk's state, an index iterator and the
 *            set
 *   table    for look-ups that must never wait for the disk; only the committer writes the table
 *   queue    the commit queue and what wakes the threads; innermost, nothing is taken under it
 */
#ifndef CHUNKSERVER_STORE_IMPL_H
#define CHUNKSERVER_STORE_IMPL_H

#include <pthread.h>
#include <stdatomic.h>

#include "chunkserver/store/index/index.h"
#include "chunkserver/store/log/store_log.h"
#include "common/metrics/metrics.h"
#include "store.h"
#include "store_backlog.h"
#include "store_choice.h"
#include "store_plan.h"
#include "store_reserve.h"

#define STORE_INDEX_NAME "index"
/* If this file exists, the next open rebuilds the index. */
#define STORE_REBUILD_NAME "rebuild"

/* Maximum records of one mutation: 16 MiB, unaligned, pushed in block-sized parts. */
#define STORE_PIECES_MAX        514u
#define STORE_BATCH_RECORDS_MAX 1536u /* of one commit */
#define STORE_BATCH_ITEMS_MAX   1024u /* mutations and tasks of one commit */
#define STORE_CROWDED_MAX       64u   /* blocks waiting to be merged */

enum store_task_kind {
    STORE_TASK_REWRITE, /* a block's bytes again, as one record, unless the block has changed */
    STORE_TASK_SHARE,   /* rewrites shared bytes once, and points each holder at them */
    STORE_TASK_CARRY,   /* a record that must outlive its database */
    STORE_TASK_STATE,   /* a chunk's state again; with `corrupt` it is marked */
    STORE_TASK_NOTHING, /* only makes the committer run a batch */
};

/* A chunk whose block refers to the bytes of a SHARE. In `after` seq 0 is the record to be written.
 */
struct store_holder {
    uint64_t handle;
    struct store_extent *before; /* as they were read; after lies behind it */
    size_t before_count;
    struct store_extent *after;
    size_t after_count;
    uint8_t *map_bytes; /* while its record is in a batch */
};

/* Per SHARE: one record each, plus the data record, must fit into a batch that has room. */
#define STORE_HOLDERS_MAX 256u

/* An internal mutation. It belongs to its submitter until `done` is called on the committer. */
struct store_task {
    enum store_task_kind kind;
    uint64_t handle;
    /* REWRITE */
    struct store_extent *extents; /* as they were read */
    size_t extent_count;
    /* Not 0: only the extents of these records are written, not the whole block. */
    uint64_t only_from_seq;
    uint64_t only_upto_seq;
    /* SHARE */
    struct store_holder *holders;
    size_t holder_count;
    /* REWRITE, SHARE */
    uint32_t block;
    uint8_t *data;
    uint32_t start_bytes;
    uint32_t length_bytes;
    uint32_t crc;
    /* CARRY */
    struct store_record record;
    /* STATE */
    bool corrupt;

    void (*done)(struct store_task *task, enum gfs_err err);
    void *arg;
    struct store_task *next;
};

struct store_item {
    struct store_mutation *mutation; /* or */
    struct store_task *task;
    enum gfs_err err;
};

struct store_crowd {
    uint64_t handle;
    uint32_t block;
};

struct store_doubt {
    uint64_t handle;
    uint32_t version;
};

/* What compaction has emptied. The committer takes it out of the set and the counters. */
struct store_drop {
    struct store_db *db; /* NULL: nothing waits */
    bool whole;          /* else its tail, which had these bytes: */
    uint64_t total_bytes;
    uint64_t live_bytes; /* of corrupt chunks, which are not moved */
};

/* What the committer remembers of its queue (store_queue.c). */
struct store_intake {
    uint64_t bulk_bytes;  /* store_bulk_bytes when the last plan was made */
    uint64_t large_bytes; /* that were queued then */
    uint64_t large_us;    /* when that last changed */
    uint64_t contended_until_us;
    uint64_t cached_bytes, uncached_bytes; /* of the batch at hand */
    bool is_contended;
    bool was_overtaken;
};

/* While two bulk commits are in progress: the one that is not at hand. */
struct store_other_batch {
    struct store_item *items;
    size_t item_count;
    struct store_record *records;
    size_t record_count;
    uint64_t batch_us;
};

struct store_flusher {
    pthread_t thread;
    bool is_started;
    /* under queue_lock */
    pthread_cond_t wake;
    bool stopping;
    bool is_busy;
    enum gfs_err err; /* of the last flush */
    uint64_t took_us;
};

#define STORE_SETTLE_SLOTS 16u

struct store {
    char path[STORE_PATH_MAX];
    struct store_options opts;
    struct store_index *index;
    struct store_reserve reserve;
    /* handles, found by recovery to have lost something; until the threads start */
    uint64_t *recovered;
    size_t recovered_count;
    struct store_damage damage; /* fixed after open */
    /* chunks whose last mutations may not be on every replica, ordered by handle; fixed after open
     */
    struct store_doubt *doubts;
    size_t doubt_count;

    pthread_rwlock_t publish;
    struct store_log log; /* ->set under publish; the rest is the committer's */

    pthread_mutex_t table_lock;
    struct store_table table;

    /* under queue_lock */
    pthread_mutex_t queue_lock;
    pthread_cond_t queue_wake;  /* the committer */
    pthread_cond_t keeper_wake; /* the keeper */
    pthread_cond_t synced;      /* completed_count moved */
    struct store_mutation *queue_first;
    struct store_mutation **queue_tail;
    struct store_task *task_first;
    struct store_task **task_tail;
    uint64_t queue_bytes;
    uint64_t submitted_count;
    uint64_t completed_count;
    unsigned sync_waiters; /* in store_sync */
    bool stopping;
    bool keeper_stopping;
    struct store_drop drop;
    enum gfs_err drop_err;
    bool roll; /* the active database is to be closed */
    enum gfs_err roll_err;
    struct store_conversion conversion;
    struct store_db *sealed_db; /* with a reference: its buffer is to be written out */

    /* the committer's */
    pthread_t committer;
    struct store_delta delta;
    struct store_flusher flusher;
    struct store_intake intake;
    struct store_item *items; /* of the batch at hand */
    size_t item_count;
    struct store_record *records;
    size_t record_count;
    struct store_other_batch other;
    size_t flush_fragments; /* writes to part of a block in the commit that is being flushed */
    struct store_item item_space[2][STORE_BATCH_ITEMS_MAX];
    struct store_record record_space[2][STORE_BATCH_RECORDS_MAX];
    struct store_crowd crowded[STORE_CROWDED_MAX];
    size_t crowded_count;
    bool behind;  /* the last batch is durable and in the delta, and not in the index yet */
    bool gathers; /* the last batch was small and shared */
    bool copied;  /* a copy is in this batch */

    /* the keeper's: free space, watermark, compaction */
    pthread_t keeper;
    uint64_t watermark_seq;
    struct store_db *doomed_db; /* out of the set, to be removed when no reader holds it */
    uint64_t watermark_bytes;   /* bytes_logged when it last moved */
    uint64_t settle_ms[STORE_SETTLE_SLOTS]; /* when the log had reached ... */
    uint64_t settle_seq[STORE_SETTLE_SLOTS];
    size_t settle_next;
    _Atomic uint64_t settled_seq; /* as it is in the index */
    uint64_t lost_pages;          /* of the process, as far as they were looked at */
    uint64_t kept_ms;             /* when all this was looked after last */
    /* Long keeper tasks call this at each step, so that free space, the watermark and the settled
     * mark are still updated every second. */
    void (*glance)(struct store *store);
    uint64_t looked_ms; /* the keeper's last look at how much is written ... */
    uint64_t looked_bytes;
    uint64_t busy_ms;        /* ... and when writes were last heavy */
    uint64_t shared_seq;     /* applied_seq when shared bytes were last counted */
    size_t shared_copies;    /* number of copies at that time */
    uint64_t shared_next_ms; /* earliest time for the next count */
    uint64_t paced_ops;      /* seen by the last rewrite */

    /* any thread */
    struct store_merger *merger;
    struct store_backlog *backlog; /* NULL: merging is off */
    _Atomic uint64_t merged_bytes;
    /* A deletion, or a build below free_min_bytes, was submitted since the last batch began. */
    _Atomic bool needs_reserve;
    _Atomic bool settled_held;
    _Atomic bool failed;
    _Atomic enum gfs_err failure; /* what made it fail */
    _Atomic bool full; /* below the watermark of free space, or a commit met the end of it */
    _Atomic uint64_t applied_seq;
    _Atomic uint64_t copies; /* made so far; changes when they can be seen, under publish */
    uint64_t batch_us;       /* committer: when the batch at hand began */
    uint64_t sync_us;        /* committer: what its sync took */
    struct metrics_times commit_times;
    _Atomic uint64_t bulk_commits;
    _Atomic uint64_t bytes_user;
    _Atomic uint64_t reads;
    _Atomic uint64_t bytes_logged;
    _Atomic uint64_t moved_bytes;    /* by compaction */
    _Atomic uint64_t late_databases; /* see store_stat */
    _Atomic uint64_t late_chunks;
    _Atomic uint64_t used_bytes;
    _Atomic uint64_t chunk_count;
    _Atomic uint64_t capacity_bytes;
    _Atomic uint64_t free_bytes;      /* with what the reserve holds */
    _Atomic uint64_t available_bytes; /* without */
    _Atomic uint64_t looked_logged;   /* bytes_logged when free_bytes was looked at */
};

/* store_state.c */
void store_chunk_from_entry(const struct store_entry *entry, struct store_chunk *ret_chunk);
/* True for transient errors: out of space, descriptors or memory. */
bool store_err_passes(enum gfs_err err);
/* Handles a failed log write: returns a transient error as is; else fails the store, with IO. */
enum gfs_err store_lack(struct store *store, enum gfs_err err) GFS_MUST_CHECK;
/* The store serves no more. With the index at fault it is rebuilt at the next open. */
void store_fail(struct store *store, enum gfs_err err);
void store_fail_index(struct store *store, enum gfs_err err);
void store_rebuild_mark(const struct store *store);
/* Handles a failed index read: returns a transient error as is; else fails the store, with IO. */
enum gfs_err store_index_unread(struct store *store, enum gfs_err err) GFS_MUST_CHECK;
void store_task_submit(struct store *store, struct store_task *task);
/* The same for a list of tasks, which then share commits. */
void store_tasks_submit(struct store *store, struct store_task *first);
/* Blocks until the committer has stored the mark, or failed to. A caller that gets CORRUPT may
 * start a repair at once, and a repair reads all blocks only if the chunk is marked. */
void store_mark_corrupt(struct store *store, uint64_t handle);
/* The same for many chunks, in shared commits. Skips some if memory is out. */
void store_mark_all_corrupt(struct store *store, const uint64_t *handles, size_t count);
/* Chunks that recovery found to have lost something are marked in the log too. */
void store_marks_write_down(struct store *store);
/* If a write to the index has failed, has the committer reopen it. Blocks. */
enum gfs_err store_index_mend_wait(struct store *store) GFS_MUST_CHECK;
/* Queues a block to be merged before the next batch. arg is the store. On the committer. */
void store_crowd_add(void *arg, uint64_t handle, uint32_t block);
/* What the database's counters say just now. */
void store_db_count(struct store_db *db, struct store_choice_db *ret_count);
/* Refreshes the counters for store_stat. There may be thousands of databases, so it visits only
 * those that begin at from_seq or later. Under publish, or before the threads start. */
void store_counters_refresh(struct store *store, uint64_t from_seq);
/* Moves the watermark, so that replay starts after the last applied record. */
enum gfs_err store_watermark_advance(struct store *store) GFS_MUST_CHECK;
enum gfs_err store_space_refresh(struct store *store) GFS_MUST_CHECK;
/* The store will soon be read-only, or is. */
bool store_is_low(const struct store *store);
/* A reference to the current databases. Takes the publish lock. */
struct store_set *store_set_pin(struct store *store);
/* Records that all writes up to upto_seq are on every replica, or were in doubt at the open. Keeper
 * only. */
enum gfs_err store_settled_put(struct store *store, uint64_t upto_seq) GFS_MUST_CHECK;
/* The keeper is to end, or can do nothing more. */
bool store_is_stopping(struct store *store);

/* store_stage.c: validates a mutation or task and stages its records. A returned error fails the
 * whole batch; the item's own error is in item->err. */
enum gfs_err store_stage_item(struct store *store, struct store_item *item) GFS_MUST_CHECK;
/* store_stage_build.c: the same for a mutation with `build`. */
enum gfs_err store_stage_build(struct store *store, struct store_item *item) GFS_MUST_CHECK;

/* store_queue.c, on the committer: waits for work. STORE_PLAN_WAIT: the thread is to end. */
enum store_plan store_queue_wait(struct store *store);
/* Waits until the flusher is done or, true, the next bulk commit is to be staged. */
bool store_queue_wait_ahead(struct store *store);
/* The next item of the batch at hand; adds its weight to *bytes. False when nothing waits. */
bool store_queue_take(struct store *store, enum store_plan plan, struct store_item *ret_item,
                      uint64_t *bytes);
/* Whether most of the batch at hand should go through the page cache. */
bool store_queue_took_cached(const struct store *store);

/* store_flusher.c. Stopping one that was not started is fine. */
enum gfs_err store_flusher_start(struct store *store) GFS_MUST_CHECK;
void store_flusher_stop(struct store *store);
/* On the committer: hands over the staged bulk commit, and waits until it is durable. */
void store_flusher_begin(struct store *store);
enum gfs_err store_flusher_wait(struct store *store) GFS_MUST_CHECK;

/* store_commit.c */
void *store_committer_main(void *arg);

/* store_read.c: the bytes of a block from its first extent to its last one, holes as zeros.
 * CORRUPT. ret_data is malloced. */
enum gfs_err store_block_assemble(const struct store_set *set, uint64_t family, uint32_t block,
                                  const struct store_extent *extents, size_t count,
                                  uint8_t **ret_data, uint32_t *ret_start, uint32_t *ret_length,
                                  uint32_t *ret_crc) GFS_MUST_CHECK;
/* Seeks to one block and reads its extents; none is a count of 0. */
enum gfs_err store_block_iter_find(struct store_block_iter *iter, uint64_t handle, uint32_t block,
                                   struct store_extent *ret_extents,
                                   size_t *ret_count) GFS_MUST_CHECK;

/* store_read.c: reads a snapshot of a chunk, block by block. any: even if it is corrupt or
 * incoming, and always from the log. CORRUPT does not mark the chunk. */
enum gfs_err store_read_any(struct store *store, uint64_t handle, uint32_t min_version, bool any,
                            uint32_t offset_bytes, uint32_t length_bytes,
                            struct store_read **ret_read) GFS_MUST_CHECK;

/* The header of the record with a block's first length_bytes; no data is read. NOT_FOUND:
 * no record holds exactly these bytes, or it cannot be read. */
enum gfs_err store_block_record(struct store *store, uint64_t handle, uint32_t block,
                                uint32_t length_bytes,
                                struct store_record *ret_record) GFS_MUST_CHECK;

/* True if piece i of the read is a hole: its range was never written. */
bool store_read_is_hole(const struct store_read *read, size_t i);

/* A chunk that is a copy. */
struct store_member {
    uint64_t family;
    uint64_t handle;
};
/* store_share.c: all of them, by family; malloced. */
enum gfs_err store_members_collect(struct store *store, struct store_member **ret_members,
                                   size_t *ret_count) GFS_MUST_CHECK;

/* store_shared.c: counts, per database, the live bytes counted more than once. Slow. */
enum gfs_err store_shared_count(struct store *store) GFS_MUST_CHECK;

/* store_share.c: makes a task that moves a record once for all given chunks that refer to it; NULL
 * if none does. alike: their blocks are identical, so the whole block moves; else each keeps its
 * other extents as they were read. merge_from_seq: not 0 if space is short; a block then moves
 * whole only if most of it is in the records from there to merge_upto_seq. CORRUPT: unreadable; the
 * chunks are marked. */
enum gfs_err store_share_make(struct store *store, const struct store_record *record,
                              const uint64_t *handles, size_t count, uint64_t merge_from_seq,
                              uint64_t merge_upto_seq, bool *ret_alike,
                              struct store_task **ret_task) GFS_MUST_CHECK;
/* Of the bytes that a staged SHARE wrote, at most so many are live in no chunk. */
uint64_t store_share_overhead(const struct store_task *task);
/* Reads a block into a REWRITE task. Errors as for store_block_assemble. */
enum gfs_err store_rewrite_make(const struct store_set *set, const struct store_entry *entry,
                                uint32_t block, const struct store_extent *extents, size_t count,
                                struct store_task **ret_task) GFS_MUST_CHECK;
void store_task_free(struct store_task *task);

/* store_merge.c: with opts.merge_extents, makes store->backlog and starts the merger. */
enum gfs_err store_merger_start(struct store *store) GFS_MUST_CHECK;
/* REQUIRES: the committer runs, or nothing was ever read or written. */
void store_merger_stop(struct store *store);

/* store_recover.c: opens index and log and brings the index up to the log's end. */
enum gfs_err store_recover(struct store *store) GFS_MUST_CHECK;

/* store_aside.c: the keeper looks after databases that are not open. Long where one is damaged. */
void store_aside_watch(struct store *store);

/* store_keeper.c */
void *store_keeper_main(void *arg);

/* store_reclaim.c: one step of compaction, if needed. True: something was done. quiet: nobody
 * writes. */
bool store_reclaim_step(struct store *store, bool quiet);

struct store_compact_plan {
    uint64_t from_seq;    /* the records from here on; the database's first: all of it */
    uint64_t tail_bytes;  /* their data, if they are not all */
    uint64_t merge_bytes; /* until so much was written, blocks move whole, fragments merged */
    uint64_t floor_bytes; /* with less space available it gives up */
};
/* store_compact.c: has the committer close the database that it appends to, and make another. */
enum gfs_err store_compact_roll(struct store *store) GFS_MUST_CHECK;
/* Empties a database of the set that is not appended to, and takes it out of the store's set; or
 * its tail, which store_db_truncate then frees. */
enum gfs_err store_compact_db(struct store *store, struct store_set *set, struct store_db *db,
                              const struct store_compact_plan *plan) GFS_MUST_CHECK;
/* Removes the database that was taken out last, if any. BUSY: a reader holds it. */
enum gfs_err store_compact_destroy(struct store *store) GFS_MUST_CHECK;

/* store_convert.c: with `convert` the keeper does this first. */
void store_convert_run(struct store *store);

#endif
