/* blocked: struct gfs_blocked from the master's replies. Floor 6. */
#ifndef CLIENT_FILE_BLOCKED_H
#define CLIENT_FILE_BLOCKED_H

#include "gfs.h"
#include "repair.pb-c.h"

/* Adds one reply's blocked copies (NULL: none) to the sum. The texts of the larger part are kept.
 */
void blocked_add(struct gfs_blocked *sum, const Gfs__BlockedCopies *part);
/* Fills a caller's struct, which may be of an older or a newer release than ours. */
void copy_sized(void *to, size_t to_bytes, const void *from, size_t from_bytes);

#endif
