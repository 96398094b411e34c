/* leases: the leader's lease table. Part of lease_module.h. Layer 6. */
#ifndef MASTER_SERVICE_LEASES_H
#define MASTER_SERVICE_LEASES_H

#include "lease.h"
#include "master/core/service/core.h"

struct service_leases {
    struct lease_table *table;
};

static inline struct lease_table *service_leases(const struct service *service)
{
    return module_leases(service)->table;
}

#endif
