/*
 * drills: the command that rehearses failures on a cluster of its own. Door of client/gfsctl/drill.
 */
#ifndef GFSCTL_DRILL_DRILLS_H
#define GFSCTL_DRILL_DRILLS_H

#include "client/gfsctl/core/core.h"

#endif
