/* The space that statfs shows. Layer 6. */
#include <string.h>
#include <sys/param.h>

#include "common/coding/coding.h"
#include "op.h"
#include "policy.pb-c.h"

#define FILES_FREE (1ULL << 31) /* without a quota, the master's memory is the limit */

/* Shows the quota if it leaves less than is free otherwise. */
static void apply_quota(uint64_t limit, uint64_t used, uint64_t *inout_total, uint64_t *inout_free)
{
    uint64_t left = limit > used ? limit - used : 0;
    if (left <= *inout_free) {
        *inout_total = limit;
        *inout_free = left;
    }
}

/* 0: it is not set. */
static uint64_t value_of(const struct gfs_policy *policy, const char *key)
{
    for (size_t i = 0; policy != NULL && i < policy->value_count; i++) {
        if (strcmp(policy->values[i].key, key) == 0) {
            return policy->values[i].value;
        }
    }
    return 0;
}

/* The length of the files that take so much space on disks. */
static uint64_t file_bytes(uint64_t disk_bytes, uint64_t goal, struct code code)
{
    uint32_t parts = code_parts(code);
    return parts != 0 ? disk_bytes / parts * code.data : disk_bytes / MAX(goal, 1);
}

static struct vfs_space to_space(const struct gfs_statfs *cluster,
                                 const struct gfs_cluster_status *status,
                                 const struct gfs_policy *policy, struct code code)
{
    uint64_t goal = value_of(policy, "goal");
    goal = MIN(goal, status->servers_writable ?: goal); /* the replicas that a new chunk gets */
    uint64_t bytes = file_bytes(cluster->capacity_bytes, goal, code);
    struct vfs_space space = {.bytes = bytes,
                              .free_bytes = bytes,
                              .files = cluster->files + cluster->directories + FILES_FREE,
                              .free_files = FILES_FREE};
    apply_quota(bytes, file_bytes(cluster->used_bytes, goal, code), &space.bytes,
                &space.free_bytes);
    for (size_t i = 0; policy != NULL && i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        if (strcmp(quota->key, "quota_bytes") == 0) {
            apply_quota(quota->limit, quota->used, &space.bytes, &space.free_bytes);
        } else {
            apply_quota(quota->limit, quota->used, &space.files, &space.free_files);
        }
    }
    if (status->write_blocker[0] == '\0' || value_of(policy, "goal") <= 1) {
        space.writable_bytes =
            MIN(file_bytes(status->writable_bytes, goal, code), space.free_bytes);
    }
    return space;
}

/* That of the inode, or else of the mounted directory. Without either, *ret_policy stays NULL. */
static enum gfs_err get_policy(struct op *op, struct gfs_policy **ret_policy)
{
    const struct vfs *vfs = op->vfs;
    struct op_call storage;
    const struct gfs_call *call = op_call(op, &storage);
    enum gfs_err err = gfs_policy_get_at(vfs->fs, op->req->inode, "", ret_policy, call);
    if (err == GFS_ERR_ACCESS || err == GFS_ERR_STALE_HANDLE) {
        err = gfs_policy_get_at(vfs->fs, vfs->options.root.inode, "", ret_policy, call);
    }
    if (err == GFS_ERR_UNSUPPORTED) { /* an older master */
        err = gfs_policy_get(vfs->fs, vfs->options.root_path, ret_policy);
    }
    if (err == GFS_ERR_ACCESS || err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_NOT_FOUND) {
        return GFS_OK;
    }
    return err;
}

static enum gfs_err take_code(void *arg, const ProtobufCMessage *msg)
{
    (void)code_from_number(((const Gfs__PolicyGetReply *)msg)->code, arg);
    return GFS_OK;
}

/* Only the master knows what `auto` stands for, and whether a code is safe enough to be used. */
static struct code get_code(struct op *op)
{
    struct op_call storage;
    struct code code = {0};
    enum gfs_err err =
        inode_ask_policy(op->vfs->fs, op->req->inode, "", take_code, &code, op_call(op, &storage));
    return err == GFS_OK ? code : (struct code){0};
}

static enum gfs_err get_space(struct op *op)
{
    struct gfs *fs = op->vfs->fs;
    struct gfs_statfs cluster;
    struct gfs_cluster_status status;
    struct gfs_policy *policy = NULL;
    enum gfs_err err = gfs_statfs_status(fs, &cluster, &status, sizeof(status));
    if (err == GFS_OK) {
        err = get_policy(op, &policy);
    }
    if (err != GFS_OK) {
        return err;
    }
    const struct code code =
        value_of(policy, "code") != CODE_NUMBER_NONE ? get_code(op) : (struct code){0};
    op->req->space = to_space(&cluster, &status, policy, code);
    gfs_free(policy);
    return GFS_OK;
}

void op_statfs(struct op *op)
{
    op_run(op, NODE_QUERIES, get_space, op_complete);
}
