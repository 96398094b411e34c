#include "authorization.h"

#include <string.h>
#include <time.h>

#include "client/s3/base/s3_base.h"

#define SKEW_MAX_S    900
#define EXPIRES_MAX_S 604800U
#define DAY_CHARS     8U
#define TOKEN_NAME    "x-amz-security-token"

/* Cuts off what follows the last separator, and returns it; "" if there is none. */
static const char *cut_last(char *text, char separator)
{
    char *at = strrchr(text, separator);
    if (at == NULL) {
        return "";
    }
    *at = '\0';
    return at + 1;
}

/* KEY/DAY/REGION/SERVICE/aws4_request. An imported key may contain slashes. */
static bool parse_credential(struct request *request, const char *text, struct authorization *auth)
{
    char *rest = request_printf(request, "%s", text);
    const char *end = cut_last(rest, '/');
    auth->version = AUTHORIZATION_V4;
    auth->service = cut_last(rest, '/');
    auth->region = cut_last(rest, '/');
    auth->day = cut_last(rest, '/');
    auth->access_key = rest;
    bool is_iam = strcmp(auth->service, "sts") == 0 || strcmp(auth->service, "iam") == 0;
    return strcmp(end, "aws4_request") == 0 && strlen(auth->day) == DAY_CHARS &&
           (strcmp(auth->service, "s3") == 0 || (is_iam && request_is_action(request)));
}

static enum s3_err fail_credential(struct request *request, enum s3_err err)
{
    return request_fail(request, err,
                        "The credential must have the form KEY/YYYYMMDD/REGION/s3/aws4_request.");
}

/* False: the text is no time since 1970. */
static bool parse_time(const char *text, int64_t *ret_time_s)
{
    return text != NULL &&
           (text_parse_iso_date(text, ret_time_s) || text_parse_http_date(text, ret_time_s)) &&
           *ret_time_s >= 0;
}

static enum s3_err set_timestamp(struct request *request, int64_t time_s, enum s3_err malformed,
                                 struct authorization *auth)
{
    const time_t time = time_s;
    struct tm parts;
    if (gmtime_r(&time, &parts) == NULL ||
        strftime(auth->timestamp, sizeof(auth->timestamp), "%Y%m%dT%H%M%SZ", &parts) == 0 ||
        strncmp(auth->timestamp, auth->day, DAY_CHARS) != 0) {
        return request_fail(request, malformed,
                            "The credential's date is not that of the request.");
    }
    return S3_OK;
}

/* ---- in a header ---- */

static enum s3_err parse_v4_header(struct request *request, char *rest, struct authorization *auth)
{
    const char *credential = NULL;
    for (char *value = strsep(&rest, ", "); value != NULL; value = strsep(&rest, ", ")) {
        const char *name = strsep(&value, "=");
        const char **field = strcmp(name, "Credential") == 0      ? &credential
                             : strcmp(name, "SignedHeaders") == 0 ? &auth->signed_headers
                             : strcmp(name, "Signature") == 0     ? &auth->signature
                                                                  : NULL;
        if (field != NULL && *field == NULL) {
            *field = value;
        } else if (name[0] != '\0') {
            return S3_ERR_AUTHORIZATION_HEADER_MALFORMED;
        }
    }
    if (credential == NULL || auth->signed_headers == NULL || auth->signature == NULL) {
        return request_fail(request, S3_ERR_AUTHORIZATION_HEADER_MALFORMED,
                            "The header needs Credential, SignedHeaders and Signature.");
    }
    return parse_credential(request, credential, auth)
               ? S3_OK
               : fail_credential(request, S3_ERR_AUTHORIZATION_HEADER_MALFORMED);
}

static enum s3_err parse_v2_header(struct request *request, char *rest, struct authorization *auth)
{
    auth->version = AUTHORIZATION_V2;
    if (rest == NULL || strchr(rest, ':') == NULL) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The Authorization header must be AWS KEY:SIGNATURE.");
    }
    auth->signature = cut_last(rest, ':');
    auth->access_key = rest;
    return S3_OK;
}

static enum s3_err parse_header(struct request *request, const char *header, int64_t now_s,
                                struct authorization *auth)
{
    char *rest = request_printf(request, "%s", header);
    const char *scheme = strsep(&rest, " ");
    bool is_v4 = strcmp(scheme, AUTHORIZATION_V4_ALGORITHM) == 0;
    if (!is_v4 && strcmp(scheme, "AWS") != 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The authorization type is not supported. Use AWS4-HMAC-SHA256.");
    }
    enum s3_err err = (is_v4 ? parse_v4_header : parse_v2_header)(request, rest, auth);
    if (err != S3_OK) {
        return err;
    }
    const char *date = request_header(request, "x-amz-date");
    int64_t time_s = 0;
    if (!parse_time(date != NULL ? date : request_header(request, "date"), &time_s)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "A signed request needs a valid Date or x-amz-date header.");
    }
    if (time_s < now_s - SKEW_MAX_S || time_s > now_s + SKEW_MAX_S) {
        return S3_ERR_REQUEST_TIME_TOO_SKEWED;
    }
    return is_v4 ? set_timestamp(request, time_s, S3_ERR_AUTHORIZATION_HEADER_MALFORMED, auth)
                 : S3_OK;
}

/* ---- in the query ---- */

static enum s3_err fail_expired(struct request *request)
{
    return request_fail(request, S3_ERR_ACCESS_DENIED, "Request has expired");
}

static enum s3_err parse_v4_query(struct request *request, int64_t now_s,
                                  struct authorization *auth)
{
    const enum s3_err malformed = S3_ERR_AUTHORIZATION_QUERY_PARAMETERS_ERROR;
    const char *algorithm = request_query(request, "X-Amz-Algorithm");
    const char *credential = request_query(request, "X-Amz-Credential");
    const char *expires = request_query(request, "X-Amz-Expires");
    int64_t time_s = 0;
    uint64_t expires_s = 0;
    auth->signed_headers = request_query(request, "X-Amz-SignedHeaders");
    auth->signature = request_query(request, "X-Amz-Signature");
    if (algorithm == NULL || strcmp(algorithm, AUTHORIZATION_V4_ALGORITHM) != 0 ||
        credential == NULL || expires == NULL || auth->signed_headers == NULL ||
        auth->signature == NULL || !parse_time(request_query(request, "X-Amz-Date"), &time_s)) {
        return malformed;
    }
    if (!parse_credential(request, credential, auth)) {
        return fail_credential(request, malformed);
    }
    if (!text_parse_u64(expires, &expires_s) || expires_s > EXPIRES_MAX_S) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "X-Amz-Expires must be 1 to %u seconds (a week).", EXPIRES_MAX_S);
    }
    if (time_s > now_s + SKEW_MAX_S) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "Request is not valid yet");
    }
    /* Both times are rounded down, so the URL lasts through the second in which it expires. */
    if (expires_s == 0 || now_s > time_s + (int64_t)expires_s) {
        return fail_expired(request);
    }
    return set_timestamp(request, time_s, malformed, auth);
}

static enum s3_err parse_v2_query(struct request *request, int64_t now_s,
                                  struct authorization *auth)
{
    const char *expires = request_query(request, "Expires");
    uint64_t until_s = 0;
    auth->version = AUTHORIZATION_V2;
    auth->access_key = request_query(request, "AWSAccessKeyId");
    auth->signature = request_query(request, "Signature");
    if (auth->access_key == NULL || auth->signature == NULL || expires == NULL ||
        !text_parse_u64(expires, &until_s)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "The query needs AWSAccessKeyId, Signature and a numeric Expires.");
    }
    return until_s < (uint64_t)now_s ? fail_expired(request) : S3_OK;
}

enum s3_err authorization_parse(struct request *request, int64_t now_s,
                                struct authorization *ret_authorization)
{
    const char *header = request_header(request, "authorization");
    bool in_header = header != NULL && header[0] != '\0';
    bool in_v4_query = request_query(request, "X-Amz-Algorithm") != NULL ||
                       request_query(request, "X-Amz-Signature") != NULL;
    bool in_v2_query = request_query(request, "AWSAccessKeyId") != NULL ||
                       request_query(request, "Signature") != NULL;
    if (in_header + in_v4_query + in_v2_query > 1) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "A request may be signed in only one way.");
    }
    *ret_authorization = (struct authorization){.is_in_query = in_v4_query || in_v2_query};
    ret_authorization->token = request_header(request, TOKEN_NAME);
    for (size_t i = 0; ret_authorization->token == NULL && i < request->query.count; i++) {
        if (strcasecmp(request->query.items[i].name, TOKEN_NAME) == 0) {
            ret_authorization->token = request->query.items[i].value;
        }
    }
    return in_header     ? parse_header(request, header, now_s, ret_authorization)
           : in_v4_query ? parse_v4_query(request, now_s, ret_authorization)
           : in_v2_query ? parse_v2_query(request, now_s, ret_authorization)
                         : S3_OK;
}

/* By default, SDKs put the checksum of an empty body into the URLs of uploads, since they have no
 * body yet. They use a CRC, or else name the algorithm. Version 2 signs it as a header. */
static bool is_placeholder(const struct request *request, const char *name, const char *value)
{
    enum checksum_type type = checksum_of_header(name);
    struct checksum given, empty;
    if (type == CHECKSUM_NONE || request_query(request, "Signature") != NULL ||
        !checksum_parse(type, value, &given) ||
        (!checksum_is_crc(type) &&
         request_query(request, "x-amz-sdk-checksum-algorithm") == NULL)) {
        return false;
    }
    struct hasher *hasher = hasher_new(type);
    if (hasher == NULL) {
        return false;
    }
    hasher_finish(hasher, &empty);
    hasher_free(hasher);
    return checksum_equal(&given, &empty);
}

enum s3_err authorization_adopt_query(struct request *request)
{
    for (size_t i = 0; i < request->query.count; i++) {
        const struct field *field = &request->query.items[i];
        if (strncasecmp(field->name, "x-amz-", strlen("x-amz-")) != 0) {
            continue;
        }
        const char *name = text_lower(request_printf(request, "%s", field->name));
        /* Unlike a header, a parameter can hold what would break a response or a signed text. */
        if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~")] != '\0' ||
            strpbrk(field->value, "\r\n") != NULL) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                "An x-amz- parameter is not valid as a header.");
        }
        if (!is_placeholder(request, name, field->value) && request_header(request, name) == NULL &&
            !fields_add(&request->headers, name, field->value)) {
            return S3_ERR_REQUEST_HEADER_SECTION_TOO_LARGE;
        }
    }
    return S3_OK;
}

/* ---- in a form ---- */

enum s3_err authorization_parse_form(struct request *request, const struct fields *form,
                                     struct authorization *ret_authorization)
{
    const char *algorithm = fields_get(form, "x-amz-algorithm");
    const char *credential = fields_get(form, "x-amz-credential");
    struct authorization auth = {
        .token = fields_get(form, TOKEN_NAME),
        .policy = fields_get(form, "policy"),
        .signature = fields_get(form, "x-amz-signature"),
    };
    if (algorithm != NULL || credential != NULL || auth.signature != NULL) {
        if (algorithm == NULL || strcmp(algorithm, AUTHORIZATION_V4_ALGORITHM) != 0 ||
            credential == NULL || auth.signature == NULL || auth.policy == NULL) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                "The form needs policy, x-amz-credential, x-amz-signature, and "
                                "AWS4-HMAC-SHA256 as x-amz-algorithm.");
        }
        if (!parse_credential(request, credential, &auth)) {
            return fail_credential(request, S3_ERR_INVALID_ARGUMENT);
        }
    } else {
        auth.access_key = fields_get(form, "awsaccesskeyid");
        auth.signature = fields_get(form, "signature");
        if (auth.access_key != NULL && auth.signature != NULL && auth.policy != NULL) {
            auth.version = AUTHORIZATION_V2;
        } else if (auth.access_key != NULL || auth.signature != NULL) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                "The form needs policy, AWSAccessKeyId and signature.");
        }
    }
    *ret_authorization = auth;
    return S3_OK;
}
