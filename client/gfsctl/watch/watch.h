/* watch: the commands watch and webhook. Public header of client/gfsctl/watch. Layer 7. */
#ifndef GFSCTL_WATCH_H
#define GFSCTL_WATCH_H

#include "client/gfsctl/core/core.h"

enum ctl_exit watch_check(struct ctl *ctl);
enum ctl_exit watch_run(struct ctl *ctl);
enum ctl_exit webhook_check(struct ctl *ctl);
enum ctl_exit webhook_run(struct ctl *ctl);

#endif
