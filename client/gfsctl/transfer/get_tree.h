/* get_tree: get -r, a directory with all below it. */
#ifndef GFSCTL_GET_TREE_H
#define GFSCTL_GET_TREE_H

#include "client/gfsctl/core/core.h"

enum ctl_exit get_tree(struct ctl *ctl);

#endif
