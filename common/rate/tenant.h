/* tenant: a user, an access key or a bucket, whose load is counted. Layer 5. */
#ifndef COMMON_TENANT_H
#define COMMON_TENANT_H

#include "gfs_tenant.h"

#define TENANT_KINDS       3U
#define TENANT_NAME_BYTES  255U
#define TENANT_REPORTS_MAX 256U /* in one TENANT_REPORT */

/* The order is part of the protocol. */
enum tenant_counter {
    TENANT_REQUESTS,
    TENANT_READ_BYTES,
    TENANT_WRITTEN_BYTES,
    TENANT_DELAYS,
    TENANT_COUNTERS,
};

/* Its first tenant_key_bytes identify it, in hash tables and on disk. */
struct tenant {
    uint8_t kind; /* enum gfs_tenant_kind */
    char name[TENANT_NAME_BYTES];
};

/* False: the kind is unknown, or the name is empty or too long. */
bool tenant_init(struct tenant *tenant, uint32_t kind, const char *name) GFS_MUST_CHECK;
void tenant_init_user(struct tenant *tenant, uint32_t uid);
size_t tenant_key_bytes(const struct tenant *tenant);
const char *tenant_kind_name(uint32_t kind);

#endif
