#include "auth.h"

#include <string.h>
#include <time.h>

#include "client/lib/admin/admin.h"
#include "common/auth/auth.h"
#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "session.h"
#include "sigv2.h"
#include "sigv4.h"

static bool is_person(const char *access_key)
{
    return text_has_prefix(access_key, ACCOUNT_KEY_PREFIX);
}

static enum gfs_err ask_master(struct request *request, const char *access_key,
                               struct known_key **ret_key)
{
    struct gateway *gateway = request->gateway;
    struct gfs_s3_key stored = {.struct_size = sizeof(stored)};
    char message[IAM_MESSAGE_BYTES];
    Gfs__AccessKey *reply = NULL;
    struct known_key *key = NULL;
    enum gfs_err err = account_get_key(gateway->fs, access_key, &stored, &reply);
    if (err != GFS_OK) {
        request->cause = request_printf(request, "%s", gfs_last_error());
        return err;
    }
    request_take_message(request, &reply->base);
    if (gateway->has_credential && !mounts_is_within(gateway->options.root, stored.directory)) {
        request->cause = "the access key is for another directory";
        gfs_s3_key_release(&stored);
        return GFS_ERR_ACCESS;
    }
    err = known_key_new(&stored, &key, message);
    for (size_t i = 0; err == GFS_OK && i < reply->n_grants; i++) {
        err = known_key_grant(key, reply->grants[i], message);
    }
    if (err == GFS_OK) {
        *ret_key = key;
    } else {
        known_key_free(key);
    }
    if (err == GFS_ERR_INVAL) {
        request->cause = request_printf(request, "the policy of %s: %s", access_key, message);
    }
    return err;
}

static enum s3_err fetch_key(struct request *request, const char *access_key,
                             struct known_key **ret_key)
{
    uint64_t asked_ms = clock_now_us() / 1000;
    enum gfs_err err = ask_master(request, access_key, ret_key);
    if (err == GFS_OK) {
        key_cache_put(request->gateway->keys, *ret_key, asked_ms);
    } else if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_ACCESS || err == GFS_ERR_INVAL) {
        key_cache_drop(request->gateway->keys, access_key);
    }
    if (err == GFS_ERR_INVAL) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "This gateway cannot parse the key's policy.");
    }
    if (err == GFS_ERR_NOT_FOUND &&
        (strstr(request->cause, "the user") != NULL || strstr(request->cause, "expired") != NULL)) {
        return request_fail(request, S3_ERR_INVALID_ACCESS_KEY_ID, "The key is refused: %s.",
                            newer_detail(err));
    }
    return err == GFS_ERR_ACCESS
               ? request_fail(request, S3_ERR_ACCESS_DENIED,
                              "The key is for another directory than this gateway's (see gfsctl s3 "
                              "key add --directory), or for a user that it may not act for.")
               : s3_err_from_gfs(err, S3_ERR_INVALID_ACCESS_KEY_ID);
}

static void release_key(void *arg)
{
    known_key_free(arg);
}

/* The key lives as long as the request. */
static enum s3_err find_key(struct request *request, const char *access_key,
                            struct known_key **ret_key)
{
    if (!is_person(access_key) && auth_check_access_key(access_key) != NULL) {
        return S3_ERR_INVALID_ACCESS_KEY_ID;
    }
    uint64_t wait_ms = 0;
    enum key_cache_result result =
        key_cache_get(request->gateway->keys, access_key, clock_now_us() / 1000, ret_key, &wait_ms);
    if (result == KEY_CACHE_BUSY) {
        return S3_ERR_SLOW_DOWN;
    }
    if (wait_ms > 0) {
        clock_sleep_us(wait_ms * 1000);
    }
    enum s3_err err = result == KEY_CACHE_FETCH ? fetch_key(request, access_key, ret_key) : S3_OK;
    if (err == S3_OK) {
        request_defer(request, release_key, *ret_key);
    }
    return err;
}

static enum s3_err verify_with(struct request *request, const struct authorization *authorization,
                               const char *secret)
{
    return authorization->version == AUTHORIZATION_V4
               ? sigv4_verify(request, authorization, secret)
               : sigv2_verify(request, authorization, secret);
}

/* What copying from a web page or a Windows file leaves on a secret. */
static const struct {
    const char *before, *after, *cause;
} PASTED[] = {
    {"", "\xc2\xa0", "ends with a no-break space"},
    {"\xc2\xa0", "", "begins with a no-break space"},
    {"", " ", "ends with a space"},
    {"", "\r", "ends with a carriage return"},
};

static enum s3_err verify(struct request *request, const struct authorization *authorization,
                          const struct gfs_s3_key *key, const char *secret)
{
    enum s3_err err = verify_with(request, authorization, secret);
    if (err != S3_ERR_SIGNATURE_DOES_NOT_MATCH) {
        return err;
    }
    request->cause = request_printf(request, "access key %s of %s", key->access_key, key->user);
    for (size_t i = 0; i < sizeof(PASTED) / sizeof(PASTED[0]); i++) {
        char *pasted = request_printf(request, "%s%s%s", PASTED[i].before, secret, PASTED[i].after);
        bool matches = verify_with(request, authorization, pasted) == S3_OK;
        explicit_bzero(pasted, strlen(pasted));
        if (matches) {
            return request_fail(request, err, "The client's secret key %s; remove that.",
                                PASTED[i].cause);
        }
    }
    return err;
}

static enum s3_err verify_session(struct request *request,
                                  const struct authorization *authorization,
                                  const struct session *session, const struct gfs_s3_key *parent,
                                  struct iam_policy **ret_policy)
{
    struct session_keys keys;
    if (!parent->has_session_key) {
        return S3_ERR_INVALID_TOKEN;
    }
    if (!session_derive(parent->session_key, authorization->token, &keys)) {
        return S3_ERR_INTERNAL_ERROR;
    }
    enum s3_err err = strcmp(keys.access_key, authorization->access_key) == 0
                          ? verify(request, authorization, parent, keys.secret_key)
                          : S3_ERR_INVALID_TOKEN;
    explicit_bzero(&keys, sizeof(keys));
    if (err != S3_OK) {
        return err;
    }
    if (clock_wall_ms() / 1000 >= session->expires_s) {
        return S3_ERR_EXPIRED_TOKEN;
    }
    if (session->policy[0] == '\0') {
        return S3_OK;
    }
    char message[IAM_MESSAGE_BYTES];
    enum gfs_err parsed =
        iam_parse_identity(session->policy, strlen(session->policy), ret_policy, message);
    if (parsed != GFS_OK) {
        return parsed == GFS_ERR_INVAL ? S3_ERR_INVALID_TOKEN : S3_ERR_SLOW_DOWN;
    }
    request_take_policy(request, *ret_policy);
    return S3_OK;
}

void auth_act_for_key(struct request *request, const struct known_key *known)
{
    const struct gfs_s3_key *key = &known->stored;
    struct principal *principal = &request->principal;
    principal->access_key = key->access_key;
    principal->user = key->user;
    principal->caller = (struct gfs_caller){.struct_size = sizeof(struct gfs_caller),
                                            .uid = key->uid,
                                            .gid = key->gids[0],
                                            .groups = key->gids + 1,
                                            .group_count = key->gid_count - 1};
    principal->policies[0] =
        strcmp(request->method, "HEAD") == 0 ? known->head_policy : known->policy;
    principal->key = key;
    principal->grants = known->grants;
    /* A person has no other credentials than temporary ones. */
    principal->is_admin =
        key->is_admin && (!principal->is_temporary ||
                          (is_person(key->access_key) && principal->policies[1] == NULL));
}

/* A long-term key ignores a token, which may be left over in the client's environment. */
static enum s3_err authenticate(struct request *request, const struct authorization *authorization)
{
    bool is_temporary = auth_is_temporary_key(authorization->access_key);
    struct session session = {0};
    if (is_person(authorization->access_key)) {
        return S3_ERR_INVALID_ACCESS_KEY_ID;
    }
    if (is_temporary && authorization->token == NULL) {
        return request_fail(request, S3_ERR_INVALID_ACCESS_KEY_ID,
                            "Temporary credentials need their session token.");
    }
    if (is_temporary && !session_parse(&request->arena, authorization->token, &session)) {
        return S3_ERR_INVALID_TOKEN;
    }
    struct known_key *known = NULL;
    enum s3_err err =
        find_key(request, is_temporary ? session.parent : authorization->access_key, &known);
    if (err != S3_OK) {
        return err;
    }
    const struct gfs_s3_key *key = &known->stored;
    struct iam_policy *session_policy = NULL;
    err = is_temporary ? verify_session(request, authorization, &session, key, &session_policy)
                       : verify(request, authorization, key, key->secret_key);
    if (err != S3_OK) {
        return err;
    }
    request->principal = (struct principal){.policies[1] = session_policy,
                                            .is_temporary = is_temporary,
                                            .expires_s = session.expires_s};
    auth_act_for_key(request, known);
    return S3_OK;
}

enum s3_err auth_person(struct request *request, const char *access_key)
{
    struct known_key *known = NULL;
    enum s3_err err = fetch_key(request, access_key, &known);
    if (known != NULL) {
        request_defer(request, release_key, known);
        auth_act_for_key(request, known);
    }
    return err;
}

enum s3_err auth_refresh(struct request *request)
{
    const struct principal *principal = &request->principal;
    struct known_key *known = NULL;
    if (principal->key == NULL) {
        return S3_OK;
    }
    if (principal->is_temporary && clock_wall_ms() / 1000 >= principal->expires_s) {
        return S3_ERR_EXPIRED_TOKEN;
    }
    enum s3_err err = find_key(request, principal->access_key, &known);
    if (err != S3_OK || strcmp(known->stored.secret_key, principal->key->secret_key) != 0) {
        return err != S3_OK ? err : S3_ERR_INVALID_ACCESS_KEY_ID;
    }
    auth_act_for_key(request, known);
    return S3_OK;
}

enum s3_err auth_action(struct request *request, const struct checksum *body_sha256)
{
    struct authorization authorization;
    char hash[TEXT_HEX_BYTES(CHECKSUM_MAX_BYTES)];
    enum s3_err err = authorization_parse(request, time(NULL), &authorization);
    if (err != S3_OK) {
        return err;
    }
    if (authorization.version != AUTHORIZATION_V4 || authorization.is_in_query) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "An action needs an Authorization header of Signature Version 4.");
    }
    hex_encode(body_sha256->bytes, checksum_info(CHECKSUM_SHA256)->len_bytes, hash);
    authorization.payload_hash = hash;
    return authenticate(request, &authorization);
}

enum s3_err auth_request(struct request *request)
{
    /* A preflight request carries the query of the request that it asks about. */
    if (strcmp(request->method, "OPTIONS") == 0 || request_is_action(request)) {
        return S3_OK;
    }
    struct authorization authorization;
    enum s3_err err = authorization_parse(request, time(NULL), &authorization);
    if (err != S3_OK || authorization.version == AUTHORIZATION_NONE) {
        return err;
    }
    /* Version 2 signs the x-amz- parameters as headers, and version 4 as parameters. */
    bool is_v2 = authorization.version == AUTHORIZATION_V2;
    if (authorization.is_in_query && is_v2) {
        err = authorization_adopt_query(request);
    }
    if (err == S3_OK) {
        err = authenticate(request, &authorization);
    }
    return err == S3_OK && authorization.is_in_query && !is_v2 ? authorization_adopt_query(request)
                                                               : err;
}

enum s3_err auth_form(struct request *request, const struct fields *form)
{
    struct authorization authorization;
    enum s3_err err = authorization_parse_form(request, form, &authorization);
    if (err == S3_OK && authorization.version != AUTHORIZATION_NONE) {
        err = authenticate(request, &authorization);
    }
    request_set_origin(request, "PostObject");
    return err;
}
