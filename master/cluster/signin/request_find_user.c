/* ACCESS_KEY_USER: tells a gateway whether a name in a policy is that of a user. Layer 6. */
#include "master/objects/keys/keys.h"
#include "service_signin.h"

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__AccessKeyUserRequest *msg = request->msg;
    if (!key_requests_is_gateway(op)) {
        return op_refuse(op, GFS_ERR_ACCESS,
                         "only a gateway credential with --caller-uids may ask");
    }
    const struct signin_step step = service_signin_step(op->service, op->detail);
    struct auth_ids ids;
    return signin_find_user(&step, msg->name, &ids) ||
                   accounts_by_name(step.accounts, ACCOUNT_USER, msg->name) != NULL
               ? GFS_OK
               : GFS_ERR_NOT_FOUND;
}

const struct request_type request_access_key_user = {.flags = REQUEST_READ_ONLY, .apply = apply};
