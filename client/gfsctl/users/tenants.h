/* tenants: the load of users, access keys and buckets, for top and ratelimit. */
#ifndef GFSCTL_TENANTS_H
#define GFSCTL_TENANTS_H

#include "client/gfsctl/core/core.h"

/* A table for each kind, of at most rows_max tenants. An older master has none. */
enum gfs_err tenants_print_busiest(const struct ctl *ctl, size_t rows_max) GFS_MUST_CHECK;
/* The same as the member "tenants". */
enum gfs_err tenants_add_busiest(const struct ctl *ctl, cJSON *object) GFS_MUST_CHECK;
enum ctl_exit tenants_list_limited(const struct ctl *ctl);

#endif
