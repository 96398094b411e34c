/*
 * cipher: the keys and segments of SSE-C (docs/internals/disk-format-s3.md). Pure. Layer 7.
 *
 * A part, or an object without parts, is a row of segments. Each holds the part's salt, up to 64
 * KiB of AES-256-GCM ciphertext, and a tag, so a range needs no other read. The key of a part is
 * derived from its number and salt, and the nonce is the segment's position.
 */
#ifndef S3_CIPHER_H
#define S3_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CIPHER_KEY_BYTES      32U
#define CIPHER_SALT_BYTES     16U
#define CIPHER_TAG_BYTES      16U
#define CIPHER_PLAIN_BYTES    (64U << 10) /* of each segment but the last */
#define CIPHER_OVERHEAD_BYTES (CIPHER_SALT_BYTES + CIPHER_TAG_BYTES)
#define CIPHER_SEGMENT_BYTES  (CIPHER_PLAIN_BYTES + CIPHER_OVERHEAD_BYTES)

struct cipher_key {
    uint8_t bytes[CIPHER_KEY_BYTES];
};

/* HMAC-SHA256, which is also the first step of HKDF. */
struct cipher_key cipher_hmac(const void *key, size_t key_bytes, const void *data,
                              size_t len_bytes);
/* The second step of HKDF. `detail` is NULL, or has CIPHER_SALT_BYTES. */
struct cipher_key cipher_derive(const struct cipher_key *object_key, const char *purpose,
                                uint32_t number, const uint8_t *detail);

uint64_t cipher_stored_bytes(uint64_t plain_bytes); /* of one part */

struct cipher; /* for one part in one direction */

/* REQUIRES: to encrypt, the salt has never been used. NULL: out of memory. */
struct cipher *cipher_new(const struct cipher_key *object_key, uint32_t part_number,
                          const uint8_t salt[CIPHER_SALT_BYTES], bool encrypts);
void cipher_free(struct cipher *cipher);

/* Both work in place: the plain text is at segment + CIPHER_SALT_BYTES. Encryption takes each index
 * once, in order. */
bool cipher_encrypt(struct cipher *cipher, uint64_t index, bool is_last, uint8_t *segment,
                    size_t plain_bytes);
/* False: it is not the segment that was encrypted for this place. */
bool cipher_decrypt(struct cipher *cipher, uint64_t index, bool is_last, uint8_t *segment,
                    size_t plain_bytes);

#endif
