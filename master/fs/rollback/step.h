/* step: one name of a rollback, and which inode is to have it. Part of rollback.h. Layer 5. */
#ifndef MASTER_ROLLBACK_STEP_H
#define MASTER_ROLLBACK_STEP_H

#include "restore.h"
#include "rollback.h"

struct step {
    struct rollback *job;
    struct namespace *ns;
    struct saved_span span;
    bool is_last; /* pass */
    struct rollback_frame *frame;
    struct inode *dir, *present; /* these may be NULL */
    struct path_name name;
    struct restore restore;
};

static inline struct path_name step_only_name(const struct step *step)
{
    return (struct path_name){step->job->target.name, step->job->target.name_bytes};
}

/* NULL: a new one. REQUIRES: the snapshot has the name. */
struct inode *step_choose(const struct step *step);
/* The source's other names get the same file. */
enum gfs_err step_note_copy(const struct step *step, const struct inode *file) GFS_MUST_CHECK;
void step_forget_copies(struct rollback *job);
/* Whether the source had several names. */
bool step_had_links(const struct step *step);
/* RETAINED. NOT_EMPTY: it has snapshots. PERM: it holds a replicated directory. */
enum gfs_err step_check_removal(const struct step *step, const struct inode *inode) GFS_MUST_CHECK;
/* UNPAIRED in a standby's own rollback. */
enum rollback_pairing step_pairing(const struct step *step, const struct inode *inode);
bool step_is_in_snapshot(const struct step *step, uint32_t number, const struct inode *inode);
/* Whether the old permissions of step->dir would show newer files to more users. keeps_newer: the
 * walk has left one below it. */
bool step_would_reopen(const struct step *step, bool keeps_newer);
/* Whether an object's newer data must go to its bucket's versions, which are not rolled back. */
bool step_is_versioned_outside(const struct step *step, const struct inode *dir);

#endif
