/*
 * cache_disk: the cache's directory, for threads that must not hang. Layer 6. Thread-safe.
 *
 * Only its own threads touch the disk. Callers wait for them for a limited time, and a disk that is
 * late, slow or failing is bypassed for a while.
 */
#ifndef CLIENT_CACHE_DISK_H
#define CLIENT_CACHE_DISK_H

#include "cache_store.h"
#include "common/base/base.h"

struct cache_disk_options {
    const char *path; /* absolute; it must outlive the disk */
    uint64_t max_bytes;
    void (*bypassed)(const char *path, const char *why); /* on any thread */
};

struct cache_disk_stats {
    uint64_t hit_bytes, miss_bytes, written_bytes, used_bytes;
    uint64_t evicted_count, damaged_count;
    bool is_bypassed;
};

struct cache_disk;

/* NULL: there is no memory or no thread. */
struct cache_disk *cache_disk_new(const struct cache_disk_options *options);
/* These two ignore range->data. NULL: a miss. */
struct buf *cache_disk_get(struct cache_disk *disk, const struct block_range *range);
/* Queues the bytes. With is_forced it waits until they are written. False: they are not cached. */
bool cache_disk_put(struct cache_disk *disk, const struct block_range *range, struct buf *buf,
                    bool is_forced);
/* The cluster has served a range instead. */
void cache_disk_note_miss(struct cache_disk *disk, uint32_t len_bytes, uint64_t took_us);
bool cache_disk_is_bypassed(struct cache_disk *disk);
/* Waits for the queued writes, for a few seconds at most. */
void cache_disk_flush(struct cache_disk *disk);
struct cache_disk_stats cache_disk_stats(struct cache_disk *disk);

#endif
