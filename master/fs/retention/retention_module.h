/*
 * retention_module: retention and legal holds: what they refuse. Public
 * header of master/fs/retention. Layer 6.
 */
#ifndef MASTER_FS_RETENTION_MODULE_H
#define MASTER_FS_RETENTION_MODULE_H

#include "master/core/service/core.h"
#include "retention.h"
#include "service_retention.h"

#endif
