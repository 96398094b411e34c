/*
 * cache_store: adds blocks to the cache's directory, and keeps it within its size. Layer 6. It
 * waits for the disk, and only one thread uses it.
 *
 * All state is in the directory, so that mounts can share it and need not load anything:
 *
 *   gfs-cache-UID/state   the bytes in each shard, then the history of eviction.h
 *   gfs-cache-UID/XX/ID   the blocks; their mtime is the time of their last use
 *
 * A process changes the directory only under a flock of `state`. Every listing of a shard corrects
 * its count, which a crash or a user may have left wrong. Only files with the name of a block are
 * ever removed.
 */
#ifndef CLIENT_CACHE_STORE_H
#define CLIENT_CACHE_STORE_H

#include "block_file.h"

#define CACHE_STORE_SAMPLE_MAX 65536U

/* The owner zeroes it and sets the first two. */
struct cache_store {
    int dir;
    uint64_t max_bytes;
    uint64_t used_bytes;    /* as of the last call */
    uint64_t evicted_count; /* so far */

    int state; /* open and locked during a call */
    uint64_t shard_bytes[BLOCK_FILE_SHARDS];
    unsigned counted_shards; /* since the directory was opened */
    unsigned next_shard;     /* to be sampled */
    size_t next_candidate, candidate_count;
    struct eviction_block sample[CACHE_STORE_SAMPLE_MAX];
};

/* Opens the user's directory below `path`, and creates what is missing. -1: see errno, which is
 * EPERM if another user owns it or has access to it. */
int cache_store_open_dir(const char *path);
/* These return 0 or an errno. ENOSPC: the disk is full, or the cache is and the block was refused.
 * `is_forced` has it replace any other. */
int cache_store_put(struct cache_store *store, const struct block_range *range, bool is_forced);
/* One step of counting the shards, and then of shrinking to max_bytes. EAGAIN: call again. */
int cache_store_maintain(struct cache_store *store);

#endif
