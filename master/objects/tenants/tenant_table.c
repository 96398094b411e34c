#include "tenant_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "tenant.pb-c.h"

#define UNLIMITED_MAX  4000U
#define UNLIMITED_KEPT 3000U  /* beyond these, idle tenants are forgotten */
#define LISTED_MAX     100U   /* of each kind */
#define REQUEST_WEIGHT 65536U /* a request ranks like so many bytes */

struct service_tenants {
    struct tenant_entry *entries;
    size_t limit_count;
    uint64_t tick_count;
    const struct tenant_entry *listed[TENANT_LIMITS_MAX + UNLIMITED_MAX];
};

static bool is_limited(const struct tenant_entry *entry)
{
    return entry->buckets[RATE_REQUESTS].per_s != 0 || entry->buckets[RATE_BYTES].per_s != 0;
}

static size_t unlimited_count(const struct service_tenants *tenants)
{
    return HASH_COUNT(tenants->entries) - tenants->limit_count;
}

static uint64_t weigh(const uint64_t counts[TENANT_COUNTERS])
{
    return counts[TENANT_REQUESTS] * REQUEST_WEIGHT + counts[TENANT_READ_BYTES] +
           counts[TENANT_WRITTEN_BYTES];
}

struct tenant_entry *tenant_table_find(const struct service *service, const struct tenant *tenant)
{
    struct tenant_entry *entry = NULL;
    size_t key_bytes = tenant_key_bytes(tenant);
    HASH_FIND(hh, module_tenants(service)->entries, tenant, key_bytes, entry);
    return entry;
}

static struct tenant_entry *add(struct service_tenants *tenants, const struct tenant *tenant)
{
    struct tenant_entry *entry = calloc(1, sizeof(*entry));
    if (entry != NULL) {
        size_t key_bytes = tenant_key_bytes(tenant);
        memcpy(&entry->tenant, tenant, key_bytes);
        HASH_ADD(hh, tenants->entries, tenant, key_bytes, entry);
    }
    return entry;
}

static void forget(struct service_tenants *tenants, struct tenant_entry *take_entry)
{
    assert((take_entry->hh.prev == NULL) == (take_entry == tenants->entries));
    HASH_DEL(tenants->entries, take_entry); /* NOLINT(clang-analyzer-unix.Malloc) */
    free(take_entry);
}

/* ---- limits ---- */

static enum gfs_err put_limit(struct service *service, const struct tenant *tenant,
                              const Gfs__RateLimit *limit)
{
    struct service_tenants *tenants = module_tenants(service);
    struct tenant_entry *entry = tenant_table_find(service, tenant);
    size_t limit_count = tenants->limit_count - (entry != NULL && is_limited(entry)) +
                         (limit->requests_per_s != 0 || limit->bytes_per_s != 0);
    if (limit_count > TENANT_LIMITS_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    if (entry == NULL) {
        entry = add(tenants, tenant);
    }
    if (entry == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    entry->buckets[RATE_REQUESTS] = (struct rate_bucket){.per_s = limit->requests_per_s};
    entry->buckets[RATE_BYTES] = (struct rate_bucket){.per_s = limit->bytes_per_s};
    tenants->limit_count = limit_count;
    if (unlimited_count(tenants) > UNLIMITED_MAX) {
        assert(!is_limited(entry));
        forget(tenants, entry);
    }
    return GFS_OK;
}

enum gfs_err tenant_table_set_limit(struct service *service, const struct tenant *tenant,
                                    const uint64_t per_s[RATE_UNITS])
{
    uint8_t key[1 + sizeof(*tenant)] = {RECORD_KIND_RATE_LIMIT};
    size_t key_bytes = 1 + tenant_key_bytes(tenant);
    memcpy(key + 1, tenant, key_bytes - 1);
    Gfs__RateLimit limit = GFS__RATE_LIMIT__INIT;
    limit.requests_per_s = per_s[RATE_REQUESTS];
    limit.bytes_per_s = per_s[RATE_BYTES];
    size_t bytes = gfs__rate_limit__get_packed_size(&limit);
    enum gfs_err err =
        changes_reserve(service_changes(service), CHANGES_HEAD_BYTES + key_bytes + bytes);
    if (err == GFS_OK) {
        err = put_limit(service, tenant, &limit);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (bytes == 0) {
        changes_delete(service_changes(service), key, key_bytes);
    } else {
        gfs__rate_limit__pack(&limit, changes_put(service_changes(service), key, key_bytes, bytes));
    }
    return GFS_OK;
}

static enum gfs_err load_limit(struct service *service, const struct change *stored)
{
    size_t key_bytes = stored->key_bytes;
    struct tenant tenant = {0};
    if (key_bytes > sizeof(tenant)) {
        return GFS_ERR_CORRUPT;
    }
    memcpy(&tenant, stored->key + 1, key_bytes - 1);
    Gfs__RateLimit *limit = gfs__rate_limit__unpack(NULL, stored->value_bytes, stored->value);
    bool is_valid = limit != NULL && limit->requests_per_s <= GFS_RATE_MAX &&
                    limit->bytes_per_s <= GFS_RATE_MAX && tenant.kind < TENANT_KINDS &&
                    tenant_key_bytes(&tenant) == key_bytes - 1;
    enum gfs_err err = is_valid ? put_limit(service, &tenant, limit) : GFS_ERR_CORRUPT;
    gfs__rate_limit__free_unpacked(limit, NULL);
    return err;
}

static void service_tenants_free(struct service *service)
{
    HASH_FREE_ALL(module_tenants(service)->entries);
}

/* ---- load ---- */

void tenant_table_count(struct service *service, const struct tenant *tenant,
                        const uint64_t counts[TENANT_COUNTERS])
{
    struct tenant_entry *entry = tenant_table_find(service, tenant);
    if (entry == NULL && weigh(counts) > 0 &&
        unlimited_count(module_tenants(service)) < UNLIMITED_MAX) {
        entry = add(module_tenants(service), tenant);
    }
    for (size_t i = 0; entry != NULL && i < TENANT_COUNTERS; i++) {
        entry->counts[i] += counts[i];
    }
}

static void service_tenants_tick(struct service *service)
{
    struct service_tenants *tenants = module_tenants(service);
    struct tenant_entry *entry, *next;
    size_t oldest = tenants->tick_count++ % TENANT_WINDOW_S;
    HASH_ITER (hh, tenants->entries, entry, next) {
        for (size_t i = 0; i < TENANT_COUNTERS; i++) {
            uint64_t recent = entry->counts[i] - entry->earlier[oldest][i];
            entry->per_s[i] = (recent + TENANT_WINDOW_S - 1) / TENANT_WINDOW_S;
            entry->earlier[oldest][i] = entry->counts[i];
        }
        if (unlimited_count(tenants) > UNLIMITED_KEPT && !is_limited(entry) &&
            weigh(entry->per_s) == 0) {
            forget(tenants, entry);
        }
    }
}

static int compare(const void *a, const void *b)
{
    const struct tenant_entry *one = *(const struct tenant_entry *const *)a;
    const struct tenant_entry *other = *(const struct tenant_entry *const *)b;
    if (one->tenant.kind != other->tenant.kind) {
        return one->tenant.kind - other->tenant.kind;
    }
    if (weigh(one->per_s) != weigh(other->per_s)) {
        return weigh(one->per_s) < weigh(other->per_s) ? 1 : -1;
    }
    if (weigh(one->counts) != weigh(other->counts)) {
        return weigh(one->counts) < weigh(other->counts) ? 1 : -1;
    }
    return strcmp(one->tenant.name, other->tenant.name);
}

struct tenant_list tenant_table_list(const struct service *service, bool limited)
{
    struct service_tenants *tenants = module_tenants(service);
    struct tenant_list list = {.entries = tenants->listed};
    size_t count = 0, of_kind[TENANT_KINDS] = {0};
    assert(HASH_COUNT(tenants->entries) <= TENANT_LIMITS_MAX + UNLIMITED_MAX);
    for (const struct tenant_entry *entry = tenants->entries; entry; entry = entry->hh.next) {
        list.entries[count++] = entry;
    }
    qsort((void *)list.entries, count, sizeof(struct tenant_entry *), compare);
    for (size_t i = 0; i < count; i++) {
        const struct tenant_entry *entry = list.entries[i];
        if (limited ? is_limited(entry) : of_kind[entry->tenant.kind]++ < LISTED_MAX) {
            list.entries[list.count++] = entry;
        }
    }
    return list;
}

uint64_t tenant_size_bytes(const struct service *service, const struct tenant *tenant)
{
    if (tenant->kind != GFS_TENANT_BUCKET) {
        return 0;
    }
    struct ns_resolved at;
    uint64_t bytes = 0, inodes = 0;
    ns_resolve(service_ns(service), (const uint8_t *)tenant->name, strlen(tenant->name), &at);
    if (at.err == GFS_OK) {
        ns_use(service_ns(service), at.inode, &bytes, &inodes);
    }
    return bytes;
}

const struct master_module tenants_module = {
    .state_bytes = sizeof(struct service_tenants),
    .load = load_limit,
    .each_second = service_tenants_tick,
    .release = service_tenants_free,
};
