/* repair_inner: what repair_part.c puts together. Private to the room. Floor 6. */
#ifndef CHUNKSERVER_REPAIR_INNER_H
#define CHUNKSERVER_REPAIR_INNER_H

#include "chunk.pb-c.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "repair.h"

void digest_serve(struct chunkserver *cs, struct rpc_request *take_request);
void copy_serve(struct chunkserver *cs, struct rpc_request *take_request);
/* clone.c */
void clone_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err clone_init(struct chunkserver *cs) GFS_MUST_CHECK;
void clone_drop(struct chunkserver *cs);
/* True if our copy is complete, and the chunk has not changed since the copy began. from_version is
 * SYNC_CHUNK's. True at most once, because the caller goes on to change the replica. */
bool clone_take_is_current(struct chunkserver *cs, uint64_t handle, uint32_t from_version,
                           const Gfs__DigestReply *source);

void sync_serve(struct chunkserver *cs, struct rpc_request *take_request);

/* scrub_run.c */
void scrub_run_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err scrub_run_init(struct chunkserver *cs) GFS_MUST_CHECK;
void scrub_run_go(struct chunkserver *cs);
void scrub_run_tick(struct chunkserver *cs);
void scrub_run_release(struct chunkserver *cs);
void scrub_run_drop(struct chunkserver *cs);

#endif
