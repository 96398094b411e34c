/* merge: makes one tree like another. Both are walked side by side in byte order, so that only what
 * differs costs more than the listing. */
#ifndef GFSCTL_MERGE_H
#define GFSCTL_MERGE_H

#include "copies.h"

struct merge {
    const char *from, *to; /* `to` may be missing, but not its parent */
    const char *told;      /* the name in the summary */
    bool takes_file;       /* else `from` must be a directory */
    struct copies *copies; /* its first part filled in */
};

bool merge_has_entries(const struct side *side, const char *path);
/* Prints its failures and a summary. */
enum ctl_exit merge_run(const struct merge *merge);
/* The same, with the advice to resume with mirror: a repeated put -r or get -r would go into the
 * directory that the first one made. */
enum ctl_exit merge_run_advising(struct ctl *ctl, const struct merge *merge);

#endif
