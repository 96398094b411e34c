/* s3 key: adds, lists and removes the access keys of the S3 gateway. */
#include <stdio.h>
#include <string.h>

#include "accounts.h"
#include "client/gfsctl/core/core.h"
#include "common/base/base.h"
#include "gfs_object.h"
#include "roster.h"
#include "users.h"

/* Made-up ids lie from here to twice this, far above those of accounts. */
#define MADE_UP_ID_MIN (1U << 30)

static cJSON *json_of(const struct gfs_access_key *key)
{
    cJSON *object = out_object(), *gids = out_array();
    out_add_text(object, "access_key", key->access_key);
    if (key->secret_key[0] != '\0') {
        out_add_text(object, "secret_key", key->secret_key);
    }
    out_add_text(object, "user", key->user);
    out_add_u64(object, "uid", key->uid);
    for (uint32_t i = 0; i < key->gid_count; i++) {
        out_append(gids, cJSON_CreateNumber(key->gids[i]));
    }
    out_add(object, "gids", gids);
    out_add_text(object, "directory", key->directory);
    out_add_seconds(object, "created", key->created_ms);
    cJSON_AddBoolToObject(object, "usable", key->is_usable);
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
    uint32_t hash = crc32c(0, name, strlen(name));
    *ret_ids = (struct auth_ids){.has_uid = true, .uid = MADE_UP_ID_MIN + hash % MADE_UP_ID_MIN};
    return CTL_OK;
}

static enum ctl_exit choose_ids(const struct ctl *ctl, const char *name, struct auth_ids *ret_ids)
{
    enum ctl_exit result = ctl->uid == NULL ? find_ids(ctl, name, ret_ids) : CTL_OK;
    if (result != CTL_OK) {
        return result;
    }
    if (ctl->uid != NULL && !auth_uid_parse(ctl->uid, ret_ids)) {
        return ctl_usage(ctl, "--uid: invalid user id '%s'; write it as 1000", ctl->uid);
    }
    if (ctl->gids != NULL && !auth_gids_parse(ctl->gids, ret_ids)) {
        return ctl_usage(ctl, "--gids: invalid list '%s'; give up to %u group ids, as in 1000,50",
                         ctl->gids, AUTH_GIDS_MAX);
    }
    if (ret_ids->gid_count == 0) {
        ret_ids->gids[ret_ids->gid_count++] = ret_ids->uid;
    }
    return CTL_OK;
}

static enum ctl_exit add_key(const struct ctl *ctl, const char *name)
{
    struct auth_ids ids = {0};
    enum ctl_exit result = choose_ids(ctl, name, &ids);
    if (result != CTL_OK) {
        return result;
    }
    struct gfs_access_key key = {.struct_size = sizeof(key)};
    enum gfs_err err =
        gfs_access_key_add(ctl->fs, name, ids.uid, ids.gids, ids.gid_count, ctl->directory, &key);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (ctl->json) {
        out_json(json_of(&key));
    } else {
        printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", OUT_SAFE(key.access_key),
               OUT_SAFE(key.secret_key));
    }
    return CTL_OK;
}

static void print_key(void *arg, const struct gfs_access_key *key)
{
    struct rows *rows = arg;
    if (rows->ctl->json) {
        out_list_add(&rows->list, json_of(key));
        return;
    }
    char created[OUT_TIME_TEXT_BYTES], gids[ROSTER_GIDS_TEXT_BYTES];
    struct auth_ids ids = {.gid_count = key->gid_count};
    memcpy(ids.gids, key->gids, sizeof(ids.gids));
    roster_gids_text(&ids, gids);
    out_time(key->created_ms, created);
    if (rows->count++ == 0) {
        printf("%-20s %-16s %-10s %-16s %-16s %s\n", "ACCESS KEY", "USER", "UID", "GIDS",
               "DIRECTORY", "CREATED");
    }
    printf("%-20s %-16s %-10u %-16s %-16s %s%s\n", OUT_SAFE(key->access_key), OUT_SAFE(key->user),
           key->uid, gids, OUT_SAFE(key->directory), created,
           key->is_usable ? "" : " (unusable: made before the cluster's present credentials)");
}

static enum ctl_exit list_keys(const struct ctl *ctl)
{
    struct rows rows = {.ctl = ctl};
    return rows_end(&rows, gfs_access_keys(ctl->fs, print_key, &rows), "no access keys");
}

static enum ctl_exit remove_keys(const struct ctl *ctl, const char *name)
{
    enum gfs_err err = gfs_access_key_remove(ctl->fs, name);
    if (err == GFS_ERR_NOT_FOUND) { /* the usual text is about files */
        return ctl_fail(ctl, "no access key has the id or user %s; see gfsctl s3 key ls", name);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    return ctl->json ? list_keys(ctl) : CTL_OK;
}

enum ctl_exit s3_keys_check(struct ctl *ctl)
{
    const char *action = ctl->args[1];
    bool adds = strcmp(action, "add") == 0, lists = strcmp(action, "ls") == 0;
    if (strcmp(ctl->args[0], "key") != 0 || (!adds && !lists && strcmp(action, "rm") != 0)) {
        return ctl_usage(ctl, "unknown action '%s %s'; use key add, key ls or key rm", ctl->args[0],
                         action);
    }
    if (ctl->arg_count != (lists ? 2 : 3)) {
        return ctl_usage(ctl, "key %s %s", action,
                         lists  ? "takes no name"
                         : adds ? "needs the name of a user"
                                : "needs an access key or the name of a user");
    }
    if (!adds && (ctl->uid != NULL || ctl->gids != NULL || ctl->directory != NULL)) {
        return ctl_usage(ctl, "--uid, --gids and --directory are only for key add");
    }
    if (adds && !auth_name_is_valid(ctl->args[2])) {
        return ctl_usage(ctl, "invalid name '%s'; use up to %d letters, digits and . _ - @ :",
                         ctl->args[2], AUTH_NAME_BYTES - 1);
    }
    return CTL_OK;
}

enum ctl_exit s3_keys_run(struct ctl *ctl)
{
    if (ctl->arg_count == 2) {
        return list_keys(ctl);
    }
    return strcmp(ctl->args[1], "add") == 0 ? add_key(ctl, ctl->args[2])
                                            : remove_keys(ctl, ctl->args[2]);
}
