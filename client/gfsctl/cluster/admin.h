/* admin: how an event is shown, here and by why. */
#ifndef GFSCTL_ADMIN_H
#define GFSCTL_ADMIN_H

#include <cjson/cJSON.h>

#include "client/gfsctl/core/core.h"

cJSON *admin_event_json(const struct gfs_event *event);
/* A line, behind the indent. */
void admin_event_human(const struct ctl *ctl, const struct gfs_event *event, const char *indent);

#endif
