/*
 * serve: `gfsctl serve`, a complete cluster as child processes of gfsctl. The drills, `init`
 * and `join` run their daemons with the same child processes. Door of client/gfsctl/serve.
 */
#ifndef GFSCTL_SERVE_H
#define GFSCTL_SERVE_H

#include "child.h"
#include "client/gfsctl/core/core.h"
#include "layout.h"
#include "ports.h"
#include "served_mount.h"
#include "served_s3.h"
#include "supervisor.h"

#endif
