/*
 * service_keepers: records which hosts were given a chunk (master/chunks/map/keepers.h). Floor 6.
 * Does nothing without credentials. Changes go to service_changes.
 */
#ifndef MASTER_SERVICE_KEEPERS_H
#define MASTER_SERVICE_KEEPERS_H

#include "master/core/service/core.h"

/* Reserves room for service_keepers_set. False: out of memory. */
bool service_keepers_reserve(struct service *service, const struct chunk *chunk);
/* Records these servers as the holders of the chunk's new version. */
void service_keepers_set(struct service *service, struct chunk *chunk, const uint16_t *slots,
                         size_t count);
/* Sets a chunk's first keepers: the hosts with a good replica. If memory runs out,
 * service_keepers_adopt does it later. */
void service_keepers_begin(struct service *service, struct chunk *chunk);
/* Call when a good replica is reported. A chunk without keepers (older than the credentials, or
 * from a rebuild) gets them once it reaches its goal. Appends to the journal. */
void service_keepers_adopt(struct service *service, struct chunk *chunk);

#endif
