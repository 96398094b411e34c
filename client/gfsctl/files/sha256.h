/* sha256: checksum --sha256. */
#ifndef GFSCTL_SHA256_H
#define GFSCTL_SHA256_H

#include "client/gfsctl/core/core.h"

enum ctl_exit sha256_run(const struct ctl *ctl);

#endif
