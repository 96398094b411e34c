/* gateways: what gfsctl and an S3 gateway need to know about all gateways of a cluster. */
#ifndef CLIENT_GATEWAYS_H
#define CLIENT_GATEWAYS_H

#include "gfs.h"

/* Sleeps until no gateway uses a bucket's settings that it had cached before this call. */
void gateways_outlast_caches(void);
/* For a rule that gateways of the previous release would not enforce; NULL: there is none.
 * UNSUPPORTED: the upgrade is not finished, and gfs_last_error names the rule. */
enum gfs_err gateways_check_rule(struct gfs *fs, const char *rule) GFS_MUST_CHECK;
/* NOT_FOUND: the cluster has no user of that name. */
enum gfs_err gateways_find_user(struct gfs *fs, const char *name) GFS_MUST_CHECK;

#endif
