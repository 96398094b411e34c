/*
 * service_retention: refuses requests that would change or remove a protected file. Layer 6. Part
 * of op.h. master/fs/retention/retention.h has the rules.
 *
 * The pipeline checks what a request declares: the file that it writes, and the names that it
 * removes or replaces. A request that keeps the file at its last path, as an older version, sets
 * change.adds_version, and checks each file that it really destroys. A request that waits
 * checks again before it writes.
 */
#ifndef MASTER_SERVICE_RETENTION_H
#define MASTER_SERVICE_RETENTION_H

#include "master/core/service/core.h"

/* Whether a retention of the inode at this path would refuse the change of its name. */
bool service_retention_guards_name(const struct request *request, uint32_t index);

/* These return RETAINED, with the cause in ret_detail. */

/* REQUIRES: the inode is protected. */
enum gfs_err service_retention_refuse(const struct namespace *ns, const struct inode *inode,
                                      char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* For the hook `check`. */
enum gfs_err service_retention_check_request(const struct request *request,
                                             char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* Call before a file or tree loses a name. It honours the request's bypass of governance retention,
 * if its user has that permission. `inode` may be NULL. */
enum gfs_err service_retention_check(const struct request *request, const struct inode *inode,
                                     char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* Call before a file's data may change. Nothing bypasses it. ret_detail may be NULL. */
enum gfs_err service_check_write(const struct service *service, const struct inode *file,
                                 char *ret_detail) GFS_MUST_CHECK;

/* An anonymous file is not: a failed PUBLISH may have left it a retention. */
bool service_is_retained(const struct namespace *ns, const struct inode *file);
/* Whether the request asks to bypass the file's governance retention, and its user may. */
bool service_retention_is_bypassed(const struct request *request, const struct inode *file);

#endif
