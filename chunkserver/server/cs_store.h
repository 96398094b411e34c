/* cs_store: the store of a data directory, as the options want it. Floor 6. */
#ifndef CHUNKSERVER_CS_STORE_H
#define CHUNKSERVER_CS_STORE_H

#include "cs_options.h"

struct store;

#define CS_UNSETTLED_EXTRA_MS 1000u
#define CS_STORE_DETAIL_BYTES 256u

/* dir: the data directory, which the caller has locked. detail: at least CS_STORE_DETAIL_BYTES. */
enum gfs_err cs_store_open(const struct cs_options *options, const char *dir,
                           struct store **ret_store, char *ret_detail) GFS_MUST_CHECK;
/* Logs the damage that the store found. */
void cs_store_tell_damage(size_t databases, size_t chunks);
/* For --check-config: see store_check. ret_detail as above. */
enum gfs_err cs_store_check(const char *dir, char *ret_detail) GFS_MUST_CHECK;

#endif
