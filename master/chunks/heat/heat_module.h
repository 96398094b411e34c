/*
 * heat_module: hot chunks, from heartbeats to their stored record. Public header of
 * master/chunks/heat. Layer 6.
 */
#ifndef MASTER_CHUNKS_HEAT_MODULE_H
#define MASTER_CHUNKS_HEAT_MODULE_H

#include "heat.h"
#include "master/core/service/core.h"

/* ---- service_heat.c ---- */
struct service_heat {
    struct heat *core;
    bool is_unsaved; /* the hot chunks changed since they were last saved */
};

static inline struct heat *service_heat(const struct service *service)
{
    return module_heat(service)->core;
}

void service_heat_told(struct service *service, uint16_t slot, const Gfs__HeartbeatRequest *msg);

#endif
