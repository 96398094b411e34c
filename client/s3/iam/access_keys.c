/* CreateAccessKey, DeleteAccessKey and ListAccessKeys. The master checks the admin key again. */
#include <string.h>

#include "action.h"
#include "client/lib/admin/admin.h"
#include "client/s3/auth/s3_auth.h"
#include "common/auth/auth.h"

static void write_key(FILE *out, const char *element, const struct gfs_s3_key *key)
{
    xml_open(out, element);
    xml_text(out, "UserName", key->user);
    xml_text(out, "AccessKeyId", key->access_key);
    xml_text(out, "SecretAccessKey", key->secret_key[0] != '\0' ? key->secret_key : NULL);
    xml_text(out, "Status",
             key->is_usable && (key->expires_ms == 0 || key->expires_ms > clock_wall_ms())
                 ? "Active"
                 : "Inactive");
    xml_date(out, "CreateDate", key->created_ms);
    xml_text(out, "Name", key->label[0] != '\0' ? key->label : NULL);
    if (key->expires_ms != 0) {
        xml_date(out, "Expiration", key->expires_ms);
    }
    xml_number(out, "Uid", key->uid);
    xml_bool(out, "Admin", key->is_admin);
    action_write_scope(out, key);
    xml_close(out, element);
}

static enum s3_err read_user(struct request *request, const struct fields *parameters,
                             struct gfs_s3_key *inout_key)
{
    const char *user = fields_get_or(parameters, "UserName", request->principal.user);
    const char *uid = fields_get(parameters, "Uid"), *gids = fields_get(parameters, "Gids");
    struct auth_ids ids = {0};
    if (!auth_name_is_valid(user)) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "UserName has up to 64 letters, digits and . _ - @ :");
    }
    if (uid != NULL
            ? !auth_uid_parse(uid, &ids) || !auth_gids_parse(gids != NULL ? gids : uid, &ids)
            : gids != NULL) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "Uid is a number. Gids needs it, and is a list such as 1000,50.");
    }
    snprintf(inout_key->user, sizeof(inout_key->user), "%s", user);
    inout_key->uid = ids.uid;
    inout_key->gid_count = ids.gid_count;
    memcpy(inout_key->gids, ids.gids, sizeof(ids.gids));
    return S3_OK;
}

static enum s3_err read_scope(struct request *request, const struct fields *parameters,
                              struct gfs_s3_key *inout_key)
{
    const char *admin = fields_get_or(parameters, "Admin", "false");
    const char *access = fields_get_or(parameters, "Access", auth_access_name(GFS_S3_READ_WRITE));
    const char *bucket = fields_get_or(parameters, "Bucket", ""),
               *prefix = fields_get_or(parameters, "Prefix", "");
    inout_key->is_admin = strcmp(admin, "true") == 0;
    if (!inout_key->is_admin && strcmp(admin, "false") != 0) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR, "Admin is true or false.");
    }
    while (inout_key->access <= GFS_S3_WRITE_ONLY &&
           strcmp(access, auth_access_name(inout_key->access)) != 0) {
        inout_key->access++;
    }
    enum s3_err err = action_policy(request, parameters, "PolicyDocument", GFS_S3_POLICY_MAX_BYTES,
                                    &inout_key->policy);
    if (err != S3_OK) {
        return err;
    }
    const char *why =
        auth_check_scope(inout_key->is_admin, bucket, prefix, inout_key->access, inout_key->policy);
    if (why != NULL) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR, "The scope is not valid: %s.", why);
    }
    snprintf(inout_key->bucket, sizeof(inout_key->bucket), "%s", bucket);
    snprintf(inout_key->prefix, sizeof(inout_key->prefix), "%s", prefix);
    return S3_OK;
}

static enum s3_err read_name_and_end(struct request *request, const struct fields *parameters,
                                     struct gfs_s3_key *inout_key)
{
    const char *end = fields_get(parameters, "Expiration");
    int64_t end_s = 0;
    if (!COPY_TEXT(inout_key->label, fields_get_or(parameters, "Name", "")) ||
        (end != NULL && (!text_parse_iso_date(end, &end_s) || end_s <= clock_wall_ms() / 1000))) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "Name has at most 64 bytes, and Expiration is a time in the future.");
    }
    inout_key->expires_ms = end_s * 1000;
    return S3_OK;
}

enum s3_err action_create_access_key(struct request *request, const struct fields *parameters,
                                     FILE *out)
{
    struct gfs_s3_key draft = {.struct_size = sizeof(draft)}, key = draft;
    enum s3_err err = read_user(request, parameters, &draft);
    if (err == S3_OK) {
        err = read_scope(request, parameters, &draft);
    }
    if (err == S3_OK) {
        err = read_name_and_end(request, parameters, &draft);
    }
    if (err == S3_OK) {
        const char *rule = iam_identity_newer_rule(draft.policy);
        err = request_gfs(request, gateways_check_rule(request->gateway->fs, rule),
                          S3_ERR_INTERNAL_ERROR);
    }
    if (err != S3_OK) {
        return err;
    }
    err = action_result(request, gfs_s3_key_add(request->gateway->fs, request->principal.access_key,
                                                &draft, 0, &key));
    if (err == S3_OK) {
        write_key(out, "AccessKey", &key);
    }
    gfs_s3_key_release(&key);
    return err;
}

struct search {
    const char *id, *user;
    bool is_found;
};

static bool look_for_key(void *arg, const struct gfs_s3_key *key)
{
    struct search *search = arg;
    int order = strcmp(key->access_key, search->id);
    search->is_found = order == 0 && strcmp(key->user, search->user) == 0;
    return order < 0;
}

enum s3_err action_delete_access_key(struct request *request, const struct fields *parameters,
                                     FILE *out)
{
    const char *id = fields_get(parameters, "AccessKeyId"), *admin = request->principal.access_key;
    if (id == NULL || strcmp(id, admin) == 0) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "AccessKeyId must name another key than the one that signs.");
    }
    struct gfs *fs = request->gateway->fs;
    struct search search = {id, fields_get(parameters, "UserName"), false};
    enum gfs_err found = GFS_OK;
    if (search.user != NULL) {
        found = gfs_s3_keys(fs, admin, NULL, look_for_key, &search);
        found = found == GFS_OK && !search.is_found ? GFS_ERR_NOT_FOUND : found;
    }
    enum s3_err err =
        action_result(request, found == GFS_OK ? gfs_s3_key_remove(fs, admin, id) : found);
    if (err == S3_OK) {
        key_cache_drop(request->gateway->keys, id);
    }
    return err;
}

struct page {
    FILE *out;
    const char *user; /* NULL: all */
    uint64_t room;
    bool is_truncated;
    char last[GFS_S3_ACCESS_KEY_MAX_BYTES + 1];
};

static bool add_to_page(void *arg, const struct gfs_s3_key *key)
{
    struct page *page = arg;
    if (page->user != NULL && strcmp(page->user, key->user) != 0) {
        return true;
    }
    page->is_truncated = page->room == 0;
    if (!page->is_truncated) {
        page->room--;
        memcpy(page->last, key->access_key, sizeof(page->last));
        write_key(page->out, "member", key);
    }
    return !page->is_truncated;
}

enum s3_err action_list_access_keys(struct request *request, const struct fields *parameters,
                                    FILE *out)
{
    struct page page = {.out = out, .user = fields_get(parameters, "UserName"), .room = 100};
    enum s3_err err = action_number(request, parameters, "MaxItems", 1, 1000, &page.room);
    if (err != S3_OK) {
        return err;
    }
    xml_open(out, "AccessKeyMetadata");
    err = action_result(request, gfs_s3_keys(request->gateway->fs, request->principal.access_key,
                                             fields_get(parameters, "Marker"), add_to_page, &page));
    xml_close(out, "AccessKeyMetadata");
    xml_bool(out, "IsTruncated", page.is_truncated);
    xml_text(out, "Marker", page.is_truncated ? page.last : NULL);
    return err;
}
