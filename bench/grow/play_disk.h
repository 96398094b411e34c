/*
 * play_disk: the replicas of a played chunkserver. Those of `gfs-grow tree` follow from a formula,
 * so only later changes take memory.
 */
#ifndef BENCH_PLAY_DISK_H
#define BENCH_PLAY_DISK_H

#include "control.pb-c.h"
#include "grow.h"

#define PLAY_GOAL        3U
#define PLAY_CHUNK_BYTES (64U << 20)
#define PLAY_VERSION     1U

struct play_replica {
    uint64_t handle;
    uint32_t version; /* 0: the server does not have it */
    uint32_t length_bytes;
    bool incoming;
};

struct play_disk {
    const struct grow_options *options;
    uint32_t server;              /* in rack server % racks */
    struct play_replica *changed; /* ordered by handle */
    size_t changed_count;
    uint64_t *log; /* the handle of each change, for heartbeats */
    size_t log_count;
};

/* The server that has this copy of the chunk at first. The copies are in different racks. */
uint32_t play_holder(const struct grow_options *options, uint64_t handle, uint32_t copy);
struct play_replica play_disk_get(const struct play_disk *disk, uint64_t handle);
void play_disk_put(struct play_disk *disk, struct play_replica replica);
Gfs__ChunkState play_state(struct play_replica replica);
size_t play_disk_list(const struct play_disk *disk, uint64_t from, Gfs__ChunkState *ret_states,
                      size_t max);

#endif
