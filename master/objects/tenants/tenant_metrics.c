#include "tenant_metrics.h"

#include <string.h>

#include "common/metrics/metrics.h"
#include "tenant_table.h"

struct source {
    const struct service *service;
    struct tenant_list list;
};

/* Percent-encoding keeps different names apart, even those that are not UTF-8. */
static void write_value(FILE *out, const char *name, const struct tenant *tenant, uint64_t value)
{
    char encoded[3 * TENANT_NAME_BYTES], labels[sizeof(encoded) + 32];
    size_t len = 0;
    for (const char *at = tenant->name; *at != '\0'; at++) {
        uint8_t byte = (uint8_t)*at;
        if (byte <= ' ' || byte > '~' || strchr("\"\\%", byte) != NULL) {
            encoded[len++] = '%';
            encoded[len++] = "0123456789ABCDEF"[byte >> 4];
            encoded[len++] = "0123456789ABCDEF"[byte & 15];
        } else {
            encoded[len++] = *at;
        }
    }
    encoded[len] = '\0';
    snprintf(labels, sizeof(labels), "kind=\"%s\",name=\"%s\"", tenant_kind_name(tenant->kind),
             encoded);
    metrics_value(out, name, labels, (double)value);
}

static void each_count(FILE *out, const char *name, const struct source *from,
                       enum tenant_counter counter)
{
    for (size_t i = 0; i < from->list.count; i++) {
        const struct tenant_entry *entry = from->list.entries[i];
        write_value(out, name, &entry->tenant, entry->counts[counter]);
    }
}

static void each_limit(FILE *out, const char *name, const struct source *from, enum rate_unit unit)
{
    for (size_t i = 0; i < from->list.count; i++) {
        const struct tenant_entry *entry = from->list.entries[i];
        if (entry->buckets[unit].per_s != 0) {
            write_value(out, name, &entry->tenant, entry->buckets[unit].per_s);
        }
    }
}

static void each_size(FILE *out, const char *name, const struct source *from)
{
    for (size_t i = 0; i < from->list.count; i++) {
        const struct tenant *tenant = &from->list.entries[i]->tenant;
        if (tenant->kind == GFS_TENANT_BUCKET) {
            write_value(out, name, tenant, tenant_size_bytes(from->service, tenant));
        }
    }
}

static void each_requests(FILE *out, const char *name, const struct source *from)
{
    each_count(out, name, from, TENANT_REQUESTS);
}

static void each_read(FILE *out, const char *name, const struct source *from)
{
    each_count(out, name, from, TENANT_READ_BYTES);
}

static void each_written(FILE *out, const char *name, const struct source *from)
{
    each_count(out, name, from, TENANT_WRITTEN_BYTES);
}

static void each_delays(FILE *out, const char *name, const struct source *from)
{
    each_count(out, name, from, TENANT_DELAYS);
}

static void each_request_limit(FILE *out, const char *name, const struct source *from)
{
    each_limit(out, name, from, RATE_REQUESTS);
}

static void each_byte_limit(FILE *out, const char *name, const struct source *from)
{
    each_limit(out, name, from, RATE_BYTES);
}

void service_tenants_metrics(const struct service *service, FILE *out)
{
    const struct master_options *options = service_options(service);
    struct tenant_list list = tenant_table_list(service, false);
    bool only_users = options->auth != NULL && !options->http_tenant_names;
    while (only_users && list.count > 0 &&
           list.entries[list.count - 1]->tenant.kind != GFS_TENANT_USER) { /* users come first */
        list.count--;
    }
    const struct source source = {service, list}, *from = &source;
#include "tenant_metrics.tbl"
}
