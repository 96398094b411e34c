/*
 * service_keepers: records to which hosts a chunk was given (master/chunks/keepers.h). Floor 6.
 * Without credentials nothing is done. Changes go to service->changes.
 */
#ifndef MASTER_SERVICE_KEEPERS_H
#define MASTER_SERVICE_KEEPERS_H

#include "service_op.h"

/* For service_keepers_set. False: out of memory. */
bool service_keepers_reserve(struct service *service);
/* These servers have the version that the chunk has just got. */
void service_keepers_set(struct service *service, struct chunk *chunk, const uint16_t *slots,
                         size_t count);
/* Of a chunk that has none: those with a good replica. Without memory it is adopted later. */
void service_keepers_begin(struct service *service, struct chunk *chunk);
/* A good replica was reported. A chunk from before there were credentials, or from a rebuild, gets
 * its keepers as soon as it has its goal. Appends to the journal. */
void service_keepers_adopt(struct service *service, struct chunk *chunk);

#endif
