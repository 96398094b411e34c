/*
 * coding_module: erasure coding: conversions, overlays and direct stripes. Public header of
 * master/chunks/coding. Layer 6.
 */
#ifndef MASTER_CHUNKS_CODING_MODULE_H
#define MASTER_CHUNKS_CODING_MODULE_H

#include "convert.h"
#include "master/chunks/repair/repair.h"
#include "master/core/service/core.h"

/* ---- service_convert*.c: conversions between replicas and parts ---- */
/* True if a writer of this range must call service_overlay_begin before it gets a lease. */
bool service_overlay_is_needed(const struct service *service, const struct chunk *chunk,
                               uint32_t offset, uint32_t length_bytes);
/* Gives the chunk an overlay that holds the range. Otherwise like service_cow_begin. */
void service_overlay_begin(struct op *op, const struct inode *file, const struct chunk *chunk,
                           uint32_t offset, uint32_t length_bytes);
/* The same for a truncation. Its overlay is empty, so full servers can hold it. */
void service_overlay_begin_cut(struct op *op, const struct inode *file, const struct chunk *chunk);
/* True while a job has this chunk, or is creating this handle. Its replicas must then stay. */
bool service_convert_uses(const struct service *service, uint64_t handle);
enum convert_holder {
    CONVERT_HOLDER_TRACKED, /* a session that has the file open */
    CONVERT_HOLDER_UNTRACKED,
    CONVERT_HOLDER_RETRYING,
};
/* A client is about to write or append, and may have to retry. The chunk is not coded meanwhile. */
void service_convert_hold(struct service *service, uint64_t handle, enum convert_holder holder);
/* Call when a file may have to survive more than before. */
void service_convert_policies_changed(struct service *service);
const struct convert_status *service_convert_status(const struct service *service);
/* What the file's policy asks of this chunk, and what is in the way. */
struct convert_verdict service_convert_verdict(struct service *service, const struct inode *file,
                                               const struct chunk *chunk);

/* ---- service_direct.c ---- */
/* The code of direct stripes in this directory, or for this file with a name; zeroed: none. goal:
 * of a new file, or 0. */
struct code service_direct_code(const struct service *service, const struct inode *inode,
                                uint32_t goal);
/* Adds the parts that clients are writing to the running count of each draining server. */
void service_direct_count_drained(const struct service *service);
/* The stages `check` and `apply` of STRIPES_COMMIT. */
enum gfs_err service_direct_check(struct op *op, struct request *request) GFS_MUST_CHECK;
enum gfs_err service_direct_commit(struct op *op, struct request *request) GFS_MUST_CHECK;

/* ---- service_coding_status.c ---- */
/* A chunk's replicas, or with a code its parts. */
struct redundancy {
    struct code code;
    uint32_t good, wanted;
};
/* The number of replicas that survive as many further failures; 0: it cannot be read. */
uint32_t redundancy_copies(struct redundancy redundancy);
/* The one in more danger. If both are complete, parts come first. */
struct redundancy redundancy_worse(struct redundancy one, struct redundancy other);
/* Of a chunk with an overlay: the worse of the two. */
struct repair_health;
struct redundancy redundancy_of(const struct chunkmap *map, const struct chunk *chunk,
                                const struct repair_health *health);
/* Whether one of the file's first 20,000 chunks has no good replica now. Adds the number of chunks
 * that it has looked at to *inout_chunks. */
bool service_is_unreadable(const struct service *service, const struct inode *file,
                           size_t *inout_chunks);
/* NULL: no memory. */
Gfs__CodingStatus *service_coding_status(struct op *op);

#endif
