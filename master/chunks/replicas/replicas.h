/*
 * replicas: chunk reports, and the deletion of replicas. Public header of master/chunks/replicas.
 * Layer 6.
 */
#ifndef MASTER_CHUNKS_REPLICAS_H
#define MASTER_CHUNKS_REPLICAS_H

#include "master/core/service/core.h"
#include "report.h"
#include "report_pace.h"

struct registry;
struct registry_server;

/* ---- service_turn.c ---- */
/* part: the one that is being answered; NULL: the server has just registered. */
Gfs__ReportTurn service_book_turn(struct report_pace *pace, const struct registry *registry,
                                  const struct registry_server *server,
                                  const Gfs__ChunkReportRequest *part);
/* True: the CHUNK_REPORT has been answered, with a turn for sending it again. */
bool service_defer_part(struct report_pace *pace, const struct registry *registry,
                        const struct registry_server *server, struct rpc_request *request);

/* ---- service_report.c ---- */
Gfs__ReportTurn service_first_turn(struct service *service, const struct registry_server *server);
/* A server's chunks are far apart in memory. Call before each state, to fetch them in groups. */
void service_prefetch_reported(const struct chunkmap *map, Gfs__ChunkState *const *states,
                               size_t count, size_t at);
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
