/*
 * internal: the structures behind inodes.h, for the cores that change them. Internal header of
 * master/fs/inodes. Layer 5.
 */
#ifndef MASTER_FS_INODES_INTERNAL_H
#define MASTER_FS_INODES_INTERNAL_H

#include "entries.h"
#include "inode.h"
#include "inodes.h"
#include "link_table.h"
#include "pending_table.h"
#include "policy_inner.h"
#include "rare.h"
#include "record.h"
#include "retention_default.h"
#include "saved_table.h"

#endif
