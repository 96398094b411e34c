/* GetObjectLockConfiguration and PutObjectLockConfiguration. Layer 7. */
#include "bucket_lock.h"

#include <string.h>
#include <strings.h>

#include "access.h"
#include "bucket_config.h"

#define DEFAULT_YEARS_MAX 100U
#define DEFAULT_DAYS_MAX  36500U

static const char *const MODES[] = {
    [GFS_RETENTION_GOVERNANCE] = "GOVERNANCE",
    [GFS_RETENTION_COMPLIANCE] = "COMPLIANCE",
};

const char *bucket_lock_mode_name(enum gfs_retention_mode mode)
{
    return mode <= GFS_RETENTION_COMPLIANCE ? MODES[mode] : NULL;
}

enum gfs_retention_mode bucket_lock_mode(const char *name)
{
    for (unsigned mode = GFS_RETENTION_GOVERNANCE; mode <= GFS_RETENTION_COMPLIANCE; mode++) {
        if (name != NULL && strcmp(name, MODES[mode]) == 0) {
            return (enum gfs_retention_mode)mode;
        }
    }
    return GFS_RETENTION_NONE;
}

static enum s3_err store(struct request *request, const struct gfs_inode_attr *lock)
{
    enum gfs_err err = gfs_setattr_at(request->gateway->fs, request->bucket->inode, "", lock,
                                      GFS_SET_OBJECT_LOCK, NULL, &request->call);
    bucket_forget(request->bucket_name);
    if (err == GFS_ERR_PRECONDITION) {
        return request_fail(request, S3_ERR_INVALID_BUCKET_STATE,
                            "Object lock needs versioning to be enabled.");
    }
    if (err == GFS_ERR_UNSUPPORTED) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "Object lock needs all servers to be upgraded: %s", gfs_last_error());
    }
    return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

enum s3_err bucket_lock_new(struct request *request)
{
    enum s3_err err = bucket_reload(request);
    if (err == S3_OK) {
        err = bucket_put_text(request, BUCKET_VERSIONING, "Enabled");
    }
    const struct gfs_inode_attr lock = {.struct_size = sizeof(lock)};
    return err == S3_OK ? store(request, &lock) : err;
}

enum s3_err bucket_lock_require(struct request *request)
{
    /* The cache may be from before the lock was turned on. It is never turned off. */
    enum s3_err err = request->bucket->lock.is_enabled ? S3_OK : bucket_reload(request);
    if (err == S3_OK && !request->bucket->lock.is_enabled) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Bucket is missing Object Lock Configuration");
    }
    return err;
}

static enum s3_err parse_default(struct request *request, const struct xml_element *rule,
                                 struct gfs_inode_attr *inout_lock)
{
    const struct xml_element *retention = xml_child(rule, "DefaultRetention");
    const char *days = xml_child_text(retention, "Days");
    const char *years = xml_child_text(retention, "Years");
    inout_lock->retention_mode = bucket_lock_mode(xml_child_text(retention, "Mode"));
    if (inout_lock->retention_mode == GFS_RETENTION_NONE || (days == NULL) == (years == NULL)) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "A DefaultRetention has the Mode GOVERNANCE or COMPLIANCE, and either "
                            "Days or Years.");
    }
    uint64_t count = 0;
    if (!text_parse_u64(days != NULL ? days : years, &count) || count == 0 ||
        count > (days != NULL ? DEFAULT_DAYS_MAX : DEFAULT_YEARS_MAX)) {
        return S3_ERR_INVALID_RETENTION_PERIOD;
    }
    *(days != NULL ? &inout_lock->retention_days : &inout_lock->retention_years) = (uint16_t)count;
    return S3_OK;
}

static enum s3_err put_object_lock_configuration(struct request *request)
{
    const char *enabled = xml_child_text(request->xml, "ObjectLockEnabled");
    if (enabled == NULL || strcmp(enabled, "Enabled") != 0) {
        return request_fail(request, S3_ERR_MALFORMED_XML, "ObjectLockEnabled must be Enabled.");
    }
    struct gfs_inode_attr lock = {.struct_size = sizeof(lock)};
    const struct xml_element *rule = xml_child(request->xml, "Rule");
    enum s3_err err = rule != NULL ? parse_default(request, rule, &lock) : S3_OK;
    return err == S3_OK ? store(request, &lock) : err;
}

BUCKET_CONFIG_PUT(put_object_lock_configuration, "ObjectLockConfiguration");

static enum s3_err get_object_lock_configuration(struct request *request)
{
    const struct bucket_lock *lock = &request->bucket->lock;
    if (!lock->is_enabled) {
        return S3_ERR_NO_OBJECT_LOCK_CONFIGURATION;
    }
    FILE *out = response_xml(request, "ObjectLockConfiguration");
    xml_text(out, "ObjectLockEnabled", "Enabled");
    if (lock->mode != GFS_RETENTION_NONE) {
        xml_open(out, "Rule");
        xml_open(out, "DefaultRetention");
        xml_text(out, "Mode", bucket_lock_mode_name(lock->mode));
        xml_number(out, lock->days != 0 ? "Days" : "Years", lock->days + lock->years);
        xml_close(out, "DefaultRetention");
        xml_close(out, "Rule");
    }
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_object_lock_configuration, 0);

void bucket_lock_take_bypass(struct request *request, const char *key, const char *version)
{
    const char *header = request_header(request, "x-amz-bypass-governance-retention");
    request->call.flags &= ~(uint32_t)GFS_CALL_BYPASS_GOVERNANCE;
    if (header == NULL || strcasecmp(header, "true") != 0 ||
        (request->action != IAM_DELETE_OBJECT && request->action != IAM_PUT_OBJECT_RETENTION)) {
        return;
    }
    struct access_query query = {.action = request->action,
                                 .bucket = request->bucket,
                                 .key = key,
                                 .version = version};
    /* One role must allow both, or a grant to bypass would also be one to delete. */
    const struct access_verdict verdict = access_decide(request, &query);
    query.action = IAM_BYPASS_GOVERNANCE_RETENTION;
    uint32_t roles = verdict.roles & access_decide(request, &query).roles;
    if (roles != 0) {
        access_assume(request, request->bucket,
                      (roles & ACCESS_AS_CALLER) != 0 ? ACCESS_AS_CALLER : ACCESS_AS_OWNER,
                      verdict.policy);
        request->call.flags |= GFS_CALL_BYPASS_GOVERNANCE;
    }
}
