/* key_stages: what a change does around its handler if its paths are object keys. Floor 6. */
#ifndef MASTER_SERVICE_KEY_STAGES_H
#define MASTER_SERVICE_KEY_STAGES_H

#include "service_op.h"

/* INVAL: the key cannot be stored. */
enum gfs_err key_stages_check(struct op *op, const struct request *request) GFS_MUST_CHECK;
/* Lets running snapshots copy what key_stages_apply changes beside the path's own name. */
enum gfs_err key_stages_touch(struct service *service,
                              const struct request_path *path) GFS_MUST_CHECK;
/* The request's `apply`, after making implied directories and before pruning them. */
enum gfs_err key_stages_apply(struct op *op, struct request *request) GFS_MUST_CHECK;

#endif
