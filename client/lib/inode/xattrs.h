/* xattrs: the calls for extended attributes. Floor 6. */
#ifndef CLIENT_INODE_XATTRS_H
#define CLIENT_INODE_XATTRS_H

#include "operation.h"

ProtobufCBinaryData xattrs_make_name(struct operation *op, const char *name);
/* Checks and copies an attribute. */
void xattrs_make(struct operation *op, const char *name, const void *value, size_t len_bytes,
                 Gfs__Xattr *ret_xattr);

#endif
