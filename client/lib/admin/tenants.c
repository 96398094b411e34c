/* The calls of gfs_tenant.h. */
#include <stdio.h>

#include "client/lib/reply/reply_module.h"
#include "gfs_tenant.h"
#include "tenant.pb-c.h"

enum gfs_err gfs_rate_limit_set(struct gfs *fs, enum gfs_tenant_kind kind, const char *name,
                                uint64_t requests_per_s, uint64_t bytes_per_s)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__RateLimitSetRequest msg = GFS__RATE_LIMIT_SET_REQUEST__INIT;
    msg.kind = kind;
    msg.name = (char *)name;
    msg.requests_per_s = requests_per_s;
    msg.bytes_per_s = bytes_per_s;
    msg.op_id = fs_make_id(fs, id);
    return newer_request(fs, GFS_MSG_RATE_LIMIT_SET, &msg.base, "rate limit", name, "rate limits",
                         NULL);
}

enum gfs_err gfs_tenants(struct gfs *fs, bool limited,
                         void (*each)(void *arg, const struct gfs_tenant_load *load), void *arg)
{
    Gfs__TenantsRequest msg = GFS__TENANTS_REQUEST__INIT;
    Gfs__TenantsReply *reply = NULL;
    if (each == NULL) {
        return failure_set(GFS_ERR_INVAL, "tenants: the callback is missing");
    }
    msg.limited = limited;
    enum gfs_err err = newer_request(fs, GFS_MSG_TENANTS, &msg.base, "tenants", NULL,
                                     "rate limits or load by tenant", &reply);
    if (err != GFS_OK) {
        return err;
    }
    for (size_t i = 0; i < reply->n_tenants; i++) {
        if (reply->tenants[i]->kind < TENANT_KINDS) {
            struct gfs_tenant_load load = {0};
            (void)reply_tenant_load(&load, &reply->tenants[i]->base); /* it only borrows */
            each(arg, &load);
        }
    }
    protobuf_c_message_free_unpacked(&reply->base, NULL);
    return GFS_OK;
}

enum gfs_err gfs_quotas(struct gfs *fs,
                        void (*each)(void *arg, const struct gfs_policy_quota *quota), void *arg)
{
    Gfs__QuotasRequest msg = GFS__QUOTAS_REQUEST__INIT;
    if (each == NULL) {
        return failure_set(GFS_ERR_INVAL, "quotas: the callback is missing");
    }
    do {
        Gfs__QuotasReply *reply = NULL;
        enum gfs_err err =
            newer_request(fs, GFS_MSG_QUOTAS, &msg.base, "quotas", NULL, "list of quotas", &reply);
        if (err != GFS_OK) {
            return err;
        }
        for (size_t i = 0; i < reply->n_quotas; i++) {
            const Gfs__QuotaUse *use = reply->quotas[i];
            char path[GFS_PATH_MAX_BYTES + 1];
            snprintf(path, sizeof(path), "%.*s", (int)use->path.len,
                     use->path.len > 0 ? (const char *)use->path.data : "");
            each(arg, &(struct gfs_policy_quota){
                          .key = use->key, .limit = use->limit, .used = use->used, .from = path});
        }
        msg.from = reply->next;
        protobuf_c_message_free_unpacked(&reply->base, NULL);
    } while (msg.from != 0);
    return GFS_OK;
}
