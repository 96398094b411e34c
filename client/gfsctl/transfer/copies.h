/*
 * copies: what the tree copies do with what merge.c finds: files are copied, and
 * superfluous ones removed, many at once; what became of them is counted. Times and modes of
 * directories are set when nothing is put into them any more.
 *
 *   merge.c --copies_add, copies_remove--> jobs --> copied | unchanged | removed | failed
 *           --copies_note_dir-->                                   copies_end: times, summary
 */
#ifndef GFSCTL_COPIES_H
#define GFSCTL_COPIES_H

#include "client/gfsctl/tree/tree.h"
#include "hard_links.h"
#include "survey.h"
#include "warnings.h"

struct copies {
    /* set when made, then only read */
    struct side from, to;
    bool replaces;      /* overwrite targets that differ */
    bool keeps_private; /* an existing target never becomes readable to more users */
    bool deletes;       /* remove targets that are not in the source */
    bool only_adds;     /* the source's recovery is unfinished, so targets that differ stay */
    bool ignores_time;  /* the same size and time are not enough */
    bool is_quiet;      /* prints a summary only as JSON */
    bool is_dry;        /* only says what it would do */
    bool keeps_acls;    /* the target has a default ACL of its own, so `deletes` spares ACLs */
    bool master_is_old; /* it has no hard links, special files, attributes or nanoseconds */

    struct warnings warnings;
    atomic_bool has_lost_source; /* a file without good replicas could not be copied */

    uint32_t target_gid; /* ours, on the target's side; set before the first set-id job */

    /* used only by the tree walk */
    void (*inspect)(struct copies *copies, const char *path, const struct side_entry *source);
    struct side_entry usual; /* these two: see losses.h */
    bool is_identified;
    uint32_t uid, gid;     /* ours, on the source's side */
    struct copy_job *dirs; /* tally.directories of them; `there` follows their changes */
    struct hard_links hard_links;
    char **removals; /* postponed until the source has proved readable */
    size_t removal_count;

    struct tally tally;
    struct progress_tree tree; /* under its lock */
    struct survey survey;
};

/* source: the tree, or NULL for one file; name: for the line of progress. Both are borrowed. */
enum ctl_exit copies_begin(struct copies *copies, const char *source, const char *name);
/* Copies the file, if it differs from what is there (SIDE_NOTHING: nothing). Takes the job's paths.
 * Waits while enough are under way. */
void copies_add(struct copies *copies, const struct copy_job *job);
/* Removes it with all below it, unless the source has lost data: it may be the only copy. */
void copies_remove(struct copies *copies, char *take_path);
/* job->there: the directory as it is now. Returns its number in copies->dirs. */
size_t copies_note_dir(struct copies *copies, const struct copy_job *job);
/* Creates the directory, writable for its owner, and sets job->there. */
enum ctl_exit copies_make_dir(struct copies *copies, struct copy_job *job, bool inherits_setgid);
/* Whether the listings alone show that there is nothing to do. */
bool copies_is_up_to_date(const struct copies *copies, const struct copy_job *job);
/* What the copy of `entry` should be like, given what is there now. */
struct side_entry copies_wanted(struct copies *copies, const struct side_entry *entry,
                                const struct side_entry *there);

/* Any thread. */
void copies_unchanged(struct copies *copies, uint64_t size_bytes);
void copies_failed(struct copies *copies); /* its line was printed */

/* Waits for all jobs and prints a summary for `path`; CTL_FAILED if any of them failed. */
enum ctl_exit copies_end(struct copies *copies, const char *path);

#endif
