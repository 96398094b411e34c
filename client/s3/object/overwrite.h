/* overwrite: detects that a mount or gfsctl has written an object in place while it was read. */
#ifndef S3_OVERWRITE_H
#define S3_OVERWRITE_H

#include "object.h"
#include "range.h"

/* A range that is read in order, and may be appended to meanwhile. */
struct overwrite_watch {
    const struct object *object;
    struct range range;
    struct gfs_file *held; /* stays readable if the object is removed; may be NULL */
    /* To tell an append from other writes. CRC-32C would miss data that holds its own. */
    uint64_t sent_crc;
    uint64_t tail_crc;
    bool has_tail;
};

/* Before the first read of a long range: remembers how it ends. */
enum gfs_err overwrite_note_tail(struct overwrite_watch *watch) GFS_MUST_CHECK;
/* After each read, at this offset in the range. The last one fails if the range was written. */
enum s3_err overwrite_note_read(struct request *request, struct overwrite_watch *watch,
                                uint64_t offset, const uint8_t *data,
                                size_t len_bytes) GFS_MUST_CHECK;
/* Fails if the open object has been written or appended to, or if that is not known. */
enum s3_err overwrite_check(struct request *request, const struct object *object) GFS_MUST_CHECK;

#endif
