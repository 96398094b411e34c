/* trace: --trace, where the time of a command's requests went. */
#ifndef GFSCTL_TRACE_H
#define GFSCTL_TRACE_H

#include "client/gfsctl/core/core.h"

/* After ctl->fs is connected. CTL_FAILED: the line was printed. */
enum ctl_exit trace_begin(const struct ctl *ctl);
/* Prints the traced requests to stderr: a table, or with --json one object in a line. */
void trace_end(const struct ctl *ctl);

#endif
