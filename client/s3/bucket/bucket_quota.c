/* GetBucketQuota and PutBucketQuota, which are not part of S3. Layer 7. */
#include <string.h>

#include "bucket_config.h"
#include "gfs_limits.h"
#include "gfs_object.h"

static const struct {
    const char *element;
    const char *key; /* of the directory's policy */
} LIMITS[] = {{"MaxBytes", "quota_bytes"}, {"MaxFiles", "quota_files"}};

#define LIMIT_COUNT (sizeof(LIMITS) / sizeof(LIMITS[0]))

static enum s3_err get_bucket_quota(struct request *request)
{
    struct gfs_policy *policy = NULL;
    enum gfs_err err = gfs_policy_get_at(request->gateway->fs, request->bucket->inode, "", &policy,
                                         &request->call);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    const char *path = bucket_path(request, request->bucket->name);
    FILE *out = response_xml(request, "BucketQuota");
    for (size_t i = 0; i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        for (size_t which = 0; which < LIMIT_COUNT; which++) {
            if (strcmp(quota->key, LIMITS[which].key) == 0 && strcmp(quota->from, path) == 0) {
                xml_number(out, LIMITS[which].element, quota->limit);
            }
        }
    }
    xml_number(out, "UsedBytes", policy->used_bytes);
    xml_number(out, "UsedFiles", policy->used_files);
    gfs_free(policy);
    return S3_OK;
}

/* Anything unknown is refused, since it would remove the limit that it was meant to set. */
static enum s3_err put_bucket_quota(struct request *request)
{
    struct gfs_policy_change changes[LIMIT_COUNT];
    for (size_t i = 0; i < LIMIT_COUNT; i++) {
        changes[i] = (struct gfs_policy_change){.key = LIMITS[i].key, .unset = true};
    }
    for (const struct xml_element *item = request->xml->child; item != NULL; item = item->next) {
        size_t i = 0;
        while (i < LIMIT_COUNT && strcmp(item->name, LIMITS[i].element) != 0) {
            i++;
        }
        if (i == LIMIT_COUNT || !changes[i].unset ||
            !text_parse_u64(item->text, &changes[i].value) || changes[i].value > GFS_QUOTA_MAX) {
            return request_fail(request, S3_ERR_MALFORMED_XML,
                                "A quota has MaxBytes and MaxFiles, each once, from 0 to 2^62.");
        }
        changes[i].unset = false;
    }
    const char *path = bucket_path(request, request->bucket->name);
    return request_gfs(request,
                       gfs_s3_quota_set(request->gateway->fs, request->principal.access_key, path,
                                        changes, LIMIT_COUNT),
                       S3_ERR_NO_SUCH_BUCKET);
}

BUCKET_CONFIG_OPERATION(get_bucket_quota, 0);
BUCKET_CONFIG_PUT(put_bucket_quota, "BucketQuota");
