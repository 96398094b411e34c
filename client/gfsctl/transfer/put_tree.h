/* put_tree: put -r, a local directory with all below it. */
#ifndef GFSCTL_PUT_TREE_H
#define GFSCTL_PUT_TREE_H

#include "client/gfsctl/core/core.h"

enum ctl_exit put_tree(struct ctl *ctl);
/* As ctl_target. The tree `.`, `..` or `/` has no name, so its entries go into `path` itself. */
enum ctl_exit put_tree_target(const struct ctl *ctl, const char *path, const char *name,
                              char **ret_target);

#endif
