/*
 * shadow: what a master serves while another one leads. Door of master/service/shadow. Floor 6.
 *
 *   clients that ask for it       LOOKUP, READDIR, CHUNKS with shadow_ms: as of so long ago at most
 *   chunkservers, which tell all  REGISTER with shadow, HEARTBEAT, CHUNK_REPORT: where chunks are
 *   masters
 *
 * Nothing is ordered, written or decided. Where replicas are is a hint, as good as what was told:
 * whoever uses it finds out, since versions are checked where the chunks are. A chunk that is told
 * of before its record has come is asked for again. When this master is to lead, the service goes
 * on with what the shadow knows of chunkservers, and with the locations, which are in the
 * namespace: so the first reads and leases need not wait for reports.
 *
 * Requests come on any thread, the rest is the metadata loop's.
 */
#ifndef MASTER_SHADOW_H
#define MASTER_SHADOW_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

struct loop;
struct master_options;
struct namespace;
struct registry;
struct rpc_conn;
struct rpc_request;
struct shadow;
struct token_mint;

struct shadow_parts {
    struct loop *loop;
    const struct master_options *options;
    struct token_mint *mint;   /* as in service_parts */
    const uint8_t *cluster_id; /* as it is then */
    /* All that anybody was told was done before this moment of loop_now_ms is in memory; 0: not
     * known. */
    uint64_t (*as_of_ms)(const void *arg);
    const void *arg;
};

enum gfs_err shadow_new(const struct shadow_parts *parts,
                        struct shadow **ret_shadow) GFS_MUST_CHECK;
/* After the loop has ended: its mailbox may hold requests. NULL is fine. */
void shadow_free(struct shadow *shadow);
/* Whether a follower answers it. Any thread. */
bool shadow_takes(const struct rpc_request *request);
void shadow_on_request(struct shadow *shadow, struct rpc_request *take_request);
void shadow_on_close(struct shadow *shadow, struct rpc_conn *conn);
/* Another memory from now on, NULL: none. Where chunks are is to be told anew. */
void shadow_set(struct shadow *shadow, struct namespace *ns);
/* The timer ends; nothing is served. */
void shadow_stop(struct shadow *shadow);
/* This master leads: nothing is served here any more. The chunkservers that it knows are down
 * there, until they register with the service. */
void shadow_end(struct shadow *shadow, struct registry *ret_registry);

#endif
