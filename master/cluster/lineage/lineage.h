/*
 * lineage: which runs of the master made this metadata, and how far each of them got. Floor 6.
 * Decision 53.
 *
 * A run begins at each start or election, and has a random id. Its position counts the commits that
 * changed files or chunks; each such commit also writes the run's record. Chunkservers store the
 * latest durable position that they were sent, a "mark". A mark that is not in the lineage proves
 * that the metadata is an old copy, or that the history has forked:
 *
 *     run A ----5----9  run B ----3      the chunkservers' mark is (B, 3)
 *               \
 *                copy, started as run C  knows (A, 5): neither (A, 9) nor B
 *
 * Invariants:
 * - A position is durable before it is in a mark.
 * - Epochs rise from run to run, so (epoch, position) orders the marks of one history.
 * - Each run takes its handles from a range that begins at a random distance above the last one and
 *   above the time of day. The handles in between are never issued.
 * - Each run but a cluster's first takes its inode numbers from the time of day on.
 *
 * Only the commit function of lineage_backend runs on the journal's thread; all else on the loop's.
 */
#ifndef MASTER_LINEAGE_H
#define MASTER_LINEAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "control.pb-c.h"
#include "master/core/journal/journal.h"
#include "master/fs/tree/tree.h"

#define LINEAGE_RUNS_MAX   1024U /* older runs are forgotten */
#define LINEAGE_POINTS_MAX 8U    /* runs in a mark */

struct kv;
struct lineage;

struct lineage_run {
    uint64_t id;
    uint32_t epoch; /* at its beginning */
    uint64_t position;
    int64_t changed_ms;      /* wall time of the last commit, for messages */
    uint64_t skipped_handle; /* no run issued a handle in [skipped_handle, first_handle) */
    uint64_t first_handle;
    uint64_t next_handle; /* above all that it has issued durably */
    bool accepted;        /* it began with the acceptance of a rollback */
    bool forked;          /* ... and both histories had changes of their own */
};

/* Reads the runs from the database. The namespace must outlive the lineage. CORRUPT. */
enum gfs_err lineage_load(struct kv *kv, struct namespace *ns,
                          struct lineage **ret_lineage) GFS_MUST_CHECK;
void lineage_free(struct lineage *lineage);
/* A backend that adds the current run's record to the commits of `inner`. */
struct journal_backend lineage_backend(struct lineage *lineage,
                                       const struct journal_backend *inner);

struct lineage_start {
    uint64_t id;     /* random */
    uint64_t random; /* independent of the id */
    int64_t now_ms;
    uint32_t epoch;        /* above lineage_last_epoch */
    uint64_t above_handle; /* a handle that another history has issued; 0: none known */
    bool announced;        /* chunkservers get marks even before anything has changed */
    bool accepted, forked;
};
/* Begins a run and moves the namespace to its ranges of ids. REQUIRES: the changes are committed
 * through lineage_backend before a handle is issued or a mark is made. TOO_LARGE: no handles left.
 */
enum gfs_err lineage_begin(struct lineage *lineage, const struct lineage_start *start,
                           struct changes *changes) GFS_MUST_CHECK;
/* For a handle that chunkservers will use before its chunk has a record. Once the changes are
 * durable, the handle counts as issued. */
enum gfs_err lineage_reserve_handle(uint64_t handle, struct changes *changes) GFS_MUST_CHECK;

/* 0: there was no run. */
uint32_t lineage_last_epoch(const struct lineage *lineage);
/* When an earlier run last changed the metadata; 0: not known. */
int64_t lineage_as_of_ms(const struct lineage *lineage);
/* The first run after the last restore, rebuild or accepted rollback; NULL: there was none. */
const struct lineage_run *lineage_origin_run(const struct lineage *lineage);
/* True if that is the current run. */
bool lineage_is_first_run(const struct lineage *lineage);
/* True if the handle lies between the ranges of two runs. */
bool lineage_skipped(const struct lineage *lineage, uint64_t handle);

struct lineage_mark {
    Gfs__HistoryMark msg;
    Gfs__HistoryPoint points[LINEAGE_POINTS_MAX];
    Gfs__HistoryPoint *list[LINEAGE_POINTS_MAX];
};
/* The mark of the last durable commit; it points into *ret_mark. */
Gfs__HistoryMark *lineage_mark(struct lineage *lineage, struct lineage_mark *ret_mark);

enum lineage_verdict {
    LINEAGE_KNOWN,     /* an empty mark too */
    LINEAGE_ABANDONED, /* of a history that a restore, a rebuild or the operator has given up */
    LINEAGE_BEHIND,    /* the metadata lacks changes */
    LINEAGE_FORKED,    /* ... and may have changes that the other history lacks */
};
bool lineage_has_point(struct lineage *lineage, uint64_t run_id, uint64_t position);
enum lineage_verdict lineage_judge(struct lineage *lineage, const Gfs__HistoryMark *mark);

#endif
