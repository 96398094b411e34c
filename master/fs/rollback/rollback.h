/*
 * rollback: returns a directory to the state that a read-only snapshot shows. Public header of
 * master/fs/rollback. Layer 5. docs/internals/snapshots.md.
 *
 * It visits the names that have changed since the snapshot, from the top down, and gives each the
 * inode that it had. A second pass does the same, and removes the names that the snapshot lacks.
 * Each step is an ordinary change that leaves all snapshots as they are, and is decided from the
 * tree alone. So a new leader simply begins again.
 *
 * Invariants: no chunk is made, and none that the directory had is freed. Nothing changes outside
 * the directory, except that entries enter and leave the trash. Nobody else changes the directory
 * meanwhile, and none of its chunks has a lease.
 */
#ifndef MASTER_ROLLBACK_H
#define MASTER_ROLLBACK_H

#include "master/fs/tree/tree.h"

enum rollback_finding {
    ROLLBACK_RESTORED,
    ROLLBACK_REMOVED,
    ROLLBACK_NOT_RESTORED, /* with an error */
    ROLLBACK_NOT_REMOVED,  /* likewise */
    ROLLBACK_KEEPS_SETTINGS,
    ROLLBACK_STAYS_CLOSED, /* because newer files stay below it */
};

/* What replication demands of an inode. */
enum rollback_pairing {
    ROLLBACK_UNPAIRED,   /* nothing; also below a primary */
    ROLLBACK_ABOVE_PAIR, /* it keeps its name */
    ROLLBACK_PRIMARY,    /* likewise, and it is not emptied instead */
    ROLLBACK_STANDBY,    /* or in one: it does not change */
};

struct rollback_report {
    enum rollback_finding finding;
    const struct inode *present; /* what has the name; may be NULL */
    /* As step_check_removal; ACCESS: it admits more users; STANDBY; or a limit */
    enum gfs_err err;
    uint64_t files, bytes;      /* that were restored */
    const struct inode *source; /* what the snapshot has, if it was restored */
};

/* Set the first part, and zero the rest. */
struct rollback {
    struct namespace *ns;
    struct ns_rollback target;
    bool is_dry; /* it changes nothing, and reports what it would do */
    void *arg;
    void (*report)(void *arg, const struct rollback_report *report);
    const struct ns_bin *(*bin)(void *arg, const struct ns_resolved *at, bool moves);
    enum rollback_pairing (*pairing)(void *arg, const struct inode *inode);

    uint64_t work; /* so far, in lookups */
    bool is_done;

    uint32_t passes; /* that were begun */
    uint32_t stalls; /* steps in a row that have got nowhere */
    struct rollback_frame *frames;
    size_t depth, frame_cap;
    size_t keeping_depth; /* so many frames have a newer file below them that stays */
    struct rollback_copy *copies;
    uint64_t filling; /* the file whose chunks below filling_end are yet to be restored; or 0 */
    uint32_t filling_end;
};

/* Fills in where the path is and which snapshot it means. *ret_holder has that snapshot, and
 * *ret_why explains an error. NO_ATTR: there is no such snapshot. REQUIRES: is_forced is set. */
enum gfs_err rollback_find(const struct namespace *ns, const struct ns_resolved *at,
                           struct path_name snapshot, struct ns_rollback *inout_target,
                           const struct inode **ret_holder, const char **ret_why) GFS_MUST_CHECK;
/* Makes it the namespace's rollback, and gives it its id. A zeroed one ends that. */
enum gfs_err rollback_record(struct namespace *ns, struct ns_rollback *inout_target,
                             struct changes *changes) GFS_MUST_CHECK;
/* Changes about one name. Journal the changes before the next step. False: pause first. */
bool rollback_step(struct rollback *job, int64_t now_ms, struct changes *changes);
/* The path of the current name, from target.dir and with a leading slash. As ns_path. */
size_t rollback_path(const struct rollback *job, uint8_t *ret_path, size_t cap);
bool rollback_is_between_names(const struct rollback *job);
/* For a dry run that has made no step: it goes on where rollback_path gave this between names. */
void rollback_seek(struct rollback *job, struct ns_bytes path, int64_t now_ms);
/* What is at or below its path now. */
void rollback_count_tree(const struct rollback *job, uint64_t *ret_files,
                         uint64_t *ret_directories);
void rollback_release(struct rollback *job);

#endif
