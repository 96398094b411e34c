/*
 * The scope of --bucket, --prefix, --read-only and --write-only is stored as those values, and
 * becomes a policy here. It never includes changes to a bucket's configuration or ACLs.
 *
 * Clients probe with HEAD: for the bucket, whatever their prefix, and for an object before and
 * after they upload it. IAM cannot tell that from a listing or a download, so HEAD has its own
 * policy.
 */
#include "known_key.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEE_BUCKET \
    "\"s3:GetBucketLocation\",\"s3:GetBucketVersioning\",\"s3:GetBucketObjectLockConfiguration\""
#define LIST     "\"s3:ListBucket\",\"s3:ListBucketVersions\",\"s3:ListBucketMultipartUploads\""
#define READ     "\"s3:GetObject*\",\"s3:ListMultipartUploadParts\""
#define WRITE    "\"s3:PutObject\",\"s3:AbortMultipartUpload\",\"s3:ListMultipartUploadParts\""
#define DESCRIBE "\"s3:PutObjectTagging\",\"s3:PutObjectRetention\""
#define DELETE   "\"s3:DeleteObject*\",\"s3:PutObjectVersionTagging\""

#define IF(tests)  ",\"Condition\":{" tests "}"
#define IS_PRIVATE "\"StringEquals\":{\"s3:x-amz-acl\":[\"private\",\"bucket-owner-full-control\"]}"
#define IS_UPLOAD  "\"Null\":{\"s3:ObjectCreationOperation\":false}"

/* As part of a JSON string that is a pattern. REQUIRES: it has no control characters. */
static void write_literal(FILE *out, const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (strchr("*?$", *at) != NULL) {
            fprintf(out, "${%c}", *at);
        } else {
            fprintf(out, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
        }
    }
}

enum target { ON_BUCKET, ON_PREFIX, ON_OBJECTS };

static void allow(FILE *out, const struct gfs_s3_key *key, const char *actions, enum target target,
                  const char *condition)
{
    fprintf(out, ",{\"Effect\":\"Allow\",\"Action\":[%s],\"Resource\":\"" IAM_ARN_PREFIX, actions);
    write_literal(out, key->bucket);
    fputs(key->bucket[0] == '\0' ? "*" : "", out);
    if (target == ON_OBJECTS) {
        fputc('/', out);
        write_literal(out, key->prefix);
        fputc('*', out);
    }
    fprintf(out, "\"%s", condition);
    if (target == ON_PREFIX && key->prefix[0] != '\0') {
        fputs(",\"Condition\":{\"StringLike\":{\"s3:prefix\":\"", out);
        write_literal(out, key->prefix);
        fputs("*\"}}", out);
    }
    fputc('}', out);
}

static void write_scope(FILE *out, const struct gfs_s3_key *key, bool is_head)
{
    fputs("{\"Version\":\"2012-10-17\",\"Statement\":["
          "{\"Effect\":\"Allow\",\"Action\":\"s3:ListAllMyBuckets\",\"Resource\":\"*\"}",
          out);
    allow(out, key, SEE_BUCKET, ON_BUCKET, "");
    allow(out, key, LIST, is_head ? ON_BUCKET : ON_PREFIX, "");
    allow(out, key, "\"s3:ListenBucketNotification\"", ON_BUCKET, ""); /* it needs a listing too */
    if (key->access != GFS_S3_WRITE_ONLY || is_head) {
        allow(out, key, READ, ON_OBJECTS, "");
    }
    if (key->access != GFS_S3_READ_ONLY) {
        /* rclone creates the bucket before it uploads, and sends an ACL with each object. */
        allow(out, key, "\"s3:CreateBucket\"", ON_BUCKET, "");
        allow(out, key, WRITE, ON_OBJECTS, "");
        bool only_uploads = key->access == GFS_S3_WRITE_ONLY;
        allow(out, key, DESCRIBE, ON_OBJECTS, only_uploads ? IF(IS_UPLOAD) : "");
        allow(out, key, "\"s3:PutObjectAcl\"", ON_OBJECTS,
              only_uploads ? IF(IS_PRIVATE "," IS_UPLOAD) : IF(IS_PRIVATE));
    }
    if (key->access == GFS_S3_READ_WRITE) {
        allow(out, key, DELETE, ON_OBJECTS, "");
        /* The listing shows only what the key may restore. */
        allow(out, key, "\"s3:ListTrash\"", ON_BUCKET, "");
        allow(out, key, "\"s3:RestoreFromTrash\"", ON_OBJECTS, "");
    }
    fputs("]}", out);
}

static enum gfs_err parse_scope(const struct gfs_s3_key *key, bool is_head,
                                struct iam_policy **ret_policy, char ret_message[IAM_MESSAGE_BYTES])
{
    if (key->policy != NULL) {
        return iam_parse_identity(key->policy, strlen(key->policy), ret_policy, ret_message);
    }
    if (key->bucket[0] == '\0' && key->access == GFS_S3_READ_WRITE) {
        return GFS_OK;
    }
    char *text = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&text, &len_bytes);
    if (out == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    write_scope(out, key, is_head);
    bool is_written = ferror(out) == 0;
    enum gfs_err err = fclose(out) == 0 && is_written && text != NULL
                           ? iam_parse_identity(text, len_bytes, ret_policy, ret_message)
                           : GFS_ERR_NO_MEMORY;
    free(text);
    return err;
}

static void destroy(struct known_key *key)
{
    for (struct iam_grant *grant; (grant = key->grants) != NULL; free(grant)) {
        key->grants = grant->next;
        iam_policy_free(grant->policy);
    }
    iam_policy_free(key->policy);
    iam_policy_free(key->head_policy);
    gfs_s3_key_release(&key->stored);
    free(key);
}

enum gfs_err known_key_new(struct gfs_s3_key *take_stored, struct known_key **ret_key,
                           char ret_message[IAM_MESSAGE_BYTES])
{
    struct known_key *key = calloc(1, sizeof(*key));
    if (key != NULL) {
        key->references = 1;
        key->stored = *take_stored;
        take_stored->policy = NULL;
    }
    gfs_s3_key_release(take_stored);
    if (key == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = parse_scope(&key->stored, false, &key->policy, ret_message);
    if (err == GFS_OK) {
        err = parse_scope(&key->stored, true, &key->head_policy, ret_message);
    }
    if (err != GFS_OK) {
        destroy(key);
        return err;
    }
    *ret_key = key;
    return GFS_OK;
}

enum gfs_err known_key_grant(struct known_key *key, const Gfs__Account *policy,
                             char ret_message[IAM_MESSAGE_BYTES])
{
    struct iam_grant *grant = calloc(1, sizeof(*grant) + strlen(policy->id) + 1);
    if (grant == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(grant->name, policy->id + 1, strlen(policy->id));
    grant->next = key->grants;
    key->grants = grant;
    return iam_parse_identity(policy->document, strlen(policy->document), &grant->policy,
                              ret_message);
}

struct known_key *known_key_share(struct known_key *key)
{
    key->references++;
    return key;
}

void known_key_free(struct known_key *key)
{
    if (key != NULL && --key->references == 0) {
        destroy(key);
    }
}
