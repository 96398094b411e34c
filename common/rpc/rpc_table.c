/*
 * rpc_table: the table by number. protobuf-c names descriptors in snake case, which no macro makes
 * out of the table's names; the list below translates, and a missing line does not compile.
 */
#include "rpc_table.h"

#include <string.h>

#include "access.pb-c.h"
#include "admin.pb-c.h"
#include "chunk.pb-c.h"
#include "control.pb-c.h"
#include "explain.pb-c.h"
#include "group.pb-c.h"
#include "master.pb-c.h"
#include "policy.pb-c.h"
#include "rebuild.pb-c.h"
#include "repair.pb-c.h"
#include "rpc.pb-c.h"
#include "servers.pb-c.h"
#include "trash.pb-c.h"

/* clang-format off */
#define RPC_TABLE_WhoamiRequest &gfs__whoami_request__descriptor
#define RPC_TABLE_WhoamiReply &gfs__whoami_reply__descriptor
#define RPC_TABLE_AccessRequest &gfs__access_request__descriptor
#define RPC_TABLE_AccessReply &gfs__access_reply__descriptor
#define RPC_TABLE_Hello &gfs__hello__descriptor
#define RPC_TABLE_HelloOk &gfs__hello_ok__descriptor
#define RPC_TABLE_Ping &gfs__ping__descriptor
#define RPC_TABLE_Pong &gfs__pong__descriptor
#define RPC_TABLE_LookupRequest &gfs__lookup_request__descriptor
#define RPC_TABLE_LookupReply &gfs__lookup_reply__descriptor
#define RPC_TABLE_ReaddirRequest &gfs__readdir_request__descriptor
#define RPC_TABLE_ReaddirReply &gfs__readdir_reply__descriptor
#define RPC_TABLE_CreateRequest &gfs__create_request__descriptor
#define RPC_TABLE_CreateReply &gfs__create_reply__descriptor
#define RPC_TABLE_PublishRequest &gfs__publish_request__descriptor
#define RPC_TABLE_PublishReply &gfs__publish_reply__descriptor
#define RPC_TABLE_AbandonRequest &gfs__abandon_request__descriptor
#define RPC_TABLE_RepairRequest &gfs__repair_request__descriptor
#define RPC_TABLE_RepairReply &gfs__repair_reply__descriptor
#define RPC_TABLE_BackupRequest &gfs__backup_request__descriptor
#define RPC_TABLE_BackupReply &gfs__backup_reply__descriptor
#define RPC_TABLE_TellRequest &gfs__tell_request__descriptor
#define RPC_TABLE_TellReply &gfs__tell_reply__descriptor
#define RPC_TABLE_FactsRequest &gfs__facts_request__descriptor
#define RPC_TABLE_FactsReply &gfs__facts_reply__descriptor
#define RPC_TABLE_RebuildRequest &gfs__rebuild_request__descriptor
#define RPC_TABLE_RebuildReply &gfs__rebuild_reply__descriptor
#define RPC_TABLE_RollbackRequest &gfs__rollback_request__descriptor
#define RPC_TABLE_OrphansRequest &gfs__orphans_request__descriptor
#define RPC_TABLE_OrphansReply &gfs__orphans_reply__descriptor
#define RPC_TABLE_EmptyReply &gfs__empty_reply__descriptor
#define RPC_TABLE_MkdirRequest &gfs__mkdir_request__descriptor
#define RPC_TABLE_RemoveRequest &gfs__remove_request__descriptor
#define RPC_TABLE_RenameRequest &gfs__rename_request__descriptor
#define RPC_TABLE_SetattrRequest &gfs__setattr_request__descriptor
#define RPC_TABLE_SetattrReply &gfs__setattr_reply__descriptor
#define RPC_TABLE_TruncateRequest &gfs__truncate_request__descriptor
#define RPC_TABLE_CommitRequest &gfs__commit_request__descriptor
#define RPC_TABLE_StatePointRequest &gfs__state_point_request__descriptor
#define RPC_TABLE_StatePointReply &gfs__state_point_reply__descriptor
#define RPC_TABLE_InviteRequest &gfs__invite_request__descriptor
#define RPC_TABLE_MastersChangeRequest &gfs__masters_change_request__descriptor
#define RPC_TABLE_StatfsRequest &gfs__statfs_request__descriptor
#define RPC_TABLE_StatfsReply &gfs__statfs_reply__descriptor
#define RPC_TABLE_ServersRequest &gfs__servers_request__descriptor
#define RPC_TABLE_ServersReply &gfs__servers_reply__descriptor
#define RPC_TABLE_ChunksRequest &gfs__chunks_request__descriptor
#define RPC_TABLE_ChunksReply &gfs__chunks_reply__descriptor
#define RPC_TABLE_LeaseRequest &gfs__lease_request__descriptor
#define RPC_TABLE_LeaseReply &gfs__lease_reply__descriptor
#define RPC_TABLE_PolicyGetRequest &gfs__policy_get_request__descriptor
#define RPC_TABLE_PolicyGetReply &gfs__policy_get_reply__descriptor
#define RPC_TABLE_PolicySetRequest &gfs__policy_set_request__descriptor
#define RPC_TABLE_ReportBadRequest &gfs__report_bad_request__descriptor
#define RPC_TABLE_RegisterRequest &gfs__register_request__descriptor
#define RPC_TABLE_RegisterReply &gfs__register_reply__descriptor
#define RPC_TABLE_HeartbeatRequest &gfs__heartbeat_request__descriptor
#define RPC_TABLE_HeartbeatReply &gfs__heartbeat_reply__descriptor
#define RPC_TABLE_ChunkReportRequest &gfs__chunk_report_request__descriptor
#define RPC_TABLE_ChunkReportReply &gfs__chunk_report_reply__descriptor
#define RPC_TABLE_SetVersionRequest &gfs__set_version_request__descriptor
#define RPC_TABLE_SetVersionReply &gfs__set_version_reply__descriptor
#define RPC_TABLE_GrantLeaseRequest &gfs__grant_lease_request__descriptor
#define RPC_TABLE_DeleteChunksRequest &gfs__delete_chunks_request__descriptor
#define RPC_TABLE_PushRequest &gfs__push_request__descriptor
#define RPC_TABLE_WriteRequest &gfs__write_request__descriptor
#define RPC_TABLE_WriteReply &gfs__write_reply__descriptor
#define RPC_TABLE_ApplyRequest &gfs__apply_request__descriptor
#define RPC_TABLE_ReadRequest &gfs__read_request__descriptor
#define RPC_TABLE_ReadReply &gfs__read_reply__descriptor
#define RPC_TABLE_SnapshotRequest &gfs__snapshot_request__descriptor
#define RPC_TABLE_WaitRequest &gfs__wait_request__descriptor
#define RPC_TABLE_WaitReply &gfs__wait_reply__descriptor
#define RPC_TABLE_AppendedRequest &gfs__appended_request__descriptor
#define RPC_TABLE_AppendedReply &gfs__appended_reply__descriptor
#define RPC_TABLE_SyncChunkRequest &gfs__sync_chunk_request__descriptor
#define RPC_TABLE_SyncChunkReply &gfs__sync_chunk_reply__descriptor
#define RPC_TABLE_CopyChunkRequest &gfs__copy_chunk_request__descriptor
#define RPC_TABLE_CopyChunkReply &gfs__copy_chunk_reply__descriptor
#define RPC_TABLE_CloneChunkRequest &gfs__clone_chunk_request__descriptor
#define RPC_TABLE_CloneChunkReply &gfs__clone_chunk_reply__descriptor
#define RPC_TABLE_AppendRequest &gfs__append_request__descriptor
#define RPC_TABLE_AppendReply &gfs__append_reply__descriptor
#define RPC_TABLE_SettleRequest &gfs__settle_request__descriptor
#define RPC_TABLE_DigestRequest &gfs__digest_request__descriptor
#define RPC_TABLE_DigestReply &gfs__digest_reply__descriptor
#define RPC_TABLE_ScrubRequest &gfs__scrub_request__descriptor
#define RPC_TABLE_ScrubReply &gfs__scrub_reply__descriptor
#define RPC_TABLE_DrainRequest &gfs__drain_request__descriptor
#define RPC_TABLE_UndrainRequest &gfs__undrain_request__descriptor
#define RPC_TABLE_MaintenanceRequest &gfs__maintenance_request__descriptor
#define RPC_TABLE_EndMaintenanceRequest &gfs__end_maintenance_request__descriptor
#define RPC_TABLE_ForgetRequest &gfs__forget_request__descriptor
#define RPC_TABLE_ServerReply &gfs__server_reply__descriptor
#define RPC_TABLE_SetOptionRequest &gfs__set_option_request__descriptor
#define RPC_TABLE_SetOptionReply &gfs__set_option_reply__descriptor
#define RPC_TABLE_OptionsRequest &gfs__options_request__descriptor
#define RPC_TABLE_OptionsReply &gfs__options_reply__descriptor
#define RPC_TABLE_EventsRequest &gfs__events_request__descriptor
#define RPC_TABLE_EventsReply &gfs__events_reply__descriptor
#define RPC_TABLE_UndeleteRequest &gfs__undelete_request__descriptor
#define RPC_TABLE_UndeleteReply &gfs__undelete_reply__descriptor
#define RPC_TABLE_TrashRequest &gfs__trash_request__descriptor
#define RPC_TABLE_TrashReply &gfs__trash_reply__descriptor
#define RPC_TABLE_PurgeRequest &gfs__purge_request__descriptor
#define RPC_TABLE_PurgeReply &gfs__purge_reply__descriptor
#define RPC_TABLE_FsckRequest &gfs__fsck_request__descriptor
#define RPC_TABLE_FsckReply &gfs__fsck_reply__descriptor
#define RPC_TABLE_WhyRequest &gfs__why_request__descriptor
#define RPC_TABLE_WhyReply &gfs__why_reply__descriptor
#define RPC_TABLE_WhatifRequest &gfs__whatif_request__descriptor
#define RPC_TABLE_WhatifReply &gfs__whatif_reply__descriptor
#define RPC_TABLE_TopRequest &gfs__top_request__descriptor
#define RPC_TABLE_TopReply &gfs__top_reply__descriptor
#define RPC_TABLE_MasterHello &gfs__master_hello__descriptor
#define RPC_TABLE_RaftRequest &gfs__raft_request__descriptor
#define RPC_TABLE_MastersRequest &gfs__masters_request__descriptor
#define RPC_TABLE_MastersReply &gfs__masters_reply__descriptor
/* clang-format on */

static const struct rpc_type rpc_table[RPC_TABLE_SIZE] = {
#define GFS_MSG(label, number, request_name, reply_name, askers, asked, right) \
    [number] = {.name = #label,                                                \
                .type = GFS_MSG_##label,                                       \
                .request = RPC_TABLE_##request_name,                           \
                .reply = RPC_TABLE_##reply_name,                               \
                .from = askers,                                                \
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
           who->role == AUTH_ROLE_MASTER || auth_is_in_group(who, AUTH_GROUP_ADMIN);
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
