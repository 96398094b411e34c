/* losses: warns of what a mirror out of a cluster drops and --archive would keep. */
#ifndef GFSCTL_LOSSES_H
#define GFSCTL_LOSSES_H

#include "copies.h"

/* Sets copies->inspect, and looks for S3 keys of the source. */
void losses_watch(struct copies *copies, const char *source);

#endif
