#include "auth_digest.h"

#include <assert.h>
#include <endian.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "gfs_limits.h"

#define BLOCK_BYTES GFS_BLOCK_SIZE_BYTES

struct auth_hash *auth_hash_new(void)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    if (context && EVP_DigestInit(context, EVP_sha256()) == 1) {
        return (struct auth_hash *)context;
    }
    EVP_MD_CTX_free(context);
    return NULL;
}

void auth_hash_free(struct auth_hash *hash)
{
    EVP_MD_CTX_free((EVP_MD_CTX *)hash);
}

bool auth_hash_add(struct auth_hash *hash, const void *data, size_t len_bytes)
{
    return EVP_DigestUpdate((EVP_MD_CTX *)hash, data, len_bytes) == 1;
}

bool auth_hash_finish(struct auth_hash *hash, uint8_t ret_digest[AUTH_DIGEST_BYTES])
{
    return EVP_DigestFinal((EVP_MD_CTX *)hash, ret_digest, NULL) == 1;
}

/* The SHA-256 of a block of zeros. */
static const uint8_t ZERO_BLOCK[AUTH_DIGEST_BYTES] = {0xde, 0x2f, 0x25, 0x60, 0x64, 0xa0, 0xaf,
                                                      0x79, 0x77, 0x47, 0xc2, 0xb9, 0x75, 0x05,
                                                      0xdc, 0x0b, 0x9f, 0x3d, 0xf0, 0xde, 0x4f,
                                                      0x48, 0x9e, 0xac, 0x73, 0x1c, 0x23, 0xae,
                                                      0x9c, 0xa9, 0xcc, 0x31};

struct auth_fingerprint {
    EVP_CIPHER_CTX *gmac; /* NULL: not keyed */
    bool has_failed;
    uint64_t len_bytes;
    uint8_t chain[AUTH_DIGEST_BYTES]; /* covers the complete blocks */
    uint8_t partial[BLOCK_BYTES];     /* the bytes after them */
};

struct auth_fingerprint *auth_fingerprint_new(bool is_keyed)
{
    uint8_t key[16];
    struct auth_fingerprint *print = malloc(sizeof *print);
    if (!print) {
        return NULL;
    }
    auth_fingerprint_reset(print);
    print->gmac = is_keyed ? EVP_CIPHER_CTX_new() : NULL;
    if (is_keyed && (!print->gmac || RAND_bytes(key, sizeof key) != 1 ||
                     EVP_EncryptInit(print->gmac, EVP_aes_128_gcm(), key, NULL) != 1)) {
        auth_fingerprint_free(print);
        return NULL;
    }
    return print;
}

void auth_fingerprint_free(struct auth_fingerprint *print)
{
    if (print) {
        EVP_CIPHER_CTX_free(print->gmac);
    }
    free(print);
}

void auth_fingerprint_reset(struct auth_fingerprint *print)
{
    print->has_failed = false;
    print->len_bytes = 0;
    memset(print->chain, 0, sizeof print->chain);
}

static bool digest_block(const struct auth_fingerprint *print, const uint8_t *data, size_t len,
                         uint8_t ret_digest[AUTH_DIGEST_BYTES])
{
    static const uint8_t nonce[12]; /* may repeat, because the tags are never revealed */
    int unused = 0;
    if (!print->gmac) {
        return EVP_Digest(data, len, ret_digest, NULL, EVP_sha256(), NULL) == 1;
    }
    memset(ret_digest, 0, AUTH_DIGEST_BYTES);
    return EVP_EncryptInit_ex(print->gmac, NULL, NULL, NULL, nonce) == 1 &&
           EVP_EncryptUpdate(print->gmac, NULL, &unused, data, (int)len) == 1 &&
           EVP_EncryptFinal_ex(print->gmac, ret_digest, &unused) == 1 &&
           EVP_CIPHER_CTX_ctrl(print->gmac, EVP_CTRL_GCM_GET_TAG, 16, ret_digest) == 1;
}

/* Extends the chain by the block that ends at print->len_bytes. */
static bool link_block(const struct auth_fingerprint *print,
                       const uint8_t digest[AUTH_DIGEST_BYTES],
                       uint8_t ret_chain[AUTH_DIGEST_BYTES])
{
    uint64_t end = htole64(print->len_bytes);
    uint8_t text[AUTH_DIGEST_BYTES + sizeof end + AUTH_DIGEST_BYTES];
    memcpy(text, print->chain, AUTH_DIGEST_BYTES);
    memcpy(text + AUTH_DIGEST_BYTES, &end, sizeof end);
    memcpy(text + AUTH_DIGEST_BYTES + sizeof end, digest, AUTH_DIGEST_BYTES);
    return EVP_Digest(text, sizeof text, ret_chain, NULL, EVP_sha256(), NULL) == 1;
}

static void end_block(struct auth_fingerprint *print, const uint8_t *block)
{
    uint8_t digest[AUTH_DIGEST_BYTES];
    if (block[0] == 0 && memcmp(block, block + 1, BLOCK_BYTES - 1) == 0) {
        return;
    }
    if (!digest_block(print, block, BLOCK_BYTES, digest) ||
        !link_block(print, digest, print->chain)) {
        print->has_failed = true;
    }
}

void auth_fingerprint_add(struct auth_fingerprint *print, const void *data, uint64_t len_bytes)
{
    for (uint64_t done = 0; done < len_bytes;) {
        size_t held = print->len_bytes % BLOCK_BYTES;
        uint64_t left = len_bytes - done, len = MIN(left, BLOCK_BYTES - held);
        const uint8_t *piece = data ? (const uint8_t *)data + done : NULL;
        const uint8_t *block = print->partial;
        if (len == BLOCK_BYTES) {
            block = piece;
            len = piece ? len : left - left % BLOCK_BYTES;
        } else if (piece) {
            memcpy(print->partial + held, piece, len);
        } else {
            memset(print->partial + held, 0, len);
        }
        done += len;
        print->len_bytes += len;
        if (block && print->len_bytes % BLOCK_BYTES == 0) {
            end_block(print, block);
        }
    }
}

void auth_fingerprint_add_block(struct auth_fingerprint *print,
                                const uint8_t sha256[AUTH_DIGEST_BYTES])
{
    assert(!print->gmac && print->len_bytes % BLOCK_BYTES == 0);
    print->len_bytes += BLOCK_BYTES;
    if (memcmp(sha256, ZERO_BLOCK, AUTH_DIGEST_BYTES) != 0 &&
        !link_block(print, sha256, print->chain)) {
        print->has_failed = true;
    }
}

bool auth_fingerprint_get(const struct auth_fingerprint *print,
                          uint8_t ret_digest[AUTH_DIGEST_BYTES])
{
    uint8_t last[AUTH_DIGEST_BYTES];
    return !print->has_failed &&
           digest_block(print, print->partial, print->len_bytes % BLOCK_BYTES, last) &&
           link_block(print, last, ret_digest);
}

bool auth_sha256_lanes(const uint8_t *digests, size_t count, size_t lanes, uint8_t *ret_lanes)
{
    bool is_done = true;
    for (size_t lane = 0; is_done && lane < lanes; lane++) {
        struct auth_hash *hash = auth_hash_new();
        is_done = hash != NULL;
        for (size_t i = lane; is_done && i < count; i += lanes) {
            is_done = auth_hash_add(hash, digests + i * AUTH_DIGEST_BYTES, AUTH_DIGEST_BYTES);
        }
        is_done = is_done && auth_hash_finish(hash, ret_lanes + lane * AUTH_DIGEST_BYTES);
        auth_hash_free(hash);
    }
    return is_done;
}

bool auth_passphrase_key(const char *passphrase, const uint8_t *salt, size_t salt_bytes,
                         uint8_t ret_key[AUTH_DIGEST_BYTES])
{
    const uint64_t cost = 1U << 16, block_size = 8, memory_max_bytes = 128U << 20;
    return EVP_PBE_scrypt(passphrase, strlen(passphrase), salt, salt_bytes, cost, block_size, 1,
                          memory_max_bytes, ret_key, AUTH_DIGEST_BYTES) == 1;
}
