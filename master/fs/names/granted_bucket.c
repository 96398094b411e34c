/* MKDIR and REMOVE of a bucket under a named policy. The gateway decides on the policy, as it does
 * inside a bucket. It cannot act for root, who usually owns the directory of all buckets. Layer 6.
 */
#include "master/objects/keys/keys.h"
#include "names.h"

static bool is_claimed(const struct request *request)
{
    return request->context != NULL && request->context->granted_key[0] != '\0';
}

enum gfs_err granted_bucket_authorize(struct request *request)
{
    if (!is_claimed(request)) {
        return request_authorize_targets(request);
    }
    return ns_access(request->ns, &request->user, &request->paths[0].at, NS_ACCESS_OWNER,
                     &request->denial);
}

enum gfs_err granted_bucket_check(struct op *op, struct request *request)
{
    if (!is_claimed(request)) {
        return GFS_OK;
    }
    const struct request_path *path = &request->paths[0];
    bool is_one_dir = path->effect == REQUEST_ADDS_NAME
                          ? ns_resolved_missing(&path->at) <= 1
                          : request->change.only_dir && !request->recursive;
    if (request->is_replayed || !is_one_dir || !ns_resolved_has_name(&path->at) ||
        path->address.base != 0 || ns_is_key(&path->address)) {
        return GFS_ERR_ACCESS;
    }
    return key_requests_check_directory(op, request->context->granted_key, path->at.dir);
}
