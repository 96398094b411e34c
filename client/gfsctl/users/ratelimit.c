/* ratelimit: lists, sets and lifts the rate limits of users and access keys. */
#include <string.h>
#include <strings.h>

#include "accounts.h"
#include "cluster_names.h"
#include "common/base/base.h"
#include "common/rate/rate.h"
#include "gfs_object.h"
#include "users.h"

enum operand { ACTION, KIND, NAME, RATES };

static bool is_listing(const struct ctl *ctl)
{
    return ctl->arg_count == 0 || (ctl->arg_count == 1 && strcmp(ctl->args[ACTION], "ls") == 0);
}

static bool parse_requests(const char *text, uint64_t *ret_per_s)
{
    char number[VALUE_TEXT_BYTES] = "";
    size_t len = strcspn(text, "/");
    if (len >= sizeof(number) || (text[len] != '\0' && strcasecmp(text + len, "/s") != 0)) {
        return false;
    }
    memcpy(number, text, len);
    return value_parse_count(number, ret_per_s);
}

/* 0 is refused, since it could mean either "nothing" or "no limit". */
static enum ctl_exit parse_rate(const struct ctl *ctl, const char *text, uint64_t per_s[RATE_UNITS])
{
    bool is_bytes = strncmp(text, "bytes=", strlen("bytes=")) == 0;
    if (!is_bytes && strncmp(text, "requests=", strlen("requests=")) != 0) {
        return ctl_usage(ctl, "invalid limit '%s'; write it as requests=500 or bytes=100M", text);
    }
    const char *value = strchr(text, '=') + 1;
    uint64_t *rate = &per_s[is_bytes ? RATE_BYTES : RATE_REQUESTS];
    if (value[0] == '\0' || strcasecmp(value, "none") == 0) {
        *rate = 0;
        return CTL_OK;
    }
    bool is_number = is_bytes ? value_parse_rate(value, rate) : parse_requests(value, rate);
    if (!is_number || *rate < (is_bytes ? GFS_RATE_MIN_BYTES : 1) || *rate > GFS_RATE_MAX) {
        return ctl_usage(ctl, "invalid limit '%s'; give none, or %s", text,
                         is_bytes ? "a rate from 64KB to 1T, as in " VALUE_RATE_FORMS
                                  : "a whole number from 1 to 1T");
    }
    return CTL_OK;
}

static enum ctl_exit parse_change(const struct ctl *ctl, uint64_t per_s[RATE_UNITS])
{
    bool sets = strcmp(ctl->args[ACTION], "set") == 0;
    per_s[RATE_REQUESTS] = per_s[RATE_BYTES] = sets ? GFS_RATE_KEEP : 0;
    if (!sets && strcmp(ctl->args[ACTION], "unset") != 0) {
        return ctl_usage(ctl, "unknown action '%s'; use set or unset", ctl->args[ACTION]);
    }
    if (ctl->arg_count < RATES ||
        (strcmp(ctl->args[KIND], "user") != 0 && strcmp(ctl->args[KIND], "key") != 0)) {
        return ctl_usage(ctl, "%s needs 'user NAME' or 'key ACCESS_KEY'", ctl->args[ACTION]);
    }
    if (sets && ctl->arg_count == RATES) {
        return ctl_usage(ctl, "set needs requests=N, bytes=RATE or both");
    }
    if (!sets && ctl->arg_count > RATES) {
        return ctl_usage(ctl, "unset lifts both limits; to lift one, set it to none");
    }
    enum ctl_exit result = CTL_OK;
    for (int i = RATES; i < ctl->arg_count && result == CTL_OK; i++) {
        result = parse_rate(ctl, ctl->args[i], per_s);
    }
    return result;
}

static enum ctl_exit ratelimit_check(struct ctl *ctl)
{
    uint64_t per_s[RATE_UNITS];
    return is_listing(ctl) ? CTL_OK : parse_change(ctl, per_s);
}

/* A user of S3 may have no account, and be known only by a key. */
static enum ctl_exit find_user(const struct ctl *ctl, const char *name, struct tenant *ret_user)
{
    struct roster keys = {0};
    struct auth_ids ids = {0};
    bool is_known = auth_uid_parse(name, &ids) || accounts_has_user(name);
    enum ctl_exit result =
        is_known ? CTL_OK : ctl_report(ctl, cluster_names_of_keys(ctl->fs, &keys));
    const struct roster_entry *key = roster_by_name(&keys, ROSTER_USER, name);
    if (result == CTL_OK && key == NULL) {
        result = owner_find_user(ctl, name, &ids.uid);
    }
    tenant_init_user(ret_user, key != NULL ? key->ids.uid : ids.uid);
    roster_release(&keys);
    return result;
}

static enum ctl_exit ratelimit_run(struct ctl *ctl)
{
    if (is_listing(ctl)) {
        return tenants_list_limited(ctl);
    }
    uint64_t per_s[RATE_UNITS];
    struct tenant user;
    const char *name = ctl->args[NAME];
    bool is_user = strcmp(ctl->args[KIND], "user") == 0;
    enum ctl_exit result = parse_change(ctl, per_s);
    if (result == CTL_OK && is_user) {
        result = find_user(ctl, name, &user);
        name = user.name;
    }
    if (result != CTL_OK) {
        return result;
    }
    enum gfs_err err = gfs_rate_limit_set(ctl->fs, is_user ? GFS_TENANT_USER : GFS_TENANT_KEY, name,
                                          per_s[RATE_REQUESTS], per_s[RATE_BYTES]);
    if (err == GFS_ERR_NOT_FOUND) { /* the usual text is about files */
        return ctl_fail(ctl, "there is no access key %s; see gfsctl s3 key ls", name);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    return ctl->json ? tenants_list_limited(ctl) : CTL_OK;
}

COMMAND(
    "ratelimit", "[set|unset user|key NAME [requests=N] [bytes=RATE]]",
    "list or set limits on requests and bytes a second",
    "A limit slows a user or an S3 access key, over all clients, mounts and gateways together. A "
    "user's limit includes the user's keys. bytes covers reads and writes together. set leaves the "
    "other rate as it is, and the value none lifts one; unset lifts both. Without operands it "
    "lists the limits with their current use. Only administrators may use this command.",
    "gfsctl ratelimit set user ann requests=500 bytes=100M\n"
    "gfsctl ratelimit set key backup-job bytes=20MB/s\n"
    "gfsctl ratelimit unset user ann\n"
    "gfsctl ratelimit",
    (0), 0, 5, ratelimit_check, ratelimit_run, POLICIES, 4);
