/*
 * mounted_paths: turns operands that are local paths inside a mount into gfs:// URLs.
 *
 * An absolute path is also a path of the default cluster. It keeps that meaning whenever the
 * command could succeed with it, so a new mount never changes what a working script does.
 */
#ifndef GFSCTL_MOUNTED_PATHS_H
#define GFSCTL_MOUNTED_PATHS_H

#include "client/gfsctl/core/core.h"

struct mounted_path {
    const char **operand;
    bool is_last;
    char *url; /* the result, on the heap; NULL: the operand stays as it is */
};

/* `paths` are all the operands that name something in a cluster, --to included. */
void mounted_paths_translate(const struct ctl *ctl, struct mounted_path *paths, size_t count);

#endif
