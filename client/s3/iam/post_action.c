/*
 * PostAction: POST / with the parameters of an action as a form. The signature covers the body, but
 * clients send no hash of it in a header, so it is verified once the body has arrived.
 * GetAction has the parameters in the query.
 */
#include <assert.h>
#include <string.h>

#include "action.h"
#include "client/s3/auth/s3_auth.h"
#include "client/s3/bucket/s3_bucket.h"
#include "s3_iam.h"

#define BODY_MAX_BYTES (64U << 10)

enum action_caller { ACTION_ANY_KEY, ACTION_ANYBODY, ACTION_LONG_TERM_KEY, ACTION_ADMIN_KEY };

static const struct action {
    const char *name;
    action_fn *run;
    const char *xml_namespace;
    enum action_caller caller;
    const char *parameters;
} ACTIONS[] = {
#define ACTION(name, function, api, caller, parameters) \
    {#name, function, ACTION_##api##_NAMESPACE, ACTION_##caller, "Action Version " parameters},
#include "actions.tbl"
#undef ACTION
};

struct body {
    size_t len_bytes;
    char text[BODY_MAX_BYTES + 1];
};

static enum s3_err collect(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct body *body = arg;
    if (len_bytes > BODY_MAX_BYTES - body->len_bytes) {
        return S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED;
    }
    memcpy(body->text + body->len_bytes, data, len_bytes);
    body->len_bytes += len_bytes;
    return S3_OK;
}

static enum s3_err begin(struct request *request)
{
    request->sink = collect;
    request->sink_arg = request_alloc(request, sizeof(struct body));
    return payload_compute(request->payload, CHECKSUM_SHA256);
}

/* Some clients put the parameters into the query. */
static enum s3_err parse_parameters(struct request *request, struct fields *ret_parameters)
{
    const struct body *body = request->sink_arg;
    char *rest = request_printf(request, "%s&%s", request->raw_query, body->text);
    bool is_valid = strlen(body->text) == body->len_bytes;
    for (char *value = strsep(&rest, "&"); is_valid && value != NULL; value = strsep(&rest, "&")) {
        char *name = strsep(&value, "=");
        if (value != NULL && value[0] != '\0') {
            is_valid = text_decode_url(name, true) && text_decode_url(value, true) &&
                       text_is_utf8(value) && fields_get(ret_parameters, name) == NULL &&
                       fields_add(ret_parameters, name, value);
        }
    }
    return is_valid ? S3_OK
                    : request_fail(request, S3_ERR_VALIDATION_ERROR,
                                   "The parameters are not URL-encoded UTF-8, or one is repeated.");
}

static const struct action *find_action(const char *name)
{
    for (size_t i = 0; i < sizeof(ACTIONS) / sizeof(ACTIONS[0]); i++) {
        if (strcmp(ACTIONS[i].name, name) == 0) {
            return &ACTIONS[i];
        }
    }
    return NULL;
}

/* An admin key needs no grant, but a Deny of its user binds it. */
static enum s3_err check_denial(struct request *request, const struct action *action)
{
    const char *name = request_printf(request, "iam:%s", action->name);
    struct access_query query = {.action = IAM_ACTION_COUNT - 1};
    while (query.action != IAM_NO_ACTION && strcmp(iam_action_name(query.action), name) != 0) {
        query.action--;
    }
    assert(query.action != IAM_NO_ACTION);
    return access_decide(request, &query).is_forbidden ? S3_ERR_ACCESS_DENIED : S3_OK;
}

static enum s3_err check_caller(struct request *request, const struct action *action)
{
    const struct principal *principal = &request->principal;
    if (action->caller == ACTION_ADMIN_KEY && principal->is_admin) {
        return check_denial(request, action);
    }
    if (action->caller != ACTION_ANY_KEY && principal->is_temporary) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "Temporary credentials cannot call %s.",
                            action->name);
    }
    if (action->caller == ACTION_ADMIN_KEY) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "%s needs a key that was made with gfsctl s3 key add --admin.",
                            action->name);
    }
    return S3_OK;
}

/* An ignored parameter, such as PolicyArns, could give the caller more than it asked for. */
static enum s3_err check_parameters(struct request *request, const struct action *action,
                                    const struct fields *parameters)
{
    for (size_t i = 0; i < parameters->count; i++) {
        const char *name = parameters->items[i].name;
        if (!text_is_among(name, action->parameters)) {
            return request_fail(request, S3_ERR_VALIDATION_ERROR,
                                "%s does not support the parameter %.64s.", action->name, name);
        }
    }
    return S3_OK;
}

static enum s3_err run(struct request *request, const struct action *action,
                       const struct fields *parameters)
{
    const char *result = request_printf(request, "%sResult", action->name);
    FILE *out = response_xml_in(request, request_printf(request, "%sResponse", action->name),
                                action->xml_namespace);
    response_header(request, "Cache-Control", "no-store"); /* it may have credentials */
    xml_open(out, result);
    enum s3_err err = action->run(request, parameters, out);
    xml_close(out, result);
    xml_open(out, "ResponseMetadata");
    xml_text(out, "RequestId", request->id);
    xml_close(out, "ResponseMetadata");
    return err;
}

static enum s3_err finish(struct request *request)
{
    struct fields *parameters = request_alloc(request, sizeof(*parameters));
    enum s3_err err = parse_parameters(request, parameters);
    if (err != S3_OK) {
        return err;
    }
    const char *name = fields_get(parameters, "Action");
    if (name == NULL) {
        return S3_ERR_METHOD_NOT_ALLOWED;
    }
    const struct action *action = find_action(name);
    if (action == NULL) {
        return request_fail(request, S3_ERR_INVALID_ACTION, "The action %.64s is not supported.",
                            name);
    }
    request->action_name = action->name;
    if (action->caller != ACTION_ANYBODY) {
        err = auth_action(request, payload_checksum(request->payload, CHECKSUM_SHA256));
    }
    if (err == S3_OK) {
        err = throttle_admit(request);
    }
    if (err == S3_OK) {
        err = check_caller(request, action);
    }
    if (err == S3_OK) {
        err = check_parameters(request, action, parameters);
    }
    return err == S3_OK ? run(request, action, parameters) : err;
}

const struct operation operation_post_action = {
    .flags = OPERATION_NO_BUCKET | OPERATION_UNSIGNED,
    .begin = begin,
    .finish = finish,
};

const struct operation operation_get_action = {
    .flags = OPERATION_NO_BUCKET | OPERATION_UNSIGNED,
    .begin = begin,
    .finish = finish,
};

void action_write_error(struct request *request, enum s3_err err)
{
    const struct s3_err_info *info = s3_err_info(err);
    FILE *out = response_xml_in(request, "ErrorResponse", ACTION_STS_NAMESPACE);
    xml_open(out, "Error");
    xml_text(out, "Type", info->status >= 500 ? "Receiver" : "Sender");
    xml_text(out, "Code", info->code);
    xml_text(out, "Message", request_message(request, err));
    xml_close(out, "Error");
    xml_text(out, "RequestId", request->id);
}
