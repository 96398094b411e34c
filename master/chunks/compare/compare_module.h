/*
 * compare_module: which replicas may vote when replicas differ. Public header of
 * master/chunks/compare. Layer 6.
 */
#ifndef MASTER_CHUNKS_COMPARE_MODULE_H
#define MASTER_CHUNKS_COMPARE_MODULE_H

#include "compare.h"
#include "master/core/service/core.h"

/* ---- service_voters.c ---- */
/* The replica on `target` is about to take the bytes of another one, and loses its vote. */
void service_note_copy(struct service *service, const struct chunk *chunk, uint16_t target);

#endif
