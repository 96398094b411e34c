/*
 * serve: `gfsctl serve`, a complete cluster as child processes of gfsctl. The drills run their
 * clusters with the same child processes. Door of client/gfsctl/serve.
 */
#ifndef GFSCTL_SERVE_H
#define GFSCTL_SERVE_H

#include "child.h"
#include "client/gfsctl/core/core.h"
#include "ports.h"

enum ctl_exit serve_run(struct ctl *ctl);

#endif
