/* s3: adds, lists and removes the access keys of the S3 gateway, and shares buckets. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "accounts.h"
#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "cluster_names.h"
#include "common/base/base.h"
#include "common/iam/iam.h"
#include "common/objects/objects.h"
#include "common/when/when.h"
#include "gfs_object.h"
#include "roster.h"
#include "s3_key_files.h"
#include "users.h"

const char s3_keys_help[] =
    "key add NAME makes an access key for the user NAME, and prints it with its secret, which is "
    "not shown again. Requests that are signed with it have that user's file permissions. The "
    "user's ids come from the CA's names file or this machine's accounts, or from --uid and "
    "--gids. The key works at gateways whose root is /buckets, or else inside --directory. In a "
    "cluster without credentials it works at all gateways, and any name will do.\n\n"
    "--access-key and --secret-key-file import an existing key. --bucket, --prefix, --read-only, "
    "--write-only and --policy narrow what the user's permissions allow.\n\n"
    "key ls lists the keys. key rm removes one access key, or all keys of a user; gateways refuse "
    "them within 3 seconds. Only administrators may manage keys.\n\n"
    "policy add NAME FILE stores an IAM policy that grants access, for gfsctl user attach and "
    "gfsctl group attach. The policies readonly, writeonly and readwrite are built in.\n\n"
    "share DIR gives S3 requests the access that the owner, mode and ACL of a bucket's directory "
    "give now. Later changes of these can take access in S3 away, but give none until share is "
    "run again. The directory's owner or an administrator may run it.";

static cJSON *json_of(const struct gfs_s3_key *key)
{
    cJSON *object = out_object();
    out_add_text(object, "access_key", key->access_key);
    if (key->secret_key[0] != '\0') {
        out_add_text(object, "secret_key", key->secret_key);
    }
    out_add_text(object, "user", key->user);
    out_add_u64(object, "uid", key->uid);
    out_add_gids(object, key->gids, key->gid_count);
    out_add_text(object, "directory", key->directory);
    out_add_seconds(object, "created", key->created_ms);
    if (key->label[0] != '\0') {
        out_add_text(object, "name", key->label);
    }
    if (key->expires_ms != 0) {
        out_add_seconds(object, "expires", key->expires_ms);
    }
    bool has_expired = key->expires_ms != 0 && key->expires_ms <= clock_wall_ms();
    cJSON_AddBoolToObject(object, "usable", key->is_usable && !has_expired);
    cJSON_AddBoolToObject(object, "imported", key->is_imported);
    cJSON_AddBoolToObject(object, "admin", key->is_admin);
    out_add_text(object, "access", auth_access_name(key->access));
    if (key->bucket[0] != '\0') {
        out_add_text(object, "bucket", key->bucket);
        out_add_text(object, "prefix", key->prefix);
    }
    if (key->policy != NULL) {
        out_add_text(object, "policy", key->policy);
    }
    return object;
}

/* Without credentials ids only tell owners apart, so a name that nobody knows gets its hash. */
static enum ctl_exit find_ids(const struct ctl *ctl, const char *name, struct auth_ids *ret_ids)
{
    if (accounts_has_user(name)) {
        return accounts_find_user(ctl, name, ret_ids);
    }
    struct gfs_identity identity;
    enum gfs_err err = gfs_whoami(ctl->fs, &identity);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (identity.is_proven) {
        return accounts_find_user(ctl, name, ret_ids);
    }
    *ret_ids = (struct auth_ids){.has_uid = true, .uid = auth_made_up_uid(name)};
    return CTL_OK;
}

static enum ctl_exit choose_ids(const struct ctl *ctl, const char *name, struct auth_ids *ret_ids)
{
    enum ctl_exit result = !ctl_has(ctl, CTL_OPTION_UID) ? find_ids(ctl, name, ret_ids) : CTL_OK;
    if (result != CTL_OK) {
        return result;
    }
    if (accounts_take_options(ctl, ret_ids) != CTL_OK) {
        return CTL_USAGE;
    }
    if (ret_ids->gid_count == 0) {
        ret_ids->gids[ret_ids->gid_count++] = ret_ids->uid;
    }
    if (ret_ids->uid == 0 && !ctl_has(ctl, CTL_OPTION_UID) && gfs_credential_end_ms(ctl->fs) != 0) {
        (void)ctl_fail(ctl,
                       "warning: gateways do not act for root, so they refuse this key unless "
                       "their credential has --keep-root; name another user, or give one an id, "
                       "as in: gfsctl s3 key add app --uid 2000");
    }
    return CTL_OK;
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static uint32_t access_of(const struct ctl *ctl)
{
    return ctl_has(ctl, CTL_OPTION_READ_ONLY)    ? GFS_S3_READ_ONLY
           : ctl_has(ctl, CTL_OPTION_WRITE_ONLY) ? GFS_S3_WRITE_ONLY
                                                 : GFS_S3_READ_WRITE;
}

static enum ctl_exit take_name_and_end(const struct ctl *ctl, struct gfs_s3_key *inout_key)
{
    const char *end = ctl->values[CTL_OPTION_EXPIRES];
    int64_t now_ms = clock_wall_ms();
    uint64_t span_ns = 0;
    if (!COPY_TEXT(inout_key->label, ctl_value_or(ctl, CTL_OPTION_KEY_NAME, ""))) {
        return ctl_usage(ctl, "--name has at most %zu bytes", sizeof(inout_key->label) - 1);
    }
    if (end != NULL && !when_parse(end, now_ms, &inout_key->expires_ms) &&
        value_parse_duration(end, 0, &span_ns)) {
        inout_key->expires_ms = now_ms + (int64_t)(span_ns / 1000000);
    }
    return end == NULL || inout_key->expires_ms > now_ms
               ? CTL_OK
               : ctl_usage(ctl, "--expires: give a date in the future, or a duration such as 90d");
}

/* Release the key in any case. */
static enum ctl_exit draft_key(const struct ctl *ctl, const char *name, struct gfs_s3_key *ret_key)
{
    struct auth_ids ids = {0};
    enum ctl_exit result = choose_ids(ctl, name, &ids);
    ret_key->uid = ids.uid;
    ret_key->gid_count = ids.gid_count;
    memcpy(ret_key->gids, ids.gids, sizeof(ids.gids));
    ret_key->is_admin = ctl_has(ctl, CTL_OPTION_ADMIN);
    ret_key->access = access_of(ctl);
    COPY_TEXT(ret_key->user, name);
    COPY_TEXT(ret_key->access_key, ctl_value_or(ctl, CTL_OPTION_ACCESS_KEY, ""));
    COPY_TEXT(ret_key->directory, ctl_value_or(ctl, CTL_OPTION_DIRECTORY, ""));
    COPY_TEXT(ret_key->bucket, or_empty(ctl->buckets[0]));
    COPY_TEXT(ret_key->prefix, ctl_value_or(ctl, CTL_OPTION_PREFIX, ""));
    if (result == CTL_OK && ctl_has(ctl, CTL_OPTION_POLICY)) {
        result = s3_key_read_policy(ctl, ctl->values[CTL_OPTION_POLICY], &ret_key->policy);
    }
    if (result == CTL_OK && ctl_has(ctl, CTL_OPTION_SECRET_FILE)) {
        result = s3_key_read_secret(ctl, ctl->values[CTL_OPTION_SECRET_FILE], ret_key->secret_key);
    }
    return result == CTL_OK ? take_name_and_end(ctl, ret_key) : result;
}

/* A scope only narrows, which surprises those who expect it to grant. */
static void warn_of_private_bucket(const struct ctl *ctl, const struct gfs_s3_key *key)
{
    struct gfs_attr attr;
    char *path = ctl_join(key->directory, key->bucket);
    if (key->bucket[0] != '\0' && gfs_stat(ctl->fs, path, &attr) == GFS_OK &&
        attr.uid != key->uid && (attr.mode & (S_IRWXG | S_IRWXO)) == 0) {
        ctl_fail(ctl,
                 "warning: %s is private to uid %u, and a key has only its user's permissions; "
                 "add the key with --uid %u, or grant %s access with a bucket policy",
                 OUT_SAFE(path), attr.uid, attr.uid, key->user);
    }
    free(path);
}

static void warn_of_mistake(const struct ctl *ctl, const struct gfs_s3_key *key)
{
    struct iam_policy *policy = NULL;
    char message[IAM_MESSAGE_BYTES];
    if (key->policy != NULL &&
        iam_parse_identity(key->policy, strlen(key->policy), &policy, message) == GFS_OK &&
        iam_policy_warning(policy) != NULL) {
        ctl_fail(ctl, "warning: replace the key %s, whose policy has a mistake: %s",
                 OUT_SAFE(key->access_key), OUT_SAFE(iam_policy_warning(policy)));
    }
    iam_policy_free(policy);
}

static void print_added(const struct ctl *ctl, const struct gfs_s3_key *key)
{
    if (ctl->json) {
        out_json(json_of(key));
    } else if (key->is_imported) {
        printf("imported access key %s for %s\n", OUT_SAFE(key->access_key), OUT_SAFE(key->user));
    } else {
        printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", OUT_SAFE(key->access_key),
               OUT_SAFE(key->secret_key));
    }
}

static enum ctl_exit add_key(const struct ctl *ctl, const char *name)
{
    struct gfs_s3_key draft = {.struct_size = sizeof(draft)}, key = draft;
    enum ctl_exit result = draft_key(ctl, name, &draft);
    if (result == CTL_OK) {
        enum gfs_err err = gateways_check_rule(ctl->fs, iam_identity_newer_rule(draft.policy));
        if (err == GFS_OK) {
            err = gfs_s3_key_add(ctl->fs, NULL, &draft, 0, &key);
        }
        if (err == GFS_ERR_EXISTS) {
            result = ctl_fail(ctl, "the access key %s exists; to change it, remove it first",
                              draft.access_key);
        } else if (err != GFS_OK) {
            result = ctl_fail_gfs(ctl, err, NULL);
        }
    }
    if (result == CTL_OK) {
        print_added(ctl, &key);
        warn_of_private_bucket(ctl, &key);
        warn_of_mistake(ctl, &key);
        cluster_names_keep_key_users(ctl);
    }
    gfs_s3_key_release(&draft);
    gfs_s3_key_release(&key);
    return result;
}

static void print_scope(const struct gfs_s3_key *key)
{
    if (key->is_admin || key->policy != NULL) {
        fputs(key->is_admin ? "admin" : "policy", stdout);
        return;
    }
    fputs(auth_access_name(key->access), stdout);
    if (key->bucket[0] != '\0') {
        printf(" %s/%s*", OUT_SAFE(key->bucket), OUT_SAFE(key->prefix));
    }
}

static bool print_key(void *arg, const struct gfs_s3_key *key)
{
    struct rows *rows = arg;
    warn_of_mistake(rows->ctl, key);
    if (rows->ctl->json) {
        out_list_add(&rows->list, json_of(key));
        return true;
    }
    char gids[ROSTER_GIDS_TEXT_BYTES];
    struct auth_ids ids = {.gid_count = key->gid_count};
    memcpy(ids.gids, key->gids, sizeof(ids.gids));
    roster_gids_text(&ids, gids);
    if (rows->count++ == 0) {
        printf("%-20s %-16s %-10s %-16s %-16s %-19s %s\n", "ACCESS KEY", "USER", "UID", "GIDS",
               "DIRECTORY", "CREATED", "SCOPE");
    }
    printf("%-20s %-16s %-10u %-16s %-16s %-19s ", OUT_SAFE(key->access_key), OUT_SAFE(key->user),
           key->uid, gids, OUT_SAFE(key->directory), OUT_TIME(key->created_ms));
    print_scope(key);
    if (key->label[0] != '\0') {
        printf(" \"%s\"", OUT_SAFE(key->label));
    }
    if (key->expires_ms != 0) {
        printf(" (%s %s)", key->expires_ms > clock_wall_ms() ? "expires" : "expired",
               OUT_TIME(key->expires_ms));
    }
    puts(key->is_usable ? "" : " (unusable: made before the cluster's present credentials)");
    return true;
}

static enum ctl_exit list_keys(const struct ctl *ctl)
{
    struct rows rows = {.ctl = ctl};
    return rows_end(&rows, gfs_s3_keys(ctl->fs, NULL, NULL, print_key, &rows), "no access keys");
}

static enum ctl_exit remove_keys(const struct ctl *ctl)
{
    bool is_id = ctl_has(ctl, CTL_OPTION_ACCESS_KEY);
    const char *name = is_id ? ctl->values[CTL_OPTION_ACCESS_KEY] : ctl->args[2];
    cluster_names_keep_key_users(ctl);
    enum gfs_err err =
        is_id ? gfs_s3_key_remove(ctl->fs, NULL, name) : gfs_access_key_remove(ctl->fs, name);
    if (err == GFS_ERR_NOT_FOUND) { /* the usual text is about files */
        return ctl_fail(ctl, "no access key has the id%s %s; see gfsctl s3 key ls",
                        is_id ? "" : " or user", name);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    enrol_warn_of_primary(ctl);
    return ctl->json ? list_keys(ctl) : CTL_OK;
}

static void print_rights(const char *who, unsigned rights)
{
    bool reads = (rights & (S_IROTH | S_IXOTH)) != 0, writes = (rights & S_IWOTH) != 0;
    if (reads || writes) {
        printf("  %s: %s\n", who, !writes ? "read" : reads ? "read and write" : "write");
    }
}

static enum ctl_exit print_sharing(const struct ctl *ctl, const char *path, uint64_t inode)
{
    char *text = NULL, who[32];
    size_t len_bytes = 0;
    struct sharing sharing;
    enum gfs_err err = gfs_getxattr_at(ctl->fs, inode, "", SHARING_XATTR, &text, &len_bytes, NULL);
    bool is_recorded = err == GFS_OK && sharing_parse(text, len_bytes, &sharing);
    gfs_free(text);
    if (!is_recorded) { /* a master of an older release */
        return ctl_report(ctl, err);
    }
    printf("S3 access to %s, besides its policy and ACL:\n  uid %u: owner\n", OUT_SAFE(path),
           sharing.uid);
    for (size_t i = 0; i < sharing.count; i++) {
        uint64_t entry = sharing.entries[i];
        snprintf(who, sizeof(who), "%s %u", acl_kind(entry) == ACL_USER ? "uid" : "gid",
                 acl_id(entry));
        print_rights(who, acl_rights(entry));
    }
    if (sharing.other != 0 && gfs_credential_end_ms(ctl->fs) == 0) {
        puts("  every key: owner");
    } else {
        print_rights("every key", sharing.other);
    }
    char *acl = NULL;
    if ((sharing.other & S_IXOTH) != 0 &&
        gfs_getxattr_at(ctl->fs, inode, "", BUCKET_ACL_XATTR, &acl, &len_bytes, NULL) == GFS_OK &&
        (strstr(acl, "public-read") != NULL || strstr(acl, " mode=") != NULL)) {
        puts("its ACL also lets anonymous users read");
    }
    gfs_free(acl);
    return CTL_OK;
}

static enum ctl_exit share(const struct ctl *ctl, const char *path)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
    enum gfs_err err = gfs_stat_at(ctl->fs, 0, path, &dir, &call);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (!S_ISDIR(dir.mode)) {
        return ctl_fail(ctl, "%s is not a directory", OUT_SAFE(path));
    }
    char *block = NULL;
    err = gfs_getxattr_at(ctl->fs, dir.inode, "", BUCKET_BLOCK_XATTR, &block, &(size_t){0}, NULL);
    bool is_blocked = err == GFS_OK && strstr(block, ">true<") != NULL;
    gfs_free(block);
    if (is_blocked && (dir.mode & S_IRWXO) != 0) {
        return ctl_fail(ctl,
                        "%s has a public access block, and its mode %o would share it with every "
                        "key; run chmod o= on it, or delete the block",
                        OUT_SAFE(path), dir.mode & ALLPERMS);
    }
    if (err == GFS_OK || err == GFS_ERR_NO_ATTR) {
        err = gfs_setxattr_at(ctl->fs, dir.inode, "", SHARING_XATTR, SHARING_CURRENT,
                              strlen(SHARING_CURRENT), 0, NULL);
    }
    if (err == GFS_ERR_PERM) {
        return ctl_fail(ctl, "only the owner of %s (uid %u) or an administrator may share it",
                        OUT_SAFE(path), dir.uid);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    gateways_outlast_caches();
    if (!ctl->json) {
        return print_sharing(ctl, path, dir.inode);
    }
    cJSON *object = out_object();
    out_add_text(object, "path", path);
    out_json(object);
    return CTL_OK;
}

static enum ctl_exit check_add(const struct ctl *ctl)
{
    const char *access_key = ctl->values[CTL_OPTION_ACCESS_KEY];
    if (!auth_name_is_valid(ctl->args[2])) {
        return ctl_usage(ctl, "invalid name '%s'; use up to %d letters, digits and . _ - @ :",
                         ctl->args[2], AUTH_NAME_BYTES - 1);
    }
    if (ctl_has(ctl, CTL_OPTION_DIRECTORY) &&
        !auth_directory_is_valid(ctl->values[CTL_OPTION_DIRECTORY])) {
        return ctl_fail(
            ctl,
            "--directory: give an absolute path of at most %u bytes, without . or .. or a final /",
            AUTH_DIRECTORY_BYTES - 1);
    }
    if ((access_key != NULL) != ctl_has(ctl, CTL_OPTION_SECRET_FILE)) {
        return ctl_usage(ctl, "importing a key needs both --access-key and --secret-key-file");
    }
    if (ctl_has(ctl, CTL_OPTION_READ_ONLY) && ctl_has(ctl, CTL_OPTION_WRITE_ONLY)) {
        return ctl_usage(ctl, "give --read-only or --write-only; with neither the key does both");
    }
    if (ctl->bucket_count > 1 || strchr(or_empty(ctl->buckets[0]), ',') != NULL) {
        return ctl_usage(ctl, "a key has one --bucket; for several, use --policy");
    }
    if (ctl_has(ctl, CTL_OPTION_PREFIX) && ctl->values[CTL_OPTION_PREFIX][0] == '\0') {
        return ctl_usage(ctl, "--prefix is empty; for the whole bucket, leave it out");
    }
    const char *why = auth_check_scope(ctl_has(ctl, CTL_OPTION_ADMIN), or_empty(ctl->buckets[0]),
                                       ctl_value_or(ctl, CTL_OPTION_PREFIX, ""), access_of(ctl),
                                       ctl_has(ctl, CTL_OPTION_POLICY) ? "{}" : "");
    if (why == NULL && access_key != NULL) {
        why = auth_check_access_key(access_key);
    }
    return why != NULL ? ctl_usage(ctl, "%s", why) : CTL_OK;
}

enum ctl_exit s3_keys_check(struct ctl *ctl)
{
    const char *access_key = ctl->values[CTL_OPTION_ACCESS_KEY];
    const char *action = ctl->args[1];
    if (strcmp(ctl->args[0], "share") == 0) {
        bool has_more =
            ctl->arg_count > 2 || CTL_HAS_ANY(ctl, S3_KEYS_ADD_OPTIONS) || access_key != NULL;
        return has_more || action[0] != '/'
                   ? ctl_usage(ctl, "share takes only a bucket's directory, as in /buckets/photos")
                   : CTL_OK;
    }
    bool adds = strcmp(action, "add") == 0, lists = strcmp(action, "ls") == 0;
    if (strcmp(ctl->args[0], "key") != 0 || (!adds && !lists && strcmp(action, "rm") != 0)) {
        return ctl_usage(ctl,
                         "unknown action '%s %s'; use key add, key ls, key rm, policy or share",
                         ctl->args[0], action);
    }
    if (ctl->arg_count != (lists || (!adds && access_key != NULL) ? 2 : 3)) {
        return ctl_usage(ctl, "key %s %s", action,
                         lists  ? "takes no name"
                         : adds ? "needs the name of a user"
                                : "needs either an access key or the name of a user");
    }
    if (!adds && (CTL_HAS_ANY(ctl, S3_KEYS_ADD_OPTIONS) || (lists && access_key != NULL))) {
        return ctl_usage(ctl, "key %s has %s", action,
                         lists ? "no options" : "only the option --access-key");
    }
    return adds ? check_add(ctl) : CTL_OK;
}

enum ctl_exit s3_keys_run(struct ctl *ctl)
{
    if (strcmp(ctl->args[0], "share") == 0) {
        return share(ctl, ctl->args[1]);
    }
    if (strcmp(ctl->args[1], "ls") == 0) {
        return list_keys(ctl);
    }
    return strcmp(ctl->args[1], "add") == 0 ? add_key(ctl, ctl->args[2]) : remove_keys(ctl);
}
