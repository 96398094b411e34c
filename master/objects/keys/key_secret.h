/*
 * key_secret: the secrets of an access key. Layer 6.
 *
 * All are HMACs of the record's salt under the key that only the masters' credentials hold: the
 * generated secret, the key that encrypts an imported one, and the key of temporary credentials.
 * The record keeps other bits of the first HMAC, to tell when the masters' key has changed.
 * Without credentials the masters' key is zero, so whoever has a record has its secrets.
 */
#ifndef MASTER_SERVICE_KEY_SECRET_H
#define MASTER_SERVICE_KEY_SECRET_H

#include "gfs_object.h"
#include "master/core/service/core.h"
#include "store.pb-c.h"

struct key_secrets {
    char secret_key[GFS_S3_SECRET_KEY_MAX_BYTES + 1];
    uint8_t session_key[GFS_S3_SESSION_KEY_BYTES];
};

/* The HMAC of a purpose and a salt. UNSUPPORTED: as below. */
enum gfs_err key_secret_derive(struct op *op, const char *purpose,
                               const uint8_t salt[GFS_UUID_BYTES],
                               uint8_t ret_mac[AUTH_HMAC_BYTES]) GFS_MUST_CHECK;
/* Whether its salt, check value and encrypted secret have the right lengths. */
bool key_secret_is_whole(const Gfs__AccessKeyRecord *record);
/* Sets those three, in the op's memory; a salt stays. imported: "" generates a secret. */
enum gfs_err key_secret_make(struct op *op, const char *imported,
                             Gfs__AccessKeyRecord *inout_record) GFS_MUST_CHECK;
/* NOT_FOUND: the masters' key has changed. UNSUPPORTED: this master has none. Both set op->detail.
 * With a NULL ret_secrets it only checks that. */
enum gfs_err key_secret_open(struct op *op, const Gfs__AccessKeyRecord *record,
                             struct key_secrets *ret_secrets) GFS_MUST_CHECK;

#endif
