#include "identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "sharing.h"

#define NS_PER_S 1000000000ULL

uint64_t object_mtime_ns(const struct object_file *file)
{
    return (uint64_t)file->mtime_s * NS_PER_S + file->mtime_ns;
}

static uint64_t recorded_stamp(const Gfs__S3ObjectRecord *record)
{
    return record->version_stamp != 0 ? record->version_stamp : record->mtime_ns;
}

static bool matches(const Gfs__S3ObjectRecord *record, const struct object_file *file)
{
    if (record == NULL || record->mtime_ns != object_mtime_ns(file) ||
        record->size != file->size_bytes) {
        return false;
    }
    size_t len = strspn(record->etag, "0123456789abcdef-");
    return len > 0 && len < OBJECT_ETAG_BYTES && record->etag[len] == '\0' &&
           record->part_count <= OBJECT_PARTS_MAX &&
           (record->version_serial & VERSION_ID_MARKER) == 0 &&
           recorded_stamp(record) <= VERSION_STAMP_MAX;
}

bool object_is_recorded(const Gfs__S3ObjectRecord *record, const struct object_file *file)
{
    return matches(record, file) && !record->is_being_replaced;
}

/* The finalizer of SplitMix64, which maps no two inputs to the same output. */
static uint64_t mix(uint64_t x)
{
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ULL;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebULL;
    return x ^ (x >> 31);
}

uint64_t object_serial(uint64_t seed)
{
    return (mix(seed) | 2) & ~(uint64_t)VERSION_ID_MARKER;
}

struct object_identity object_identify(const Gfs__S3ObjectRecord *record,
                                       const struct object_file *file)
{
    const Gfs__S3Encryption *sealed = record != NULL ? record->encryption : NULL;
    struct object_identity identity = {
        .size_bytes = sealed != NULL && sealed->stored_size == file->size_bytes ? sealed->size
                                                                                : file->size_bytes};
    if (matches(record, file)) {
        identity.is_being_replaced = record->is_being_replaced;
        identity.is_recorded = !record->is_being_replaced;
        snprintf(identity.etag, sizeof(identity.etag), "%s", record->etag);
        identity.id = (struct version_id){recorded_stamp(record), record->version_serial};
        return identity;
    }
    uint64_t seed = mix(file->inode) + file->size_bytes + ((uint64_t)file->mtime_sets << 52);
    uint64_t timed = mix(seed) + object_mtime_ns(file);
    /* Clients take an ETag with a dash for that of a multipart upload, and not for an MD5. */
    snprintf(identity.etag, sizeof(identity.etag), "%016" PRIx64 "%016" PRIx64 "-1", mix(seed),
             mix(timed));
    if (record != NULL && record->changed_ns != 0 && record->changed_ns <= VERSION_STAMP_MAX) {
        identity.id = (struct version_id){record->changed_ns, object_serial(timed)};
        return identity;
    }
    bool is_in_range = file->mtime_s >= 0 && file->mtime_s < (int64_t)(INT64_MAX / NS_PER_S);
    identity.id = (struct version_id){is_in_range ? object_mtime_ns(file) : 0, object_serial(seed)};
    return identity;
}

bool object_record_is_encrypted(ProtobufCBinaryData name, ProtobufCBinaryData value)
{
    if (value.len == 0 || !(objects_text_is(name.data, name.len, OBJECT_RECORD_XATTR) ||
                            objects_text_is(name.data, name.len, OBJECT_UPLOAD_XATTR))) {
        return false;
    }
    Gfs__S3ObjectRecord *record = gfs__s3_object_record__unpack(NULL, value.len, value.data);
    bool is_encrypted =
        record != NULL && (record->encryption != NULL || record->on_encrypted_disks);
    gfs__s3_object_record__free_unpacked(record, NULL);
    return is_encrypted;
}

/* Sync tools store a file's mtime and digest in these, and trust them more than the ETag. */
static bool describes_bytes(const char *header)
{
    static const char *const names[] = {"x-amz-meta-mtime", "x-amz-meta-md5chksum",
                                        "x-amz-meta-s3cmd-attrs", "x-amz-meta-mc-attrs"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(header, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* It only reorders the array, whose owner frees all elements. */
static void drop_descriptions(Gfs__S3ObjectRecord *inout_record)
{
    Gfs__S3Field **headers = inout_record->headers;
    size_t kept = 0;
    for (size_t i = 0; i < inout_record->n_headers; i++) {
        Gfs__S3Field *header = headers[i];
        if (!describes_bytes(header->name)) {
            headers[i] = headers[kept];
            headers[kept++] = header;
        }
    }
    inout_record->n_headers = kept;
}

void object_record_outdate(Gfs__S3ObjectRecord *inout_record, uint64_t stamp)
{
    drop_descriptions(inout_record);
    inout_record->etag = inout_record->upload_id = (char *)protobuf_c_empty_string;
    inout_record->checksum = (ProtobufCBinaryData){0};
    inout_record->checksum_type = inout_record->part_count = 0;
    inout_record->is_composite = inout_record->is_being_replaced = false;
    inout_record->version_stamp = inout_record->version_serial = 0;
    inout_record->changed_ns = stamp;
}

void object_record_fix(Gfs__S3ObjectRecord *inout_record, const struct object_file *file,
                       const struct object_identity *identity)
{
    if (!object_is_recorded(inout_record, file)) {
        object_record_outdate(inout_record, 0);
    }
    inout_record->mtime_ns = object_mtime_ns(file);
    inout_record->size = file->size_bytes;
    inout_record->etag = (char *)identity->etag;
    inout_record->version_stamp = identity->id.stamp;
    inout_record->version_serial = identity->id.serial;
}
