/* bench_disk: what the disk does with a flat file and direct I/O, for comparison. */
#ifndef BENCH_DISK_H
#define BENCH_DISK_H

#include <stdbool.h>
#include <stdint.h>

/* All say why they failed. */

/* A new, preallocated file; each MiB is synced before the next is written. */
bool bench_disk_write(const char *path, uint64_t bytes);
/* All of the file, in order, in calls of 4 MiB. */
bool bench_disk_read(const char *path, double *ret_mb_per_s);
/* Drops the files below dir from the page cache, but for pages that somebody has mapped. */
bool bench_disk_evict(const char *dir);

#endif
