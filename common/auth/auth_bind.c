/* auth_bind: ids that only one subject can claim. They are stored: do not change them. Floor 3. */
#include <endian.h>
#include <string.h>

#include <openssl/sha.h>

#include "auth.h"

bool auth_bind_id(const struct auth_subject *subject, uint64_t id, uint64_t *ret_bound)
{
    uint8_t text[sizeof(id) + 1 + AUTH_NAME_BYTES];
    uint8_t digest[SHA256_DIGEST_LENGTH];
    size_t name_bytes = strnlen(subject->name, AUTH_NAME_BYTES);
    uint64_t value = htole64(id);

    memcpy(text, &value, sizeof(value));
    text[sizeof(value)] = (uint8_t)subject->role;
    memcpy(text + sizeof(value) + 1, subject->name, name_bytes);
    if (SHA256(text, sizeof(value) + 1 + name_bytes, digest) == NULL) {
        return false;
    }
    memcpy(&value, digest, sizeof(value));
    *ret_bound = value != 0 ? le64toh(value) : 1;
    return true;
}
