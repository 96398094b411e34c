/*
 * xattr_list: the extended attributes of one inode as one byte string, in the order in which they
 * were last set. Floor 5, pure.
 *
 *   name bytes u8 · value bytes u24 (big-endian) · name · value, one after the other
 */
#ifndef MASTER_XATTR_LIST_H
#define MASTER_XATTR_LIST_H

#include "namespace.h"
#include "store.pb-c.h"

#define NS_XATTR_NAME_MAX_BYTES  255U
#define NS_XATTR_VALUE_MAX_BYTES (64U << 10)
#define NS_XATTRS_MAX            256U         /* of one inode, without its ACLs */
#define NS_XATTRS_MAX_BYTES      (128U << 10) /* their names and values together */

struct xattr_entry {
    struct ns_bytes name;
    struct ns_bytes value;
};

/* Iterates: *inout_at starts at 0. False at the end, or at a malformed entry. */
bool xattr_list_next(ProtobufCBinaryData list, size_t *inout_at, struct xattr_entry *ret_entry);
bool xattr_list_is_valid(ProtobufCBinaryData list);
bool xattr_list_find(ProtobufCBinaryData list, struct ns_bytes name, struct ns_bytes *ret_value);
/* Makes a copy, to be freed, in which the name has this value, or is missing if value is NULL.
 * REQUIRES: name and value are within their limits. ATTRS_FULL, NO_MEMORY. */
enum gfs_err xattr_list_edit(ProtobufCBinaryData list, struct ns_bytes name,
                             const struct ns_bytes *value,
                             ProtobufCBinaryData *ret_list) GFS_MUST_CHECK;

#endif
