#include "versions.h"

#include <string.h>
#include <sys/stat.h>

/* A condition is checked on one file, and is checked again if another has taken its place. */
#define TRIES_MAX 32U

struct gfs_call versions_call(const struct request *request)
{
    struct gfs_call call = request->call;
    call.flags |= GFS_CALL_OBJECT_KEY;
    return call;
}

struct gfs_call versions_plain_call(const struct request *request)
{
    static const struct gfs_xattr unset = {sizeof(unset), BUCKET_VERSIONING_XATTR, "", 0};
    struct gfs_call call = versions_call(request);
    call.if_base_xattr = &unset;
    return call;
}

enum s3_err versions_init(struct versions *versions, struct request *request,
                          const struct bucket *bucket, const char *key, bool to_write)
{
    *versions = (struct versions){.request = request, .bucket = bucket, .key = key};
    if (bucket->versioning == BUCKET_UNVERSIONED) {
        return S3_OK;
    }
    /* A lifecycle rule may meet a file whose path is longer than any key. */
    return strlen(key) > REQUEST_KEY_MAX_BYTES
               ? S3_ERR_KEY_TOO_LONG
               : bucket_area(request, bucket, BUCKET_VERSIONS, to_write, &versions->archive);
}

struct gfs_version versions_id_for_call(const struct version_id *id)
{
    return (struct gfs_version){.struct_size = sizeof(struct gfs_version),
                                .stamp = id != NULL ? id->stamp : 0,
                                .serial = id != NULL ? id->serial : 0};
}

static enum gfs_err stat_version(const struct versions *versions, bool in_archive_too,
                                 const struct version_id *wanted, struct version *ret_version)
{
    struct gfs *fs = versions->request->gateway->fs;
    uint64_t bucket = versions->bucket->inode;
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = OBJECT_RECORD_XATTR};
    struct gfs_call call = versions_call(versions->request);
    call.fetch = &fetch;
    const struct gfs_version id = versions_id_for_call(wanted);
    struct gfs_version found = {.struct_size = sizeof(found), .is_current = true};
    struct version version = {.attr.struct_size = sizeof(version.attr)};
    enum gfs_err err =
        in_archive_too ? gfs_version_stat(fs, bucket, versions->key, wanted != NULL ? &id : NULL,
                                          &found, &version.attr, &call)
                       : gfs_stat_at(fs, bucket, versions->key, &version.attr, &call);
    if (err == GFS_OK && S_ISREG(version.attr.mode)) {
        const struct object_identity identity =
            object_record_identity(&version.attr, fetch.value, fetch.len_bytes);
        /* The id of a file that is being replaced was the lost copy's. */
        version.exists = in_archive_too || wanted == NULL || !identity.is_being_replaced;
        version.is_current = found.is_current;
        version.size_bytes = identity.size_bytes;
        version.id = in_archive_too ? (struct version_id){found.stamp, found.serial} : identity.id;
        COPY_TEXT(version.etag, identity.etag);
    }
    if (version_id_is_marker(version.id)) {
        version.etag[0] = '\0';
    }
    gfs_free(fetch.value);
    *ret_version = version;
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

enum gfs_err versions_current(const struct versions *versions, struct version *ret_version)
{
    return stat_version(versions, false, NULL, ret_version);
}

enum gfs_err versions_find(const struct versions *versions, const struct version_id *wanted,
                           struct version *ret_version)
{
    enum gfs_err err = stat_version(versions, versions->archive != 0, wanted, ret_version);
    if (versions->archive == 0 && wanted != NULL) {
        bool is_only_one = versions->bucket->versioning == BUCKET_UNVERSIONED;
        ret_version->exists &= version_id_matches(*wanted, ret_version->id) ||
                               (is_only_one && version_id_is_null(*wanted));
    }
    return err;
}

/* If the bucket cannot be loaded, the next attempt is refused again. */
bool versions_retry(struct versions *versions)
{
    struct request *request = versions->request;
    const struct bucket *now = NULL;
    struct versions reloaded;
    if (versions->archive == 0) {
        bucket_forget(versions->bucket->name);
        if (bucket_find(request, versions->bucket->name, &now) == S3_OK &&
            now->inode == versions->bucket->inode &&
            versions_init(&reloaded, request, now, versions->key, true) == S3_OK) {
            versions->bucket = now;
            versions->archive = reloaded.archive;
        }
    }
    return ++versions->tries < TRIES_MAX;
}

enum s3_err versions_result(const struct versions *versions, enum gfs_err err)
{
    if (err == GFS_ERR_PRECONDITION) {
        return request_fail(versions->request, S3_ERR_SLOW_DOWN,
                            "The object changes too often. Try again later.");
    }
    if (err == GFS_ERR_UNSUPPORTED && versions->archive != 0 && !request_awaits_upgrade(err)) {
        return request_fail(versions->request, S3_ERR_SERVICE_UNAVAILABLE,
                            "The master is too old for versioned buckets of this gateway. Upgrade "
                            "the masters first.");
    }
    return request_gfs(versions->request, err, S3_ERR_NO_SUCH_BUCKET);
}
