/* auth_sha256: SHA-256 of bytes in memory. Layer 3. */
#include <openssl/evp.h>

#include "auth.h"

bool auth_sha256(const void *data, size_t data_bytes, uint8_t ret_digest[AUTH_SHA256_BYTES])
{
    return EVP_Digest(data, data_bytes, ret_digest, NULL, EVP_sha256(), NULL) == 1;
}
