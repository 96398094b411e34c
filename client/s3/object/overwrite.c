#include "overwrite.h"

#include <isa-l/crc64.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define MIB        (1U << 20)
#define TAIL_BYTES 4096U

static enum gfs_err read_crc(const struct overwrite_watch *watch, uint64_t offset,
                             uint64_t *ret_crc)
{
    struct gfs_file *file = watch->held != NULL ? watch->held : watch->object->file;
    uint64_t end = watch->range.offset + watch->range.len_bytes;
    uint8_t *block = malloc(MIN(MIB, end - offset));
    uint64_t crc = 0;
    enum gfs_err err = block != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (; err == GFS_OK && offset < end; offset += MIB) {
        size_t len_bytes = MIN(MIB, end - offset);
        err = object_read_exactly(file, offset, block, len_bytes);
        crc = err == GFS_OK ? crc64_ecma_refl(crc, block, len_bytes) : 0;
    }
    free(block);
    *ret_crc = crc;
    return err;
}

static enum gfs_err read_tail_crc(const struct overwrite_watch *watch, uint64_t *ret_crc)
{
    return read_crc(watch, watch->range.offset + watch->range.len_bytes - TAIL_BYTES, ret_crc);
}

/* The master does not know where a file was written. What was sent must still be there, and the
 * tail shows a longer file that only begins like this one. */
static bool is_intact(const struct overwrite_watch *watch)
{
    uint64_t crc = 0;
    if (watch->has_tail && (read_tail_crc(watch, &crc) != GFS_OK || crc != watch->tail_crc)) {
        return false;
    }
    return read_crc(watch, watch->range.offset, &crc) == GFS_OK && crc == watch->sent_crc;
}

/* The master outdates the record when a write begins, which may be long before its commit. A
 * removed file without a valid record shows no sign of that. */
static bool may_be_written(struct gfs *fs, const struct object *object, struct gfs_call call,
                           bool is_removed_version)
{
    char *record = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = gfs_getxattr_at(fs, object->attr.inode, "", OBJECT_RECORD_XATTR, &record,
                                       &len_bytes, &call);
    if (err != GFS_OK) {
        return err == GFS_ERR_NO_ATTR ? is_removed_version : err != GFS_ERR_ACCESS;
    }
    const struct object_identity before =
        object_record_identity(&object->attr, object->record, object->record_bytes);
    const struct object_identity now = object_record_identity(&object->attr, record, len_bytes);
    gfs_free(record);
    /* An upload that is renamed may get a new id, and keeps its bytes. */
    return strcmp(before.etag, now.etag) != 0 ||
           now.is_being_replaced != before.is_being_replaced ||
           (!now.is_recorded && (is_removed_version || version_id_compare(before.id, now.id) != 0));
}

static enum s3_err fail_written(struct request *request, const struct object *object)
{
    request->has_lost_object = true;
    request->lost_object = object;
    return request_fail(request, S3_ERR_SERVICE_UNAVAILABLE,
                        "The object was written while it was read. Try again.");
}

/* With a watch, an append is no change. */
static enum s3_err check_unwritten(struct request *request, const struct object *object,
                                   const struct overwrite_watch *watch)
{
    const struct gfs_inode_attr *before = &object->attr;
    struct gfs *fs = request->gateway->fs;
    struct gfs_inode_attr now = {.struct_size = sizeof(now)};
    struct gfs_call call = {.struct_size = sizeof(call), .file = object->file};
    enum gfs_err err = gfs_stat_at(fs, before->inode, "", &now, &call);
    if (err == GFS_ERR_STALE_HANDLE && watch != NULL && watch->held != NULL) {
        call.file = watch->held;
        err = gfs_stat_at(fs, before->inode, "", &now, &call);
    }
    /* It may have been written first. An upload would have moved it into the archive instead. */
    if (err == GFS_ERR_STALE_HANDLE && object->bucket->versioning != BUCKET_UNVERSIONED) {
        return fail_written(request, object);
    }
    if (err != GFS_OK) {
        /* A file that was replaced or deleted can no longer be written. */
        return err == GFS_ERR_STALE_HANDLE ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_KEY);
    }
    bool is_removed_version = now.nlink == 0 && object->bucket->versioning != BUCKET_UNVERSIONED &&
                              object->meta.version[0] != '\0';
    if (now.size_bytes == before->size_bytes && now.mtime_s == before->mtime_s &&
        now.mtime_ns == before->mtime_ns && now.mtime_sets == before->mtime_sets &&
        ((now.change == before->change && !is_removed_version) ||
         !may_be_written(fs, object, call, is_removed_version))) {
        return S3_OK;
    }
    if (watch != NULL && now.size_bytes > before->size_bytes && is_intact(watch)) {
        return S3_OK;
    }
    return fail_written(request, object);
}

enum s3_err overwrite_check(struct request *request, const struct object *object)
{
    return check_unwritten(request, object, NULL);
}

enum gfs_err overwrite_note_tail(struct overwrite_watch *watch)
{
    enum gfs_err err = read_tail_crc(watch, &watch->tail_crc);
    watch->has_tail = err == GFS_OK;
    return err;
}

enum s3_err overwrite_note_read(struct request *request, struct overwrite_watch *watch,
                                uint64_t offset, const uint8_t *data, size_t len_bytes)
{
    const struct object *object = watch->object;
    bool is_whole = len_bytes == watch->range.len_bytes;
    /* A single read is spared the check, unless a version id promises fixed bytes. */
    if (is_whole && object->bucket->versioning == BUCKET_UNVERSIONED) {
        return S3_OK;
    }
    /* It can begin again with the archived copy, which is surer than telling an append. */
    if (is_whole &&
        object_record_identity(&object->attr, object->record, object->record_bytes).is_recorded) {
        return overwrite_check(request, object);
    }
    watch->sent_crc = crc64_ecma_refl(watch->sent_crc, data, len_bytes);
    if (offset + len_bytes < watch->range.len_bytes) {
        return S3_OK;
    }
    return check_unwritten(request, object, watch);
}
