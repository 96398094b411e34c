/*
 * read_job: one READ on its way. Private to read_serve.c and settle.c.
 */
#ifndef CHUNKSERVER_READ_JOB_H
#define CHUNKSERVER_READ_JOB_H

#include "chunkserver/server/server.h"
#include "chunkserver/store/store.h"

#define READ_PARKED_MAX        1024u
#define READ_PARK_PRIMARY_MS   1000u /* until writes in flight are on all replicas */
#define READ_PARK_SECONDARY_MS 30u   /* until the primary has told us */

struct read_job {
    struct storepool_job job; /* first */
    struct loop_task task;
    struct chunkserver *cs;
    struct rpc_request *request;
    struct store_read *read;
    uint64_t queued_us;

    /* parked */
    uint64_t until_ms;
    bool (*is_settled)(const struct read_job *job);
    void (*end)(struct read_job *take_job, enum gfs_err err);
    struct read_job *prev, *next;
};

/* settle.c: answers the job once it is settled, or when it will not wait any longer. */
void settle_park(struct chunkserver *cs, struct read_job *take_job);
void settle_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err settle_init(struct chunkserver *cs) GFS_MUST_CHECK;
/* Chunks that were being written when the server stopped. */
enum gfs_err settle_doubt(struct chunkserver *cs) GFS_MUST_CHECK;
void settle_release(struct chunkserver *cs);
void settle_drop(struct chunkserver *cs);

#endif
