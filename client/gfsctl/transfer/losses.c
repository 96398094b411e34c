#include "losses.h"

#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/archive/archive.h"
#include "client/gfsctl/lookup/lookup.h"
#include "gfs_object.h"

static bool is_news(const struct copies *copies, enum warning warning)
{
    return !atomic_load(&copies->warnings.is_reported[warning]);
}

static void warn(struct copies *copies, enum warning warning, const char *path)
{
    if (is_news(copies, warning)) {
        char *reason = ctl_format("%s; use --archive", path);
        warnings_report(&copies->warnings, copies->to.ctl, warning, reason);
        free(reason);
    }
}

static void inspect_policy(struct copies *copies, const char *path)
{
    struct gfs_policy *policy = NULL;
    if (gfs_policy_get(copies->from.ctl->fs, path, &policy) != GFS_OK) {
        return;
    }
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        bool is_default = strcmp(path, "/") == 0 && strcmp(value->key, "goal") == 0;
        if (strcmp(value->from, path) == 0 && !is_default) {
            warn(copies, strstr(value->key, "quota") ? WARNING_QUOTAS : WARNING_POLICIES, path);
        }
    }
    gfs_free(policy);
}

static void inspect_xattrs(struct copies *copies, const char *path)
{
    char *names = NULL;
    size_t len = 0;
    if (gfs_listxattr_at(copies->from.ctl->fs, 0, path, &names, &len, &links_not_followed) !=
        GFS_OK) {
        return;
    }
    for (size_t at = 0; at < len; at += strlen(names + at) + 1) {
        if (strncmp(names + at, ARCHIVE_S3_XATTRS, strlen(ARCHIVE_S3_XATTRS)) == 0) {
            warn(copies, WARNING_BUCKETS, path);
        }
    }
    gfs_free(names);
}

static void inspect(struct copies *copies, const char *path, const struct side_entry *entry)
{
    const struct side_entry *usual = &copies->usual;
    if ((entry->uid != usual->uid || entry->gid != usual->gid) && strcmp(path, "/") != 0) {
        warn(copies, WARNING_OWNERS, path);
    }
    if (entry->has_retention) {
        warn(copies, WARNING_RETENTIONS, path);
    }
    if (entry->is_encrypted &&
        (copies->to.ops == &side_local || ctl_has(copies->to.ctl, CTL_OPTION_UNENCRYPTED))) {
        warn(copies, WARNING_ENCRYPTION, path);
    }
    if (entry->kind == SIDE_FILE && copies->to.ops == &side_local &&
        (entry->goal != usual->goal || entry->chunk_size_bytes != usual->chunk_size_bytes)) {
        warn(copies, WARNING_LAYOUTS, path);
    }
    if (entry->has_xattrs && is_news(copies, WARNING_BUCKETS)) {
        inspect_xattrs(copies, path);
    }
    if (entry->kind == SIDE_DIR &&
        (is_news(copies, WARNING_POLICIES) || is_news(copies, WARNING_QUOTAS))) {
        inspect_policy(copies, path);
    }
}

struct key_search {
    const char *source;
    bool is_found;
};

static bool inspect_key(void *arg, const struct gfs_s3_key *key)
{
    struct key_search *search = arg;
    search->is_found = paths_inside(key->directory, search->source) != NULL;
    return !search->is_found;
}

/* What a file would get if it were copied back. */
static void find_usual(struct copies *copies, const char *source)
{
    struct gfs_policy *policy = NULL;
    copies->from.ops->identify(&copies->from, &copies->usual.uid, &copies->usual.gid);
    if (gfs_policy_get(copies->from.ctl->fs, source, &policy) != GFS_OK) {
        return;
    }
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        if (strcmp(value->key, "goal") == 0) {
            copies->usual.goal = (uint32_t)value->value;
        } else if (strcmp(value->key, "chunk_size") == 0) {
            copies->usual.chunk_size_bytes = (uint32_t)value->value;
        }
    }
    gfs_free(policy);
}

void losses_watch(struct copies *copies, const char *source)
{
    struct gfs *fs = copies->from.ctl->fs;
    struct key_search search = {.source = source};
    struct gfs_identity identity;
    copies->inspect = inspect;
    find_usual(copies, source);
    if (gfs_whoami(fs, &identity) == GFS_OK && identity.may_all &&
        gfs_s3_keys(fs, NULL, NULL, inspect_key, &search) == GFS_OK && search.is_found) {
        warn(copies, WARNING_KEYS, source);
    }
}
