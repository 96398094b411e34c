#include "checksum.h"

#define OPENSSL_SUPPRESS_DEPRECATED /* unlike EVP, these digests cannot fail or be disabled */

#include <assert.h>
#include <isa-l/crc.h>
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/base.h"
#include "crc_math.h"
#include "text.h"

#define TYPE_COUNT (CHECKSUM_MD5 + 1)

/* Each is a CRC, or else a digest. */
static const struct {
    struct checksum_info info;
    const struct crc_polynomial *polynomial;
} TYPES[TYPE_COUNT] = {
    [CHECKSUM_CRC32] = {{"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4},
                        .polynomial = &CRC_POLYNOMIAL_32},
    [CHECKSUM_CRC32C] = {{"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4},
                         .polynomial = &CRC_POLYNOMIAL_32C},
    [CHECKSUM_CRC64NVME] = {{"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8},
                            .polynomial = &CRC_POLYNOMIAL_64NVME},
    [CHECKSUM_SHA1] = {{"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", 20}},
    [CHECKSUM_SHA256] = {{"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", 32}},
    [CHECKSUM_MD5] = {{"MD5", "content-md5", "ChecksumMD5", 16}},
};

struct hasher {
    enum checksum_type type;
    union {
        uint64_t crc;
        MD5_CTX md5;
        SHA_CTX sha1;
        SHA256_CTX sha256;
    };
};

const struct checksum_info *checksum_info(enum checksum_type type)
{
    assert(type > CHECKSUM_NONE && type < TYPE_COUNT);
    return &TYPES[type].info;
}

bool checksum_is_crc(enum checksum_type type)
{
    assert(type < TYPE_COUNT);
    return TYPES[type].polynomial != NULL;
}

enum checksum_type checksum_named(const char *name)
{
    for (enum checksum_type type = CHECKSUM_CRC32; type < CHECKSUM_MD5; type++) {
        if (strcasecmp(name, TYPES[type].info.name) == 0) {
            return type;
        }
    }
    return CHECKSUM_NONE;
}

/* AWS has these too. minio-go's tests expect InvalidArgument from a server without them. */
enum s3_err checksum_refusal(const char *name)
{
    static const char *const lacking[] = {"MD5", "SHA512", "XXHASH3", "XXHASH64", "XXHASH128"};
    for (size_t i = 0; name != NULL && i < sizeof(lacking) / sizeof(lacking[0]); i++) {
        if (strcasecmp(name, lacking[i]) == 0) {
            return S3_ERR_INVALID_ARGUMENT;
        }
    }
    return S3_ERR_INVALID_REQUEST;
}

enum checksum_type checksum_of_header(const char *header)
{
    for (enum checksum_type type = CHECKSUM_CRC32; type < CHECKSUM_MD5; type++) {
        if (strcasecmp(header, TYPES[type].info.header) == 0) {
            return type;
        }
    }
    return CHECKSUM_NONE;
}

void checksum_format(const struct checksum *checksum, char ret_base64[CHECKSUM_TEXT_BYTES])
{
    _Static_assert(TEXT_BASE64_BYTES(CHECKSUM_MAX_BYTES) <= CHECKSUM_TEXT_BYTES, "the text fits");
    text_base64(checksum->bytes, checksum_info(checksum->type)->len_bytes, ret_base64);
}

bool checksum_parse(enum checksum_type type, const char *base64, struct checksum *ret_checksum)
{
    struct checksum checksum = {.type = type};
    size_t len_bytes = 0;
    if (!text_parse_base64(base64, checksum.bytes, sizeof(checksum.bytes), &len_bytes) ||
        len_bytes != checksum_info(type)->len_bytes) {
        return false;
    }
    *ret_checksum = checksum;
    return true;
}

bool checksum_equal(const struct checksum *a, const struct checksum *b)
{
    return a->type == b->type && memcmp(a->bytes, b->bytes, TYPES[a->type].info.len_bytes) == 0;
}

static uint64_t crc_of(const struct checksum *checksum)
{
    uint64_t crc = 0;
    for (size_t i = 0; i < TYPES[checksum->type].info.len_bytes; i++) {
        crc = crc << 8 | checksum->bytes[i];
    }
    return crc;
}

static void set_crc(struct checksum *checksum, uint64_t crc)
{
    for (size_t i = TYPES[checksum->type].info.len_bytes; i > 0; i--, crc >>= 8) {
        checksum->bytes[i - 1] = (uint8_t)crc;
    }
}

void checksum_combine(struct checksum *inout_a, const struct checksum *b, uint64_t b_len_bytes)
{
    assert(inout_a->type == b->type && checksum_is_crc(b->type));
    set_crc(inout_a,
            crc_math_combine(TYPES[b->type].polynomial, crc_of(inout_a), crc_of(b), b_len_bytes));
}

static void hasher_reset(struct hasher *hasher)
{
    if (hasher->type == CHECKSUM_MD5) {
        MD5_Init(&hasher->md5);
    } else if (hasher->type == CHECKSUM_SHA1) {
        SHA1_Init(&hasher->sha1);
    } else if (hasher->type == CHECKSUM_SHA256) {
        SHA256_Init(&hasher->sha256);
    } else {
        hasher->crc = 0;
    }
}

struct hasher *hasher_new(enum checksum_type type)
{
    assert(type < TYPE_COUNT);
    struct hasher *hasher = calloc(1, sizeof(*hasher));
    if (hasher != NULL) {
        hasher->type = type;
        hasher_reset(hasher);
    }
    return hasher;
}

void hasher_update(struct hasher *hasher, const void *data, size_t len_bytes)
{
    if (len_bytes == 0 || hasher->type == CHECKSUM_NONE) {
        return;
    }
    if (hasher->type == CHECKSUM_MD5) {
        MD5_Update(&hasher->md5, data, len_bytes);
    } else if (hasher->type == CHECKSUM_SHA1) {
        SHA1_Update(&hasher->sha1, data, len_bytes);
    } else if (hasher->type == CHECKSUM_SHA256) {
        SHA256_Update(&hasher->sha256, data, len_bytes);
    } else if (hasher->type == CHECKSUM_CRC32) {
        hasher->crc = crc32_gzip_refl((uint32_t)hasher->crc, data, len_bytes);
    } else if (hasher->type == CHECKSUM_CRC32C) {
        hasher->crc = crc32c((uint32_t)hasher->crc, data, len_bytes);
    } else {
        hasher->crc = crc_math_64nvme(hasher->crc, data, len_bytes);
    }
}

void hasher_finish(struct hasher *hasher, struct checksum *ret_checksum)
{
    *ret_checksum = (struct checksum){.type = hasher->type};
    if (hasher->type == CHECKSUM_MD5) {
        MD5_Final(ret_checksum->bytes, &hasher->md5);
    } else if (hasher->type == CHECKSUM_SHA1) {
        SHA1_Final(ret_checksum->bytes, &hasher->sha1);
    } else if (hasher->type == CHECKSUM_SHA256) {
        SHA256_Final(ret_checksum->bytes, &hasher->sha256);
    } else {
        set_crc(ret_checksum, hasher->crc);
    }
    hasher_reset(hasher);
}

void hasher_free(struct hasher *hasher)
{
    free(hasher);
}
