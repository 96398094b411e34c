/*
 * retention_module: retention and legal holds: what they refuse, and how files get them. Public
 * header of master/fs/retention. Layer 6.
 */
#ifndef MASTER_FS_RETENTION_MODULE_H
#define MASTER_FS_RETENTION_MODULE_H

#include "master/core/service/core.h"
#include "retention.h"
#include "retention_attrs.h"
#include "service_retention.h"

/* ---- service_retain.c ---- */
/* The last session that had the file open for writing has closed it. */
void service_retain_closed(struct service *service, struct inode *file);

#endif
