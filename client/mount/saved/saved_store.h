/* saved_store: keeps saved records in a memfd. Public header of client/mount/saved. Layer 4. */
#ifndef MOUNT_SAVED_STORE_H
#define MOUNT_SAVED_STORE_H

#include <stdbool.h>

#include "client/lib/saved/saved.h"
#include "gfs_err.h"

/* Whether saved_open would accept the file, which another process may be using. Otherwise it sets
 * *ret_why. */
bool saved_check(int fd, const char **ret_why);
/* `fd` is empty, or has a predecessor's records. It must stay open. */
enum gfs_err saved_open(int fd, struct saved **ret_saved, const char **ret_why) GFS_MUST_CHECK;
void saved_close(struct saved *saved); /* the records stay */

/* The masters that are known, as a list for gfs_connect. It is no record, because a successor needs
 * it while its predecessor still runs. Empty: none were set. */
void saved_set_masters(int fd, const char masters[SAVED_MASTERS_BYTES]);
void saved_get_masters(int fd, char ret_masters[SAVED_MASTERS_BYTES]);

#endif
