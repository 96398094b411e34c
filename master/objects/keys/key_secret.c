#include "key_secret.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"

#define SALT_BYTES      GFS_UUID_BYTES
#define GENERATED_BYTES (GFS_SECRET_KEY_CHARS / 2U)
#define CHECK_BYTES     (AUTH_HMAC_BYTES - GENERATED_BYTES)
/* Padded with NULs, so that a record does not show the secret's length. */
#define PADDED_BYTES    GFS_S3_SECRET_KEY_MAX_BYTES
#define ENCRYPTED_BYTES (PADDED_BYTES + AUTH_TAG_BYTES)

#define FOR_SECRET   "gfs access key"
#define FOR_IMPORT   "gfs imported secret"
#define FOR_SESSIONS "gfs session key"

bool key_secret_is_whole(const Gfs__AccessKeyRecord *record)
{
    return record->salt.len == SALT_BYTES && record->check.len == CHECK_BYTES &&
           (record->encrypted_secret.len == 0 || record->encrypted_secret.len == ENCRYPTED_BYTES);
}

enum gfs_err key_secret_derive(struct op *op, const char *purpose, const uint8_t salt[SALT_BYTES],
                               uint8_t ret_mac[AUTH_HMAC_BYTES])
{
    struct auth *auth = service_options(op->service)->auth;
    uint8_t masters_key[AUTH_MASTERS_KEY_BYTES] = {0};
    if (auth != NULL && !auth_masters_key(auth, masters_key)) {
        return op_refuse(op, GFS_ERR_UNSUPPORTED,
                         "access keys need a GFS MASTERS KEY in the master's credential");
    }
    struct auth_hmac *keyed = auth_hmac_new(masters_key);
    explicit_bzero(masters_key, sizeof(masters_key));
    uint8_t text[64];
    size_t purpose_bytes = strlen(purpose) + 1;
    assert(purpose_bytes + SALT_BYTES <= sizeof(text));
    memcpy(text, purpose, purpose_bytes);
    memcpy(text + purpose_bytes, salt, SALT_BYTES);
    bool is_done = keyed != NULL && auth_hmac(keyed, text, purpose_bytes + SALT_BYTES, ret_mac);
    auth_hmac_free(keyed);
    return is_done ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static enum gfs_err encrypt_secret(struct op *op, const char *secret,
                                   Gfs__AccessKeyRecord *inout_record)
{
    uint8_t key[AUTH_HMAC_BYTES], padded[PADDED_BYTES] = {0}, encrypted[ENCRYPTED_BYTES];
    memcpy(padded, secret, strnlen(secret, sizeof(padded)));
    enum gfs_err err = key_secret_derive(op, FOR_IMPORT, inout_record->salt.data, key);
    if (err == GFS_OK && auth_encrypt(key, padded, sizeof(padded), encrypted)) {
        inout_record->encrypted_secret = op_copy(op, encrypted, sizeof(encrypted));
    }
    explicit_bzero(key, sizeof(key));
    explicit_bzero(padded, sizeof(padded));
    return err == GFS_OK && inout_record->encrypted_secret.data == NULL ? GFS_ERR_NO_MEMORY : err;
}

enum gfs_err key_secret_make(struct op *op, const char *imported,
                             Gfs__AccessKeyRecord *inout_record)
{
    uint8_t salt[SALT_BYTES], mac[AUTH_HMAC_BYTES];
    if (inout_record->salt.len == sizeof(salt)) {
        memcpy(salt, inout_record->salt.data, sizeof(salt));
    } else {
        uuid_make(salt);
    }
    enum gfs_err err = key_secret_derive(op, FOR_SECRET, salt, mac);
    if (err != GFS_OK) {
        return err;
    }
    inout_record->salt = op_copy(op, salt, sizeof(salt));
    inout_record->check = op_copy(op, mac + GENERATED_BYTES, CHECK_BYTES);
    explicit_bzero(mac, sizeof(mac));
    if (inout_record->salt.data == NULL || inout_record->check.data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    return imported[0] != '\0' ? encrypt_secret(op, imported, inout_record) : GFS_OK;
}

static enum gfs_err decrypt_secret(struct op *op, const Gfs__AccessKeyRecord *record,
                                   char ret_secret[PADDED_BYTES + 1])
{
    uint8_t key[AUTH_HMAC_BYTES];
    enum gfs_err err = key_secret_derive(op, FOR_IMPORT, record->salt.data, key);
    if (err == GFS_OK &&
        !auth_decrypt(key, record->encrypted_secret.data, PADDED_BYTES, (uint8_t *)ret_secret)) {
        err = op_refuse(op, GFS_ERR_CORRUPT, "the access key's secret cannot be decrypted");
    }
    ret_secret[PADDED_BYTES] = '\0';
    explicit_bzero(key, sizeof(key));
    return err;
}

static enum gfs_err reveal(struct op *op, const Gfs__AccessKeyRecord *record,
                           const uint8_t generated[GENERATED_BYTES],
                           struct key_secrets *ret_secrets)
{
    enum gfs_err err =
        key_secret_derive(op, FOR_SESSIONS, record->salt.data, ret_secrets->session_key);
    if (err != GFS_OK) {
        return err;
    }
    if (record->encrypted_secret.len > 0) {
        return decrypt_secret(op, record, ret_secrets->secret_key);
    }
    hex_encode(generated, GENERATED_BYTES, ret_secrets->secret_key);
    return GFS_OK;
}

enum gfs_err key_secret_open(struct op *op, const Gfs__AccessKeyRecord *record,
                             struct key_secrets *ret_secrets)
{
    uint8_t mac[AUTH_HMAC_BYTES];
    enum gfs_err err = key_secret_derive(op, FOR_SECRET, record->salt.data, mac);
    if (err == GFS_OK && memcmp(mac + GENERATED_BYTES, record->check.data, CHECK_BYTES) != 0) {
        err = op_refuse(op, GFS_ERR_NOT_FOUND,
                        "the access key was made before the cluster got its present credentials");
    }
    if (err == GFS_OK && ret_secrets != NULL) {
        err = reveal(op, record, mac, ret_secrets);
    }
    explicit_bzero(mac, sizeof(mac));
    return err;
}
