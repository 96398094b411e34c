/*
 * service_convert: the shell around master/chunks/coding. Layer 6. Private to the service_convert
 * files.
 *
 *   walk   finds the chunks that are not stored as their policy asks, and drives the jobs
 *   target decides which layout a chunk should have
 *   plan   decides what a chunk needs, whether it must wait, and which servers take part
 *   run    carries out a job's effects
 *   commit changes the metadata at its end
 *   jobs   the list of running jobs, and the writers that wait for them
 *
 * Outcomes are only recorded where they arrive. Jobs advance and end in one timer, so none is freed
 * under its own callback.
 */
#ifndef MASTER_SERVICE_CONVERT_H
#define MASTER_SERVICE_CONVERT_H

#include "convert.h"
#include "master/chunks/repair/repair_module.h"
#include "master/core/service/core.h"

struct service_job;
struct job_task {
    struct service_job *job;
};

struct service_job {
    struct op round; /* no request: waits for a round */
    struct service *service;
    struct convert_job core;
    uint64_t inode; /* the file that gets the overlay, or whose policies asked for the job */
    uint32_t index;
    uint64_t label;
    uint64_t made; /* the first of its new handles; 0: it has none */
    uint64_t attempt;
    uint64_t data_bytes; /* ENCODE: that the data parts store */
    bool is_for_writer;
    bool uses_reserve; /* as in BuildRequest */
    bool is_committed; /* in memory */
    struct job_task tasks[LAYOUT_SERVERS_MAX];
    struct journal_wait wait;
    struct op *ops; /* writers that wait for it */
    uint32_t op_count;
    struct service_job *prev, *next;
};

struct service_converts {
    struct service *service;
    struct loop_timer timer;
    uint64_t due_ms; /* of the timer */
    struct service_job *jobs;
    uint32_t job_count;
    struct convert_status status;
    uint32_t failures;      /* in a row */
    uint64_t hold_until_ms; /* after a failure */
    /* Of each pass over the worklist of inodes. WAITING begins jobs, and stands still while there
     * are enough. */
    struct ns_check places[WORKLIST_PASSES];
    struct ns_marked marked;
    uint64_t census_due_ms, round_due_ms;
    bool has_new_work; /* that no round has counted yet */
    uint64_t counted_chunks[CONVERT_WAITS], counted_bytes[CONVERT_WAITS];
    uint64_t progress_ms; /* when a job last succeeded */
    bool is_stalled;
    struct convert_holds holds;
    uint64_t first_handle; /* lower ones are from earlier leaders */
    uint64_t counted_unsafe;
    /* So far, when this census began, and when the last complete one did. */
    uint64_t policy_changes, counting_policy_changes, counted_policy_changes;
};

/* ---- service_convert_jobs.c ---- */
/* Makes the timer fire then at the latest. */
void converts_wake(struct service_converts *converts, uint64_t at_ms);
/* The job that may still change this chunk; NULL: none. */
struct service_job *converts_find(const struct service_converts *converts, uint64_t handle);
/* Copies the draft. NULL: there are too many jobs. */
struct service_job *converts_add(struct service_converts *converts, const struct service_job *draft,
                                 const struct convert_plan *plan);
void converts_remove(struct service_converts *converts, struct service_job *take_job);
/* A client of an earlier leader may still retry on this chunk. */
bool converts_had_unknown_writers(const struct service *service, uint64_t handle);
/* A client may still retry a write or an append, so the chunk must keep its replicas. */
bool converts_may_be_retried(const struct service *service, const struct inode *file,
                             const struct chunk *chunk);
uint32_t job_handle_count(const struct service_job *job);
void job_answer(struct service_job *job, enum gfs_err err);

/* ---- service_convert_plan.c ---- */
struct target {
    struct code code; /* zeroed: replicas */
    struct safety safety;
    uint32_t copies;
    bool stays;                   /* the chunk is not to be converted for this file */
    bool is_foreign, is_too_weak; /* as in struct convert_verdict */
    bool is_tentative;            /* another file may turn out to need more */
};

/* Remembers answers for one slice of a walk. */
struct planner {
    struct service *service;
    struct repair_view view;
    enum convert_wait hold; /* what stops all conversions; TURN: nothing */
    bool may_encode;
    struct {
        const struct inode *inode;
        struct safety_policy policy;
        struct safety_plan plan;
        uint64_t unchanged_ms;
        uint32_t chunk_count;
        bool is_in_trash, is_hot;
    } file;
    enum worklist_pass pass;
    struct target target; /* of the last verdict */
    uint32_t marked;      /* chunks and parts that target_require_encryption has changed */
    struct safety_cache plans, other_plans;
    struct {
        bool is_known;
        struct placement_want want;
        enum convert_wait wait;
    } placed;
};
void planner_init(struct planner *ret_planner, struct service *service);
struct convert_verdict planner_judge(struct planner *planner, const struct inode *file,
                                     const struct chunk *chunk);
/* REQUIRES: the last verdict was for this chunk, and is TURN or FAILING. False: not now. */
bool planner_begin(struct planner *planner, uint32_t index, const struct chunk *chunk,
                   enum convert_kind kind);
/* Whether the result of a background job is still safe enough. Policies may have changed. */
bool planner_allows(const struct service_job *job, const struct inode *file,
                    const struct chunk *chunk);

/* ---- service_convert_target.c ---- */
/* Sets the policy, the plan and is_in_trash of planner->file. */
void target_read_file(struct planner *planner, const struct inode *file);
struct target target_of(struct planner *planner, const struct chunk *chunk);
/* Whether the chunk is shared, and another file than the planner's is its owner. */
bool target_is_foreign(const struct planner *planner, const struct chunk *chunk);
/* Gives the chunk the goal of planner->target, if the metadata may change now. False: it had it. */
bool target_set_goal(const struct planner *planner, const struct chunk *chunk);
/* Marks the chunk as `encrypted` if it would not follow the planner's file to encrypting servers
 * otherwise, and if the metadata may change now. False: it needed no mark. REQUIRES: the file has
 * LABEL_ENCRYPTED. */
bool target_require_encryption(struct planner *planner, const struct chunk *chunk);

/* ---- service_convert_run.c ---- */
/* Carries out the effects that are due. It may end the job. The caller runs the lease effects. */
void job_run(struct service_job *job);

/* ---- service_convert_commit.c ---- */
/* Leaves the changes in service_changes; on an error there are none. */
enum gfs_err job_commit(struct service_job *job, struct chunk *chunk) GFS_MUST_CHECK;

#endif
