/*
 * tree: paths and object keys, permissions, and the changes of names and attributes. Public header
 * of master/fs/tree. Layer 5, pure.
 */
#ifndef MASTER_FS_TREE_H
#define MASTER_FS_TREE_H

#include "access.h"
#include "arrival.h"
#include "key_names.h"
#include "keys.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "opwindow.h"
#include "pending.h"
#include "resolve.h"
#include "setattr.h"
#include "version_record.h"
#include "views.h"
#include "xattr.h"

#endif
