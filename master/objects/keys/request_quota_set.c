/* QUOTA_SET: a gateway changes the quotas of a bucket on behalf of an admin key. Layer 6. */
#include <string.h>

#include "key_requests.h"
#include "policy.pb-c.h"

#define QUOTA_KINDS 2U

static void parse(struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_OWNER, REQUEST_CHANGES_INODE);
    request->op_id = msg->op_id;
}

/* Not the directory itself, whose quota limits all buckets together. A path that resolves has no
 * links or dots, so its text decides. */
static bool is_below(ProtobufCBinaryData path, const char *directory)
{
    size_t len = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    return path.len > len + 1 && memcmp(path.data, directory, len) == 0 && path.data[len] == '/' &&
           path.data[len + 1] != '/';
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    const struct access_key *admin = NULL;
    enum gfs_err err = key_requests_authorize(op, msg->admin_key, &admin);
    if (err != GFS_OK) {
        return err;
    }
    if (admin != NULL && request->user.ids != NULL &&
        !is_below(msg->path, admin->record->directory)) {
        return op_refuse(op, GFS_ERR_ACCESS, "it is not below the admin key's directory");
    }
    return request->paths[0].at.err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    struct policy_change list[QUOTA_KINDS] = {0};
    for (size_t i = 0; i < msg->n_changes; i++) {
        const Gfs__PolicyChange *change = msg->changes[i];
        enum policy_key key = POLICY_KEYS;
        if (i == QUOTA_KINDS || !policy_find_key(change->key, &key) ||
            (key != POLICY_QUOTA_BYTES && key != POLICY_QUOTA_FILES)) {
            return op_refuse(op, GFS_ERR_INVAL, "an admin key changes only the two quotas");
        }
        list[i] =
            (struct policy_change){.key = key, .unset = change->unset, .value = change->value};
    }
    return ns_policy_set(request->ns, request->paths[0].at.inode, list, msg->n_changes,
                         service_wall_ms(), service_changes(op->service));
}

const struct request_type request_quota_set = {.parse = parse, .check = check, .apply = apply};
