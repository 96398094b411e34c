/* checksum: the digests of the S3 API. Values are big-endian, as S3 encodes them. */
#ifndef S3_CHECKSUM_H
#define S3_CHECKSUM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "errors.h"

/* The numbers are stored with objects. */
enum checksum_type {
    CHECKSUM_NONE = 0,
    CHECKSUM_CRC32 = 1,
    CHECKSUM_CRC32C = 2,
    CHECKSUM_CRC64NVME = 3,
    CHECKSUM_SHA1 = 4,
    CHECKSUM_SHA256 = 5,
    CHECKSUM_MD5 = 6, /* for ETags and Content-MD5; it has no x-amz-checksum- header */
};

#define CHECKSUM_MAX_BYTES 32
#define CHECKSUM_MD5_BYTES 16

struct checksum {
    enum checksum_type type;
    uint8_t bytes[CHECKSUM_MAX_BYTES];
};

struct checksum_info {
    const char *name;    /* "CRC32" */
    const char *header;  /* "x-amz-checksum-crc32" */
    const char *element; /* "ChecksumCRC32" */
    size_t len_bytes;
};

/* REQUIRES: the type is not NONE. */
const struct checksum_info *checksum_info(enum checksum_type type);
bool checksum_is_crc(enum checksum_type type);
/* Both ignore case, and return NONE for MD5 and for what is unknown. */
enum checksum_type checksum_named(const char *name);
enum checksum_type checksum_of_header(const char *header);
/* The error for a name that checksum_named does not know. */
enum s3_err checksum_refusal(const char *name);

#define CHECKSUM_TEXT_BYTES 48
void checksum_format(const struct checksum *checksum, char ret_base64[CHECKSUM_TEXT_BYTES]);
bool checksum_parse(enum checksum_type type, const char *base64, struct checksum *ret_checksum);
bool checksum_equal(const struct checksum *a, const struct checksum *b);
/* The CRC of A followed by B, from those of both. REQUIRES: they are CRCs of one type. */
void checksum_combine(struct checksum *inout_a, const struct checksum *b, uint64_t b_len_bytes);

struct hasher; /* one of the type NONE ignores its data */

struct hasher *hasher_new(enum checksum_type type); /* NULL: out of memory */
void hasher_update(struct hasher *hasher, const void *data, size_t len_bytes);
/* The hasher then begins again. */
void hasher_finish(struct hasher *hasher, struct checksum *ret_checksum);
void hasher_free(struct hasher *hasher);

#endif
