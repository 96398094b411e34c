/*
 * replicas: chunk reports, and the deletion of replicas. Public header of master/chunks/replicas.
 * Layer 6.
 */
#ifndef MASTER_CHUNKS_REPLICAS_H
#define MASTER_CHUNKS_REPLICAS_H

#include "master/core/service/core.h"
#include "report.h"

/* ---- service_report.c ---- */
void service_sweep_drop(struct service *service, uint16_t slot);
void service_apply_report(struct service *service, uint16_t slot, const Gfs__ChunkState *state);
/* Queues the replica for deletion. The caller knows it is useless at this or any older version. */
void service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot);

/* ---- service_lengths.c ---- */
/* A good replica of the chunk was reported. */
void service_lengths_note(struct service *service, const struct chunk *chunk, uint16_t slot,
                          const Gfs__ChunkState *state);
bool service_lengths_are_pending(const struct service *service);

#endif
