/*
 * drills: the command that rehearses failures on a cluster of its own. Door of client/gfsctl/drill.
 */
#ifndef GFSCTL_DRILL_DRILLS_H
#define GFSCTL_DRILL_DRILLS_H

#include "client/gfsctl/core/core.h"

enum ctl_exit drill_check(struct ctl *ctl);
enum ctl_exit drill_run(struct ctl *ctl);

#endif
