/*
 * store_reserve: a preallocated file that keeps working space for deletion and compaction. Floor 6.
 *
 * Both have to write before they free anything. free_min keeps the store's own writes from using
 * that space, but not those of other programs. So part of free_min is held in the file, released
 * when it is needed, and allocated again afterwards. The file holds no data: any size, or none, is
 * valid after a crash. Every failure only means that less is held. Thread-safe.
 */
#ifndef CHUNKSERVER_STORE_RESERVE_H
#define CHUNKSERVER_STORE_RESERVE_H

#include <pthread.h>
#include <stdint.h>

#include "chunkserver/store/log/store_log.h"
#include "store.h"

struct store_reserve {
    const char *dir;
    char path[STORE_PATH_MAX + 16];
    uint64_t size_bytes;  /* when complete; 0: no file is kept */
    pthread_mutex_t lock; /* guards the file and what follows */
    uint64_t held_bytes;
    uint64_t lent_bytes; /* the most that it held before it was emptied */
    bool exists;
    uint64_t needed_until_us; /* no refill before this time */
};

struct store_space {
    uint64_t capacity_bytes;
    uint64_t available_bytes; /* can be written at once */
    uint64_t held_bytes;      /* in the reserve, besides */
};

/* dir must outlive the reserve. */
void store_reserve_init(struct store_reserve *reserve, const char *dir,
                        const struct store_options *opts);
void store_reserve_release(struct store_reserve *reserve);
/* Call before work that frees space. Empties the file if the disk has less than its size left. */
void store_reserve_use(struct store_reserve *reserve);
/* Allocates as much of the file as fits, unless it was needed in the last seconds. */
void store_reserve_refill(struct store_reserve *reserve);
/* LOCAL: the file system does not answer. */
enum gfs_err store_reserve_space(struct store_reserve *reserve,
                                 struct store_space *ret_space) GFS_MUST_CHECK;

#endif
