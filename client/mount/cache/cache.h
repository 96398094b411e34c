/*
 * cache: keeps file data that was read on a local disk. Public header of client/mount/cache.
 * Layer 6. docs/internals/mount.md.
 *
 *   cache.c         which bytes may be cached, and under which name
 *   cache_disk.c    threads that wait for the disk in the readers' place, and when it is bypassed
 *   cache_store.c   the directory and its size;  eviction.c: the policy;  block_file.c: one file
 *
 * A cache_disk is never freed, because its threads may hang in the disk for ever.
 */
#ifndef CLIENT_CACHE_H
#define CLIENT_CACHE_H

#include "cache_disk.h"
#include "common/mounts/mounts.h"
#include "gfs.h"

#define CACHE_MIN_BYTES (4U << 20)

/* Has gfs_pread use the cache. It does not touch the disk. REQUIRES: `fs` has read nothing yet. */
enum gfs_err cache_start(struct gfs *fs, const struct cache_disk_options *options,
                         struct cache_disk **ret_disk) GFS_MUST_CHECK;
/* Waits until the range is in the cache. REQUIRES: its connection has a cache, and the file is open
 * for reading. Sets the error text. */
enum gfs_err cache_warm(struct gfs_file *file, uint64_t offset, unsigned *ret_flags) GFS_MUST_CHECK;

#endif
