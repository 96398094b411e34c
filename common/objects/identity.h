/*
 * identity: the ETag and version id of a file, from its attributes and its record. Layer 4, pure.
 *
 * Whoever may write a file can set its record, so that is checked like any input. A record that
 * cannot be parsed counts as none.
 */
#ifndef COMMON_OBJECTS_IDENTITY_H
#define COMMON_OBJECTS_IDENTITY_H

#include "s3_object.pb-c.h"
#include "version_id.h"

#define OBJECT_RECORD_XATTR "user.s3.object"
#define OBJECT_UPLOAD_XATTR "user.s3.upload"
#define OBJECT_ETAG_BYTES   48
#define OBJECT_PARTS_MAX    10000U

struct object_file {
    uint64_t inode;
    uint64_t size_bytes;
    int64_t mtime_s;
    uint32_t mtime_ns;
    uint32_t mtime_sets; /* as in struct gfs_inode_attr */
};

struct object_identity {
    struct version_id id;
    char etag[OBJECT_ETAG_BYTES];
    uint64_t size_bytes; /* less than the file's with SSE-C */
    bool is_recorded;    /* the record describes these bytes */
    /* The file is being overwritten, and until the commit it stands for its copy in the archive.
     * With neither flag, the id and the ETag are derived. */
    bool is_being_replaced;
};

uint64_t object_mtime_ns(const struct object_file *file);
/* `record` is NULL if the file has none. */
bool object_is_recorded(const Gfs__S3ObjectRecord *record, const struct object_file *file);
struct object_identity object_identify(const Gfs__S3ObjectRecord *record,
                                       const struct object_file *file);
/* A serial number for a version that is not null. Different seeds give different ones. */
uint64_t object_serial(uint64_t seed);

/* Whether an attribute is the record of an object with SSE-C, or of any encrypted upload. */
bool object_record_is_encrypted(ProtobufCBinaryData name, ProtobufCBinaryData value);

/* These two change a copy of an unpacked record, which borrows from its arguments. */

/* Makes it give this ETag and version to the file, whatever its inode number is. */
void object_record_fix(Gfs__S3ObjectRecord *inout_record, const struct object_file *file,
                       const struct object_identity *identity);
/* Drops what it says about the bytes. The derived version then has this stamp. */
void object_record_outdate(Gfs__S3ObjectRecord *inout_record, uint64_t stamp);

#endif
