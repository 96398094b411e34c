/*
 * digest: MD5, SHA-1 and SHA-256. Long messages of different threads are hashed together, in the
 * lanes of digest_vector.h. One thread at a time uses a digest.
 */
#ifndef S3_DIGEST_H
#define S3_DIGEST_H

#include <stddef.h>
#include <stdint.h>

enum digest_type { DIGEST_MD5, DIGEST_SHA256, DIGEST_SHA1 };

struct digest;

struct digest *digest_new(enum digest_type type); /* NULL: out of memory */
void digest_update(struct digest *digest, const uint8_t *data, size_t len_bytes);
/* The digest then begins again. */
void digest_finish(struct digest *digest, uint8_t *ret_bytes);
void digest_free(struct digest *digest);

/* How many bytes this process has hashed in lanes. */
uint64_t digest_vector_bytes(void);

#endif
