/* repair_inner: what repair_part.c puts together. Private to the room. Floor 6. */
#ifndef CHUNKSERVER_REPAIR_INNER_H
#define CHUNKSERVER_REPAIR_INNER_H

#include "chunk.pb-c.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "repair.h"

void digest_serve(struct chunkserver *cs, struct rpc_request *take_request);
void hash_blocks_serve(struct chunkserver *cs, struct rpc_request *take_request);
void copy_serve(struct chunkserver *cs, struct rpc_request *take_request);
/* clone.c */
void clone_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err clone_init(struct chunkserver *cs) GFS_MUST_CHECK;
void clone_drop(struct chunkserver *cs);
/* Our first `blocks` blocks were copied at this version, while the source had these serials. */
struct clone_origin {
    uint32_t version; /* 0: unknown */
    uint32_t blocks;
    uint64_t first_serial;
    uint64_t last_serial;
};
/* Returns it only once, because the caller goes on to change the replica. */
struct clone_origin clone_take_origin(struct chunkserver *cs, uint64_t handle);

void sync_serve(struct chunkserver *cs, struct rpc_request *take_request);

/* scrub_run.c */
void scrub_run_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err scrub_run_init(struct chunkserver *cs) GFS_MUST_CHECK;
void scrub_run_go(struct chunkserver *cs);
void scrub_run_tick(struct chunkserver *cs);
void scrub_run_release(struct chunkserver *cs);
void scrub_run_drop(struct chunkserver *cs);
/* Counts bytes read for a comparison against scrub_rate. Returns the pause that they need, in ms.
 */
uint32_t scrub_run_charge(struct chunkserver *cs, uint64_t bytes);

/* scrub_compare.c */
enum gfs_err scrub_compare_init(struct chunkserver *cs) GFS_MUST_CHECK;
void scrub_compare_go(struct chunkserver *cs);
void scrub_compare_tick(struct chunkserver *cs);
void scrub_compare_drop(struct chunkserver *cs);

#endif
