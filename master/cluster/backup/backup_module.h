/*
 * backup_module: backups of the metadata, and the chunks that a restore leaves without a file.
 * Public header of master/cluster/backup. Layer 6.
 */
#ifndef MASTER_CLUSTER_BACKUP_MODULE_H
#define MASTER_CLUSTER_BACKUP_MODULE_H

#include "backup.h"
#include "master/core/service/core.h"

#endif
