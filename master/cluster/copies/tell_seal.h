/*
 * tell_seal: facts that the chunkservers which keep them can neither read nor forge. Floor 6.
 *
 *   key   = 0xff | the record's key, hidden: the same each time, so that a newer fact replaces it
 *   value = sealed(gone u8 | the record's value), bound to the stamp and that key
 *
 * The secret is in the masters' credentials, and so outlives their directories. Any thread.
 */
#ifndef MASTER_TELL_SEAL_H
#define MASTER_TELL_SEAL_H

#include "common/auth/auth.h"
#include "common/seal/seal.h"
#include "rebuild.pb-c.h"

/* auth may be NULL. *ret_seal NULL: there is no secret, and facts are told as they are. */
enum gfs_err tell_seal_new(struct auth *auth, struct seal **ret_seal) GFS_MUST_CHECK;
/* ret_fact->key.data is malloc'd, and holds the value too. */
enum gfs_err tell_seal_close(struct seal *seal, const Gfs__Fact *fact,
                             Gfs__Fact *ret_fact) GFS_MUST_CHECK;
/* Likewise. CORRUPT: it was not sealed with this secret. */
enum gfs_err tell_seal_open(struct seal *seal, const Gfs__Fact *fact,
                            Gfs__Fact *ret_fact) GFS_MUST_CHECK;
bool tell_seal_is_on(const Gfs__Fact *fact);

#endif
