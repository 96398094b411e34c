/* path_operands: knows which operands of each command are paths in the cluster, and resolves them
 * (core/paths.h) before the command sees them. */
#ifndef GFSCTL_PATH_OPERANDS_H
#define GFSCTL_PATH_OPERANDS_H

#include "client/gfsctl/core/core.h"

/* The texts that the operands of a ctl point to after path_operands_resolve. */
struct path_operands {
    char **texts;
    size_t count;
};

/* Rewrites ctl->args and --to, and notes the master that a URL names. Release `paths` after the
 * command, also on failure. */
enum ctl_exit path_operands_resolve(struct ctl *ctl, struct path_operands *paths);
void path_operands_release(struct path_operands *paths);
/* Whether operand `index` of `count`, which reads `text`, is a path in the cluster. */
bool path_operands_is_path(const struct ctl_command *command, int index, int count,
                           const char *text);

#endif
