#include "warnings.h"

void warnings_report(struct warnings *warnings, const struct ctl *ctl, enum warning warning,
                     const char *reason)
{
    static const char *const texts[WARNING_COUNT] = {
        [WARNING_NANOSECONDS] = "times are kept only to the millisecond",
        [WARNING_HARD_LINKS] = "some hard links are copied as separate files",
        [WARNING_XATTRS] = "some extended attributes are not copied",
        [WARNING_ACLS] = "some ACLs are not copied",
    };
    if (!atomic_exchange(&warnings->is_reported[warning], true)) {
        (void)ctl_fail(ctl, "warning: %s: %s", texts[warning], reason);
    }
}
