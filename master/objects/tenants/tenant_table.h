/* tenant_table: the tenants that have a limit or were active. Only limits are stored. Layer 6. */
#ifndef MASTER_SERVICE_TENANT_TABLE_H
#define MASTER_SERVICE_TENANT_TABLE_H

#include <uthash.h>

#include "common/rate/rate.h"
#include "master/core/service/core.h"

#define TENANT_LIMITS_MAX 4000U /* they fit into one reply */
#define TENANT_WINDOW_S   5U

struct tenant_entry {
    struct tenant tenant;
    struct rate_bucket buckets[RATE_UNITS];
    uint64_t counts[TENANT_COUNTERS];
    uint64_t per_s[TENANT_COUNTERS];
    uint64_t earlier[TENANT_WINDOW_S][TENANT_COUNTERS]; /* the counts at the last ticks */
    UT_hash_handle hh;
};

/* Valid until the next call of the table. */
struct tenant_list {
    const struct tenant_entry **entries;
    size_t count;
};

/* NULL: it has no entry. */
struct tenant_entry *tenant_table_find(const struct service *service, const struct tenant *tenant);
/* Does nothing for a new tenant while the table is full of busy ones. */
void tenant_table_count(struct service *service, const struct tenant *tenant,
                        const uint64_t counts[TENANT_COUNTERS]);
/* Forgives the debt, and fills service_changes. TOO_LARGE: there are TENANT_LIMITS_MAX limits. */
enum gfs_err tenant_table_set_limit(struct service *service, const struct tenant *tenant,
                                    const uint64_t per_s[RATE_UNITS]) GFS_MUST_CHECK;
/* As gfs_tenants. */
struct tenant_list tenant_table_list(const struct service *service, bool limited);
/* The size of a bucket's files; 0 for other tenants. */
uint64_t tenant_size_bytes(const struct service *service, const struct tenant *tenant);

#endif
