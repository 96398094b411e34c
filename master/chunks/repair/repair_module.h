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

/* ---- monitor.c ---- */
/* Of the last round of the worklist, without the good replicas. */
struct replica_counts service_replica_counts(const struct service *service);
/* True unless it is known that any one machine may be stopped without risk to chunks that await
 * repair. */
bool service_is_fragile(const struct service *service);
/* Call when a server goes down. */
void service_count_outdate(struct service *service);
/* True from a large cluster's start until its replicas have been reported and counted. */
bool service_count_is_pending(const struct service *service);
/* Counts all chunks at once, unless there are too many. */
void service_count_replicas(struct service *service);
/* Call before reading the chunk map's worklists: starts the walks that changes of the servers call
 * for. False: a large cluster is starting, and has no worklists yet. */
bool service_follow_servers(struct service *service);
/* The audit has found work that a worklist lacks, which is a bug. */
void service_audit_report(struct service *service, const struct chunk *chunk, const char *work);
uint64_t service_audit_missed(const struct service *service);

#endif
