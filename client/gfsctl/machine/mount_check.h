/* mount_check: recognizes a DIR that is mistyped, or whose disk is not mounted. */
#ifndef GFSCTL_MOUNT_CHECK_H
#define GFSCTL_MOUNT_CHECK_H

#include "settings.h"

/* Why that directory seems to lack its disk, as in "is on the root file system". NULL: it does not.
 */
const char *mount_check_doubt(const struct settings *settings, const char *dir);

#endif
