/*
 * inodes: inodes, directory entries, their attributes and policies, and their records. Public
 * header of master/fs/inodes. Layer 5.
 */
#ifndef MASTER_FS_INODES_H
#define MASTER_FS_INODES_H

#include "attrs.h"
#include "exemptions.h"
#include "links.h"
#include "namespace.h"
#include "ns_limits.h"
#include "past.h"
#include "path.h"
#include "policy.h"
#include "rare_parts.h"
#include "super.h"
#include "xattr_list.h"

#endif
