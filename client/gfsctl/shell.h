/*
 * shell: commands one after the other, on one connection.
 */
#ifndef GFSCTL_SHELL_H
#define GFSCTL_SHELL_H

#include "client/gfsctl/core/core.h"

enum ctl_exit shell_run(struct ctl *ctl);

#endif
