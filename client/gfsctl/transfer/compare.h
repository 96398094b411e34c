/* compare: decides whether the target of a tree copy already holds the data of its source. A CRC
 * never decides it, and a file that cannot be read is never the same as another. Any thread. */
#ifndef GFSCTL_COMPARE_H
#define GFSCTL_COMPARE_H

#include "side.h"

/* One name that a tree copy has to update or remove. */
struct copy_job {
    char *from; /* NULL: `to` is to be removed */
    char *to;
    struct side_entry file, there; /* without their names */
    bool inherits_acl;             /* from a default ACL that was itself copied from the source */
    struct copy_job *next;         /* another name of the same source file */
};

bool compare_size_and_time(const struct copy_job *job);
/* And the source has not changed since the target did, as it has if it was replaced. */
bool compare_is_unchanged(const struct copy_job *job);
/* Prints nothing: a file that fails here is copied, and the copy reports the error.
 * ignores_time: the same size and time are not enough. */
bool compare_contents(const struct side *from, const struct side *to, const struct copy_job *job,
                      bool ignores_time);
/* As gfs_check_replicas, but asks only if the listing left a doubt. */
enum gfs_err compare_check_replicas(const struct ctl *ctl, const char *path,
                                    const struct side_entry *entry);

#endif
