/*
 * write: WRITE, APPLY and APPEND, from the request to the answer. Door of chunkserver/write. The
 * order of mutations is decided in chunkserver/mutation; this room carries out its effects on the
 * store, the other replicas and the master. write_acked handles a replica that fails during a
 * write. Floor 6.
 */
#ifndef CHUNKSERVER_WRITE_H
#define CHUNKSERVER_WRITE_H

#include "chunkserver/server/server.h"

/* WRITE, APPLY, APPEND. */
extern const struct cs_part write_part;

/* Runs the mutation core's pending effects. Call after every event passed to the core. */
void cs_mutations_drain(struct chunkserver *cs);
/* Records a newly leased chunk's file and index, for APPENDED. */
enum gfs_err cs_append_granted(struct chunkserver *cs, uint64_t handle, uint32_t version,
                               uint64_t inode, uint32_t index) GFS_MUST_CHECK;

#endif
