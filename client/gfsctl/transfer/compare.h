/* compare: decides whether the target of a tree copy already holds the data of its source. A CRC
 * never decides it, and a file that cannot be read is never the same as another. Any thread. */
#ifndef GFSCTL_COMPARE_H
#define GFSCTL_COMPARE_H

#include "copy_job.h"

struct compare {
    const struct side_context *context, *from_context;
    const struct side *from, *to;
    bool ignores_time; /* the same size and time are not enough */
};

bool compare_size_and_time(const struct copy_job *job);
/* And the source has not changed since the target did, as it has if it was replaced. */
bool compare_is_unchanged(const struct copy_job *job);
/* Prints nothing: a file that fails here is copied, and the copy reports the error. */
bool compare_contents(const struct compare *compare, const struct copy_job *job);
/* As gfs_check_replicas, but asks only if the listing left a doubt. */
enum gfs_err compare_check_replicas(const struct ctl *ctl, const char *path,
                                    const struct side_entry *entry);

#endif
