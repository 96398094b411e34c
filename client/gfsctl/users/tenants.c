#include "tenants.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/rate/rate.h"
#include "owner.h"

#define ROW_FORMAT "%-22s %10s %11s %11s  "

struct tables {
    size_t rows_max;
    size_t row_counts[TENANT_KINDS];
    bool has_output;
};

static const char *name_of(const struct gfs_tenant_load *load)
{
    bool is_user = load->kind == GFS_TENANT_USER;
    return is_user ? owner_user((uint32_t)strtoul(load->name, NULL, 10)) : load->name;
}

static void add_json(void *array, const struct gfs_tenant_load *load)
{
    cJSON *object = out_append_object(array);
    out_add_text(object, "kind", tenant_kind_name(load->kind));
    out_add_text(object, "name", name_of(load));
    if (load->kind == GFS_TENANT_USER) {
        out_add_u64(object, "uid", strtoul(load->name, NULL, 10));
    }
    out_add_u64(object, "requests", load->requests);
    out_add_u64(object, "read_bytes", load->read_bytes);
    out_add_u64(object, "written_bytes", load->written_bytes);
    out_add_u64(object, "requests_per_s", load->requests_per_s);
    out_add_u64(object, "read_bytes_per_s", load->read_bytes_per_s);
    out_add_u64(object, "written_bytes_per_s", load->written_bytes_per_s);
    if (load->kind == GFS_TENANT_BUCKET) {
        out_add_u64(object, "size", load->size_bytes);
    } else {
        out_add_u64(object, "limit_requests_per_s", load->limit_requests_per_s);
        out_add_u64(object, "limit_bytes_per_s", load->limit_bytes_per_s);
        out_add_u64(object, "delays", load->delays);
    }
}

static void print_limit(const struct gfs_tenant_load *load)
{
    bool limits_requests = load->limit_requests_per_s != 0;
    if (limits_requests) {
        printf("%s/s", OUT_COUNT(load->limit_requests_per_s, "request"));
    }
    if (load->limit_bytes_per_s == 0) {
        puts(limits_requests ? "" : "-");
        return;
    }
    printf("%s%s/s\n", limits_requests ? ", " : "", OUT_SIZE(load->limit_bytes_per_s));
}

static void print_row(void *arg, const struct gfs_tenant_load *load)
{
    static const char *const TITLES[TENANT_KINDS] = {"USER", "ACCESS KEY", "BUCKET"};
    struct tables *tables = arg;
    bool is_bucket = load->kind == GFS_TENANT_BUCKET;
    size_t row = tables->row_counts[load->kind]++;
    if (row >= tables->rows_max) {
        return;
    }
    if (row == 0) {
        printf("%s" ROW_FORMAT "%s\n", tables->has_output ? "\n" : "", TITLES[load->kind],
               "REQUESTS/S", "READ/S", "WRITTEN/S", is_bucket ? "SIZE" : "LIMIT");
        tables->has_output = true;
    }
    char requests[24];
    snprintf(requests, sizeof(requests), "%" PRIu64, load->requests_per_s);
    printf(ROW_FORMAT, OUT_SAFE(name_of(load)), requests, OUT_SIZE(load->read_bytes_per_s),
           OUT_SIZE(load->written_bytes_per_s));
    if (is_bucket) {
        puts(OUT_SIZE(load->size_bytes));
    } else {
        print_limit(load);
    }
}

enum gfs_err tenants_print_busiest(const struct ctl *ctl, size_t rows_max)
{
    struct tables tables = {.rows_max = rows_max, .has_output = true};
    enum gfs_err err = gfs_tenants(ctl->fs, false, print_row, &tables);
    return err == GFS_ERR_UNSUPPORTED ? GFS_OK : err;
}

enum gfs_err tenants_add_busiest(const struct ctl *ctl, cJSON *object)
{
    cJSON *array = out_add_array(object, "tenants");
    enum gfs_err err = gfs_tenants(ctl->fs, false, add_json, array);
    return err == GFS_ERR_UNSUPPORTED ? GFS_OK : err;
}

enum ctl_exit tenants_list_limited(const struct ctl *ctl)
{
    struct tables tables = {.rows_max = SIZE_MAX};
    cJSON *array = ctl->json ? out_array() : NULL;
    enum gfs_err err = ctl->json ? gfs_tenants(ctl->fs, true, add_json, array)
                                 : gfs_tenants(ctl->fs, true, print_row, &tables);
    if (err != GFS_OK) {
        cJSON_Delete(array);
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (ctl->json) {
        out_json(array);
    } else if (!tables.has_output) {
        puts("no rate limits");
    }
    return CTL_OK;
}
