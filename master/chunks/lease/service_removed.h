/* The state of service_removed.c. Layer 6. */
#ifndef MASTER_SERVICE_REMOVED_H
#define MASTER_SERVICE_REMOVED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define REMOVED_CHANGED_MAX 128U

struct service_removed {
    uint64_t seen;     /* removals, when the leases were collected */
    uint64_t losses;   /* the loss_count of the accounts, likewise */
    uint64_t *handles; /* of the leases that are looked through */
    size_t count, next;
    uint32_t settling;
    bool again; /* not all could be ended */
    /* Roots of trees whose permissions changed. The first `covered` changed before the leases were
     * collected. */
    uint64_t changed[REMOVED_CHANGED_MAX];
    size_t changed_count, covered;
};

#endif
