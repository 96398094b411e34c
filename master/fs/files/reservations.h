/*
 * reservations: quota that is set aside for writes until they are committed, so that a writer can
 * be refused before it sends its data. Part of files.h. Layer 5.
 *
 * A reservation is a length that a file may reach. It counts against the quotas above the file,
 * wherever that is moved, and shrinks as the file grows. Of several on one file the largest counts.
 * Reservations are in the leader's memory only. A commit without one is checked as usual.
 */
#ifndef MASTER_RESERVATIONS_H
#define MASTER_RESERVATIONS_H

#include "master/fs/inodes/inodes.h"

#define NS_RESERVATIONS_MAX 16384U /* further ones are granted, but not recorded */

struct reservation {
    uint64_t inode;
    uint64_t session;
    uint64_t handle;
    uint64_t length_bytes;
    uint64_t growth_bytes; /* when it was made; a truncation does not raise what it costs */
};

/* Adds it, or enlarges that of the same inode and session. Checks no quota: see ns_quota_reserve.
 */
void reservation_put(struct namespace *ns, const struct reservation *wanted);
/* Ends the session's reservation, if it has one. handle: only if made through it; 0: any. */
void ns_reservation_end(struct namespace *ns, uint64_t inode, uint64_t session, uint64_t handle);
/* The reserved growth of the file. */
uint64_t reservation_of(const struct namespace *ns, const struct inode *file);
/* Visits the files that have reservations: begin with *inout_at = 0. NULL: no more. */
const struct inode *reservation_next(const struct namespace *ns, uint32_t *inout_at);
/* No quota is charged more than this for all of them together. */
uint64_t reservations_bytes(const struct namespace *ns);

#endif
