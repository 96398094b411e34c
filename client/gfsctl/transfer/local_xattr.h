/* local_xattr: extended attributes of a local_name. The functions are those of xattr(7), which has
 * no forms with a directory descriptor, so they reach the directory through /proc/self/fd. */
#ifndef GFSCTL_LOCAL_XATTR_H
#define GFSCTL_LOCAL_XATTR_H

#include <sys/types.h>

#include "local_name.h"

/* Without /proc, all fail with EOPNOTSUPP. */
ssize_t local_xattr_list(const struct local_name *name, char *list, size_t size_bytes);
ssize_t local_xattr_get(const struct local_name *name, const char *xattr, void *value,
                        size_t size_bytes);
/* value NULL: removes it. */
int local_xattr_set(const struct local_name *name, const char *xattr, const void *value,
                    size_t len_bytes);
bool local_xattr_is_available(void);

#endif
