/* GetObjectTagging, PutObjectTagging and DeleteObjectTagging. */
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "object.h"

static enum s3_err get_tagging(struct request *request)
{
    struct object *object;
    enum s3_err err = object_stat(request, request_query(request, "versionId"), &object);
    if (err != S3_OK) {
        return err;
    }
    object_send_version(request, object, "x-amz-version-id");
    FILE *out = response_xml(request, "Tagging");
    xml_open(out, "TagSet");
    for (size_t i = 0; i < object->meta.tags.count; i++) {
        xml_open(out, "Tag");
        xml_text(out, "Key", object->meta.tags.items[i].name);
        xml_text(out, "Value", object->meta.tags.items[i].value);
        xml_close(out, "Tag");
    }
    xml_close(out, "TagSet");
    return S3_OK;
}

/* The rest of a record never changes, so concurrent requests can lose only each other's tags. The
 * file is named by its inode, because its key may refer to another one by now. */
static enum s3_err set_tags(struct request *request, const struct fields *tags)
{
    struct object *object;
    enum s3_err err = object_stat_to_change(request, &object);
    if (err != S3_OK) {
        return err;
    }
    struct gfs_xattr record =
        object_record_retag(&request->arena, object->record, object->record_bytes, tags);
    /* If the file is gone, this request counts as having come just before that. */
    err = request_gfs(request,
                      gfs_setxattr_at(request->gateway->fs, object->attr.inode, "", record.name,
                                      record.value, record.len_bytes, 0, &request->call),
                      S3_OK);
    if (err == S3_OK) {
        object_send_version(request, object, "x-amz-version-id");
    }
    return err;
}

static enum s3_err put_tagging(struct request *request)
{
    struct fields tags;
    enum s3_err err = tags_from_xml(request, request->xml, &tags);
    return err == S3_OK ? set_tags(request, &tags) : err;
}

static enum s3_err delete_tagging(struct request *request)
{
    request->response.status = 204;
    return set_tags(request, &(struct fields){.count = 0});
}

OPERATION_DEFINE(get_object_tagging, get_tagging, 0);
OPERATION_DEFINE(put_object_tagging, put_tagging, OPERATION_XML_BODY);
OPERATION_DEFINE(delete_object_tagging, delete_tagging, 0);
