/* auth_hmac: HMAC-SHA-256. A struct auth_hmac is libcrypto's context. Floor 3. */
#include <openssl/evp.h>
#include <openssl/params.h>

#include "auth.h"

struct auth_hmac *auth_hmac_new(const uint8_t secret[AUTH_HMAC_BYTES])
{
    char digest[] = "SHA256";
    OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string("digest", digest, 0),
                           OSSL_PARAM_construct_end()};
    EVP_MAC *mac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *keyed = mac ? EVP_MAC_CTX_new(mac) : NULL;
    bool is_done = keyed && EVP_MAC_CTX_set_params(keyed, params) == 1;

    EVP_MAC_free(mac);              /* the context has its own reference */
    auth_shelter_allocations(true); /* the digest states are as secret as the key */
    is_done = is_done && EVP_MAC_init(keyed, secret, AUTH_HMAC_BYTES, NULL) == 1;
    auth_shelter_allocations(false);
    if (is_done)
        return (struct auth_hmac *)keyed;
    EVP_MAC_CTX_free(keyed);
    return NULL;
}

void auth_hmac_free(struct auth_hmac *keyed)
{
    EVP_MAC_CTX_free((EVP_MAC_CTX *)keyed);
}

/* A copy of the keyed state costs less than beginning with the key, and threads may share it. */
bool auth_hmac(const struct auth_hmac *keyed, const void *text, size_t text_bytes,
               uint8_t ret_mac[AUTH_HMAC_BYTES])
{
    EVP_MAC_CTX *copy = EVP_MAC_CTX_dup((const EVP_MAC_CTX *)keyed);
    size_t mac_bytes;
    bool is_done = copy && EVP_MAC_update(copy, text, text_bytes) == 1 &&
                   EVP_MAC_final(copy, ret_mac, &mac_bytes, AUTH_HMAC_BYTES) == 1;

    EVP_MAC_CTX_free(copy);
    return is_done;
}
