/* lease_types: what the core and the journal need to know of leases. Layer 5. */
#ifndef MASTER_LEASE_TYPES_H
#define MASTER_LEASE_TYPES_H

#include "gfs_limits.h"

/* The most servers that one layout uses, for its replicas or for its parts. */
#define LAYOUT_SERVERS_MAX GFS_GOAL_MAX

/* A chunk's version has the epoch that gave it above so many bits. */
#define LEASE_EPOCH_SHIFT 12

/* The shell embeds it in what it keeps of a request. */
struct lease_waiter {
    struct lease_waiter *next;
};

#endif
