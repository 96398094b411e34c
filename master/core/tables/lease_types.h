/* lease_types: what the core and the journal need to know of leases. Layer 5. */
#ifndef MASTER_LEASE_TYPES_H
#define MASTER_LEASE_TYPES_H

/* A chunk's version has the epoch that gave it above so many bits. */
#define LEASE_EPOCH_SHIFT 12

/* The shell embeds it in what it keeps of a request. */
struct lease_waiter {
    struct lease_waiter *next;
};

#endif
