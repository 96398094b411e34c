/* service_shadow: the shadow's internal state. Floor 6. Private to service_shadow*.c. */
#ifndef MASTER_SERVICE_SHADOW_H
#define MASTER_SERVICE_SHADOW_H

#include "master/chunks/replicas/replicas.h"
#include "master/cluster/servers/servers.h"
#include "master/core/service/core.h"
#include "shadow.h"

#define SHADOW_EARLY_MAX 4096U

/* A new replica whose chunk is unknown. Parts and overlays get their records after they are built.
 */
struct shadow_early {
    uint64_t handle; /* 0: none */
    uint32_t version, length_bytes;
    uint16_t slot;
};

/* Used only on the metadata loop. */
struct shadow {
    struct shadow_parts parts;
    struct namespace *ns; /* NULL: not loaded */
    struct registry registry;
    struct report_pace pace;
    struct loop_timer tick;
    uint64_t random_state;
    bool over;
    struct shadow_early early[SHADOW_EARLY_MAX]; /* a ring: the oldest is overwritten */
    uint32_t early_next;
};

/* ---- service_shadow_reads.c ---- */
void shadow_read(struct shadow *shadow, struct rpc_request *take_request);

#endif
