/* service_histories: what the requests about read-only snapshots need of their module. Layer 6. */
#ifndef MASTER_SNAPSHOTS_SERVICE_HISTORIES_H
#define MASTER_SNAPSHOTS_SERVICE_HISTORIES_H

#include "history.h"
#include "snapshots.h"

/* In both, an empty name stands for the snapshot that the directory's policy asks for. The detail
 * of an error goes into op->detail. Neither needs op->request. */
enum gfs_err service_histories_check(struct op *op, const struct inode *dir,
                                     struct path_name name) GFS_MUST_CHECK;
/* The step of a hold. The caller journals service_changes, also on an error. */
enum gfs_err service_histories_take(struct op *op, uint64_t dir,
                                    struct path_name name) GFS_MUST_CHECK;
/* Likewise. NOT_FOUND. */
enum gfs_err service_histories_remove(struct service *service, const struct inode *dir,
                                      struct path_name name) GFS_MUST_CHECK;
uint64_t service_histories_held_bytes(const struct service *service, uint32_t number);

#endif
