/*
 * libgfs: the load, rate limits and quotas of a cluster's tenants. These calls are for
 * administrators, and no rate limit delays them. See docs/reference/tenants.md. Layer 0.
 */
#ifndef GFS_TENANT_H
#define GFS_TENANT_H

#include "gfs.h"

#ifdef __cplusplus
extern "C" {
#endif

enum gfs_tenant_kind {
    GFS_TENANT_USER,   /* named by its uid, in decimal */
    GFS_TENANT_KEY,    /* by the S3 access key */
    GFS_TENANT_BUCKET, /* by the path of its directory. It has no rate limit */
};

#define GFS_RATE_KEEP      UINT64_MAX
#define GFS_RATE_MAX       (UINT64_C(1) << 40)
#define GFS_RATE_MIN_BYTES 64000U

/* Each rate is 0 for unlimited, or GFS_RATE_KEEP to leave it as it is. */
GFS_API enum gfs_err gfs_rate_limit_set(struct gfs *fs, enum gfs_tenant_kind kind, const char *name,
                                        uint64_t requests_per_s,
                                        uint64_t bytes_per_s) GFS_MUST_CHECK;

struct gfs_tenant_load {
    size_t struct_size;
    enum gfs_tenant_kind kind;
    const char *name;
    uint64_t requests, read_bytes, written_bytes; /* since the master began to lead */
    uint64_t delays;                              /* how often its limit made a caller wait */
    uint64_t requests_per_s, read_bytes_per_s, written_bytes_per_s; /* over 5 s, rounded up */
    uint64_t limit_requests_per_s, limit_bytes_per_s;               /* 0: unlimited */
    uint64_t size_bytes;                                            /* of a bucket */
};

/* Lists the 100 busiest tenants of each kind, or all that are `limited`: by kind, and the busiest
 * first. The struct is valid during the callback. */
GFS_API enum gfs_err gfs_tenants(struct gfs *fs, bool limited,
                                 void (*each)(void *arg, const struct gfs_tenant_load *load),
                                 void *arg) GFS_MUST_CHECK;

/* Lists all quotas outside the trash, in no order. If a quota is removed meanwhile, others may come
 * twice. The struct is valid during the callback. */
GFS_API enum gfs_err gfs_quotas(struct gfs *fs,
                                void (*each)(void *arg, const struct gfs_policy_quota *quota),
                                void *arg) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
