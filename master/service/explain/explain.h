/*
 * explain: requests about the cluster's health: fsck, why, whatif, top. Door of
 * master/service/explain. Floor 6.
 */
#ifndef MASTER_SERVICE_EXPLAIN_ROOM_H
#define MASTER_SERVICE_EXPLAIN_ROOM_H

#include "master/service/op/op.h"

/* ---- service_top.c ---- */
enum gfs_err service_top_init(struct service *service) GFS_MUST_CHECK;
/* Call after a request's handler; began_us is its start by clock_now_us. */
void service_top_end(struct service *service, uint32_t type, uint64_t began_us);

/* ---- service_recount.c ---- */
/* Drops a recount that no client is continuing. */
void service_recount_tick(struct service *service);
void service_recount_free(struct service *service);

#endif
