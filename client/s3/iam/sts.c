/* The actions of STS. There are no roles: callers stay themselves. */
#include <inttypes.h>
#include <string.h>

#include "action.h"
#include "client/s3/auth/s3_auth.h"
#include "common/process/process.h"

#define HOUR_S         3600ULL
#define DURATION_MIN_S 900U

static enum s3_err issue(struct request *request, const struct fields *parameters,
                         uint64_t duration_s, uint64_t max_s, int64_t until_s, FILE *out)
{
    const struct gfs_s3_key *parent = request->principal.key;
    char *policy = NULL;
    enum s3_err err =
        action_number(request, parameters, "DurationSeconds", DURATION_MIN_S, max_s, &duration_s);
    if (err == S3_OK) {
        err = action_policy(request, parameters, "Policy", SESSION_POLICY_MAX_BYTES, &policy);
    }
    if (err != S3_OK) {
        return err;
    }
    if (!parent->has_session_key) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "Temporary credentials need a newer master.");
    }
    if (parent->expires_ms != 0 && parent->expires_ms / 1000 < until_s) {
        until_s = parent->expires_ms / 1000;
    }
    uint8_t random[GFS_UUID_BYTES];
    char nonce[TEXT_HEX_BYTES(sizeof(random))];
    uuid_make(random);
    hex_encode(random, sizeof(random), nonce);
    const struct session session = {
        .parent = parent->access_key,
        .expires_s =
            (int64_t)min_u64((uint64_t)clock_wall_ms() / 1000 + duration_s, (uint64_t)until_s),
        .nonce = nonce,
        .policy = policy,
    };
    const char *token = session_format(&request->arena, &session);
    struct session_keys keys;
    if (!session_derive(parent->session_key, token, &keys)) {
        return S3_ERR_INTERNAL_ERROR;
    }
    xml_open(out, "Credentials");
    xml_text(out, "AccessKeyId", keys.access_key);
    xml_text(out, "SecretAccessKey", keys.secret_key);
    xml_text(out, "SessionToken", token);
    xml_date(out, "Expiration", session.expires_s * 1000);
    xml_close(out, "Credentials");
    explicit_bzero(&keys, sizeof(keys));
    return S3_OK;
}

static const char *caller_arn(struct request *request)
{
    return request_printf(request, "arn:aws:iam::%" PRIu32 ":user/%s",
                          request->principal.caller.uid, request->principal.user);
}

static void write_user(struct request *request, FILE *out)
{
    xml_open(out, "AssumedRoleUser");
    xml_text(out, "Arn", caller_arn(request));
    xml_text(out, "AssumedRoleId",
             request_printf(request, "%" PRIu32 ":%s", request->principal.caller.uid,
                            request->principal.user));
    xml_close(out, "AssumedRoleUser");
}

enum s3_err action_assume_role(struct request *request, const struct fields *parameters, FILE *out)
{
    write_user(request, out);
    return issue(request, parameters, HOUR_S, 12 * HOUR_S, INT64_MAX, out);
}

/* A longer duration, as MinIO's clients ask for, ends with the sign-in. */
enum s3_err action_web_identity(struct request *request, const struct fields *parameters, FILE *out)
{
    Gfs__SignInRequest msg = GFS__SIGN_IN_REQUEST__INIT;
    Gfs__SignInReply *reply = NULL;
    msg.id_token = (char *)fields_get(parameters, "WebIdentityToken");
    if (msg.id_token == NULL) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR, "WebIdentityToken is missing.");
    }
    enum gfs_err asked = action_ask(request, GFS_MSG_SIGN_IN, &msg.base, &reply);
    if (asked != GFS_OK) {
        return asked == GFS_ERR_ACCESS
                   ? request_fail(request, S3_ERR_INVALID_IDENTITY_TOKEN, "%s", newer_detail(asked))
                   : action_result(request, asked);
    }
    enum s3_err err = auth_person(request, reply->access_key);
    if (err != S3_OK) {
        return err;
    }
    xml_text(out, "SubjectFromWebIdentityToken", reply->subject);
    write_user(request, out);
    return issue(request, parameters, HOUR_S, HOUR_S * 24 * 365, reply->until_s, out);
}

enum s3_err action_get_session_token(struct request *request, const struct fields *parameters,
                                     FILE *out)
{
    return issue(request, parameters, 12 * HOUR_S, 36 * HOUR_S, INT64_MAX, out);
}

enum s3_err action_get_caller_identity(struct request *request, const struct fields *parameters,
                                       FILE *out)
{
    const struct principal *principal = &request->principal;
    xml_number(out, "UserId", principal->caller.uid);
    xml_number(out, "Account", principal->caller.uid);
    xml_text(out, "Arn", caller_arn(request));
    xml_text(out, "UserName", principal->user);
    xml_bool(out, "Admin", principal->is_admin);
    action_write_scope(out, principal->key);
    return S3_OK;
}
