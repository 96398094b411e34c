/* warnings: what a tree copy could not preserve. Each kind is reported once, from any thread. */
#ifndef GFSCTL_WARNINGS_H
#define GFSCTL_WARNINGS_H

#include "client/gfsctl/core/core.h"

enum warning {
    WARNING_NANOSECONDS,
    WARNING_HARD_LINKS,
    WARNING_XATTRS,
    WARNING_ACLS,
    WARNING_OWNERS,
    WARNING_POLICIES,
    WARNING_QUOTAS,
    WARNING_RETENTIONS,
    WARNING_BUCKETS,
    WARNING_KEYS,
    WARNING_ENCRYPTION,
    WARNING_LAYOUTS,
    WARNING_COUNT,
};

struct warnings {
    atomic_bool is_reported[WARNING_COUNT];
};

#define WARNINGS_OLD_MASTER "the master runs an older release"

void warnings_report(struct warnings *warnings, const struct ctl *ctl, enum warning warning,
                     const char *reason);

#endif
