/* auth_sign: certificates, keys and signatures as bytes. Layer 3. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "auth_int.h"

#define FOR_WRAPPING "gfs authority key"
#define SALT_BYTES   16U

X509 *auth_cert_decode(ProtobufCBinaryData der)
{
    const uint8_t *at = der.data;
    return der.len > 0 ? d2i_X509(NULL, &at, (long)der.len) : NULL;
}

ProtobufCBinaryData auth_take_der(uint8_t *take_der, int bytes)
{
    if (bytes <= 0) {
        return (ProtobufCBinaryData){0};
    }
    ProtobufCBinaryData copy = {(size_t)bytes, need_memory((size_t)bytes)};
    memcpy(copy.data, take_der, copy.len);
    OPENSSL_clear_free(take_der, copy.len);
    return copy;
}

ProtobufCBinaryData auth_cert_encode(const X509 *cert)
{
    uint8_t *der = NULL;
    int bytes = cert != NULL ? i2d_X509(cert, &der) : 0;
    return auth_take_der(der, bytes);
}

ProtobufCBinaryData auth_key_encode(const EVP_PKEY *key)
{
    uint8_t *der = NULL;
    int bytes = i2d_PrivateKey(key, &der);
    return auth_take_der(der, bytes);
}

bool auth_issued_of(const X509 *cert, struct auth_issued *ret_issued)
{
    char detail[AUTH_DETAIL_BYTES];
    const ASN1_INTEGER *serial = X509_get0_serialNumber(cert);
    size_t bytes = (size_t)ASN1_STRING_length(serial);
    if (2 * bytes >= sizeof(ret_issued->serial) ||
        auth_subject_of(cert, &ret_issued->subject, detail) != GFS_OK) {
        return false;
    }
    hex_encode(ASN1_STRING_get0_data(serial), bytes, ret_issued->serial);
    ret_issued->until_s = auth_time_s(X509_get0_notAfter(cert));
    return true;
}

/* It covers the algorithm and its parameters: the same point on another curve is another key. */
bool auth_key_hash(const X509 *cert, uint8_t ret_hash[AUTH_SHA256_BYTES])
{
    uint8_t *der = NULL;
    int bytes = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &der);
    bool is_done = bytes > 0 && auth_sha256(der, (size_t)bytes, ret_hash);
    OPENSSL_free(der);
    return is_done;
}

bool auth_key_fingerprint(const X509 *cert, char ret_text[AUTH_NAME_BYTES])
{
    uint8_t hash[AUTH_SHA256_BYTES];
    if (!auth_key_hash(cert, hash)) {
        return false;
    }
    hex_encode(hash, sizeof(hash), ret_text);
    return true;
}

ProtobufCBinaryData auth_sign(EVP_PKEY *key, const char *purpose, const void *data, size_t bytes)
{
    size_t max_bytes = (size_t)EVP_PKEY_get_size(key);
    ProtobufCBinaryData signature = {max_bytes, need_memory(max_bytes)};
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    if (context == NULL || EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) != 1 ||
        EVP_DigestSignUpdate(context, purpose, strlen(purpose) + 1) != 1 ||
        EVP_DigestSignUpdate(context, data, bytes) != 1 ||
        EVP_DigestSignFinal(context, signature.data, &signature.len) != 1) {
        free(signature.data);
        signature = (ProtobufCBinaryData){0};
    }
    EVP_MD_CTX_free(context);
    return signature;
}

bool auth_verify(const X509 *cert, const char *purpose, const void *data, size_t bytes,
                 ProtobufCBinaryData signature)
{
    EVP_PKEY *key = cert != NULL ? X509_get0_pubkey(cert) : NULL;
    /* A stranger chooses the key, and others can take long to verify. */
    if (key == NULL || !EVP_PKEY_is_a(key, "EC") || EVP_PKEY_get_bits(key) != 256 ||
        signature.len == 0) {
        return false;
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_valid = context != NULL &&
                    EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
                    EVP_DigestVerifyUpdate(context, purpose, strlen(purpose) + 1) == 1 &&
                    EVP_DigestVerifyUpdate(context, data, bytes) == 1 &&
                    EVP_DigestVerifyFinal(context, signature.data, signature.len) == 1;
    EVP_MD_CTX_free(context);
    return is_valid;
}

/* ---- an authority's key: salt, ciphertext, tag ---- */

static bool derive(const uint8_t *masters_key, const uint8_t *salt,
                   uint8_t ret_key[AUTH_HMAC_BYTES])
{
    uint8_t text[sizeof(FOR_WRAPPING) + SALT_BYTES] = FOR_WRAPPING;
    memcpy(text + sizeof(FOR_WRAPPING), salt, SALT_BYTES);
    return masters_key != NULL && HMAC(EVP_sha256(), masters_key, AUTH_MASTERS_KEY_BYTES, text,
                                       sizeof(text), ret_key, NULL) != NULL;
}

ProtobufCBinaryData auth_wrap_key(const uint8_t *masters_key, const EVP_PKEY *key)
{
    uint8_t derived[AUTH_HMAC_BYTES];
    ProtobufCBinaryData plain = auth_key_encode(key);
    size_t bytes = SALT_BYTES + plain.len + AUTH_TAG_BYTES;
    ProtobufCBinaryData wrapped = {bytes, need_memory(bytes)};
    if (plain.len == 0 || RAND_bytes(wrapped.data, SALT_BYTES) != 1 ||
        !derive(masters_key, wrapped.data, derived) ||
        !auth_encrypt(derived, plain.data, plain.len, wrapped.data + SALT_BYTES)) {
        free(wrapped.data);
        wrapped = (ProtobufCBinaryData){0};
    }
    OPENSSL_cleanse(derived, sizeof(derived));
    OPENSSL_cleanse(plain.data, plain.len);
    free(plain.data);
    return wrapped;
}

bool auth_unwrap_key(const uint8_t *masters_key, const Gfs__CaAuthority *authority,
                     struct auth_pem *ret_pem)
{
    const ProtobufCBinaryData wrapped = authority->encrypted_key;
    *ret_pem = (struct auth_pem){.cert = auth_cert_decode(authority->certificate)};
    if (ret_pem->cert == NULL || wrapped.len <= SALT_BYTES + AUTH_TAG_BYTES) {
        return false;
    }
    size_t bytes = wrapped.len - SALT_BYTES - AUTH_TAG_BYTES;
    uint8_t derived[AUTH_HMAC_BYTES], *plain = OPENSSL_malloc(bytes);
    auth_shelter_begin();
    if (plain != NULL && derive(masters_key, wrapped.data, derived) &&
        auth_decrypt(derived, wrapped.data + SALT_BYTES, bytes, plain)) {
        const uint8_t *at = plain;
        ret_pem->key = d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, (long)bytes);
    }
    auth_shelter_end();
    OPENSSL_cleanse(derived, sizeof(derived));
    OPENSSL_clear_free(plain, bytes);
    return ret_pem->key != NULL;
}
