#include <assert.h>
#include <string.h>
#include <sys/stat.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "conditions.h"
#include "object.h"
#include "object_access.h"
#include "versions.h"

static void close_file(void *file)
{
    gfs_abandon(file);
}

/* A stat that fetches an attribute needs permission to read the file too. */
static enum gfs_err load(struct request *request, uint64_t base, const char *key, bool opens,
                         struct object *object)
{
    struct gfs *fs = request->gateway->fs;
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = OBJECT_RECORD_XATTR};
    struct gfs_call call = versions_call(request);
    call.fetch = &fetch;
    call.flags |= opens ? GFS_CALL_NO_SESSION : 0;
    object->attr.struct_size = sizeof(object->attr);
    enum gfs_err err =
        opens ? gfs_open_at(fs, base, key, GFS_OPEN_READ, NULL, &object->file, &object->attr, &call)
              : gfs_stat_at(fs, base, key, &object->attr, &call);
    if (fetch.value != NULL) {
        request_defer(request, gfs_free, fetch.value);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (opens) {
        request_defer(request, close_file, object->file);
    }
    object->record = fetch.value;
    object->record_bytes = fetch.len_bytes;
    object_record_unpack(&request->arena, &object->attr, fetch.value, fetch.len_bytes,
                         &object->meta, NULL);
    return S_ISREG(object->attr.mode) ? GFS_OK : GFS_ERR_NOT_FOUND;
}

/* *ret_marker: the delete marker that is the reason for an error, if there is one. */
static enum s3_err load_current(struct request *request, bool opens, struct object *object,
                                struct version *ret_marker)
{
    enum gfs_err loaded = load(request, object->bucket->inode, object->key, opens, object);
    if (loaded != GFS_ERR_NOT_FOUND) {
        return request_gfs(request, loaded,
                           loaded == GFS_ERR_STALE_HANDLE ? S3_ERR_NO_SUCH_BUCKET
                                                          : S3_ERR_NO_SUCH_KEY);
    }
    struct versions versions;
    struct version other;
    if (versions_init(&versions, request, object->bucket, object->key, false) == S3_OK &&
        versions.archive != 0 && versions_find(&versions, NULL, &other) == GFS_OK &&
        version_id_is_marker(other.id)) {
        *ret_marker = other;
    }
    return S3_ERR_NO_SUCH_KEY;
}

static enum s3_err load_version(struct request *request, const char *text, bool opens,
                                struct object *object, struct version *ret_marker)
{
    struct version_id wanted;
    if (!version_id_parse(text, &wanted)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "The version id is not valid.");
    }
    struct versions versions;
    struct version version = {0};
    enum s3_err err = versions_init(&versions, request, object->bucket, object->key, false);
    if (err == S3_OK) {
        err = versions_result(&versions, versions_find(&versions, &wanted, &version));
    }
    if (err != S3_OK || !version.exists) {
        return err != S3_OK ? err : S3_ERR_NO_SUCH_VERSION;
    }
    if (version_id_is_marker(version.id)) {
        *ret_marker = version;
        return request_fail(request, S3_ERR_METHOD_NOT_ALLOWED, "The version is a delete marker.");
    }
    enum gfs_err loaded = load(request, version.attr.inode, "", opens, object);
    /* A change by other means has meanwhile left a copy of the version in the archive. */
    if (loaded == GFS_ERR_STALE_HANDLE ||
        (loaded == GFS_OK && version.is_current && object->attr.change != version.attr.change)) {
        return request_lose_object(request);
    }
    err = request_gfs(request, loaded, S3_ERR_NO_SUCH_VERSION);
    snprintf(object->meta.version, sizeof(object->meta.version), "%s",
             version_id_is_null(wanted) ? "" : text);
    return err;
}

struct lookup {
    struct request *request;
    const struct access_query *query;
    bool opens;
    struct object *object;
    struct version *marker;
};

static enum s3_err look_up(void *arg, struct access_object *ret_object)
{
    struct lookup *self = arg;
    const struct access_query *query = self->query;
    struct object *object = request_alloc(self->request, sizeof(*object));
    object->bucket = query->bucket;
    object->key = query->key;
    object->version = query->version;
    object->caller = self->request->call.caller;
    self->object = object;
    *ret_object = (struct access_object){.attr = &object->attr, .tags = &object->meta.tags};
    if (query->version != NULL) {
        return load_version(self->request, query->version, self->opens, object, self->marker);
    }
    /* That version was current during this request, and its copy cannot be overtaken again. */
    const struct object *lost = self->request->lost_object;
    if (lost != NULL && query->key != NULL && lost->bucket->inode == query->bucket->inode &&
        query->bucket->versioning != BUCKET_UNVERSIONED && lost->meta.version[0] != '\0' &&
        strcmp(lost->key, query->key) == 0 &&
        load_version(self->request, lost->meta.version, self->opens, object, self->marker) ==
            S3_OK) {
        return S3_OK;
    }
    enum s3_err err = load_current(self->request, self->opens, object, self->marker);
    if (err != S3_OK || object->bucket->versioning == BUCKET_UNVERSIONED) {
        return err;
    }
    const struct object_identity identity =
        object_record_identity(&object->attr, object->record, object->record_bytes);
    if (!identity.is_being_replaced) {
        return S3_OK;
    }
    char id[VERSION_ID_TEXT_BYTES];
    version_id_format(identity.id, id);
    err = load_version(self->request, id, self->opens, object, self->marker);
    /* Without that copy, the file is served as it is, with a derived ETag and id. */
    return err == S3_ERR_NO_SUCH_VERSION ? S3_OK : err;
}

static enum s3_err find(struct request *request, const struct access_query *query, bool opens,
                        struct object **ret_object, struct version *ret_marker)
{
    struct lookup lookup = {request, query, opens, NULL, ret_marker};
    struct access_object found;
    *ret_marker = (struct version){0};
    enum s3_err err = access_depends_on_object(query->action)
                          ? object_access_find(request, query, look_up, &lookup)
                          : look_up(&lookup, &found);
    if (err == S3_OK) {
        *ret_object = lookup.object;
    }
    if (err == S3_OK || err == S3_ERR_ACCESS_DENIED) {
        ret_marker->exists = false;
    }
    return err;
}

static enum s3_err find_target(struct request *request, const char *version, bool opens,
                               struct object **ret_object)
{
    struct version marker = {0};
    const struct access_query query = {.action = request->action,
                                       .bucket = request->bucket,
                                       .key = request->key,
                                       .version = version};
    enum s3_err err = find(request, &query, opens, ret_object, &marker);
    if (marker.exists) {
        char text[TEXT_DATE_BYTES];
        version_id_format(marker.id, text);
        response_header(request, "x-amz-delete-marker", "true");
        response_header(request, "x-amz-version-id", "%s", text);
        text_http_date(marker.attr.mtime_s, text);
        response_header(request, "Last-Modified", "%s", text);
    } else if (err == S3_ERR_NO_SUCH_KEY) {
        response_header(request, "x-amz-delete-marker", "false");
    }
    return err;
}

enum s3_err object_stat(struct request *request, const char *version, struct object **ret_object)
{
    return find_target(request, version, false, ret_object);
}

enum s3_err object_open(struct request *request, const char *version, struct object **ret_object)
{
    return find_target(request, version, true, ret_object);
}

enum s3_err object_stat_to_change(struct request *request, struct object **ret_object)
{
    const char *version = request_query(request, "versionId");
    struct object *found = NULL;
    enum s3_err err = object_stat(request, version, &found);
    if (err != S3_OK) {
        return err;
    }
    struct object *current = request_alloc(request, sizeof(*current));
    *current = *found;
    bool is_current = version != NULL &&
                      load(request, found->bucket->inode, found->key, false, current) == GFS_OK &&
                      current->attr.uid == found->attr.uid &&
                      strcmp(current->meta.version, found->meta.version) == 0 &&
                      strcmp(current->meta.etag, found->meta.etag) == 0;
    *ret_object = is_current ? current : found;
    return S3_OK;
}

void object_send_version(struct request *request, const struct object *object, const char *header)
{
    if (object->bucket->versioning != BUCKET_UNVERSIONED) {
        response_header(request, header, "%s",
                        object->meta.version[0] != '\0' ? object->meta.version : "null");
    }
}

enum s3_err object_load_parts(struct request *request, struct object *object)
{
    if (object->meta.part_count == 0 || object->meta.parts != NULL) {
        return S3_OK;
    }
    char *table = NULL;
    size_t len_bytes = 0;
    struct gfs_call call = request->call;
    call.caller = object->caller;
    enum gfs_err err = gfs_getxattr_at(request->gateway->fs, object->attr.inode, "",
                                       OBJECT_PARTS_XATTR, &table, &len_bytes, &call);
    if (err == GFS_ERR_STALE_HANDLE) {
        return request_lose_object(request);
    }
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_KEY);
    }
    if (!object_record_unpack_parts(&request->arena, table, len_bytes, object->attr.size_bytes,
                                    &object->meta)) {
        object->meta.part_count = 0;
        if (object->meta.is_composite) {
            object->meta.checksum.type = CHECKSUM_NONE;
        }
    }
    gfs_free(table);
    return S3_OK;
}

static enum s3_err parse_copy_source(struct request *request, struct access_query *inout_query)
{
    static const char parameter[] = "?versionId=";
    const char *header = request_header(request, "x-amz-copy-source");
    char *path = request_printf(request, "%s", header != NULL ? header : "");
    char *version = strstr(path, parameter);
    if (version != NULL) {
        *version = '\0';
        version += strlen(parameter);
    }
    char *key = text_decode_url(path, true) ? path + (path[0] == '/') : NULL;
    const char *bucket = strsep(&key, "/");
    if (bucket == NULL || key == NULL || key[0] == '\0' || bucket[0] == '\0') {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "x-amz-copy-source must be BUCKET/KEY, encoded as in a URL.");
    }
    inout_query->version = version;
    enum s3_err err = request_parse_key(request, key, &inout_query->key);
    return err == S3_OK ? bucket_find(request, bucket, &inout_query->bucket) : err;
}

enum s3_err object_open_copy_source(struct request *request, struct object **ret_object)
{
    struct access_query source = {.action = IAM_GET_OBJECT, .is_copy_source = true};
    struct object *object = NULL;
    struct version marker = {0};
    enum s3_err err = object_refuse_unsupported(request, &request->headers);
    err = err == S3_OK ? parse_copy_source(request, &source) : err;
    if (err == S3_OK) {
        assert(source.bucket != NULL);
        const struct gfs_caller *writer = request->call.caller;
        err = find(request, &source, true, &object, &marker);
        request->call.caller = writer;
    }
    if (err != S3_OK) {
        return marker.exists && source.version != NULL
                   ? request_fail(request, S3_ERR_INVALID_REQUEST,
                                  "The source of a copy cannot be a delete marker.")
                   : err;
    }
    const struct conditions conditions = {
        .if_match = request_header(request, "x-amz-copy-source-if-match"),
        .if_none_match = request_header(request, "x-amz-copy-source-if-none-match"),
        .if_modified_since = request_header(request, "x-amz-copy-source-if-modified-since"),
        .if_unmodified_since = request_header(request, "x-amz-copy-source-if-unmodified-since"),
    };
    if (conditions_check(&conditions, object->meta.etag, object->attr.mtime_s) != CONDITIONS_HOLD) {
        return S3_ERR_PRECONDITION_FAILED;
    }
    object_send_version(request, object, "x-amz-copy-source-version-id");
    *ret_object = object;
    return S3_OK;
}

enum gfs_err object_read_exactly(struct gfs_file *file, uint64_t offset, uint8_t *buf,
                                 size_t len_bytes)
{
    size_t got_bytes = 0;
    enum gfs_err err = gfs_pread(file, offset, buf, len_bytes, &got_bytes);
    return err == GFS_OK && got_bytes != len_bytes ? GFS_ERR_SHORT : err;
}
