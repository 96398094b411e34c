#include "action.h"

#include <inttypes.h>
#include <string.h>

#include "common/auth/auth.h"
#include "common/iam/iam.h"

enum s3_err action_number(struct request *request, const struct fields *parameters,
                          const char *name, uint64_t min, uint64_t max, uint64_t *inout_value)
{
    const char *text = fields_get(parameters, name);
    uint64_t value = 0;
    if (text == NULL) {
        return S3_OK;
    }
    if (!text_parse_u64(text, &value) || value < min || value > max) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "%s must be a number from %" PRIu64 " to %" PRIu64 ".", name, min, max);
    }
    *inout_value = value;
    return S3_OK;
}

enum s3_err action_policy(struct request *request, const struct fields *parameters,
                          const char *name, size_t max_bytes, char **ret_policy)
{
    const char *given = fields_get(parameters, name);
    char *text = request_printf(request, "%s", given != NULL ? given : "");
    char message[IAM_MESSAGE_BYTES];
    enum gfs_err err = given != NULL ? iam_compact_identity(text, message) : GFS_OK;
    if (err != GFS_OK) {
        return err == GFS_ERR_INVAL
                   ? request_fail(request, S3_ERR_MALFORMED_POLICY_DOCUMENT, "%s", message)
                   : S3_ERR_SLOW_DOWN;
    }
    if (strlen(text) > max_bytes) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR,
                            "%s has more than %zu bytes, without its white space.", name,
                            max_bytes);
    }
    *ret_policy = text;
    return S3_OK;
}

void action_write_scope(FILE *out, const struct gfs_s3_key *key)
{
    xml_text(out, "Access", auth_access_name(key->access));
    xml_text(out, "Bucket", key->bucket[0] != '\0' ? key->bucket : NULL);
    xml_text(out, "Prefix", key->prefix[0] != '\0' ? key->prefix : NULL);
    xml_text(out, "PolicyDocument", key->policy);
}

enum s3_err action_result(struct request *request, enum gfs_err err)
{
    enum s3_err result = err == GFS_ERR_INVAL         ? S3_ERR_VALIDATION_ERROR
                         : err == GFS_ERR_TOO_LARGE   ? S3_ERR_LIMIT_EXCEEDED
                         : err == GFS_ERR_UNSUPPORTED ? S3_ERR_NOT_IMPLEMENTED
                                                      : s3_err_from_gfs(err, S3_ERR_NO_SUCH_ENTITY);
    return result == S3_OK || result == S3_ERR_NO_SUCH_ENTITY
               ? result
               : request_fail(request, result, "%s", newer_detail(err));
}

enum gfs_err action_ask(struct request *request, enum gfs_msg type, const ProtobufCMessage *msg,
                        void *ret_reply)
{
    enum gfs_err err = newer_ask(request->gateway->fs, type, msg, ACCOUNT_FEATURE, ret_reply);
    if (err == GFS_OK) {
        request_take_message(request, *(void **)ret_reply);
    }
    return err;
}
