#include "seal.h"

#include <endian.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/auth/auth.h"

#define SALT_BYTES     16u
#define NUMBER_BYTES   8u
#define NONCE_BYTES    12u
#define TAG_BYTES      16u
#define SIV_KEY_BYTES  64u
#define HEAD_BYTES     (SALT_BYTES + NUMBER_BYTES)
#define VALUES_PURPOSE "gfs values"
#define KEYS_PURPOSE   "gfs keys"
#define CHUNKS_PURPOSE "gfs chunks"
#define OF_CHUNK       (1ull << 63) /* in a value's number */

_Static_assert(SEAL_EXTRA_BYTES == HEAD_BYTES + TAG_BYTES, "head and tag");
_Static_assert(SEAL_HIDDEN_BYTES == TAG_BYTES, "a tag");

/* The keys of one run of a program, as contexts ready to be copied. */
struct start_key {
    uint8_t salt[SALT_BYTES];
    EVP_CIPHER_CTX *seals, *opens;
    struct auth_hmac *chunks; /* makes the key of a chunk from its handle */
    UT_hash_handle hh;
};

struct seal {
    uint8_t *key; /* in the secure heap */
    EVP_CIPHER *gcm, *siv;
    EVP_CIPHER_CTX *hides, *shows;
    struct start_key *ours;
    _Atomic uint64_t number; /* of the last value */
    pthread_rwlock_t lock;
    struct start_key *starts; /* under lock: one for each start whose values were read */
};

static struct seal *installed;

void seal_install(struct seal *seal)
{
    installed = seal;
}

struct seal *seal_installed(void)
{
    return installed;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static bool derive(const uint8_t key[SEAL_KEY_BYTES], const char *purpose, const uint8_t *salt,
                   uint8_t *ret_key, size_t key_bytes)
{
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    EVP_KDF_CTX *ctx = kdf ? EVP_KDF_CTX_new(kdf) : NULL;
    char digest[] = "SHA256";
    OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)key, SEAL_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)purpose, strlen(purpose)),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, (void *)salt, SALT_BYTES),
        OSSL_PARAM_construct_end(),
    };
    bool is_done = ctx && EVP_KDF_derive(ctx, ret_key, key_bytes, params) == 1;

    EVP_KDF_CTX_free(ctx);
    EVP_KDF_free(kdf);
    return is_done;
}

static EVP_CIPHER_CTX *keyed_new(const EVP_CIPHER *cipher, const uint8_t *key, int encrypts)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    bool is_done;

    auth_shelter_allocations(true);
    is_done = ctx && EVP_CipherInit_ex2(ctx, cipher, key, NULL, encrypts, NULL) == 1;
    auth_shelter_allocations(false);
    if (is_done)
        return ctx;
    EVP_CIPHER_CTX_free(ctx);
    return NULL;
}

static void start_key_free(struct start_key *start)
{
    if (!start)
        return;
    EVP_CIPHER_CTX_free(start->seals);
    EVP_CIPHER_CTX_free(start->opens);
    auth_hmac_free(start->chunks);
    free(start);
}

static struct start_key *start_key_new(const struct seal *seal, const uint8_t salt[SALT_BYTES])
{
    struct start_key *start = calloc(1, sizeof(*start));
    uint8_t key[SEAL_KEY_BYTES];

    if (!start || !derive(seal->key, VALUES_PURPOSE, salt, key, sizeof(key))) {
        free(start);
        return NULL;
    }
    memcpy(start->salt, salt, SALT_BYTES);
    start->seals = keyed_new(seal->gcm, key, 1);
    start->opens = keyed_new(seal->gcm, key, 0);
    if (derive(seal->key, CHUNKS_PURPOSE, salt, key, sizeof(key)))
        start->chunks = auth_hmac_new(key);
    OPENSSL_cleanse(key, sizeof(key));
    if (start->seals && start->opens && start->chunks)
        return start;
    start_key_free(start);
    return NULL;
}

static const struct start_key *find_start(struct seal *seal, const uint8_t salt[SALT_BYTES])
{
    struct start_key *start;

    pthread_rwlock_rdlock(&seal->lock);
    HASH_FIND(hh, seal->starts, salt, SALT_BYTES, start);
    pthread_rwlock_unlock(&seal->lock);
    return start;
}

/* Call only after a value has opened. That bounds the table by the number of runs; damaged values
 * could have any salt. */
static void keep_start(struct seal *seal, struct start_key *take_start)
{
    struct start_key *known;

    pthread_rwlock_wrlock(&seal->lock);
    HASH_FIND(hh, seal->starts, take_start->salt, SALT_BYTES, known);
    if (!known)
        HASH_ADD(hh, seal->starts, salt, SALT_BYTES, take_start);
    pthread_rwlock_unlock(&seal->lock);
    if (known)
        start_key_free(take_start);
}

static bool begin(struct seal *seal)
{
    static const uint8_t no_salt[SALT_BYTES];
    uint8_t salt[SALT_BYTES], key[SIV_KEY_BYTES];

    seal->gcm = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    seal->siv = EVP_CIPHER_fetch(NULL, "AES-256-SIV", NULL);
    if (!seal->gcm || !seal->siv || RAND_bytes(salt, sizeof(salt)) != 1 ||
        !derive(seal->key, KEYS_PURPOSE, no_salt, key, sizeof(key)))
        return false;
    seal->hides = keyed_new(seal->siv, key, 1);
    seal->shows = keyed_new(seal->siv, key, 0);
    OPENSSL_cleanse(key, sizeof(key));
    seal->ours = start_key_new(seal, salt);
    return seal->hides && seal->shows && seal->ours;
}

enum gfs_err seal_new(const uint8_t key[SEAL_KEY_BYTES], struct seal **ret_seal)
{
    struct seal *seal = calloc(1, sizeof(*seal));

    if (!seal)
        return GFS_ERR_NO_MEMORY;
    seal->key = OPENSSL_secure_malloc(SEAL_KEY_BYTES);
    if (seal->key)
        memcpy(seal->key, key, SEAL_KEY_BYTES);
    pthread_rwlock_init(&seal->lock, NULL);
    if (!seal->key || !begin(seal)) {
        seal_free(seal);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_seal = seal;
    return GFS_OK;
}

void seal_free(struct seal *seal)
{
    struct start_key *start, *next;

    if (!seal)
        return;
    HASH_ITER (hh, seal->starts, start, next) {
        HASH_DEL(seal->starts, start);
        start_key_free(start);
    }
    start_key_free(seal->ours);
    EVP_CIPHER_CTX_free(seal->hides);
    EVP_CIPHER_CTX_free(seal->shows);
    EVP_CIPHER_free(seal->gcm);
    EVP_CIPHER_free(seal->siv);
    pthread_rwlock_destroy(&seal->lock);
    OPENSSL_secure_clear_free(seal->key, SEAL_KEY_BYTES);
    free(seal);
}

/* ---- values ---------------------------------------------------------------------------------- */

/* What GCM needs for one value. */
struct value_key {
    uint8_t nonce[NONCE_BYTES];
    bool is_of_chunk; /* else the context's key counts */
    uint8_t key[SEAL_KEY_BYTES];
};

/* Works on a copy of the keyed context, which threads share. gcm: NULL for SIV. tag: written when
 * encrypting, compared when decrypting. */
static enum gfs_err run(const EVP_CIPHER_CTX *keyed, const struct value_key *gcm,
                        const struct seal_place *place, const void *from, size_t len_bytes,
                        uint8_t *to, uint8_t *tag)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    const uint8_t *key = gcm && gcm->is_of_chunk ? gcm->key : NULL;
    bool encrypts, is_fed, is_done;
    int len;

    if (!ctx || EVP_CIPHER_CTX_copy(ctx, keyed) != 1) {
        EVP_CIPHER_CTX_free(ctx);
        return GFS_ERR_NO_MEMORY;
    }
    encrypts = EVP_CIPHER_CTX_is_encrypting(ctx);
    is_fed = (!gcm || EVP_CipherInit_ex2(ctx, NULL, key, gcm->nonce, -1, NULL) == 1) &&
             (encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1) &&
             (place->len_bytes == 0 ||
              EVP_CipherUpdate(ctx, NULL, &len, place->data, (int)place->len_bytes) == 1) &&
             (len_bytes == 0 || EVP_CipherUpdate(ctx, to, &len, from, (int)len_bytes) == 1);
    is_done = is_fed && EVP_CipherFinal_ex(ctx, to + len_bytes, &len) == 1 &&
              (!encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(ctx);
    /* GCM compares the tag at the end, SIV before: see seal_show. */
    return is_done ? GFS_OK : encrypts || (gcm && !is_fed) ? GFS_ERR_NO_MEMORY : GFS_ERR_CORRUPT;
}

static enum gfs_err value_key_of(const struct start_key *start, uint64_t handle,
                                 const uint8_t head[HEAD_BYTES], struct value_key *ret_gcm)
{
    uint64_t number, handle_le = htole64(handle);

    memcpy(&number, head + SALT_BYTES, NUMBER_BYTES);
    *ret_gcm = (struct value_key){.is_of_chunk = (le64toh(number) & OF_CHUNK) != 0};
    memcpy(ret_gcm->nonce, &number, NUMBER_BYTES);
    if (ret_gcm->is_of_chunk &&
        !auth_hmac(start->chunks, &handle_le, sizeof(handle_le), ret_gcm->key))
        return GFS_ERR_NO_MEMORY;
    return GFS_OK;
}

enum gfs_err seal_close_chunk(struct seal *seal, uint64_t handle, const struct seal_place *place,
                              const void *data, size_t len_bytes, uint8_t *ret_sealed)
{
    uint64_t number = htole64(++seal->number | (handle != 0 ? OF_CHUNK : 0));
    struct value_key gcm;
    enum gfs_err err;

    memcpy(ret_sealed, seal->ours->salt, SALT_BYTES);
    memcpy(ret_sealed + SALT_BYTES, &number, NUMBER_BYTES);
    err = value_key_of(seal->ours, handle, ret_sealed, &gcm);
    if (!err)
        err = run(seal->ours->seals, &gcm, place, data, len_bytes, ret_sealed + HEAD_BYTES,
                  ret_sealed + HEAD_BYTES + len_bytes);
    OPENSSL_cleanse(&gcm, sizeof(gcm));
    return err;
}

enum gfs_err seal_open_chunk(struct seal *seal, uint64_t handle, const struct seal_place *place,
                             const void *sealed, size_t sealed_bytes, uint8_t *ret_data)
{
    const uint8_t *from = sealed;
    const struct start_key *start;
    struct start_key *made = NULL;
    struct value_key gcm;
    uint8_t tag[TAG_BYTES];
    enum gfs_err err;

    if (sealed_bytes < SEAL_EXTRA_BYTES)
        return GFS_ERR_CORRUPT;
    start = find_start(seal, from);
    if (!start)
        start = made = start_key_new(seal, from);
    if (!start)
        return GFS_ERR_NO_MEMORY;
    memcpy(tag, from + sealed_bytes - TAG_BYTES, TAG_BYTES);
    err = value_key_of(start, handle, from, &gcm);
    if (!err)
        err = run(start->opens, &gcm, place, from + HEAD_BYTES, sealed_bytes - SEAL_EXTRA_BYTES,
                  ret_data, tag);
    OPENSSL_cleanse(&gcm, sizeof(gcm));
    if (made && !err)
        keep_start(seal, made);
    else
        start_key_free(made);
    return err;
}

enum gfs_err seal_close(struct seal *seal, const struct seal_place *place, const void *data,
                        size_t len_bytes, uint8_t *ret_sealed)
{
    return seal_close_chunk(seal, 0, place, data, len_bytes, ret_sealed);
}

enum gfs_err seal_open(struct seal *seal, const struct seal_place *place, const void *sealed,
                       size_t sealed_bytes, uint8_t *ret_data)
{
    return seal_open_chunk(seal, 0, place, sealed, sealed_bytes, ret_data);
}

/* ---- keys of databases ----------------------------------------------------------------------- */

enum gfs_err seal_hide(const struct seal *seal, const struct seal_place *place, const void *data,
                       size_t len_bytes, uint8_t *ret_hidden)
{
    return run(seal->hides, NULL, place, data, len_bytes, ret_hidden + TAG_BYTES, ret_hidden);
}

static enum gfs_err show(const struct seal *seal, const struct seal_place *place,
                         const uint8_t *hidden, size_t hidden_bytes, uint8_t *ret_data)
{
    uint8_t tag[TAG_BYTES];

    memcpy(tag, hidden, TAG_BYTES);
    return run(seal->shows, NULL, place, hidden + TAG_BYTES, hidden_bytes - TAG_BYTES, ret_data,
               tag);
}

/* OpenSSL does not say whether SIV found damage or lacked memory. This known-good round trip fails
 * only for lack of memory. */
static bool may_show(const struct seal *seal)
{
    static const uint8_t known[] = "known";
    const struct seal_place place = {known, sizeof(known)};
    uint8_t hidden[TAG_BYTES + sizeof(known)], shown[sizeof(known)];

    return seal_hide(seal, &place, known, sizeof(known), hidden) == GFS_OK &&
           show(seal, &place, hidden, sizeof(hidden), shown) == GFS_OK;
}

enum gfs_err seal_show(const struct seal *seal, const struct seal_place *place, const void *hidden,
                       size_t hidden_bytes, uint8_t *ret_data)
{
    enum gfs_err err;

    if (hidden_bytes <= TAG_BYTES)
        return GFS_ERR_CORRUPT;
    err = show(seal, place, hidden, hidden_bytes, ret_data);
    if (err == GFS_ERR_CORRUPT)
        err =
            may_show(seal) ? show(seal, place, hidden, hidden_bytes, ret_data) : GFS_ERR_NO_MEMORY;
    return err;
}
