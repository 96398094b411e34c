/* rpc_table: gfs_msg.tbl with the messages' descriptors and who may send what. Floor 4. */
#ifndef COMMON_RPC_TABLE_H
#define COMMON_RPC_TABLE_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/auth/auth.h"
#include "gfs_msg.h"

struct rpc_type {
    const char *name; /* NULL: no such type */
    enum gfs_msg type;
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *reply;
    const char *from; /* roles: C, A, S, M */
    const char *to;   /* likewise */
};

#define RPC_TABLE_SIZE 576

/* NULL when the number is unknown. */
const struct rpc_type *rpc_table_find(unsigned number);
bool rpc_table_allows(const struct rpc_type *type, enum gfs_role role);
/* Whether a client must be an administrator to send it. */
bool rpc_table_needs_admin(const struct rpc_type *type);
/* For an allowed role: checks that `who` is an administrator, if the type needs one. who NULL: no
 * credentials. */
bool rpc_table_admits(const struct rpc_type *type, enum gfs_role role,
                      const struct auth_subject *who);
/* Whether this type may be sent to a peer of that role, which must be valid. */
bool rpc_table_serves(const struct rpc_type *type, enum gfs_role role);

#endif
