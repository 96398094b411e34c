/*
 * policies: the requests about policies and quotas, and default retention. Public header of
 * master/fs/policies. Layer 6.
 */
#ifndef MASTER_FS_POLICIES_H
#define MASTER_FS_POLICIES_H

#include "master/core/service/core.h"

/* ---- service_policy_count.c ---- */
/* Counts the tree below the path, then sends op->reply, a Gfs__PolicyGetReply. */
void service_policy_count(struct op *op, const struct request *request);

/* ---- default_retention.c ---- */
/* The last session that had the file open for writing has closed it. */
void service_retain_closed(struct service *service, struct inode *file);

#endif
