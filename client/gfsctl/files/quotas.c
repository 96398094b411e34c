/* quotas: all quotas of the cluster with their use, the fullest first. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "client/gfsctl/core/core.h"
#include "files.h"
#include "gfs_tenant.h"

struct quota {
    struct quota *next;
    bool is_bytes;
    uint64_t used, limit;
    char path[];
};

static void collect(void *list, const struct gfs_policy_quota *from)
{
    size_t path_bytes = strlen(from->from) + 1;
    struct quota *quota = ctl_alloc(sizeof(*quota) + path_bytes);
    quota->is_bytes = strcmp(from->key, "quota_bytes") == 0;
    quota->used = from->used;
    quota->limit = from->limit;
    memcpy(quota->path, from->from, path_bytes);
    LL_PREPEND(*(struct quota **)list, quota);
}

static double percent(const struct quota *quota)
{
    return quota->limit > 0 ? 100.0 * (double)quota->used / (double)quota->limit : 100;
}

static int compare(const struct quota *one, const struct quota *other)
{
    if (percent(one) != percent(other)) {
        return percent(one) < percent(other) ? 1 : -1;
    }
    int order = strcmp(one->path, other->path);
    return order != 0 ? order : other->is_bytes - one->is_bytes;
}

static void print_quota(struct rows *rows, const struct quota *quota)
{
    const char *key = quota->is_bytes ? "quota_bytes" : "quota_files";
    if (rows->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", quota->path);
        out_add_text(object, "key", key);
        out_add_u64(object, "used", quota->used);
        out_add_u64(object, "limit", quota->limit);
        out_list_add(&rows->list, object);
        return;
    }
    if (rows->count++ == 0) {
        printf("%-11s %11s %11s %6s  %s\n", "QUOTA", "USED", "LIMIT", "FULL", "PATH");
    }
    if (quota->is_bytes) {
        printf("%s %11s %11s", key, OUT_SIZE(quota->used), OUT_SIZE(quota->limit));
    } else {
        printf("%s %11" PRIu64 " %11" PRIu64, key, quota->used, quota->limit);
    }
    printf(" %4.0f %%  %s\n", percent(quota), OUT_SAFE(quota->path));
}

static enum ctl_exit quotas_run(struct ctl *ctl)
{
    struct rows rows = {.ctl = ctl};
    struct quota *list = NULL;
    enum gfs_err err = gfs_quotas(ctl->fs, collect, (void *)&list);
    LL_SORT(list, compare);
    while (list != NULL) {
        struct quota *quota = list;
        list = quota->next;
        bool is_repeated = list != NULL && compare(quota, list) == 0;
        if (err == GFS_OK && !is_repeated) {
            print_quota(&rows, quota);
        }
        free(quota);
    }
    return rows_end(&rows, err, "no quotas");
}

COMMAND("quotas", "", "list all quotas and their use, the fullest first",
        "A quota belongs to a directory or bucket, and is set with gfsctl policy. Only "
        "administrators may list them.",
        "gfsctl quotas\n"
        "gfsctl --json quotas | jq '.[] | select(.used > 0.9 * .limit)'",
        (0), 0, 0, ctl_no_check, quotas_run, POLICIES, 3);
