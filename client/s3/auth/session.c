/* A token is the base64 of five lines: VERSION, parent, expiry, nonce, and the rest as the policy.
 */
#include "session.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/hmac.h>
#include <string.h>

#define VERSION        "gfs1"
#define TEXT_MAX_BYTES (SESSION_POLICY_MAX_BYTES + GFS_S3_ACCESS_KEY_MAX_BYTES + 128U)
#define SECRET_BYTES   (GFS_SECRET_KEY_CHARS / 2U)

const char *session_format(struct arena *arena, const struct session *session)
{
    char text[TEXT_MAX_BYTES];
    int len = snprintf(text, sizeof(text), VERSION "\n%s\n%" PRId64 "\n%s\n%s", session->parent,
                       session->expires_s, session->nonce, session->policy);
    assert(len > 0 && (size_t)len < sizeof(text));
    char *token = arena_alloc(arena, TEXT_BASE64_BYTES((size_t)len));
    text_base64((const uint8_t *)text, (size_t)len, token);
    return token;
}

bool session_parse(struct arena *arena, const char *token, struct session *ret_session)
{
    uint8_t text[TEXT_MAX_BYTES];
    size_t len_bytes = 0;
    if (!text_parse_base64(token, text, sizeof(text), &len_bytes)) {
        return false;
    }
    char *rest = arena_copy(arena, (const char *)text, len_bytes);
    const char *version = strsep(&rest, "\n"), *parent = strsep(&rest, "\n");
    const char *expiry = strsep(&rest, "\n"), *nonce = strsep(&rest, "\n");
    uint64_t expires_s = 0;
    if (rest == NULL || strcmp(version, VERSION) != 0 || !text_parse_u64(expiry, &expires_s) ||
        expires_s > INT64_MAX) {
        return false;
    }
    *ret_session = (struct session){parent, (int64_t)expires_s, nonce, rest};
    return true;
}

bool session_derive(const uint8_t session_key[GFS_S3_SESSION_KEY_BYTES], const char *token,
                    struct session_keys *ret_keys)
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    if (HMAC(EVP_sha512(), session_key, GFS_S3_SESSION_KEY_BYTES, (const uint8_t *)token,
             strlen(token), mac, NULL) == NULL) {
        return false;
    }
    hex_encode(mac, SECRET_BYTES, ret_keys->secret_key);
    strcpy(ret_keys->access_key, GFS_S3_TEMPORARY_PREFIX);
    for (size_t i = strlen(GFS_S3_TEMPORARY_PREFIX); i < GFS_ACCESS_KEY_CHARS; i++) {
        ret_keys->access_key[i] = GFS_ACCESS_KEY_ALPHABET[mac[SECRET_BYTES + i] % 32];
    }
    ret_keys->access_key[GFS_ACCESS_KEY_CHARS] = '\0';
    explicit_bzero(mac, sizeof(mac));
    return true;
}
