#include "file_acl.h"

#include <string.h>
#include <sys/stat.h>

#include "access.h"
#include "acl_request.h"
#include "client/lib/admin/admin.h"

/* Without credentials a legacy ACL covers every file, and with them those that others can read. */
static void init_default(const struct request *request, const struct bucket *bucket,
                         uint32_t owner_uid, uint32_t mode, struct s3_acl *acl)
{
    bool is_public = bucket->access.acl.legacy_mode != 0 &&
                     (!request->gateway->has_credential || (mode & S_IROTH) != 0);
    acl_init_canned(acl, is_public ? "public-read" : "private", owner_uid, bucket->uid);
}

enum s3_err file_acl_for_upload(struct request *request, const struct fields *fields,
                                const struct s3_acl **ret_acl)
{
    const struct bucket *bucket = request->bucket;
    enum bucket_ownership ownership = bucket->access.ownership;
    const char *canned = acl_request_canned(request, fields);
    bool is_handed_over = canned != NULL && strcmp(canned, "bucket-owner-full-control") == 0;
    uint32_t file_uid = request->call.caller->uid;
    bool is_writers = request->principal.user != NULL && !request_is_by_policy(request);
    uint32_t owner_uid = is_writers ? request->principal.caller.uid : file_uid;
    if (is_writers && is_handed_over && ownership == BUCKET_OWNER_PREFERRED) {
        owner_uid = bucket->uid;
    }
    struct s3_acl *acl = NULL;
    enum s3_err err = acl_request_from_fields(request, fields, owner_uid, &acl);
    if (err != S3_OK) {
        return err;
    }
    if (ownership == BUCKET_OWNER_ENFORCED) {
        /* Some clients send `private` with every upload. From the owner it changes nothing. */
        bool is_owners = canned != NULL && strcmp(canned, "private") == 0 &&
                         (bucket_is_owner(request, bucket) || request_is_by_policy(request));
        if (acl != NULL && !is_handed_over && !is_owners) {
            return S3_ERR_ACL_NOT_SUPPORTED;
        }
        acl = NULL;
    } else if (acl != NULL) {
        err = acl_request_check_block(request, acl);
        if (err == S3_OK && acl_reaches_beyond(acl, bucket->uid)) {
            err = access_check_upload(request, IAM_PUT_OBJECT_ACL);
        }
    } else if (owner_uid != file_uid) {
        acl = request_alloc(request, sizeof(*acl));
        init_default(request, bucket, owner_uid, bucket->file_mode, acl);
    }
    if (err == S3_OK) {
        *ret_acl = acl;
    }
    return err;
}

enum s3_err file_acl_for_copy(struct request *request, const struct bucket *from,
                              const struct gfs_inode_attr *source, const struct s3_acl **inout_acl)
{
    if (request->bucket->access.acl.legacy_mode == 0 || from->access.acl.legacy_mode == 0) {
        return S3_OK;
    }
    struct s3_acl *acl = NULL;
    enum s3_err err = file_acl_load(request, from, source, S3_ERR_NO_SUCH_KEY, &acl);
    if (err != S3_OK || ((source->mode & S_IROTH) != 0 &&
                         (acl_granted_to(acl, ACL_TO_ALL_USERS) & ACL_CAN_READ) != 0)) {
        return err == S3_ERR_NO_SUCH_KEY ? request_lose_object(request) : err;
    }
    uint32_t owner_uid = *inout_acl != NULL ? (*inout_acl)->owner_uid : request->call.caller->uid;
    err = acl_request_from_fields(request, &request->headers, owner_uid, &acl);
    if (err == S3_OK && acl == NULL) {
        acl = request_alloc(request, sizeof(*acl));
        acl_init(acl, owner_uid);
        *inout_acl = acl;
    }
    return err;
}

void file_acl_of(const struct request *request, const struct bucket *bucket,
                 const struct gfs_inode_attr *attr, const char *text, struct s3_acl *ret_acl)
{
    if (bucket->access.ownership == BUCKET_OWNER_ENFORCED) {
        acl_init(ret_acl, bucket->uid);
    } else if (text != NULL) {
        acl_parse(text, attr->uid, ret_acl);
        if (ret_acl->bucket_hash != 0 && ret_acl->bucket_hash != object_bucket_hash(bucket->name)) {
            /* Of another bucket's ACL it only counts whether that hides the object. */
            bool hides = (acl_granted_to(ret_acl, ACL_TO_ALL_USERS) & ACL_CAN_READ) == 0;
            init_default(request, bucket, attr->uid, attr->mode, ret_acl);
            if (hides) {
                acl_init(ret_acl, attr->uid);
                ret_acl->is_stored = true;
            }
        }
        ret_acl->legacy_mode = ret_acl->bucket_hash = 0;
    } else {
        init_default(request, bucket, attr->uid, attr->mode, ret_acl);
    }
}

enum s3_err file_acl_load(struct request *request, const struct bucket *bucket,
                          const struct gfs_inode_attr *attr, enum s3_err missing,
                          struct s3_acl **ret_acl)
{
    char *text = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = attr->has_xattrs
                           ? gfs_getxattr_at(request->gateway->fs, attr->inode, "",
                                             BUCKET_ACL_XATTR, &text, &len_bytes, &request->call)
                           : GFS_ERR_NO_ATTR;
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return request_gfs(request, err, missing);
    }
    *ret_acl = request_alloc(request, sizeof(**ret_acl));
    file_acl_of(request, bucket, attr, text, *ret_acl);
    gfs_free(text);
    return S3_OK;
}

static enum s3_err store_result(struct request *request, const struct gfs_inode_attr *attr,
                                enum gfs_err err)
{
    if (err != GFS_ERR_PERM) {
        /* If the file is gone, this request counts as having come just before that. */
        return err == GFS_ERR_NO_ATTR ? S3_OK : request_gfs(request, err, S3_OK);
    }
    if (request->gateway->has_credential && attr->uid != request->call.caller->uid) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "Only the owner of the object's file can change its ACL.");
    }
    return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                        "The master is too old to store the ACL and the owner of an object.");
}

static enum gfs_err remove_attribute(struct gfs *fs, uint64_t inode, const struct gfs_call *call)
{
    char *text = NULL;
    size_t len_bytes = 0;
    /* Removing needs ownership and a recent master, even if there is nothing to remove. */
    enum gfs_err err = gfs_getxattr_at(fs, inode, "", BUCKET_ACL_XATTR, &text, &len_bytes, call);
    gfs_free(text);
    return err == GFS_OK ? gfs_removexattr_at(fs, inode, "", BUCKET_ACL_XATTR, call) : err;
}

/* Grants hold only in this bucket, because the attribute moves with its file. Until an upgrade is
 * finished they hold anywhere: the previous release could not parse that word. */
static enum gfs_err set_attribute(const struct request *request, const struct gfs_inode_attr *attr,
                                  struct s3_acl acl, const struct gfs_call *call)
{
    struct gfs *fs = request->gateway->fs;
    if (acl.owner_uid != attr->uid || acl_reaches_beyond(&acl, acl.owner_uid)) {
        enum gfs_err err = gateways_check_rule(fs, "");
        if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED) {
            return err;
        }
        acl.bucket_hash = err == GFS_OK ? object_bucket_hash(request->bucket->name) : 0;
    }
    char text[ACL_TEXT_BYTES];
    acl_format(&acl, attr->uid, text);
    return gfs_setxattr_at(fs, attr->inode, "", BUCKET_ACL_XATTR, text, strlen(text), 0, call);
}

enum s3_err file_acl_store(struct request *request, const struct gfs_inode_attr *attr,
                           struct gfs_file *file, const struct s3_acl *acl)
{
    const struct bucket *bucket = request->bucket;
    if (acl == NULL || bucket->access.ownership == BUCKET_OWNER_ENFORCED) {
        return S3_OK;
    }
    struct gfs *fs = request->gateway->fs;
    struct gfs_call call = request->call;
    call.file = file;
    struct gfs_inode_attr next = {.struct_size = sizeof(next), .mode = attr->mode & ALLPERMS};
    /* A legacy ACL opens the directory to others, so the file's own mode must keep them out. Some
     * clients send `private` with every upload, so that counts only while the bucket is public. */
    bool hides = (bucket->access.acl.legacy_mode != 0 || file == NULL) &&
                 (acl_granted_to(acl, ACL_TO_ALL_USERS) & ACL_CAN_READ) == 0;
    if (hides && (next.mode & S_IRWXO) != 0) {
        next.mode &= ~(uint32_t)S_IRWXO;
        enum gfs_err err = gfs_setattr_at(fs, attr->inode, "", &next, GFS_SET_MODE, NULL, &call);
        if (err != GFS_OK) {
            return store_result(request, attr, err);
        }
    }
    struct s3_acl usual;
    char usual_text[ACL_TEXT_BYTES];
    char text[ACL_TEXT_BYTES];
    init_default(request, bucket, attr->uid, next.mode, &usual);
    acl_format(&usual, attr->uid, usual_text);
    acl_format(acl, attr->uid, text);
    /* A legacy policy reaches a file that is closed to others only if it has the attribute. */
    bool needs_mark = bucket->access.is_legacy_policy && bucket->access.acl.legacy_mode != 0 &&
                      (next.mode & S_IROTH) == 0;
    if (needs_mark || hides || strcmp(text, usual_text) != 0) {
        return store_result(request, attr, set_attribute(request, attr, *acl, &call));
    }
    return file != NULL ? S3_OK
                        : store_result(request, attr, remove_attribute(fs, attr->inode, &call));
}
