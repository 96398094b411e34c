/* group_standing: who leads and of which cluster this is, for every thread. */
#include <string.h>

#include "common/process/process.h"
#include "group_int.h"

void group_redirect(struct group *group, struct rpc_request *take_request)
{
    char leader[ADDR_TEXT_MAX_BYTES], why[GROUP_WHY_BYTES];
    pthread_mutex_lock(&group->lock);
    strcpy(leader, group->leader_addr);
    strcpy(why, group->why);
    bool leading = group->leading && !atomic_load(&group->lost);
    pthread_mutex_unlock(&group->lock);
    if (leading && atomic_load(&group->has_resigned)) {
        rpc_reply_not_leader(take_request, NULL, "the leader is handing over");
    } else if (leading) {
        rpc_reply_error(take_request, GFS_ERR_STARTING, GROUP_LOADING_MS,
                        "the new leader is loading");
    } else {
        rpc_reply_not_leader(take_request, leader, why[0] != '\0' ? why : NULL);
    }
}

void group_write_unloaded(struct group *group, FILE *out)
{
    char why[GROUP_WHY_BYTES];
    pthread_mutex_lock(&group->lock);
    strcpy(why, group->why);
    pthread_mutex_unlock(&group->lock);
    if (uuid_is_zero(group->options.cluster_id)) {
        fputs("it has no metadata yet: it is new, or its disk is not mounted\n", out);
    } else if (why[0] != '\0') {
        fprintf(out, "it has metadata, and waits for a majority to elect a leader (%s)\n", why);
    } else {
        fputs("it has metadata, and is catching up with its group\n", out);
    }
}

void group_set_cluster(struct group *group, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    pthread_mutex_lock(&group->lock);
    memcpy(group->cluster_id, cluster_id, GFS_UUID_BYTES);
    pthread_mutex_unlock(&group->lock);
    rpc_client_set_cluster(group->client, cluster_id);
}

bool group_leads(const void *arg)
{
    const struct group *group = arg;
    return group->node != NULL && !atomic_load(&group->has_resigned) &&
           loop_now_ms() < raft_node_leads_until_ms(group->node);
}
