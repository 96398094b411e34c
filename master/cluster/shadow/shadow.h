/*
 * shadow: what a master serves while another one leads. Door of master/cluster/shadow. Floor 6.
 *
 *   clients that ask for it       LOOKUP, READDIR, CHUNKS with shadow_ms: as of so long ago at most
 *   chunkservers, which tell all  REGISTER with shadow, HEARTBEAT, CHUNK_REPORT: where chunks are
 *   masters
 *
 * A shadow orders, writes and decides nothing. Its replica locations are only hints from reports;
 * chunkservers check versions, so a reader notices a wrong one. If a chunk is reported before its
 * record arrives, the server is asked to report it again, or the report is kept. When this master
 * becomes leader, the service inherits the shadow's chunkservers and the locations, which are in
 * the namespace, so the first reads and leases need not wait for reports.
 *
 * Requests may arrive on any thread; everything else runs on the metadata loop.
 */
#ifndef MASTER_SHADOW_H
#define MASTER_SHADOW_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

struct foreign;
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
    const uint8_t *cluster_id; /* read at each use */
    struct foreign *foreign;   /* chunkservers of another cluster */
    /* Kept current for other threads: the chunkservers whose replicas it knows. */
    _Atomic uint32_t *reported_servers;
    /* Memory holds every change acknowledged before this time (by loop_now_ms); 0: unknown. */
    uint64_t (*as_of_ms)(const void *arg);
    const void *arg;
};

enum gfs_err shadow_new(const struct shadow_parts *parts,
                        struct shadow **ret_shadow) GFS_MUST_CHECK;
/* After the loop has ended: its mailbox may hold requests. NULL is fine. */
void shadow_free(struct shadow *shadow);
/* True if a follower answers this request. Any thread. */
bool shadow_takes(const struct rpc_request *request);
void shadow_on_request(struct shadow *shadow, struct rpc_request *take_request);
void shadow_on_close(struct shadow *shadow, struct rpc_conn *conn);
/* Switches to another namespace (NULL: none). Chunkservers must report their chunks again. */
void shadow_set(struct shadow *shadow, struct namespace *ns);
/* See foreign_master_looks_empty. */
bool shadow_looks_empty(const struct shadow *shadow);
/* The timer ends; nothing is served. */
void shadow_stop(struct shadow *shadow);
/* This master now leads: stops serving. Returns the registry, for service_parts. Its chunkservers
 * count as down until they register with the service. */
struct registry *shadow_end(struct shadow *shadow);
/* The service is freed, and this master follows again. The locations in ns stay valid. */
void shadow_resume(struct shadow *shadow, struct namespace *ns);

#endif
