/*
 * metadata: gives a target the extended attributes, ACLs, mode and time of its source. ACLs travel
 * as the attributes system.posix_acl_access and system.posix_acl_default.
 *
 * An attribute that the target refuses is a warning, not a failure. The group bits of a file with
 * an ACL are its mask, so without the ACL they are reduced to what the owning group had.
 */
#ifndef GFSCTL_METADATA_H
#define GFSCTL_METADATA_H

#include "side.h"
#include "warnings.h"

struct metadata {
    struct warnings *warnings;
    const struct side *from_side, *to_side;
    const char *from, *to;
    struct side_entry wanted, now;
    bool removes_xattrs, removes_acls; /* those that only the target has */
    bool skips_default_acl;            /* the directory is still being filled */
};

/* Prints its failures. Updates metadata->now. */
enum ctl_exit metadata_apply(struct metadata *metadata);
/* Whether the mode, an attribute, or the time at the coarser precision differs. */
bool metadata_differs(const struct metadata *metadata);

#endif
