/* The calls of gfs.h for the cluster's capacity and health. Layer 6. */

#include "client/lib/reply/reply_module.h"
#include "gfs_coding.h"
#include "master.pb-c.h"

struct statfs_answer {
    struct gfs_statfs *statfs;
    struct gfs_host_counts hosts;
    struct gfs_cluster_status status;
    struct gfs_coding coding;
};

/* None of these conversions allocates, so none fails. */
static enum gfs_err statfs_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__StatfsReply *reply = (const Gfs__StatfsReply *)msg;
    struct statfs_answer *answer = arg;
    if (reply->status != NULL) {
        (void)reply_cluster_status(&answer->status, &reply->status->base);
    } else {
        uint64_t all = reply->capacity_bytes, used = reply->used_bytes;
        answer->status.writable_bytes = all > used ? all - used : 0;
        answer->status.is_estimate = true;
    }
    if (reply->coding != NULL) {
        (void)reply_coding(&answer->coding, &reply->coding->base);
    }
    (void)reply_host_counts(&answer->hosts, msg);
    return reply_statfs(answer->statfs, msg);
}

enum gfs_err gfs_statfs(struct gfs *fs, struct gfs_statfs *ret_statfs)
{
    return gfs_statfs_hosts(fs, ret_statfs, NULL, 0);
}

static enum gfs_err statfs_call(struct gfs *fs, struct statfs_answer *ret_answer)
{
    Gfs__StatfsRequest msg = GFS__STATFS_REQUEST__INIT;
    return reply_ask(fs, GFS_MSG_STATFS, &msg.base, "statfs", NULL, statfs_take, ret_answer);
}

enum gfs_err gfs_statfs_hosts(struct gfs *fs, struct gfs_statfs *ret_statfs,
                              struct gfs_host_counts *ret_hosts, size_t hosts_size)
{
    struct statfs_answer answer = {.statfs = ret_statfs};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        copy_sized(ret_hosts, hosts_size, &answer.hosts, sizeof(answer.hosts));
    }
    return err;
}

enum gfs_err gfs_statfs_status(struct gfs *fs, struct gfs_statfs *ret_statfs,
                               struct gfs_cluster_status *ret_status, size_t status_size)
{
    struct statfs_answer answer = {.statfs = ret_statfs};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        copy_sized(ret_status, status_size, &answer.status, sizeof(answer.status));
    }
    return err;
}

enum gfs_err gfs_statfs_coding(struct gfs *fs, struct gfs_statfs *ret_statfs,
                               struct gfs_coding *ret_coding, size_t coding_size)
{
    struct statfs_answer answer = {.statfs = ret_statfs};
    enum gfs_err err = statfs_call(fs, &answer);
    if (err == GFS_OK) {
        copy_sized(ret_coding, coding_size, &answer.coding, sizeof(answer.coding));
    }
    return err;
}
