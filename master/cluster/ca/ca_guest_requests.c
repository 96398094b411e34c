/* The requests that anybody may send. master/cluster/ca answers them. */
#include "service_ca_impl.h"

static enum gfs_err apply_chain(struct op *op, struct request *request)
{
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    if (err == GFS_OK) {
        err = issuer_chain(&call);
    }
    op->reply = call.reply;
    return err;
}

const struct request_type request_ca_chain = {.flags = REQUEST_STATUS, .apply = apply_chain};

static enum gfs_err apply_grant(struct op *op, struct request *request)
{
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    if (err == GFS_OK) {
        err = service_ca_configure(op->service, &call.step);
    }
    if (err == GFS_OK) {
        err = op->request->type == GFS_MSG_CA_ENROL ? issuer_enrol(&call) : issuer_renew(&call);
    }
    for (size_t i = 0; i < AUTH_ENROL_MAX; i++) {
        const Gfs__CaCredential *issued = call.issued[i];
        if (issued != NULL) {
            service_event(op->service, EVENT_CREDENTIAL_ISSUED, "role=%s name=%s token=%s from=%s",
                          auth_role_name((enum auth_role)issued->subject->role),
                          issued->subject->name, issued->token,
                          rpc_conn_peer_addr(op->request->conn));
        }
    }
    op->reply = call.reply;
    return err;
}

const struct request_type request_ca_enrol = {.apply = apply_grant};
const struct request_type request_ca_renew = {.apply = apply_grant};
