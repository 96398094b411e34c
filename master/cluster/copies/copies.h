/*
 * copies: the metadata copies on chunkservers: their export, and what a restored master adopts from
 * them. Public header of master/cluster/copies. Layer 6.
 */
#ifndef MASTER_CLUSTER_COPIES_H
#define MASTER_CLUSTER_COPIES_H

#include "export_log.h"
#include "export_ring.h"
#include "master/core/service/core.h"
#include "tell_seal.h"

/* ---- service_adopt.c ---- */
/* True: chunks have got later layouts, and all servers must report again. */
bool service_adopt_tick(struct service *service);
/* True while the metadata copies may name parts that this master does not know yet. */
bool service_adopt_is_busy(const struct service *service);

/* ---- service_tell.c ---- */
/* Sets told, waiting and pass. REQUIRES: parts.export_log. */
void service_tell_progress(const struct service *service, Gfs__RebuildReply *ret_reply);
/* True if chunkservers have been sent all durable records and know that the set is complete. */
bool service_tell_is_done(const struct service *service);
/* The server has registered: check whether the records it keeps are current. */
void service_tell_server_up(struct service *service, uint16_t slot);

#endif
