/*
 * names: requests about names and files: lookup, create, rename, remove, attributes, policies, the
 * trash. Door of master/service/names. Floor 6.
 */
#ifndef MASTER_SERVICE_NAMES_ROOM_H
#define MASTER_SERVICE_NAMES_ROOM_H

#include "master/service/op/op.h"
#include "service_attrs.h"

#define SERVICE_FOREIGN_FILE "a file below it belongs to another user"

/* ---- request_commit.c ---- */
enum gfs_err service_commit(struct op *op, struct inode *inode, const Gfs__CommitRequest *msg,
                            int64_t now_ms) GFS_MUST_CHECK;
/* Completes the reply to a successful commit of request->file. */
void service_committed(const struct request *request, const Gfs__CommitRequest *msg,
                       Gfs__CommitReply *reply);

/* ---- request_remove.c ---- */
/* The authorize_below of a request that removes a tree. */
const char *service_authorize_removal(const struct namespace *ns, const struct ns_user *user,
                                      const struct inode *dir, const struct inode *inode,
                                      bool is_top);

/* ---- service_at.c ---- */
/* Resolves and authorizes a path as of at_ms; op->detail explains a time that is not covered.
 * lists: the caller also needs all entries of the directory. */
enum gfs_err service_lookup_at(struct op *op, const struct ns_address *address, int64_t at_ms,
                               bool lists, struct inode **ret_inode) GFS_MUST_CHECK;
/* For a read of one inode that may ask about the past: the inode of the request's only path, or of
 * `address` at at_ms if the request is historic. */
enum gfs_err service_find(struct op *op, const struct request *request, struct ns_address address,
                          int64_t at_ms, struct inode **ret_inode) GFS_MUST_CHECK;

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
/* These make a NameReply. */
enum gfs_err service_reply_name(struct op *op, const struct request *request,
                                const struct service_named *named);
enum gfs_err service_replay_name(struct op *op, struct request *request);

/* ---- service_cut.c ---- */
/* Starts releasing the chunks that truncations cut off, if any are left. */
void service_cut(struct service *service);

/* ---- service_trash.c ---- */
/* Of the chunkservers that are up. The free_min that a full one keeps counts as used. */
void service_trash_space(const struct service *service, uint64_t *ret_capacity_bytes,
                         uint64_t *ret_used_bytes);

/* ---- service_policy_count.c ---- */
/* Counts the tree below the path, then sends op->reply, a Gfs__PolicyGetReply. */
void service_policy_count(struct op *op, const struct request *request);

#endif
