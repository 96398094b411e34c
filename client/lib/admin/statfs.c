/* The calls of gfs.h for the cluster's capacity and health. Layer 6. */
#include <stdio.h>

#include "blocked.h"
#include "client/lib/session/session.h"
#include "gfs_coding.h"
#include "master.pb-c.h"

struct statfs_answer {
    struct gfs_statfs statfs;
    struct gfs_host_counts hosts;
    struct gfs_cluster_status status;
    struct gfs_coding coding;
};

static void coding_take(const Gfs__CodingStatus *from, struct gfs_coding *ret_coding)
{
    *ret_coding = (struct gfs_coding){
        .coded_chunks = from->coded_chunks,
        .overlay_chunks = from->overlay_chunks,
        .coded_bytes = from->coded_bytes,
        .stored_bytes = from->stored_bytes,
        .saved_bytes = from->saved_bytes,
        .left_chunks = from->left_chunks,
        .left_bytes = from->left_bytes,
        .hot_chunks = from->hot_chunks,
        .stalled_chunks = from->stalled_chunks,
        .running = from->running,
        .done_chunks = from->done_chunks,
        .done_bytes = from->done_bytes,
        .failed = from->failed,
    };
    snprintf(ret_coding->reason, sizeof(ret_coding->reason), "%s", from->reason);
    snprintf(ret_coding->advice, sizeof(ret_coding->advice), "%s", from->advice);
}

static void status_take(const Gfs__StatfsReply *reply, struct gfs_cluster_status *ret_status)
{
    const Gfs__ClusterStatus *from = reply->status;
    if (from == NULL) {
        uint64_t all = reply->capacity_bytes, used = reply->used_bytes;
        *ret_status = (struct gfs_cluster_status){.writable_bytes = all > used ? all - used : 0,
                                                  .is_estimate = true};
        return;
    }
    *ret_status = (struct gfs_cluster_status){
        .writable_bytes = from->writable_bytes,
        .servers_full = from->servers_full,
        .servers_failing = from->servers_failing,
        .foreign_servers = from->foreign_servers,
        .looks_empty = from->looks_empty,
    };
    snprintf(ret_status->write_blocker, sizeof(ret_status->write_blocker), "%s",
             from->write_blocker);
    snprintf(ret_status->foreign_warning, sizeof(ret_status->foreign_warning), "%s",
             from->foreign_warning);
}

static enum gfs_err statfs_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__StatfsReply *reply = (const Gfs__StatfsReply *)msg;
    struct statfs_answer *answer = arg;
    status_take(reply, &answer->status);
    if (reply->coding != NULL) {
        coding_take(reply->coding, &answer->coding);
    }
    answer->hosts = (struct gfs_host_counts){
        .up = reply->hosts_up,
        .down = reply->hosts_down,
        .chunks_on_one_host = reply->on_one_host,
    };
    answer->statfs = (struct gfs_statfs){
        .capacity_bytes = reply->capacity_bytes,
        .used_bytes = reply->used_bytes,
        .files = reply->files,
        .directories = reply->directories,
        .chunks = reply->chunks,
        .under_replicated_chunks = reply->under_replicated,
        .lost_chunks = reply->lost,
        .master_memory_bytes = reply->memory_bytes,
        .servers_up = reply->servers_up,
        .servers_down = reply->servers_down,
        .trash_entries = reply->trash_entries,
        .trash_files = reply->trash_files,
        .trash_directories = reply->trash_directories,
        .trash_bytes = reply->trash_bytes,
    };
    return GFS_OK;
}

enum gfs_err gfs_statfs(struct gfs *fs, struct gfs_statfs *ret_statfs)
{
    return gfs_statfs_hosts(fs, ret_statfs, NULL, 0);
}

static enum gfs_err statfs_call(struct gfs *fs, struct statfs_answer *ret_answer)
{
    Gfs__StatfsRequest msg = GFS__STATFS_REQUEST__INIT;
    struct call call = {.type = GFS_MSG_STATFS,
                        .msg = &msg.base,
                        .take = statfs_take,
                        .arg = ret_answer,
                        .what = "statfs"};
    return call_master(fs, &call);
}

enum gfs_err gfs_statfs_hosts(struct gfs *fs, struct gfs_statfs *ret_statfs,
                              struct gfs_host_counts *ret_hosts, size_t hosts_size)
{
    struct statfs_answer answer = {0};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        *ret_statfs = answer.statfs;
        copy_sized(ret_hosts, hosts_size, &answer.hosts, sizeof(answer.hosts));
    }
    return err;
}

enum gfs_err gfs_statfs_status(struct gfs *fs, struct gfs_statfs *ret_statfs,
                               struct gfs_cluster_status *ret_status, size_t status_size)
{
    struct statfs_answer answer = {0};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        *ret_statfs = answer.statfs;
        copy_sized(ret_status, status_size, &answer.status, sizeof(answer.status));
    }
    return err;
}

enum gfs_err gfs_statfs_coding(struct gfs *fs, struct gfs_statfs *ret_statfs,
                               struct gfs_coding *ret_coding, size_t coding_size)
{
    struct statfs_answer answer = {0};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        *ret_statfs = answer.statfs;
        copy_sized(ret_coding, coding_size, &answer.coding, sizeof(answer.coding));
    }
    return err;
}
