/* auth_digest: cryptographic digests of data that arrives in pieces. Layer 3. */
#ifndef COMMON_AUTH_DIGEST_H
#define COMMON_AUTH_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AUTH_DIGEST_BYTES 32u

/* SHA-256. NULL, false: out of memory. */
struct auth_hash;
struct auth_hash *auth_hash_new(void);
void auth_hash_free(struct auth_hash *hash);
bool auth_hash_add(struct auth_hash *hash, const void *data, size_t len_bytes);
bool auth_hash_finish(struct auth_hash *hash, uint8_t ret_digest[AUTH_DIGEST_BYTES]);
/* Condenses `count` digests into `lanes`. Number i is the SHA-256 of the digests i, i + lanes and
 * so on. */
bool auth_sha256_lanes(const uint8_t *digests, size_t count, size_t lanes, uint8_t *ret_lanes);
/* A key from a passphrase, by scrypt. It takes 64 MiB and a fraction of a second. */
bool auth_passphrase_key(const char *passphrase, const uint8_t *salt, size_t salt_bytes,
                         uint8_t ret_key[AUTH_DIGEST_BYTES]);

/*
 * The fingerprint that gfs.h defines. It is built from the digests of blocks, so that chunkservers
 * can do most of the work and holes cost nothing.
 *
 * A keyed fingerprint uses GMAC with a random key instead of SHA-256 for the blocks, which is
 * several times faster. It can be compared only with results of the same object.
 */
struct auth_fingerprint;
/* NULL: out of memory. */
struct auth_fingerprint *auth_fingerprint_new(bool is_keyed);
void auth_fingerprint_free(struct auth_fingerprint *print);
/* Starts again at offset 0, with the same key. */
void auth_fingerprint_reset(struct auth_fingerprint *print);
/* data NULL: zeros. */
void auth_fingerprint_add(struct auth_fingerprint *print, const void *data, uint64_t len_bytes);
/* Adds a whole block by its SHA-256. REQUIRES: not keyed, and at a block boundary. */
void auth_fingerprint_add_block(struct auth_fingerprint *print,
                                const uint8_t sha256[AUTH_DIGEST_BYTES]);
/* The fingerprint of the bytes so far; more may be added. False: some call ran out of memory. */
bool auth_fingerprint_get(const struct auth_fingerprint *print,
                          uint8_t ret_digest[AUTH_DIGEST_BYTES]);

#endif
