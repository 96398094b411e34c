/*
 * keys: the S3 keys whose directory is inside the source. Here that directory is relative to the
 * source. Secrets reach a local disk only encrypted. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_KEYS_H
#define GFSCTL_ARCHIVE_KEYS_H

#include "run.h"

/* Sets run->passphrase, if the option was given. */
bool keys_read_passphrase(struct run *run);
/* *ret_keys stays NULL, with a warning, if they cannot be copied safely. */
bool keys_load(struct run *run, Gfs__AccessKeysReply **ret_keys);
bool keys_encrypt(struct run *run, const Gfs__AccessKeysReply *keys, Gfs__ArchiveHead *head);
/* Into the target's cluster. removes: also removes the other keys of the target. */
bool keys_store(struct run *run, const Gfs__AccessKeysReply *keys, bool removes);

#endif
