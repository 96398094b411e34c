/*
 * journal: makes changes durable, in order, off the loop. Door of master/core/journal. The
 * replicated backend is in master/cluster/group. Floor 6.
 *
 *   loop thread                         journal thread
 *   journal_append --> [ queue ] --> takes all that waits, one commit() ... durable
 *   wait->done <------ one task posted to the loop for a whole commit
 *
 * Sequence: the n-th append has sequence n. `done` is called on the loop's thread, in order of
 * appends. A commit that lacks space, descriptors or memory is tried again until there are some, or
 * the journal is freed; meanwhile journal_full is true, as it is while a commit hangs. After a
 * commit that failed otherwise the journal has failed for good: that and every later wait ends in
 * IO, and what memory holds is no longer what is durable: the master must exit. Backends plug in
 * through struct journal_backend.
 */
#ifndef MASTER_JOURNAL_H
#define MASTER_JOURNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "epoch.h"
#include "gfs_err.h"
#include "master/core/tables/tables.h"

struct journal;
struct loop;
struct kv;

/* Called on the journal's thread: makes all these durable, atomically each and in this order.
 * Called again with the same after NO_SPACE, NO_FILES, NO_MEMORY, BUSY. */
struct journal_backend {
    enum gfs_err (*commit)(void *arg, const struct changes *const *list, size_t count);
    void *arg;
};
/* A backend that writes one synced batch into a kv, which outlives the journal. */
struct journal_backend journal_backend_kv(struct kv *kv);

typedef enum gfs_err journal_load_fn(void *arg, const struct change *record);
/* Passes the stored records of one kind to `load`, in the order of their keys, until that fails. A
 * key of the wrong length is passed too, unless it may be of a later release. It blocks. */
enum gfs_err journal_load(struct kv *kv, enum record_type type, journal_load_fn *load,
                          void *arg) GFS_MUST_CHECK;

struct journal_options {       /* 0: default */
    uint32_t queue_max;        /* appended, not yet durable: 65536 */
    uint64_t queue_max_bytes;  /* 64 MiB */
    uint64_t commit_max_bytes; /* changes in one commit: 4 MiB, but always one append at least */
};

/* Intrusive; embedded in the request that waits. Untouched by the caller until done is called. */
struct journal_wait {
    void (*done)(struct journal_wait *wait, enum gfs_err err); /* loop thread */
    uint64_t sequence;
    struct journal_wait *next; /* the journal's */
};

/* on_failed (may be NULL) is called once, in a turn of the loop of its own, when the journal fails.
 */
enum gfs_err journal_new(struct loop *loop, const struct journal_backend *backend,
                         const struct journal_options *options, void (*on_failed)(void *arg),
                         void *arg, struct journal **ret_journal) GFS_MUST_CHECK;
/* Commits what is queued, then stops the thread. Waits still pending end with CANCELLED when they
 * cannot be known durable. The journal may still be called: nothing more becomes durable, and a new
 * wait gets CANCELLED at once. Call on the loop's thread or after the loop has ended. NULL is
 * fine. */
void journal_stop(struct journal *journal);
/* Stops it, unless that was done. */
void journal_free(struct journal *journal);

/* All below: the loop's thread. */
/* Ask before changing memory: true means answer BUSY. */
bool journal_full(struct journal *journal);
/* Bytes appended and not yet durable. Background work should keep this small: requests queue behind
 * it. */
uint64_t journal_backlog_bytes(struct journal *journal);
/* Takes the changes' memory and leaves `changes` empty. wait may be NULL. Never refuses: memory
 * has changed already. NO_MEMORY fails the journal. Empty changes: as journal_barrier. */
void journal_append(struct journal *journal, struct changes *changes, struct journal_wait *wait);
/* Like journal_append, for changes that only replies to reads reveal, so other replies need not
 * wait for them. */
void journal_append_aside(struct journal *journal, struct changes *changes,
                          struct journal_wait *wait);
/* Like journal_append_aside, but begins no commit: the changes go with the next entry that does, or
 * with the next journal_barrier or journal_hurry. */
void journal_append_lazily(struct journal *journal, struct changes *changes,
                           struct journal_wait *wait);
void journal_hurry(struct journal *journal);
/* Done when everything appended before is durable; at once, before it returns, if it is so now. */
void journal_barrier(struct journal *journal, struct journal_wait *wait);
uint64_t journal_appended(const struct journal *journal); /* last sequence given out */
uint64_t journal_told(const struct journal *journal);     /* last one that answers wait for */
uint64_t journal_durable(const struct journal *journal);  /* last one durable */
bool journal_failed(const struct journal *journal);

/* Called on the loop's thread. */
struct journal_observer {
    /* For every entry, before journal_append returns and before any wait for it ends. */
    void (*appended)(void *arg, const struct changes *changes, uint64_t sequence);
    /* journal_durable has advanced; called before the waits that this ends. */
    void (*durable)(void *arg, uint64_t sequence);
    void *arg;
};
/* There is one observer at most. NULL: none any more. */
void journal_observe(struct journal *journal, const struct journal_observer *observer);

/* True if a write that failed so only lacked a resource. */
bool journal_may_try_again(enum gfs_err err);

/* The journal is stalled while a commit lacks a resource, or has taken longer than this. */
#define JOURNAL_STALL_MS 1000u
struct journal_stall {
    enum gfs_err cause; /* NO_SPACE, NO_FILES, NO_MEMORY, BUSY; TIMEOUT: the backend is silent */
    uint64_t for_ms;
    uint64_t entries; /* that are not durable */
};
/* False: it is not stalled. */
bool journal_stalled(struct journal *journal, struct journal_stall *ret_stall);

struct journal_stat {
    uint64_t commits;
    uint64_t appends;
    uint64_t bytes;
    uint64_t queue; /* appended, not yet durable */
};
/* Durations of synced commits. */
struct metrics_times;
const struct metrics_times *journal_commit_times(const struct journal *journal);
void journal_stat(struct journal *journal, struct journal_stat *ret_stat);

#endif
