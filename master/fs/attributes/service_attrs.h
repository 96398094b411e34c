/*
 * service_attrs: changes of attributes as requests carry them, for SETATTR, SETXATTR and PUBLISH.
 * Floor 6. Part of names.h.
 *
 * A SetattrRequest that uses a field of GFS_FEATURE_INODES gets the rules and errors of POSIX. Any
 * other is for the owner alone, is denied with ACCESS, and keeps setuid when the owner changes.
 */
#ifndef MASTER_SERVICE_ATTRS_H
#define MASTER_SERVICE_ATTRS_H

#include "inode.pb-c.h"
#include "master/core/service/core.h"

static inline struct ns_bytes service_bytes(ProtobufCBinaryData bytes)
{
    return (struct ns_bytes){bytes.data, bytes.len};
}

bool service_setattr_is_posix(const Gfs__SetattrRequest *msg);
/* Validates the message, apart from its goal. The result borrows from the request. INVAL. */
enum gfs_err service_setattr_args(const struct request *request, const Gfs__SetattrRequest *msg,
                                  struct ns_setattr_args *ret_args) GFS_MUST_CHECK;
/* Begins a draft with all that the message sets. Release it, also after an error. INVAL, NO_MEMORY.
 */
enum gfs_err service_setattr_draft(const struct request *request, const struct inode *inode,
                                   const Gfs__SetattrRequest *msg,
                                   struct ns_draft *ret_draft) GFS_MUST_CHECK;
/* By the rules of POSIX. PERM, ACCESS. */
enum gfs_err service_setattr_authorize(const struct request *request, const struct inode *inode,
                                       const Gfs__SetattrRequest *msg) GFS_MUST_CHECK;
/* Applies the draft to a named inode, and ends the leases that its new permissions forbid. */
enum gfs_err service_attrs_set(struct op *op, struct request *request, struct inode *inode,
                               const struct ns_draft *draft) GFS_MUST_CHECK;
/* As ns_draft_xattr, with the cause of an error in op->detail. */
enum gfs_err service_draft_xattr(struct op *op, struct ns_draft *draft,
                                 const struct ns_xattr_edit *edit) GFS_MUST_CHECK;
/* An AttrReply about request->result.inode. STALE_HANDLE: a retry finds it gone. */
enum gfs_err service_reply_attr(struct op *op, struct request *request) GFS_MUST_CHECK;

#endif
