/* auth_bind: ids that only one subject can claim. They are stored: do not change them. Floor 3. */
#include <string.h>

#include "auth.h"
#include "common/base/base.h"

bool auth_bind_id(const struct auth_subject *subject, uint64_t id, uint64_t *ret_bound)
{
    uint8_t text[sizeof(id) + 1 + AUTH_NAME_BYTES];
    uint8_t digest[AUTH_SHA256_BYTES];
    size_t name_bytes = strnlen(subject->name, AUTH_NAME_BYTES);

    le64_put(text, id);
    text[sizeof(id)] = (uint8_t)subject->role;
    memcpy(text + sizeof(id) + 1, subject->name, name_bytes);
    if (!auth_sha256(text, sizeof(id) + 1 + name_bytes, digest)) {
        return false;
    }
    *ret_bound = max_u64(le64_get(digest), 1);
    return true;
}
