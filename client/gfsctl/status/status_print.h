/* status: the cluster's health on one screen. Public header of client/gfsctl/status. Layer 7. */
#ifndef GFSCTL_STATUS_PRINT_H
#define GFSCTL_STATUS_PRINT_H

#include "client/lib/admin/admin.h"

void status_print_text(const struct status *status, const struct health *health);
void status_print_frontends(const Gfs__StatusReply *reply);
void status_print_json(const struct status *status, const struct health *health);

#endif
