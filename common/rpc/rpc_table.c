/* rpc_table: gfs_msg.tbl by number. */
#include "rpc_table.h"

#include <string.h>

#include "msg_descriptors.h"

static const struct rpc_type rpc_table[RPC_TABLE_SIZE] = {
#define GFS_MSG(label, number, request_name, reply_name, askers, asked, right, audit) \
    [number] = {.name = #label,                                                       \
                .type = GFS_MSG_##label,                                              \
                .request = GFS_DESCRIPTOR_##request_name,                             \
                .reply = GFS_DESCRIPTOR_##reply_name,                                 \
                .from = askers,                                                       \
                .to = asked},
#include "gfs_msg.tbl"
#undef GFS_MSG
};

const struct rpc_type *rpc_table_find(unsigned number)
{
    return number < RPC_TABLE_SIZE && rpc_table[number].name ? &rpc_table[number] : NULL;
}

bool rpc_table_needs_admin(const struct rpc_type *type)
{
    return strchr(type->from, 'A') != NULL;
}

bool rpc_table_admits(const struct rpc_type *type, enum gfs_role role,
                      const struct auth_subject *who)
{
    return !who || role != GFS_ROLE_CLIENT || !rpc_table_needs_admin(type) ||
           who->role == AUTH_ROLE_MASTER || auth_is_in_group(who, AUTH_GROUP_ADMIN) ||
           (strchr(type->from, 'P') != NULL && auth_pair_of(who) != 0);
}

static bool has_role(const char *letters, enum gfs_role role)
{
    switch (role) {
    case GFS_ROLE_CLIENT:
        return strchr(letters, 'C') != NULL;
    case GFS_ROLE_CHUNKSERVER:
        return strchr(letters, 'S') != NULL;
    case GFS_ROLE_MASTER:
        return strchr(letters, 'M') != NULL;
    }
    return false;
}

bool rpc_table_serves(const struct rpc_type *type, enum gfs_role role)
{
    return has_role(type->to, role);
}

bool rpc_table_allows(const struct rpc_type *type, enum gfs_role role)
{
    return has_role(type->from, role) || (role == GFS_ROLE_CLIENT && rpc_table_needs_admin(type));
}
