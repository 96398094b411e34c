/* TENANTS: the busiest tenants, or those with a limit. Layer 6. */

#include "tenant.pb-c.h"
#include "tenant_table.h"

static void describe(struct op *op, const struct tenant_entry *entry, Gfs__TenantLoad *ret_load)
{
    ret_load->kind = entry->tenant.kind;
    ret_load->name = op_copy_text(op, entry->tenant.name);
    ret_load->requests = entry->counts[TENANT_REQUESTS];
    ret_load->read_bytes = entry->counts[TENANT_READ_BYTES];
    ret_load->written_bytes = entry->counts[TENANT_WRITTEN_BYTES];
    ret_load->delays = entry->counts[TENANT_DELAYS];
    ret_load->requests_per_s = entry->per_s[TENANT_REQUESTS];
    ret_load->read_bytes_per_s = entry->per_s[TENANT_READ_BYTES];
    ret_load->written_bytes_per_s = entry->per_s[TENANT_WRITTEN_BYTES];
    ret_load->limit_requests_per_s = entry->buckets[RATE_REQUESTS].per_s;
    ret_load->limit_bytes_per_s = entry->buckets[RATE_BYTES].per_s;
    ret_load->size_bytes = tenant_size_bytes(op->service, &entry->tenant);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__TenantsRequest *msg = request->msg;
    if (request_is_from_peer(request) && request->peer_dir != NS_ROOT_INODE) {
        return GFS_ERR_ACCESS;
    }
    const struct tenant_list list = tenant_table_list(op->service, msg->limited);
    Gfs__TenantsReply *reply = op->reply;
    Gfs__TenantLoad **loads =
        (Gfs__TenantLoad **)op_make_list(op, &gfs__tenant_load__descriptor, list.count);
    if (loads == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->tenants = loads;
    reply->n_tenants = list.count;
    for (size_t i = 0; i < list.count; i++) {
        describe(op, list.entries[i], loads[i]);
    }
    return GFS_OK;
}

const struct request_type request_tenants = {.flags = REQUEST_STATUS, .apply = apply};
