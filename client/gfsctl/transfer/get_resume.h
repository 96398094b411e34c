/* get_resume: get --resume, which goes on where an earlier one was stopped. */
#ifndef GFSCTL_GET_RESUME_H
#define GFSCTL_GET_RESUME_H

#include "client/gfsctl/core/core.h"

/* As get_to_file. */
enum ctl_exit get_resume(const struct ctl *ctl, const char *path, const char *local);

#endif
