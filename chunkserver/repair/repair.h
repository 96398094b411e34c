/*
 * repair: finds and repairs damaged replicas: comparing (DIGEST), copying from another replica
 * (SYNC_CHUNK), new replicas (CLONE_CHUNK), copy on write (COPY_CHUNK), the scrub.
 * Door of chunkserver/repair. Floor 6.
 */
#ifndef CHUNKSERVER_REPAIR_H
#define CHUNKSERVER_REPAIR_H

#include "chunkserver/server/server.h"

/* DIGEST, HASH_BLOCKS, SYNC_CHUNK, CLONE_CHUNK, COPY_CHUNK, SCRUB. */
extern const struct cs_part repair_part;

/* Any thread: a block of the chunk is bad; the master is told once the store has marked it. */
void cs_chunk_bad(struct chunkserver *cs, uint64_t handle);

#endif
