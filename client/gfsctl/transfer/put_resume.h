/* put_resume: put --resume, which goes on where an earlier one was stopped. */
#ifndef GFSCTL_PUT_RESUME_H
#define GFSCTL_PUT_RESUME_H

#include "put_file.h"

/* As put_store, of a regular file. */
enum ctl_exit put_resume(const struct ctl *ctl, const struct put_source *source, const char *target,
                         struct put_sum *ret_sum);

#endif
