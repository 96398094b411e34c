/* RATE_LIMIT_SET: sets, changes or lifts the limit of a user or an access key. Layer 6. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "master/cluster/format/format_module.h"
#include "master/objects/keys/keys.h"
#include "tenant.pb-c.h"
#include "tenant_table.h"

/* A limit outlives its key, and can then still be lifted. */
static enum gfs_err identify(struct op *op, const Gfs__RateLimitSetRequest *msg,
                             struct tenant *ret_tenant)
{
    struct auth_ids ids = {0};
    if (msg->kind == GFS_TENANT_USER && auth_uid_parse(msg->name, &ids)) {
        tenant_init_user(ret_tenant, ids.uid);
        return GFS_OK;
    }
    if (msg->kind != GFS_TENANT_KEY) {
        return op_refuse(op, GFS_ERR_INVAL, "a rate limit is for a uid or an access key");
    }
    if (!tenant_init(ret_tenant, msg->kind, msg->name) ||
        (key_table_find(op->service, msg->name) == NULL &&
         tenant_table_find(op->service, ret_tenant) == NULL)) {
        return op_refuse(op, GFS_ERR_NOT_FOUND, "there is no such access key");
    }
    return GFS_OK;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__RateLimitSetRequest *msg = request->msg;
    struct tenant tenant;
    enum gfs_err err = identify(op, msg, &tenant);
    if (err != GFS_OK) {
        return err;
    }
    const struct tenant_entry *entry = tenant_table_find(op->service, &tenant);
    uint64_t per_s[RATE_UNITS] = {msg->requests_per_s, msg->bytes_per_s}, old[RATE_UNITS];
    for (size_t unit = 0; unit < RATE_UNITS; unit++) {
        old[unit] = entry != NULL ? entry->buckets[unit].per_s : 0;
        per_s[unit] = per_s[unit] == GFS_RATE_KEEP ? old[unit] : per_s[unit];
    }
    if (per_s[RATE_REQUESTS] > GFS_RATE_MAX || per_s[RATE_BYTES] > GFS_RATE_MAX ||
        (per_s[RATE_BYTES] != 0 && per_s[RATE_BYTES] < GFS_RATE_MIN_BYTES)) {
        return op_refuse(op, GFS_ERR_INVAL,
                         "a limit is 1 to 1T requests, or 64KB to 1T bytes, a second");
    }
    if (memcmp(per_s, old, sizeof(old)) == 0) {
        return GFS_OK;
    }
    err = request_need_format(op, request, RECORD_FORMAT_CODING);
    if (err == GFS_OK) {
        err = tenant_table_set_limit(op->service, &tenant, per_s);
    }
    if (err == GFS_ERR_TOO_LARGE) {
        op_set_detail(op, "a cluster has at most %u rate limits", TENANT_LIMITS_MAX);
    }
    if (err == GFS_OK) {
        service_event(op->service, EVENT_RATE_LIMIT_SET,
                      "%s=%s requests_per_s=%" PRIu64 " bytes_per_s=%" PRIu64,
                      tenant_kind_name(tenant.kind), tenant.name, per_s[RATE_REQUESTS],
                      per_s[RATE_BYTES]);
    }
    return err;
}

const struct request_type request_rate_limit_set = {.parse = request_parse_op_id, .apply = apply};
