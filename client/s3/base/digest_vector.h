/*
 * digest_vector: the block functions of MD5 (RFC 1321) and SHA-256 (FIPS 180-4) for eight messages
 * at once. With AVX-512 that takes about as long as libcrypto needs for one. Pure.
 */
#ifndef S3_DIGEST_VECTOR_H
#define S3_DIGEST_VECTOR_H

#include <stddef.h>
#include <stdint.h>

#define DIGEST_LANES 8U

/* One word of each message. */
#define DIGEST_WORDS uint32_t __attribute__((vector_size(DIGEST_LANES * sizeof(uint32_t))))

struct digest_vector {
    DIGEST_WORDS state[8]; /* MD5 uses four */
    const uint8_t *data[DIGEST_LANES];
};

/* Advances the states over len_bytes of each lane, a multiple of 64. */
typedef void digest_vector_fn(struct digest_vector *vector, size_t len_bytes);

/* NULL: libcrypto is the better choice on this processor. */
digest_vector_fn *digest_vector_md5(void);
digest_vector_fn *digest_vector_sha256(void);

#endif
