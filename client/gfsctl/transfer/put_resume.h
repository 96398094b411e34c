/* put_resume: put --resume, which goes on where an earlier one was stopped. */
#ifndef GFSCTL_PUT_RESUME_H
#define GFSCTL_PUT_RESUME_H

#include "put_file.h"

/* As put_store, of a regular file. */
enum ctl_exit put_resume(struct source *source, const struct put_target *target);

#endif
