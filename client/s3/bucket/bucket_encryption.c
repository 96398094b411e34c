/* A bucket's default encryption: Put, Get and DeleteBucketEncryption. */
#include <string.h>

#include "bucket_config.h"
#include "client/lib/admin/admin.h"
#include "client/s3/request/s3_request.h"

#define ROOT "ServerSideEncryptionConfiguration"

enum s3_err bucket_encryption_check_method(struct request *request, const char *method,
                                           enum s3_err unknown)
{
    if (strcmp(method, "AES256") == 0) {
        return S3_OK;
    }
    if (strcmp(method, "aws:kms") == 0 || strcmp(method, "aws:kms:dsse") == 0) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "KMS is not implemented. Use AES256, or a customer-provided key.");
    }
    return request_fail(request, unknown, "The method of encryption must be AES256.");
}

enum s3_err bucket_create_result(struct request *request, enum gfs_err err, enum s3_err missing)
{
    if (err == GFS_ERR_UNSUPPORTED) {
        /* What comes before the cause names an inode. */
        const char *cause = strstr(gfs_last_error(), gfs_err_text(err));
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "SSE-S3 is %s",
                            cause != NULL ? cause : gfs_last_error());
    }
    return request_gfs(request, err, missing);
}

static enum s3_err check_rule(struct request *request, const struct xml_element *rule)
{
    const struct xml_element *setting = xml_child(rule, "ApplyServerSideEncryptionByDefault");
    const char *method = xml_child_text(setting, "SSEAlgorithm");
    if (method == NULL || xml_next(rule) != NULL) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The configuration must have one Rule, with an SSEAlgorithm.");
    }
    enum s3_err err = bucket_encryption_check_method(request, method, S3_ERR_MALFORMED_XML);
    if (err != S3_OK) {
        return err;
    }
    const char *key = xml_child_text(setting, "KMSMasterKeyID");
    if (key != NULL && key[0] != '\0') {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "AES256 takes no KMSMasterKeyID.");
    }
    const struct xml_element *blocked = xml_child(rule, "BlockedEncryptionTypes");
    for (const struct xml_element *type = xml_child(blocked, "EncryptionType"); type != NULL;
         type = xml_next(type)) {
        if (strcmp(type->text, "NONE") != 0) {
            return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                                "BlockedEncryptionTypes is not implemented. Use a bucket policy.");
        }
    }
    return S3_OK;
}

/* Begins a file as an upload would, so that a cluster which would refuse every upload says so now.
 */
static enum s3_err check_cluster(struct request *request)
{
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file), .no_first_chunk = true};
    struct gfs_file *file = NULL;
    enum gfs_err err =
        gfs_open_at(request->gateway->fs, request->bucket->inode, request->id,
                    GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC | GFS_OPEN_ENCRYPTED,
                    &new_file, &file, NULL, &request->call);
    enum s3_err result =
        bucket_create_result(request, err == GFS_ERR_QUOTA ? GFS_OK : err, S3_ERR_NO_SUCH_BUCKET);
    gfs_abandon(file);
    return result;
}

static enum s3_err put_bucket_encryption(struct request *request)
{
    enum s3_err err = check_rule(request, xml_child(request->xml, "Rule"));
    if (err == S3_OK) {
        err = check_cluster(request);
    }
    if (err == S3_OK) {
        err = bucket_put_document(request, BUCKET_ENCRYPTION, request->xml);
    }
    if (err == S3_OK) {
        gateways_outlast_caches();
    }
    return err;
}

BUCKET_CONFIG_PUT(put_bucket_encryption, ROOT);
BUCKET_CONFIG_CALL(get_bucket_encryption,
                   bucket_config_respond(request, BUCKET_ENCRYPTION, ROOT,
                                         S3_ERR_NO_ENCRYPTION_CONFIGURATION));
BUCKET_CONFIG_CALL(delete_bucket_encryption, bucket_config_remove(request, BUCKET_ENCRYPTION));
