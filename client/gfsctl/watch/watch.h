/* watch: the commands watch and webhook. Public header of client/gfsctl/watch. Layer 7. */
#ifndef GFSCTL_WATCH_H
#define GFSCTL_WATCH_H

#include "client/gfsctl/core/core.h"

#endif
