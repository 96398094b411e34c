/* Reads and changes the attribute that holds the ETag and version of a file. See versions.h. */
#include <assert.h>
#include <stdlib.h>

#include "master/fs/inodes/internal.h"
#include "version_record.h"
#include "xattr.h"

static const struct ns_bytes NAME = {(const uint8_t *)OBJECT_RECORD_XATTR,
                                     sizeof(OBJECT_RECORD_XATTR) - 1};

static struct ns_bytes stored(const struct namespace *ns, const struct inode *file,
                              uint8_t buffer[NS_RARE_BUFFER_BYTES])
{
    struct ns_bytes value = {0};
    (void)xattr_list_find(ns_rare_whole(ns, file, buffer).xattrs, NAME, &value);
    return value;
}

static Gfs__S3ObjectRecord *unpack(struct ns_bytes value)
{
    return value.len_bytes > 0 ? gfs__s3_object_record__unpack(NULL, value.len_bytes, value.data)
                               : NULL;
}

Gfs__S3ObjectRecord *ns_object_record(const struct namespace *ns, const struct inode *file)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    return unpack(stored(ns, file, buffer));
}

static struct object_file describe(const struct inode *file)
{
    int64_t mtime_ms = file->mtime_ms;
    int64_t rest_ms = (mtime_ms % 1000 + 1000) % 1000;
    return (struct object_file){
        .inode = file->id,
        .size_bytes = file->length_bytes,
        .mtime_s = (mtime_ms - rest_ms) / 1000,
        .mtime_ns = (uint32_t)rest_ms * NS_NS_PER_MS + file->mtime_extra_ns,
        .mtime_sets = file->mtime_sets,
    };
}

struct object_identity ns_identify_with(const struct inode *file, struct ns_bytes record)
{
    Gfs__S3ObjectRecord *unpacked = unpack(record);
    const struct object_file described = describe(file);
    const struct object_identity identity = object_identify(unpacked, &described);
    gfs__s3_object_record__free_unpacked(unpacked, NULL);
    return identity;
}

struct object_identity ns_identify(const struct namespace *ns, const struct inode *file)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    return ns_identify_with(file, stored(ns, file, buffer));
}

bool ns_has_etag(const struct namespace *ns, const struct inode *file)
{
    Gfs__S3ObjectRecord *record = ns_object_record(ns, file);
    bool has_etag = record != NULL && record->etag[0] != '\0';
    gfs__s3_object_record__free_unpacked(record, NULL);
    return has_etag;
}

uint8_t *ns_identity_of_copy(const struct inode *file, uint64_t id, struct ns_bytes *inout_record)
{
    Gfs__S3ObjectRecord *former = unpack(*inout_record);
    Gfs__S3ObjectRecord record =
        former != NULL ? *former : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
    struct object_file described = describe(file);
    described.inode = id;
    const struct object_identity identity = object_identify(former, &described);
    object_record_fix(&record, &described, &identity);
    uint8_t *packed = malloc(gfs__s3_object_record__get_packed_size(&record) + 1);
    if (packed != NULL) {
        *inout_record = (struct ns_bytes){packed, gfs__s3_object_record__pack(&record, packed)};
    }
    gfs__s3_object_record__free_unpacked(former, NULL);
    return packed;
}

size_t ns_pack_id_record(const struct namespace *ns, const struct inode *file,
                         uint8_t ret_record[NS_ID_RECORD_BYTES])
{
    Gfs__S3ObjectRecord record = GFS__S3_OBJECT_RECORD__INIT;
    const struct object_file described = describe(file);
    struct object_identity identity = object_identify(NULL, &described);
    identity.id = ns_identify(ns, file).id;
    object_record_fix(&record, &described, &identity);
    assert(gfs__s3_object_record__get_packed_size(&record) <= NS_ID_RECORD_BYTES);
    return gfs__s3_object_record__pack(&record, ret_record);
}

static enum gfs_err store(struct namespace *ns, struct inode *file,
                          const Gfs__S3ObjectRecord *record, int64_t now_ms,
                          struct changes *changes)
{
    uint8_t *packed = malloc(gfs__s3_object_record__get_packed_size(record) + 1);
    if (packed == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    const struct ns_xattr_edit edit = {
        .name = NAME,
        .value = {packed, gfs__s3_object_record__pack(record, packed)},
    };
    struct ns_draft draft;
    ns_draft_init(&draft, ns, file, &(struct ns_setattr_args){0});
    enum gfs_err err = ns_draft_xattr(&draft, &edit);
    if (err == GFS_OK) {
        err = ns_setattr(ns, file, &draft.args, now_ms, changes);
    }
    ns_draft_release(&draft);
    free(packed);
    return err;
}

enum gfs_err ns_identity_fix(struct namespace *ns, struct inode *file,
                             const struct object_identity *identity, int64_t now_ms,
                             struct changes *changes)
{
    Gfs__S3ObjectRecord *former = ns_object_record(ns, file);
    Gfs__S3ObjectRecord record =
        former != NULL ? *former : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
    const struct object_file described = describe(file);
    object_record_fix(&record, &described, identity);
    enum gfs_err err = store(ns, file, &record, now_ms, changes);
    gfs__s3_object_record__free_unpacked(former, NULL);
    return err;
}

enum gfs_err ns_identity_outdate(struct namespace *ns, struct inode *file, uint64_t stamp,
                                 int64_t now_ms, struct changes *changes)
{
    Gfs__S3ObjectRecord *former = ns_object_record(ns, file);
    Gfs__S3ObjectRecord record =
        former != NULL ? *former : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
    object_record_outdate(&record, stamp);
    enum gfs_err err = store(ns, file, &record, now_ms, changes);
    gfs__s3_object_record__free_unpacked(former, NULL);
    return err;
}

enum gfs_err ns_identity_outdate_later(struct namespace *ns, struct inode *file, uint64_t stamp,
                                       int64_t now_ms, struct changes *changes)
{
    Gfs__S3ObjectRecord *former = ns_object_record(ns, file);
    Gfs__S3ObjectRecord record =
        former != NULL ? *former : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
    const struct object_file described = describe(file);
    const struct object_identity identity = object_identify(former, &described);
    object_record_fix(&record, &described, &identity);
    record.changed_ns = stamp;
    record.is_being_replaced = true;
    enum gfs_err err =
        identity.is_being_replaced ? GFS_OK : store(ns, file, &record, now_ms, changes);
    gfs__s3_object_record__free_unpacked(former, NULL);
    return err;
}
