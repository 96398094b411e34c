/* put_tree: put -r, a local directory with all below it. */
#ifndef GFSCTL_PUT_TREE_H
#define GFSCTL_PUT_TREE_H

#include "client/gfsctl/core/core.h"

enum ctl_exit put_tree(struct ctl *ctl);

#endif
