/*
 * cipher: the key of an encrypted local archive, and when a copy needs encryption. The key is
 * derived from the passphrase. Its salt is in the file `key`, which is written before anything
 * else. All functions print their failures.
 */
#ifndef GFSCTL_ARCHIVE_CIPHER_H
#define GFSCTL_ARCHIVE_CIPHER_H

#include "run.h"

/* Sets archive->seal if the archive is encrypted. REQUIRES: archive->store. */
bool cipher_open(struct tree *archive);
/* Opens a local target, or makes a new one encrypted if the source's cluster encrypts. Refuses a
 * clear copy of a cluster that encrypts everything, unless the user has asked for it. */
bool cipher_prepare_target(struct run *run, bool is_new);
/* The same refusal for a cluster that does not encrypt everything. */
bool cipher_check_cluster(const struct run *run);
/* And for a single file that requires encrypted disks, in a local archive. */
bool cipher_check_file(const struct run *run, const struct run_pair *pair);

#endif
