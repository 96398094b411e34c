/* copy_job: one name that a tree copy has to update or remove. */
#ifndef GFSCTL_COPY_JOB_H
#define GFSCTL_COPY_JOB_H

#include "side.h"

struct copy_job {
    char *from; /* NULL: `to` is to be removed */
    char *to;
    struct side_entry file, there; /* without their names */
    bool inherits_acl;             /* from a default ACL that was itself copied from the source */
    struct copy_job *next;         /* another name of the same source file */
};

#endif
