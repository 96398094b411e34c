/*
 * names: requests about names and files: lookup, create, rename, remove, attributes, policies, the
 * trash. Door of master/service/names. Floor 6.
 */
#ifndef MASTER_SERVICE_NAMES_ROOM_H
#define MASTER_SERVICE_NAMES_ROOM_H

#include "master/service/op/op.h"

/* ---- service_cut.c ---- */
/* Goes on giving back what truncations cut off, if there is any. */
void service_cut(struct service *service);

/* ---- service_trash.c ---- */
struct service_bin {
    struct ns_bin bin;
    char by[128];
};
/* What is to become of what loses this name by this request. */
const struct ns_bin *service_bin(const struct service *service, const struct rpc_request *request,
                                 ProtobufCBinaryData path, struct service_bin *store);
/* Of the name alone, when what has it is moved. */
const struct ns_bin *service_bin_moved(const struct service *service,
                                       const struct rpc_request *request, ProtobufCBinaryData path,
                                       struct service_bin *store);
/* Gives back what has been in the trash for long enough. */
void service_trash_tick(struct service *service);

/* ---- service_policy_count.c ---- */
/* Answers op->reply, a Gfs__PolicyGetReply, when all below is counted. */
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
