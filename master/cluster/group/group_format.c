/* group_format: keeps masters of older releases away from metadata that they cannot read. */
#include <stdio.h>

#include "group_int.h"

void group_format_refresh(struct group *group)
{
    struct raft_node_stat stat;
    struct formats_member members[RAFT_NODE_MEMBERS_MAX] = {{0}};
    raft_node_stat(group->node, &stat);
    for (size_t i = 0; i < stat.peer_count; i++) {
        const struct raft_node_member *member = &stat.peers[i].member;
        members[i].id = member->id;
        snprintf(members[i].addr, sizeof(members[i].addr), "%.*s", (int)sizeof(members[i].addr) - 1,
                 member->address);
    }
    pthread_mutex_lock(&group->lock);
    formats_set_members(&group->formats, members, stat.peer_count);
    if (stat.role == RAFT_NODE_LEADER) {
        struct formats_member *self = formats_heard(&group->formats, stat.self_id, RECORD_FORMAT);
        self->many_links = true;
    }
    pthread_mutex_unlock(&group->lock);
}

void group_format_heard(struct group *group, const Gfs__MasterHello *hello)
{
    group_format_refresh(group);
    pthread_mutex_lock(&group->lock);
    struct formats_member *member = formats_heard(&group->formats, hello->id, hello->newest_format);
    member->many_links = hello->many_links;
    pthread_mutex_unlock(&group->lock);
}

bool group_format_admits(const struct group *group, uint32_t newest_format,
                         char ret_detail[GROUP_DETAIL_BYTES])
{
    uint32_t format = replica_format(group->replica);
    if (format == RECORD_FORMAT_BASE || newest_format >= format) {
        return true;
    }
    snprintf(ret_detail, GROUP_DETAIL_BYTES,
             "the group's metadata has format %u, which this older gfs-master cannot read; "
             "upgrade it",
             format);
    return false;
}

enum gfs_err group_format_readers(void *arg, uint32_t format, struct ns_readers *inout_readers,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    struct group *group = arg;
    pthread_mutex_lock(&group->lock);
    enum gfs_err err =
        formats_readers(&group->formats, format, inout_readers, ret_detail, RPC_DETAIL_MAX_BYTES);
    pthread_mutex_unlock(&group->lock);
    return err;
}

bool group_allows_many_links(void *arg)
{
    struct group *group = arg;
    pthread_mutex_lock(&group->lock);
    bool allows = formats_allow_many_links(&group->formats);
    pthread_mutex_unlock(&group->lock);
    return allows;
}
