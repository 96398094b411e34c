#include "object_lock.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/bucket/s3_bucket.h"

#define MODE_HEADER   "x-amz-object-lock-mode"
#define UNTIL_HEADER  "x-amz-object-lock-retain-until-date"
#define HOLD_HEADER   "x-amz-object-lock-legal-hold"
#define DAY_MS        86400000LL
#define CLOCK_SKEW_MS (15 * 60 * 1000LL)

enum s3_err object_lock_parse_date(struct request *request, const char *text, int64_t *ret_until_ms)
{
    int64_t until_s = 0;
    if (!text_parse_iso_date(text, &until_s)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The retain-until date must be in ISO 8601, as 2040-01-31T00:00:00Z.");
    }
    int64_t until_ms = until_s * 1000;
    const char *digit = strchr(text, '.');
    for (int64_t unit = 100; digit != NULL && unit > 0 && isdigit((uint8_t)digit[1]); unit /= 10) {
        digit++;
        until_ms += (*digit - '0') * unit;
    }
    if (until_ms <= clock_wall_ms()) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The retain-until date must be in the future.");
    }
    *ret_until_ms = until_ms;
    return S3_OK;
}

/* What a key with a scope must give an upload at least: the bucket's default, as the master counts
 * it. Other keys may replace the default, as at AWS. */
static struct object_lock least_lock(const struct request *request)
{
    const struct gfs_s3_key *key = request->principal.key;
    const struct bucket_lock *lock = &request->bucket->lock;
    if (key == NULL || (key->bucket[0] == '\0' && key->access == GFS_S3_READ_WRITE)) {
        return (struct object_lock){0};
    }
    int64_t days = lock->days + lock->years * 365LL + (lock->years + 3) / 4;
    return (struct object_lock){.mode = lock->mode, .until_ms = clock_wall_ms() + days * DAY_MS};
}

enum s3_err object_lock_from_fields(struct request *request, const struct fields *fields,
                                    struct object_lock *ret_lock)
{
    const char *mode = fields_get(fields, MODE_HEADER);
    const char *until = fields_get(fields, UNTIL_HEADER);
    const char *hold = fields_get(fields, HOLD_HEADER);
    if (mode == NULL && until == NULL && hold == NULL) {
        *ret_lock = (struct object_lock){0};
        return S3_OK;
    }
    enum s3_err err = bucket_lock_require(request);
    if (err != S3_OK) {
        return err;
    }
    if (request->principal.user == NULL ||
        (mode != NULL && access_check_upload(request, IAM_PUT_OBJECT_RETENTION) != S3_OK) ||
        (hold != NULL && access_check_upload(request, IAM_PUT_OBJECT_LEGAL_HOLD) != S3_OK)) {
        return S3_ERR_ACCESS_DENIED;
    }
    struct object_lock lock = {.mode = bucket_lock_mode(mode),
                               .legal_hold = hold != NULL && strcmp(hold, "ON") == 0};
    if ((mode != NULL || until != NULL) && (lock.mode == GFS_RETENTION_NONE || until == NULL)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            MODE_HEADER
                            " must be GOVERNANCE or COMPLIANCE, and come with " UNTIL_HEADER ".");
    }
    if (hold != NULL && !lock.legal_hold && strcmp(hold, "OFF") != 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, HOLD_HEADER " must be ON or OFF.");
    }
    err = until != NULL ? object_lock_parse_date(request, until, &lock.until_ms) : S3_OK;
    const struct object_lock least = least_lock(request);
    if (err == S3_OK && until != NULL &&
        (lock.mode < least.mode || lock.until_ms < least.until_ms - CLOCK_SKEW_MS)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "A key with a scope cannot ask for less than the bucket's default "
                            "retention.");
    }
    /* Nobody could undo that, and such keys go to those who are trusted least. */
    const struct gfs_s3_key *key = request->principal.key;
    if (err == S3_OK && key != NULL && key->access == GFS_S3_WRITE_ONLY &&
        lock.mode == GFS_RETENTION_COMPLIANCE &&
        (least.mode != lock.mode || lock.until_ms > least.until_ms + CLOCK_SKEW_MS)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "A write-only key cannot ask for more compliance retention than the "
                            "bucket's default. Raise the default, or use a key with a policy.");
    }
    if (err == S3_OK) {
        *ret_lock = lock;
    }
    return err;
}

uint32_t object_lock_to_attr(const struct request *request, const struct object_lock *lock,
                             struct gfs_inode_attr *inout_attr)
{
    /* The upload may have begun long ago. */
    const struct object_lock least = lock->mode != GFS_RETENTION_NONE ? least_lock(request) : *lock;
    inout_attr->retention_mode = (uint8_t)MAX(lock->mode, least.mode);
    inout_attr->retain_until_ms = MAX(lock->until_ms, least.until_ms);
    inout_attr->legal_hold = lock->legal_hold;
    return (lock->mode != GFS_RETENTION_NONE ? GFS_SET_RETENTION : 0U) |
           (lock->legal_hold ? GFS_SET_LEGAL_HOLD : 0U);
}

enum s3_err object_lock_end_grace(struct request *request, struct gfs_inode_attr *inout_attr)
{
    if (!inout_attr->retention_in_grace) {
        return S3_OK;
    }
    const struct gfs_caller *caller = request->call.caller;
    if (!request_is_by_policy(request)) {
        access_assume(request, request->bucket, ACCESS_AS_OWNER, NULL);
    }
    enum gfs_err err = gfs_setattr_at(request->gateway->fs, inout_attr->inode, "", inout_attr,
                                      GFS_SET_RETENTION, NULL, &request->call);
    request->call.caller = caller;
    if (err == GFS_OK) {
        return request_lose_object(request); /* it may have been renamed just before */
    }
    inout_attr->retention_mode = GFS_RETENTION_NONE;
    return S3_OK;
}

void object_lock_send(struct request *request, const struct gfs_inode_attr *attr)
{
    const char *mode = bucket_lock_mode_name(attr->retention_mode);
    if (mode != NULL) {
        char date[TEXT_DATE_BYTES];
        text_iso_date(attr->retain_until_ms, date);
        response_header(request, MODE_HEADER, "%s", mode);
        response_header(request, UNTIL_HEADER, "%s", date);
    }
    if (attr->legal_hold) {
        response_header(request, HOLD_HEADER, "ON");
    }
}
