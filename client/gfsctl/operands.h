/* operands: commands that take one thing are given several, one after the other, by their names or
 * by patterns of them. */
#ifndef GFSCTL_OPERANDS_H
#define GFSCTL_OPERANDS_H

#include "client/gfsctl/core/core.h"

/* Runs the command, by CTL_EACH for each operand, or by CTL_INTO for each but the last, which is
 * the directory that they go into if they are several; by CTL_GLOB for each path that matches one.
 * One that fails does not keep the others from being done. */
enum ctl_exit operands_run(struct ctl *ctl);

#endif
