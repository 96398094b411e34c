/* TENANT_REPORT: counts a client's load, and tells it how long limited tenants wait. Layer 6. */
#include <string.h>

#include "master/objects/keys/keys.h"
#include "tenant.pb-c.h"
#include "tenant_table.h"

struct pace {
    Gfs__TenantPace msg;
    uint64_t limits[RATE_UNITS], waits_ms[RATE_UNITS];
};

/* The user who would own a new file of that caller. */
static uint32_t effective_uid(const struct request *request, uint32_t uid)
{
    const struct auth_subject *who = rpc_conn_subject(request->rpc->conn);
    if (auth_delegates(who)) {
        return auth_allows_uid(&who->delegation, uid) ? uid : AUTH_ID_NOBODY;
    }
    if (who == NULL) {
        return uid;
    }
    return request->user.ids == NULL && !who->ids.has_uid ? 0 : auth_uid(&who->ids);
}

/* False: the sender's credential cannot cause load for that tenant, and must not use up its rate.
 */
static bool identify(const struct service *service, const struct request *request,
                     const Gfs__TenantReport *report, struct tenant *ret_tenant)
{
    const struct auth_subject *who = rpc_conn_subject(request->rpc->conn);
    if (report->kind == GFS_TENANT_USER) {
        struct auth_ids ids = {0};
        if (!auth_uid_parse(report->name, &ids)) {
            return false;
        }
        tenant_init_user(ret_tenant, effective_uid(request, ids.uid));
        return true;
    }
    if ((who != NULL && !auth_delegates(who)) ||
        !tenant_init(ret_tenant, report->kind, report->name)) {
        return false;
    }
    if (report->kind == GFS_TENANT_KEY) {
        const struct access_key *key = key_table_find(service, report->name);
        return key != NULL && key_requests_check_reach(who, key->record) == NULL;
    }
    return who == NULL ||
           ns_confine_has_path(request->user.ids, report->name, strlen(report->name));
}

static void take_report(struct service *service, const struct request *request,
                        const Gfs__TenantReport *report, struct pace *pace)
{
    struct tenant tenant;
    gfs__tenant_pace__init(&pace->msg);
    pace->msg.limits = pace->limits;
    pace->msg.waits_ms = pace->waits_ms;
    pace->msg.n_limits = pace->msg.n_waits_ms = RATE_UNITS;
    if (report->n_counts < TENANT_COUNTERS || report->n_charges < RATE_UNITS ||
        !identify(service, request, report, &tenant)) {
        return;
    }
    tenant_table_count(service, &tenant, report->counts);
    struct tenant_entry *entry = tenant_table_find(service, &tenant);
    for (size_t unit = 0; entry != NULL && unit < RATE_UNITS; unit++) {
        struct rate_bucket *bucket = &entry->buckets[unit];
        pace->limits[unit] = bucket->per_s;
        pace->waits_ms[unit] = rate_bucket_charge(bucket, report->charges[unit], loop_now_ms());
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__TenantReportRequest *msg = request->msg;
    if (msg->n_reports > TENANT_REPORTS_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    Gfs__TenantReportReply *reply = op->reply;
    void *pointers = op_alloc(op, msg->n_reports, sizeof(Gfs__TenantPace *));
    struct pace *paces = op_alloc(op, msg->n_reports, sizeof(*paces));
    if (pointers == NULL || paces == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->paces = (Gfs__TenantPace **)pointers;
    for (size_t i = 0; i < msg->n_reports; i++) {
        take_report(op->service, request, msg->reports[i], &paces[i]);
        reply->paces[reply->n_paces++] = &paces[i].msg;
    }
    return GFS_OK;
}

const struct request_type request_tenant_report = {.flags = REQUEST_READ_ONLY, .apply = apply};
