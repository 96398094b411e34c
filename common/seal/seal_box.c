/* seal_box: a key for another program; see seal.h. Floor 3. */
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "seal.h"

struct seal_box {
    EVP_PKEY *pair; /* libcrypto has the private key in its secure heap */
    uint8_t address[SEAL_ADDRESS_BYTES];
};

enum gfs_err seal_box_new(struct seal_box **ret_box)
{
    struct seal_box *box = calloc(1, sizeof(*box));
    size_t bytes = SEAL_ADDRESS_BYTES;

    if (!box)
        return GFS_ERR_NO_MEMORY;
    box->pair = EVP_PKEY_Q_keygen(NULL, NULL, "X25519");
    if (!box->pair || EVP_PKEY_get_raw_public_key(box->pair, box->address, &bytes) != 1) {
        seal_box_free(box);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_box = box;
    return GFS_OK;
}

void seal_box_free(struct seal_box *box)
{
    if (!box)
        return;
    EVP_PKEY_free(box->pair);
    free(box);
}

const uint8_t *seal_box_address(const struct seal_box *box)
{
    return box->address;
}

/* The seal that this box and the one at that address have in common. */
static enum gfs_err agree(const struct seal_box *box, const uint8_t address[SEAL_ADDRESS_BYTES],
                          struct seal **ret_seal)
{
    EVP_PKEY *other =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, address, SEAL_ADDRESS_BYTES);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(box->pair, NULL);
    uint8_t shared[SEAL_KEY_BYTES];
    size_t bytes = sizeof(shared);
    enum gfs_err err = GFS_ERR_NO_MEMORY;

    if (other && ctx && EVP_PKEY_derive_init(ctx) == 1 && EVP_PKEY_derive_set_peer(ctx, other) == 1)
        err =
            EVP_PKEY_derive(ctx, shared, &bytes) == 1 ? seal_new(shared, ret_seal) : GFS_ERR_INVAL;
    OPENSSL_cleanse(shared, sizeof(shared));
    EVP_PKEY_CTX_free(ctx);
    EVP_PKEY_free(other);
    ERR_clear_error(); /* TLS on this thread would mistake the error for its own */
    return err;
}

enum gfs_err seal_box_pack(const uint8_t address[SEAL_ADDRESS_BYTES],
                           const uint8_t key[SEAL_KEY_BYTES], uint8_t ret_parcel[SEAL_PARCEL_BYTES])
{
    const struct seal_place place = {address, SEAL_ADDRESS_BYTES};
    struct seal_box *once = NULL;
    struct seal *seal = NULL;
    enum gfs_err err = seal_box_new(&once);

    if (!err)
        err = agree(once, address, &seal);
    if (!err)
        err = seal_close(seal, &place, key, SEAL_KEY_BYTES, ret_parcel + SEAL_ADDRESS_BYTES);
    if (!err)
        memcpy(ret_parcel, once->address, SEAL_ADDRESS_BYTES);
    seal_free(seal);
    seal_box_free(once);
    return err;
}

enum gfs_err seal_box_unpack(const struct seal_box *box, const uint8_t parcel[SEAL_PARCEL_BYTES],
                             uint8_t ret_key[SEAL_KEY_BYTES])
{
    const struct seal_place place = {box->address, SEAL_ADDRESS_BYTES};
    struct seal *seal = NULL;
    enum gfs_err err = agree(box, parcel, &seal);

    if (!err)
        err = seal_open(seal, &place, parcel + SEAL_ADDRESS_BYTES,
                        SEAL_PARCEL_BYTES - SEAL_ADDRESS_BYTES, ret_key);
    seal_free(seal);
    return err;
}
