/*
 * convert: changes how chunks are stored, between replicas and parts. Public header of the core of
 * master/chunks/coding. Layer 5, pure. docs/internals/coding.md has the design.
 *
 * A job is a state machine for one chunk. Effects come out of convert_next, and the shell brings
 * their outcomes back as events.
 *
 *   ENCODE    SETTLE (if it has replicas) -> RESERVE -> BUILD -> VERIFY -> COMMIT
 *   OVERLAY                                  RESERVE -> BUILD           -> COMMIT
 *   FILL, DECODE                                        BUILD -> ROUND  -> COMMIT
 *
 * Invariants:
 * - Nothing that a job stores counts before its COMMIT, which is one journal entry.
 * - A job commits only if the chunk is as it was when its bytes were read: see convert_is_current.
 * - The ROUND has only the servers whose BUILD succeeded. It makes all other replicas stale, and it
 *   raises the version, so a late BUILD cannot overwrite what clients write afterwards.
 * - A job ends only when none of its effects is under way.
 */
#ifndef MASTER_CONVERT_H
#define MASTER_CONVERT_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/chunks/map/chunkmap.h"

/* ---- what a chunk needs (convert_judge.c) ---- */
enum convert_kind {
    CONVERT_NOTHING,
    CONVERT_ENCODE,  /* into new parts, from whatever it has */
    CONVERT_DECODE,  /* from parts alone into replicas */
    CONVERT_OVERLAY, /* a file gets a chunk of its own above the parts */
    CONVERT_FILL,    /* more segments into the overlay; with the last one, the parts go */
};
const char *convert_kind_name(enum convert_kind kind);

/* wanted: the policy's code, or zeroed. Chunks shorter than min_bytes are not encoded. */
enum convert_kind convert_judge(const struct layout *layout, uint32_t length_bytes,
                                struct code wanted, uint32_t min_bytes);
/* How long a file must be unchanged before an overlay is folded into new parts. It doubles with
 * each time that the chunk was coded. */
uint64_t convert_quiet_ms(uint16_t codings, uint64_t max_ms);
/* The segments to fill for a write that needs these. It doubles the filled ones. */
segment_set convert_widen(const struct striping *striping, segment_set needed);

/* Why a chunk is not being converted. */
enum convert_wait {
    CONVERT_WAIT_TURN,       /* nothing but other conversions is in its way */
    CONVERT_WAIT_HOT,        /* its file changed less than code_after_s ago */
    CONVERT_WAIT_WRITTEN,    /* it has a writer, or records are being appended to its file */
    CONVERT_WAIT_SHARED,     /* not all files that share it have been seen with their policies */
    CONVERT_WAIT_REPAIR,     /* chunks that lack replicas or parts come first */
    CONVERT_WAIT_UNREADABLE, /* from here on the operator must act */
    CONVERT_WAIT_SERVERS,
    CONVERT_WAIT_SPACE,
    CONVERT_WAIT_UPGRADE,  /* a daemon is of an older release */
    CONVERT_WAIT_METADATA, /* it was restored, or may be outdated, so nothing may be deleted */
    CONVERT_WAIT_FAILING,  /* as TURN, but the last jobs have all failed */
    CONVERT_WAITS,
};
/* One word, and a sentence with the remedy. */
const char *convert_wait_name(enum convert_wait wait);
const char *convert_wait_text(enum convert_wait wait);
static inline bool convert_is_stalled(enum convert_wait wait)
{
    return wait >= CONVERT_WAIT_UNREADABLE;
}

struct convert_verdict {
    enum convert_kind kind;
    enum convert_wait wait; /* unless the kind is NOTHING */
    struct code code;       /* that the policy asks for */
    bool is_running;
    bool is_small;    /* it keeps its replicas for that reason */
    bool is_foreign;  /* it is shared, and another file's policy decides */
    bool is_too_weak; /* it is shared, and another file must survive more than the code does */
};

struct convert_status {
    /* Chunks that are not stored as their policy asks, by the last round of the worklist. */
    uint64_t left_chunks[CONVERT_WAITS], left_bytes[CONVERT_WAITS];
    uint64_t unsafe_chunks; /* likewise: complete, but less safe than their files must be */
    uint32_t running;
    /* Jobs since the master started, without those that writers asked for. */
    uint64_t done, done_bytes, failed;
    uint64_t overlays, fills; /* for writers */
    enum gfs_err last_err;    /* of the last job; not OK: conversions are failing */
};

/* ---- jobs (convert_job.c) ---- */
/* What identifies the contents of a chunk that has no lease. */
struct convert_origin {
    uint64_t handle;
    uint32_t version;
    uint16_t cuts, codings;
    struct layout layout;
};
struct convert_origin convert_origin_of(const struct chunkmap *map, const struct chunk *chunk);

struct convert_plan {
    enum convert_kind kind;
    struct convert_origin origin;
    struct code code;     /* ENCODE */
    segment_set segments; /* all others: to be written */
    uint32_t least;       /* targets that must succeed */
    uint32_t target_count;
    uint16_t targets[LAYOUT_SERVERS_MAX]; /* ENCODE: one for each part */
};

enum convert_step {
    CONVERT_SETTLE,  /* a round without a grant -> convert_settled */
    CONVERT_RESERVE, /* new handles, durably -> convert_stepped */
    CONVERT_BUILD,   /* one slice on one target -> convert_built */
    CONVERT_VERIFY,  /* likewise */
    CONVERT_ROUND,   /* with convert_members -> convert_settled */
    CONVERT_COMMIT,  /* -> convert_stepped, when it is durable */
    CONVERT_END,     /* the job's err is its result */
};

struct convert_task {
    uint32_t offset; /* of the next slice */
    bool calling, begun, done, failed;
};

struct convert_job {
    struct convert_plan plan;
    enum convert_step step;
    uint32_t length_bytes; /* to be read */
    uint32_t pending;      /* effects under way */
    enum gfs_err err;
    struct convert_task tasks[LAYOUT_SERVERS_MAX];
};

struct convert_effect {
    enum convert_step step;
    uint32_t task; /* BUILD, VERIFY: an index of plan.targets */
    uint32_t offset, length_bytes;
    bool first, last;
};

void convert_begin(struct convert_job *job, const struct convert_plan *plan);
/* False: the slice must wait; ask again later. */
typedef bool convert_admit_fn(void *arg, const struct convert_effect *slice);
/* False: there is nothing to do before an event. END is the last effect. */
bool convert_next(struct convert_job *job, convert_admit_fn *admit, void *arg,
                  struct convert_effect *ret_effect);
/* The job's own round has ended with this version, and all members have length_bytes. */
void convert_settled(struct convert_job *job, enum gfs_err err, uint32_t version,
                     uint32_t length_bytes, const struct convert_origin *now);
void convert_stepped(struct convert_job *job, enum gfs_err err);
void convert_built(struct convert_job *job, uint32_t task, enum gfs_err err);
/* Does nothing once the COMMIT has begun. */
void convert_cancel(struct convert_job *job, enum gfs_err err);
/* Whether what the job has read is still the chunk's contents. */
bool convert_is_current(const struct convert_job *job, const struct convert_origin *now);
/* The targets that have not failed. Returns how many. */
uint32_t convert_members(const struct convert_job *job, uint16_t ret_slots[LAYOUT_SERVERS_MAX]);

/* ---- chunks that keep their replicas for retries (convert_holds.c) ---- */
/* Only replicas remember which writes and appends they have applied. When the table is full, its
 * oldest hold applies to all chunks instead, so none ends early. */
#define CONVERT_HOLDS_MAX (1U << 18)

struct convert_deadlines {
    uint64_t tracked_ms; /* counts only while a session has the file open for writing */
    uint64_t untracked_ms;
};
struct convert_holds { /* zeroed at first */
    struct convert_hold *chunks;
    struct convert_deadlines others;
};
void convert_holds_release(struct convert_holds *holds);
/* It never shortens a hold. */
void convert_holds_add(struct convert_holds *holds, uint64_t handle, struct convert_deadlines until,
                       uint64_t now_ms);
void convert_holds_inherit(struct convert_holds *holds, uint64_t from, uint64_t to,
                           uint64_t now_ms);
bool convert_is_held(const struct convert_holds *holds, uint64_t handle, bool has_writers,
                     uint64_t now_ms);

#endif
