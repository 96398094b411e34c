/* Measures each limit of master/core/limits/limits.tbl, and warns about those that are nearly used
 * up.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "common/base/base.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/locks/locks_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/trash/trash.h"
#include "master/objects/keys/keys.h"
#include "status.h"

#define QUOTA_LOOK       500U /* directories at one tick */
#define QUOTA_PATH_BYTES 200U /* in an event */

struct service_limits {
    bool is_near[LIMIT_COUNT];
    uint64_t quota_dir; /* where the round over the quotas goes on */
    /* The fullest quotas so far in this round, and those of the last one. */
    struct limit_use round[LIMIT_COUNT], quotas[LIMIT_COUNT];
};

/* ---- measuring ----------------------------------------------------------------------------- */

/* A local file system answers from memory. Blocks reserved for root count as used. */
static struct limit_use disk_use(const char *dir)
{
    struct statvfs fs;
    if (dir == NULL || statvfs(dir, &fs) != 0) {
        return (struct limit_use){0};
    }
    uint64_t used_bytes = (uint64_t)(fs.f_blocks - MIN(fs.f_bavail, fs.f_blocks)) * fs.f_frsize;
    return (struct limit_use){used_bytes, (uint64_t)fs.f_blocks * fs.f_frsize};
}

/* Space that new files cannot use is no reserve. */
static struct limit_use space_use(const struct service *service)
{
    struct limit_use use;
    service_trash_space(service, &use.max, &use.used);
    const struct forecast *forecast = service_forecast(service);
    if (forecast->limited_by[0] != '\0') {
        use.max = MIN(use.max, use.used + forecast->usable_bytes);
    }
    return use;
}

void service_limits_measure(const struct service *service, struct limit_use ret_uses[LIMIT_COUNT])
{
    memcpy(ret_uses, module_limits(service)->quotas, sizeof(module_limits(service)->quotas));
    for (enum limit limit = 0; limit <= LIMIT_TRASH_RECORDS; limit++) {
        ret_uses[limit] = ns_limit_use(service_ns(service), limit);
    }
    ret_uses[LIMIT_CLUSTER_SPACE] = space_use(service);
    ret_uses[LIMIT_MASTER_DISK] = disk_use(service_parts(service)->data_dir);
    sessions_measure(service_sessions(service), ret_uses);
    service_locks_measure(service, ret_uses);
    ret_uses[LIMIT_ACCESS_KEYS] = service_access_keys_use(service);
    ret_uses[LIMIT_CHUNKSERVERS] =
        (struct limit_use){service_registry(service)->count, REGISTRY_SERVERS_MAX};
    ret_uses[LIMIT_EPOCHS] = (struct limit_use){service_parts(service)->epoch, EPOCH_MAX};
}

/* ---- warning ------------------------------------------------------------------------------- */

/* where: further fields, each with a space before it. */
static void report(struct service *service, enum limit limit, struct limit_use use, bool is_near,
                   const char *where)
{
    char hint[160] = "";
    if (is_near) {
        snprintf(hint, sizeof(hint), " hint=\"%s\"", limit_remedy(limit));
    }
    service_event(service, is_near ? EVENT_LIMIT_NEAR : EVENT_LIMIT_CLEARED,
                  "limit=%s%s used=%" PRIu64 " max=%" PRIu64 " percent=%" PRIu64 "%s",
                  limit_name(limit), where, use.used, use.max, limit_percent(use), hint);
}

bool service_limit_is_near(const struct service *service, enum limit limit, struct limit_use use)
{
    return limit_is_near(use, module_limits(service)->is_near[limit]);
}

static void service_limits_warn(struct service *service)
{
    struct limit_use uses[LIMIT_COUNT];
    service_limits_measure(service, uses);
    for (enum limit limit = 0; limit < LIMIT_COUNT; limit++) {
        bool *is_near = &module_limits(service)->is_near[limit];
        bool is_quota = limit == LIMIT_QUOTA_BYTES || limit == LIMIT_QUOTA_FILES;
        if (!is_quota && limit_is_near(uses[limit], *is_near) != *is_near) {
            *is_near = !*is_near;
            report(service, limit, uses[limit], *is_near, "");
        }
    }
}

static void check_quota(void *arg, const struct inode *dir, enum limit limit, struct limit_use use,
                        bool *inout_near)
{
    struct service *service = arg;
    limit_keep_fullest(&module_limits(service)->round[limit], use);
    if (limit_is_near(use, *inout_near) == *inout_near) {
        return;
    }
    *inout_near = !*inout_near;
    char path[GFS_PATH_MAX_BYTES + 1] = "", shown[QUOTA_PATH_BYTES], where[QUOTA_PATH_BYTES + 48];
    (void)ns_path(service_ns(service), dir, path, GFS_PATH_MAX_BYTES);
    for (char *quote = strpbrk(path, "\"\\"); quote != NULL; quote = strpbrk(quote, "\"\\")) {
        *quote = '\''; /* a name must not forge fields */
    }
    (void)escape_text(shown, sizeof(shown), path);
    snprintf(where, sizeof(where), " inode=%" PRIu64 " path=\"%s\"", inode_id(dir), shown);
    report(service, limit, use, *inout_near, where);
}

/* Each tick: measures some quotas, and warns about them. */
static void service_limits_check_quotas(struct service *service)
{
    struct service_limits *limits = module_limits(service);
    ns_quotas_visit(service_ns(service), &limits->quota_dir, QUOTA_LOOK, check_quota, service);
    if (limits->quota_dir == 0) {
        memcpy(limits->quotas, limits->round, sizeof(limits->quotas));
        memset(limits->round, 0, sizeof(limits->round));
    }
}

const struct master_module limits_module = {
    .state_bytes = sizeof(struct service_limits),
    .tick = service_limits_check_quotas,
    .each_second = service_limits_warn,
};
