/* append_lease: the lease under which records are appended. The append's lock is held. */
#ifndef CLIENT_APPEND_LEASE_H
#define CLIENT_APPEND_LEASE_H

#include "append_state.h"

#define APPEND_NOWHERE UINT32_MAX /* not bound to a chunk */

/* Asks the master, for up to budget_ms. index APPEND_NOWHERE: the tail. bytes: to be appended. */
enum gfs_err append_lease_get(struct append *append, uint32_t index, uint64_t bytes,
                              uint32_t budget_ms) GFS_MUST_CHECK;
/* Drops the lease after a failed round. Bit i of blamed: replica i is at fault. */
void append_lease_failed(struct append *append, enum gfs_err err, uint32_t blamed);
/* Sets the error text for a retry under another count of codings: coding has deleted the replicas,
 * and with them the only record of what the first try stored. */
enum gfs_err append_lease_too_late(const struct append *append) GFS_MUST_CHECK;

#endif
