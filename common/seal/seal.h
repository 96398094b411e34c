/*
 * seal: authenticated encryption of data at rest. Door of common/seal. Floor 3.
 *
 *   the directory's key --HKDF, salt--> a key for each start of the program
 *                                          | AES-256-GCM, nonces 1, 2, 3 ...
 *                                          v
 *   sealed = salt 16 | nonce u64 | ciphertext | tag 16                          (little-endian)
 *
 * No nonce comes twice under one key, however long a program writes, and nothing has to be
 * remembered over a crash. Sealed data is bound to a place (its associated data): opened for
 * another place it is CORRUPT.
 *
 * What belongs to a chunk is sealed with a key of its own, derived from the salt and its handle.
 * The highest bit of the nonce says so.
 *
 * Database keys are "hidden" instead, encrypted deterministically (AES-256-SIV), so that they can
 * be looked up. The disk reveals the length of names, and equal names in one directory, of which
 * there are none.
 *
 * A program has one seal for all that it stores, installed before anything is opened: so no
 * database can be forgotten.
 */
#ifndef COMMON_SEAL_H
#define COMMON_SEAL_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define SEAL_KEY_BYTES    32u
#define SEAL_EXTRA_BYTES  40u /* a sealed value is longer by so much */
#define SEAL_HIDDEN_BYTES 16u /* likewise a hidden key */

struct seal;

/* NO_MEMORY, also if no random bytes are available. The key is copied. */
enum gfs_err seal_new(const uint8_t key[SEAL_KEY_BYTES], struct seal **ret_seal) GFS_MUST_CHECK;
void seal_free(struct seal *seal); /* NULL is fine */

/* Before other threads are there. NULL: nothing is encrypted. It outlives all that use it. */
void seal_install(struct seal *seal);
struct seal *seal_installed(void);

/* The associated data of a value: must be identical when it is opened. */
struct seal_place {
    const void *data;
    size_t len_bytes;
};

/* Any thread. ret_sealed has room for len_bytes + SEAL_EXTRA_BYTES, and is not `data`. */
enum gfs_err seal_close(struct seal *seal, const struct seal_place *place, const void *data,
                        size_t len_bytes, uint8_t *ret_sealed) GFS_MUST_CHECK;
/* ret_data has room for sealed_bytes - SEAL_EXTRA_BYTES. CORRUPT: it is not what was sealed there,
 * by this key. */
enum gfs_err seal_open(struct seal *seal, const struct seal_place *place, const void *sealed,
                       size_t sealed_bytes, uint8_t *ret_data) GFS_MUST_CHECK;

/* Likewise with the key of that chunk; handle 0: no chunk. Also opens values from seal_close. */
enum gfs_err seal_close_chunk(struct seal *seal, uint64_t handle, const struct seal_place *place,
                              const void *data, size_t len_bytes,
                              uint8_t *ret_sealed) GFS_MUST_CHECK;
enum gfs_err seal_open_chunk(struct seal *seal, uint64_t handle, const struct seal_place *place,
                             const void *sealed, size_t sealed_bytes,
                             uint8_t *ret_data) GFS_MUST_CHECK;

/* Any thread. Likewise, with SEAL_HIDDEN_BYTES. len_bytes > 0. */
enum gfs_err seal_hide(const struct seal *seal, const struct seal_place *place, const void *data,
                       size_t len_bytes, uint8_t *ret_hidden) GFS_MUST_CHECK;
enum gfs_err seal_show(const struct seal *seal, const struct seal_place *place, const void *hidden,
                       size_t hidden_bytes, uint8_t *ret_data) GFS_MUST_CHECK;

/* ---- a key for another program ----------------------------------------------------------------
 * TLS protects a key on its way, but leaves it in buffers at both ends, and so in core dumps. A box
 * is a pair of keys (X25519): anybody can seal a key for its address, the public one.
 *
 *   parcel = ephemeral public key 32 | the key, sealed with the shared secret
 */
#define SEAL_ADDRESS_BYTES 32u
#define SEAL_PARCEL_BYTES  (SEAL_ADDRESS_BYTES + SEAL_KEY_BYTES + SEAL_EXTRA_BYTES)

struct seal_box;
enum gfs_err seal_box_new(struct seal_box **ret_box) GFS_MUST_CHECK;
void seal_box_free(struct seal_box *box); /* NULL is fine */
const uint8_t *seal_box_address(const struct seal_box *box);
/* INVAL: it is no address. */
enum gfs_err seal_box_pack(const uint8_t address[SEAL_ADDRESS_BYTES],
                           const uint8_t key[SEAL_KEY_BYTES],
                           uint8_t ret_parcel[SEAL_PARCEL_BYTES]) GFS_MUST_CHECK;
/* CORRUPT, INVAL: it is not for this box. */
enum gfs_err seal_box_unpack(const struct seal_box *box, const uint8_t parcel[SEAL_PARCEL_BYTES],
                             uint8_t ret_key[SEAL_KEY_BYTES]) GFS_MUST_CHECK;

#endif
