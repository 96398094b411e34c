/* drill_site: the drill that loses a whole site, and restores it from an archive on a new one. */
#ifndef GFSCTL_DRILL_SITE_H
#define GFSCTL_DRILL_SITE_H

#include "drill.h"

/* drill->cluster has no daemons. Its directory stands for the backup disk. */
enum ctl_exit drill_lose_site(struct drill *drill);

#endif
