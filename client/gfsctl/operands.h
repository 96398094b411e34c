/* operands: runs a single-operand command for each of several names or patterns. */
#ifndef GFSCTL_OPERANDS_H
#define GFSCTL_OPERANDS_H

#include "client/gfsctl/core/core.h"

/* Runs the command. EACH: once per operand. INTO: once per operand but the last, which is
 * the target (a directory, if there are several). GLOB: once per matching path. A failure does
 * not stop the remaining runs. */
enum ctl_exit operands_run(struct ctl *ctl);

#endif
