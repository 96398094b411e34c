#include "tenant.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

bool tenant_init(struct tenant *tenant, uint32_t kind, const char *name)
{
    size_t len = strlen(name);
    if (kind >= TENANT_KINDS || len == 0 || len >= sizeof(tenant->name)) {
        return false;
    }
    tenant->kind = (uint8_t)kind;
    memcpy(tenant->name, name, len + 1);
    return true;
}

void tenant_init_user(struct tenant *tenant, uint32_t uid)
{
    tenant->kind = GFS_TENANT_USER;
    snprintf(tenant->name, sizeof(tenant->name), "%" PRIu32, uid);
}

size_t tenant_key_bytes(const struct tenant *tenant)
{
    return offsetof(struct tenant, name) + strlen(tenant->name);
}

const char *tenant_kind_name(uint32_t kind)
{
    static const char *const NAMES[TENANT_KINDS] = {"user", "key", "bucket"};
    return kind < TENANT_KINDS ? NAMES[kind] : "other";
}
