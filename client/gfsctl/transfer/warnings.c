#include "warnings.h"

void warnings_report(struct warnings *warnings, const struct ctl *ctl, enum warning warning,
                     const char *reason)
{
    static const char *const texts[WARNING_COUNT] = {
        [WARNING_NANOSECONDS] = "times are kept only to the millisecond",
        [WARNING_HARD_LINKS] = "some hard links are copied as separate files",
        [WARNING_XATTRS] = "some extended attributes are not copied",
        [WARNING_ACLS] = "some ACLs are not copied",
        [WARNING_OWNERS] = "owners and groups are not copied",
        [WARNING_POLICIES] = "policies are not copied",
        [WARNING_QUOTAS] = "quotas are not copied",
        [WARNING_RETENTIONS] = "retentions, legal holds and object lock are not copied",
        [WARNING_BUCKETS] = "bucket settings and S3 ACLs are not copied",
        [WARNING_KEYS] = "S3 keys are not copied",
        [WARNING_ENCRYPTION] = "the requirement of encrypted disks is not copied",
        [WARNING_LAYOUTS] = "goals and chunk sizes, on which record files depend, are not copied",
    };
    if (!atomic_exchange(&warnings->is_reported[warning], true)) {
        (void)ctl_fail(ctl, "warning: %s: %s", texts[warning], reason);
    }
}
