#include <assert.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "client/lib/session/session.h"
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "conditions.h"
#include "object.h"
#include "object_crypt.h"
#include "versions.h"

/* From this size on, a condition is also checked before the body is asked for. */
#define EARLY_CHECK_BYTES  (1U << 20)
#define CLOCK_BEHIND_MAX_S 60

struct object_writer {
    struct request *request;
    struct versions versions;
    struct conditions conditions;
    struct gfs_file *file; /* NULL: it is published, or gone */
    bool is_lent;          /* attr.size_bytes may be wrong */
    struct gfs_inode_attr attr;
    struct encryptor *encryptor; /* NULL: there is no customer's key */
    uint64_t appended_bytes;     /* of plain text */
    uint64_t removed_base;
    const char *removed_path;
};

static void drop(void *arg)
{
    struct object_writer *writer = arg;
    gfs_abandon(writer->file);
}

static bool is_conditional(const struct object_writer *writer)
{
    return writer->conditions.if_match != NULL || writer->conditions.if_none_match != NULL;
}

static enum s3_err check_conditions(const struct object_writer *writer,
                                    const struct version *current)
{
    if (!current->exists) {
        return writer->conditions.if_match != NULL ? S3_ERR_NO_SUCH_KEY : S3_OK;
    }
    return conditions_check(&writer->conditions, current->etag, current->attr.mtime_s) ==
                   CONDITIONS_HOLD
               ? S3_OK
               : S3_ERR_PRECONDITION_FAILED;
}

static enum s3_err check_early(struct object_writer *writer)
{
    struct version current;
    enum gfs_err err = versions_current(&writer->versions, &current);
    return err == GFS_OK ? check_conditions(writer, &current)
                         : versions_result(&writer->versions, err);
}

static enum s3_err write_file(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct object_writer *writer = arg;
    writer->attr.size_bytes += len_bytes;
    return request_gfs(writer->request, gfs_write(writer->file, data, len_bytes),
                       S3_ERR_INTERNAL_ERROR);
}

enum s3_err object_create(struct request *request, uint64_t size_bytes, uint32_t chunk_size_bytes,
                          const struct sse *sse, struct object_writer **ret_writer)
{
    struct object_writer *writer = request_alloc(request, sizeof(*writer));
    writer->request = request;
    writer->conditions.if_match = request_header(request, "if-match");
    writer->conditions.if_none_match = request_header(request, "if-none-match");
    writer->attr.struct_size = sizeof(writer->attr);
    writer->encryptor =
        sse->key != NULL ? encryptor_new(request, sse, 0, write_file, writer) : NULL;
    enum s3_err err =
        versions_init(&writer->versions, request, request->bucket, request->key, true);
    if (err == S3_OK && is_conditional(writer) && size_bytes >= EARLY_CHECK_BYTES) {
        err = check_early(writer);
    }
    if (err != S3_OK) {
        return err;
    }
    const struct gfs_new_file new_file = {
        .struct_size = sizeof(new_file),
        .mode = request->bucket->file_mode,
        .chunk_size_bytes = chunk_size_bytes,
        .expected_bytes = size_bytes != REQUEST_NO_LENGTH ? sse_stored_bytes(sse, size_bytes) : 0,
        .parents = true,
        .no_first_chunk = chunk_size_bytes != 0 || size_bytes == 0,
    };
    const struct gfs_call call = versions_call(request);
    int flags = GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC | sse_open_flags(sse);
    err =
        bucket_create_result(request,
                             gfs_open_at(request->gateway->fs, request->bucket->inode, request->key,
                                         flags, &new_file, &writer->file, &writer->attr, &call),
                             S3_ERR_NO_SUCH_BUCKET);
    if (err == S3_OK) {
        request_defer(request, drop, writer);
        *ret_writer = writer;
    }
    return err;
}

enum s3_err object_append(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct object_writer *writer = arg;
    if (len_bytes > OBJECT_PUT_MAX_BYTES - writer->appended_bytes) {
        return S3_ERR_ENTITY_TOO_LARGE;
    }
    writer->appended_bytes += len_bytes;
    return writer->encryptor != NULL ? encryptor_write(writer->encryptor, data, len_bytes)
                                     : write_file(writer, data, len_bytes);
}

static enum s3_err finish_encryption(struct object_writer *writer, struct object_meta *inout_meta)
{
    inout_meta->sse.on_disks = writer->attr.is_encrypted;
    if (inout_meta->sse.by_customer) {
        object_crypt_sign(writer->request, writer->appended_bytes, inout_meta);
    }
    return writer->encryptor != NULL ? encryptor_finish(writer->encryptor) : S3_OK;
}

struct gfs_file *object_file(struct object_writer *writer)
{
    writer->is_lent = true;
    return writer->file;
}

/* False: they are not known. */
static bool read_permissions(struct request *request, const struct gfs_inode_attr *dir,
                             struct sharing *ret_sharing)
{
    char *acl = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = dir->has_xattrs ? gfs_getxattr_at(request->gateway->fs, dir->inode, "",
                                                         "system.posix_acl_access", &acl,
                                                         &len_bytes, &request->call)
                                       : GFS_ERR_NO_ATTR;
    bool is_known = (err == GFS_OK || err == GFS_ERR_NO_ATTR) &&
                    sharing_read(dir->uid, dir->gid, dir->mode, acl, len_bytes, ret_sharing);
    gfs_free(acl);
    return is_known;
}

static bool acl_keeps_out(struct request *request, const struct gfs_inode_attr *dir)
{
    const struct bucket *bucket = request->bucket;
    const struct gfs_inode_attr top = {.inode = bucket->inode,
                                       .mode = bucket->mode,
                                       .uid = bucket->dir_uid,
                                       .gid = bucket->gid,
                                       .has_xattrs = bucket->has_posix_acl};
    struct sharing own, shared;
    return !read_permissions(request, dir, &own) || !read_permissions(request, &top, &shared) ||
           sharing_keeps_out(&own, &shared);
}

uint32_t object_mode_below(struct request *request, const char *key)
{
    const struct bucket *bucket = request->bucket;
    uint32_t mode = bucket->file_mode;
    bool is_shared = request->gateway->has_credential && (bucket->mode & (S_IXGRP | S_IXOTH)) != 0;
    for (const char *end = key; is_shared && (end = strchr(end + 1, '/')) != NULL;) {
        struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
        const char *path = request_printf(request, "%.*s", (int)(end - key), key);
        enum gfs_err err =
            gfs_stat_at(request->gateway->fs, bucket->inode, path, &dir, &request->call);
        if (err == GFS_OK ? !S_ISDIR(dir.mode)
                          : err != GFS_ERR_ACCESS && gfs_err_class(err) == GFS_ERR_CLASS_FINAL) {
            break;
        }
        bool admits_others = (dir.mode & S_IXOTH) != 0;
        if (!admits_others && (bucket->mode & S_IXOTH) != 0) {
            mode &= ~(uint32_t)S_IRWXO;
        }
        if ((dir.gid == bucket->gid ? (dir.mode & S_IXGRP) == 0 : !admits_others) ||
            acl_keeps_out(request, &dir)) {
            mode &= S_IRWXU;
        }
    }
    return mode;
}

/* Another bucket has other users, so a copy there is like an upload. */
uint32_t object_copy_limit(struct request *request, const struct object *source)
{
    const struct bucket *bucket = request->bucket;
    uint32_t mode = source->attr.mode;
    if (source->bucket->inode != bucket->inode) {
        return ALLPERMS;
    }
    uint32_t denied = bucket->file_mode & ~object_mode_below(request, source->key);
    if (denied != 0) { /* the copy's own directories may keep them out as well */
        denied &= object_mode_below(request, request->key);
    }
    uint32_t limit = ALLPERMS & ~denied;
    if ((mode & S_IROTH) != 0) {
        return limit;
    }
    bool keeps_group = (mode & S_IRGRP) != 0 && source->attr.gid == bucket->gid;
    /* In a public bucket, others read by the mode, and file_acl_for_copy has decided about them. */
    bool keeps_others = bucket->access.acl.legacy_mode != 0;
    return limit & (S_IRWXU | (keeps_group ? S_IRWXG : 0) | (keeps_others ? S_IRWXO : 0));
}

enum s3_err object_limit_mode(struct object_writer *writer, uint32_t limit)
{
    struct request *request = writer->request;
    struct gfs_call call = request->call;
    call.file = writer->file;
    if ((writer->attr.mode & ACCESSPERMS & ~limit) == 0) {
        return S3_OK;
    }
    writer->attr.mode &= limit | ~(uint32_t)ACCESSPERMS;
    const struct gfs_inode_attr next = {.struct_size = sizeof(next),
                                        .mode = writer->attr.mode & ALLPERMS};
    return request_gfs(request,
                       gfs_setattr_at(request->gateway->fs, writer->attr.inode, "", &next,
                                      GFS_SET_MODE, NULL, &call),
                       S3_ERR_INTERNAL_ERROR);
}

void object_remove_on_commit(struct object_writer *writer, uint64_t base, const char *path)
{
    writer->removed_base = base;
    writer->removed_path = path;
}

const struct gfs_inode_attr *object_attr(const struct object_writer *writer)
{
    assert(writer->file == NULL);
    return &writer->attr;
}

/* current: the file to replace, which need not exist; NULL: whatever has the name. */
static enum gfs_err publish(struct object_writer *writer, const struct object_meta *meta,
                            const struct version *current, struct gfs_version *ret_version)
{
    struct arena arena = {0};
    struct gfs_xattr xattrs[2] = {
        object_record_pack(&arena, meta, &writer->attr, (struct version_id){0})};
    struct gfs_publish_options options = {
        .struct_size = sizeof(options),
        .attr = &writer->attr,
        .which = GFS_SET_MTIME | object_lock_to_attr(writer->request, &meta->lock, &writer->attr),
        .xattrs = xattrs,
        .xattr_count = 1,
        .no_replace = current != NULL && !current->exists,
        .keeps_file = true,
        .removed_base = writer->removed_base,
        .removed_path = writer->removed_path,
    };
    if (meta->part_count > 0 && meta->parts != NULL) {
        xattrs[options.xattr_count++] = object_record_pack_parts(&arena, meta);
    }
    bool is_versioned = writer->versions.archive != 0;
    struct gfs_call call =
        is_versioned ? versions_call(writer->request) : versions_plain_call(writer->request);
    if (current != NULL && current->exists) {
        call.if_inode = current->attr.inode;
        call.if_change = current->attr.change;
    }
    enum gfs_err err = is_versioned
                           ? gfs_version_publish(writer->file, &options, ret_version, &call)
                           : gfs_publish(writer->file, &options, NULL, &call);
    arena_release(&arena);
    if (err == GFS_ERR_EXISTS || err == GFS_ERR_PRECONDITION) {
        return GFS_ERR_PRECONDITION;
    }
    writer->file = NULL;
    return err;
}

/* The master publishes the file only if the one that the conditions were checked on is still there.
 */
static enum s3_err replace_current(struct object_writer *writer, const struct object_meta *meta,
                                   struct gfs_version *ret_version)
{
    struct versions *versions = &writer->versions;
    enum gfs_err err;
    do {
        struct version current;
        err = is_conditional(writer) ? versions_current(versions, &current) : GFS_OK;
        enum s3_err refusal =
            err == GFS_OK && is_conditional(writer) ? check_conditions(writer, &current) : S3_OK;
        if (refusal != S3_OK) {
            return refusal;
        }
        if (err == GFS_OK) {
            err = publish(writer, meta, is_conditional(writer) ? &current : NULL, ret_version);
        }
    } while (err == GFS_ERR_PRECONDITION && versions_retry(versions));
    return versions_result(versions, err);
}

/* Versioning or public access may have changed while the data was written. */
static enum s3_err follow_bucket(struct object_writer *writer)
{
    struct request *request = writer->request;
    enum s3_err err = bucket_refresh(request);
    if (err == S3_OK) {
        err = access_check_key(request, IAM_PUT_OBJECT, writer->versions.key, NULL);
    }
    return err == S3_OK && request->bucket->versioning != writer->versions.bucket->versioning
               ? versions_init(&writer->versions, request, request->bucket, writer->versions.key,
                               true)
               : err;
}

enum s3_err object_commit(struct object_writer *writer, struct object_meta *inout_meta)
{
    struct request *request = writer->request;
    assert(writer->file != NULL);
    enum s3_err refusal = finish_encryption(writer, inout_meta);
    if (refusal == S3_OK) {
        refusal = follow_bucket(writer);
    }
    if (refusal == S3_OK) {
        refusal = file_acl_store(request, &writer->attr, writer->file, inout_meta->acl);
    }
    if (refusal != S3_OK) {
        return refusal;
    }
    if (writer->is_lent) {
        struct gfs_attr attr;
        enum gfs_err err = gfs_fstat(writer->file, &attr);
        if (err != GFS_OK) {
            return request_gfs(request, err, S3_ERR_INTERNAL_ERROR);
        }
        writer->attr.size_bytes = attr.size_bytes;
    }
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    /* Lifecycle rules count from the mtime by the cluster's time. */
    int64_t cluster_s = fs_stamp(request->gateway->fs) / 1000000000;
    now.tv_sec = cluster_s - now.tv_sec > CLOCK_BEHIND_MAX_S ? cluster_s : now.tv_sec;
    writer->attr.mtime_s = now.tv_sec;
    writer->attr.mtime_ns = (uint32_t)now.tv_nsec;
    if (inout_meta->etag[0] == '\0') {
        object_etag(&writer->attr, NULL, 0, inout_meta->etag);
    }
    struct gfs_version version = {.struct_size = sizeof(version)};
    enum s3_err err = replace_current(writer, inout_meta, &version);
    const struct version_id id = {version.stamp, version.serial};
    inout_meta->version[0] = '\0';
    if (err == S3_OK && !version_id_is_null(id)) {
        version_id_format(id, inout_meta->version);
        response_header(request, "x-amz-version-id", "%s", inout_meta->version);
    }
    if (err == S3_OK) {
        uint64_t size_bytes =
            inout_meta->sse.by_customer ? inout_meta->sse.size_bytes : writer->attr.size_bytes;
        lifecycle_send_expiration(request, writer->versions.key, size_bytes, &inout_meta->tags,
                                  object_meta_since_ms(inout_meta, &writer->attr));
        sse_send_headers(request, &inout_meta->sse);
    }
    return err;
}
