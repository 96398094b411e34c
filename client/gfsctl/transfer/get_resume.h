/* get_resume: get --resume, which goes on where an earlier one was stopped. */
#ifndef GFSCTL_GET_RESUME_H
#define GFSCTL_GET_RESUME_H

#include "source.h"

/* As get_to_file. */
enum ctl_exit get_resume(struct source *source, const char *local);

#endif
