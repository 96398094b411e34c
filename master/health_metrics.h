/* health_metrics: health_metrics.tbl. Layer 7. */
#ifndef MASTER_HEALTH_METRICS_H
#define MASTER_HEALTH_METRICS_H

#include <stdio.h>

#include "group.pb-c.h"
#include "master/core/service/core.h"

/* masters NULL: they are not known yet. */
void health_metrics_write(struct service *service, const Gfs__MastersReply *masters, FILE *out);

#endif
