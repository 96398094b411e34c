/*
 * attributes: the requests about attributes and permissions, and what other requests share with
 * them. Public header of master/fs/attributes. Layer 6.
 */
#ifndef MASTER_FS_ATTRIBUTES_H
#define MASTER_FS_ATTRIBUTES_H

#include "master/core/service/core.h"
#include "object_access.h"
#include "publish_attrs.h"
#include "retention_attrs.h"
#include "service_attrs.h"

#define SERVICE_FOREIGN_FILE "a file below it belongs to another user"

/* ---- request_getxattr.c ---- */
/* Copies the value into the op. *ret_xattr is NULL if the inode has no such attribute. */
enum gfs_err service_fetch_xattr(struct op *op, const struct request *request,
                                 const struct inode *inode, ProtobufCBinaryData name,
                                 Gfs__Xattr **ret_xattr) GFS_MUST_CHECK;

/* ---- name_change.c ---- */
/* The inodes that a request's paths name, before it is applied. 0: none. */
struct service_named {
    uint64_t inodes[REQUEST_PATHS_MAX];
};
struct service_named service_named(const struct request *request);
/* For a request that has just been applied. NULL: its client wants none. `named` may be NULL. */
Gfs__NameChange *service_name_change(struct op *op, const struct request *request,
                                     const struct service_named *named);
/* Fills a NameReply. */
enum gfs_err service_reply_name(struct op *op, const struct request *request,
                                const struct service_named *named);

#endif
