/*
 * repair_module: copies and rebuilds chunks, compares replicas, and counts what is in danger.
 * Public header of master/chunks/repair. Layer 6.
 */
#ifndef MASTER_CHUNKS_REPAIR_MODULE_H
#define MASTER_CHUNKS_REPAIR_MODULE_H

#include "master/core/service/core.h"
#include "repair.h"
#include "service_build.h"

/* ---- request_compare.c ---- */
struct compare_totals {
    uint64_t equal, conflicts; /* chunks */
    uint64_t outvoted;         /* replicas */
};
const struct compare_totals *service_compare_totals(const struct service *service);

/* ---- service_repair.c ---- */
struct repair *service_repair_core(const struct service *service);
struct repair_view;
/* How repair sees the cluster now. */
void service_repair_view(const struct service *service, struct repair_view *ret_view);
/* The chunk's running copy, or NULL. */
const struct repair_copy *service_repair_copy(const struct service *service, uint64_t handle);
/* A client waits for the chunk. */
void service_repair_hurry(struct service *service, uint64_t handle);

/* ---- service_pause.c ---- */
/* Between two rounds of a walk over all chunks, if the last one found no work. It grows with the
 * number of chunks up to two seconds, and ends when a server comes or goes. Zeroed: it has ended.
 */
struct walk_pause {
    uint64_t until_ms, up_count;
};
struct walk_pause service_walk_pause(const struct service *service);
bool service_walk_is_paused(const struct service *service, struct walk_pause pause);

/* ---- service_count.c: chunks below their goal, and lost ones ---- */
struct replica_counts {
    uint64_t under_replicated, lost, on_one_machine;
    uint64_t fragile; /* await repair, and would have no copy to spare without one more machine */
    uint64_t coded_chunks, coded_bytes; /* that have parts, and their length */
    uint64_t overlay_chunks;            /* of those */
    uint64_t stored_bytes;              /* of their parts and overlays */
    int64_t saved_bytes;                /* by those, compared with their goal of replicas */
    uint64_t replicas[CHUNK_LOCATION_STATES];
};
/* The result of the last complete walk. */
const struct replica_counts *service_replica_counts(const struct service *service);
/* True unless it is known that any one machine may be stopped without risk to chunks that await
 * repair. */
bool service_is_fragile(const struct service *service);
/* Call when a server goes down. */
void service_count_outdate(struct service *service);
/* True from a large cluster's start until its replicas have been reported and counted. */
bool service_count_is_pending(const struct service *service);
/* Counts all chunks at once, unless there are too many. */
void service_count_replicas(struct service *service);
/* Estimates for a chunk with parts that so many chunks share: what it takes on disks, and what that
 * saves against `goal` replicas. Holes take no space either way. */
struct coded_space {
    uint64_t stored_bytes;
    int64_t saved_bytes;
};
struct coded_space service_coded_space(const struct layout *layout, uint32_t length_bytes,
                                       uint32_t copies, uint32_t sharers);

#endif
