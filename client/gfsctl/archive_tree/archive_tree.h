/* archive_tree: the entries, attributes and data of a tree, in a cluster or in a local archive.
 * Public header of client/gfsctl/archive_tree. Layer 7. */
#ifndef CLIENT_GFSCTL_ARCHIVE_TREE_MODULE_H
#define CLIENT_GFSCTL_ARCHIVE_TREE_MODULE_H

#include "data.h"
#include "entry.h"
#include "manifest.h"
#include "reserved.h"
#include "tree.h"
#include "tree_names.h"

#endif
