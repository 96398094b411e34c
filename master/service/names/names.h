/*
 * names: requests about names and files: lookup, create, rename, remove, attributes, policies, the
 * trash. Door of master/service/names. Floor 6.
 */
#ifndef MASTER_SERVICE_NAMES_ROOM_H
#define MASTER_SERVICE_NAMES_ROOM_H

#include "master/service/op/op.h"

/* ---- service_cut.c ---- */
/* Starts releasing the chunks that truncations cut off, if any are left. */
void service_cut(struct service *service);

/* ---- service_trash.c ---- */
struct service_bin {
    struct ns_bin bin;
    char by[128];
};
/* How the trash keeps the file or directory that this request removes from `path`. */
const struct ns_bin *service_bin(const struct service *service, const struct rpc_request *request,
                                 ProtobufCBinaryData path, struct service_bin *store);
/* The same for the source of a rename: only the old name is remembered. */
const struct ns_bin *service_bin_moved(const struct service *service,
                                       const struct rpc_request *request, ProtobufCBinaryData path,
                                       struct service_bin *store);
/* Frees trash entries that have expired. */
void service_trash_tick(struct service *service);

/* ---- service_policy_count.c ---- */
/* Counts the tree below the inode, then sends op->reply, a Gfs__PolicyGetReply. */
void service_policy_count(struct op *op, uint64_t inode);

/* ---- handlers, by file ---- */
/* service_attr.c */
service_handler_fn service_setattr;
/* service_files.c */
service_handler_fn service_create, service_publish, service_abandon, service_commit,
    service_truncate;
/* service_names.c */
service_handler_fn service_lookup, service_readdir, service_mkdir, service_remove, service_rename;
/* service_policy.c */
service_handler_fn service_policy_get, service_policy_set;
/* service_whoami.c */
service_handler_fn service_whoami, service_access;
/* service_at.c: LOOKUP and READDIR with a time */
service_handler_fn service_lookup_at, service_readdir_at;
/* service_trash.c */
service_handler_fn service_undelete, service_trash, service_purge;

#endif
