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
/* Opens a local target, or makes a new one encrypted if the source's cluster encrypts. Without
 * --unencrypted, a clear archive of a cluster that encrypts everything is refused if it is new, and
 * gets a warning if it exists: a refusal would end its backups. */
bool cipher_prepare_target(struct run *run, bool is_new);
/* The same for a target cluster that does not encrypt everything. */
bool cipher_check_cluster(const struct run *run);
/* And for a single file that requires encrypted disks, in a local archive. Any thread. */
bool cipher_check_file(const struct run *run, const struct run_pair *pair);

#endif
