/* service_view: what the core of repair is shown of the master. Layer 6. */
#ifndef MASTER_SERVICE_VIEW_H
#define MASTER_SERVICE_VIEW_H

#include "master/core/service/core.h"
#include "repair.h"

/* A view summarizes all servers, so a large cluster keeps it as long as its topology. */
struct service_view {
    uint64_t generation;
    struct repair_view view;
};
void service_view_get(const struct service *service, struct service_view *cache,
                      struct repair_view *ret_view);

#endif
