/*
 * acl_xattr: access control lists as Linux shows them in the extended attributes
 * system.posix_acl_access and system.posix_acl_default. Floor 2, pure.
 *
 *   version u32 = 2, then for each entry: tag u16 · rights u16 · id u32          (little-endian)
 *
 * `part` is 0 for the access ACL, or ACL_DEFAULT.
 */
#ifndef COMMON_ACL_XATTR_H
#define COMMON_ACL_XATTR_H

#include "acl.h"

#define ACL_XATTR_ENTRIES_MAX (ACL_NAMED_MAX + 4)
#define ACL_XATTR_MAX_BYTES   (4 + 8 * ACL_XATTR_ENTRIES_MAX)
#define ACL_XATTR_CHANGES_MAX (1 + ACL_XATTR_ENTRIES_MAX)

/* Returns the value's length; 0 if there is no such ACL beyond the mode. acl may be NULL. */
size_t acl_xattr_encode(const struct acl *acl, uint32_t mode, unsigned part,
                        uint8_t ret_value[ACL_XATTR_MAX_BYTES]);
/* Turns a value into changes for acl_change that replace the part. A value without entries removes
 * it and leaves `mode` as it is. INVAL: malformed. UNSUPPORTED: another version. TOO_LARGE: over
 * ACL_NAMED_MAX. */
enum gfs_err acl_xattr_decode(const uint8_t *value, size_t value_bytes, uint32_t mode,
                              unsigned part, uint64_t ret_changes[ACL_XATTR_CHANGES_MAX],
                              size_t *ret_count) GFS_MUST_CHECK;

#endif
