#include "rebuild_ca.h"

#include <time.h>

#include "group.pb-c.h"
#include "master/core/journal/journal.h"

/* Release step.changes afterwards. */
static struct ca_step begin_step(struct ca *ca, struct changes *changes, char *ret_detail)
{
    changes_init(changes);
    ret_detail[0] = '\0';
    return (struct ca_step){.ca = ca,
                            .now_s = time(NULL),
                            .grace_s = INT32_MAX,
                            .changes = changes,
                            .detail = ret_detail};
}

enum gfs_err rebuild_ca_init(struct issuer *issuer, struct auth *auth)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_file *file = NULL;
    struct changes changes;
    const struct ca_step step = begin_step(&issuer->ca, &changes, detail);
    issuer->auth = auth;
    enum gfs_err err = auth != NULL ? auth_file_open(auth_path(auth), &file, detail) : GFS_OK;
    const Gfs__CaRenewal *renewal = file != NULL ? auth_file_renewal(file) : NULL;
    if (renewal != NULL && renewal->issuer != NULL) {
        err = ca_import(&step, renewal->issuer, NULL, 0);
        if (err == GFS_OK) {
            err = ca_configure(&step, renewal->lifetime_s, "");
        }
    }
    auth_file_free(file);
    changes_release(&changes);
    return err;
}

/* A token needs the master's address. */
static enum gfs_err list_masters(struct issuer_call *call)
{
    Gfs__MastersReply reply = GFS__MASTERS_REPLY__INIT;
    Gfs__MasterInfo info = GFS__MASTER_INFO__INIT;
    Gfs__MasterInfo *list = &info;
    info.addr = (char *)rpc_conn_local_addr(call->request->conn);
    info.role = (char *)"leader";
    info.state = (char *)"rebuilding";
    reply.masters = &list;
    reply.n_masters = 1;
    return issuer_reply(call, &reply.base);
}

typedef enum gfs_err handler_fn(struct issuer_call *call);

static handler_fn *handler_of(const struct rpc_request *request)
{
    const Gfs__CaTokenRequest *token = (const void *)request->msg;
    switch (request->type) {
    case GFS_MSG_MASTERS:
        return list_masters;
    case GFS_MSG_CA_CHAIN:
        return issuer_chain;
    case GFS_MSG_CA_ENROL:
        return issuer_enrol;
    case GFS_MSG_CA_RENEW:
        return issuer_put_off_renewal;
    case GFS_MSG_CA_TOKEN_CREATE: /* the ids of users are not known yet */
        return token->subject != NULL && token->subject->role != AUTH_ROLE_USER
                   ? issuer_create_token
                   : NULL;
    default:
        return NULL;
    }
}

bool rebuild_ca_takes(struct issuer *issuer, struct rpc_request *request)
{
    handler_fn *handler = handler_of(request);
    if (handler == NULL || ca_state(&issuer->ca) == NULL ||
        rpc_conn_subject(request->conn) == NULL) {
        return false;
    }
    char detail[AUTH_DETAIL_BYTES];
    struct changes changes;
    struct issuer_call call = {.issuer = issuer,
                               .step = begin_step(&issuer->ca, &changes, detail),
                               .request = request};
    enum gfs_err err = handler(&call);
    if (err == GFS_OK) {
        rpc_reply(request, call.reply, NULL);
    } else {
        rpc_reply_error(request, err, 0, detail);
    }
    protobuf_c_message_free_unpacked(call.reply, NULL);
    changes_release(&changes);
    return true;
}

enum gfs_err rebuild_ca_save(const struct issuer *issuer, struct kv *kv)
{
    if (ca_state(&issuer->ca) == NULL) {
        return GFS_OK;
    }
    char detail[AUTH_DETAIL_BYTES];
    struct issuer rebuilt = {0};
    struct changes changes;
    const struct ca_step step = begin_step(&rebuilt.ca, &changes, detail);
    enum gfs_err err = issuer_load(&rebuilt, kv);
    if (err == GFS_OK) {
        err = ca_merge(&step, &issuer->ca);
    }
    if (err == GFS_OK) {
        const struct journal_backend backend = journal_backend_kv(kv);
        const struct changes *list[1] = {&changes};
        err = backend.commit(backend.arg, list, 1);
    }
    changes_release(&changes);
    issuer_release(&rebuilt);
    return err;
}
