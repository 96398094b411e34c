/* service_shadow: the shadow's internal state. Floor 6. Private to service_shadow*.c. */
#ifndef MASTER_SERVICE_SHADOW_H
#define MASTER_SERVICE_SHADOW_H

#include "master/service/op/op.h"
#include "shadow.h"

/* Used only on the metadata loop. */
struct shadow {
    struct shadow_parts parts;
    struct namespace *ns; /* NULL: not loaded */
    struct registry registry;
    struct loop_timer tick;
    uint64_t random_state;
    bool over;
};

/* ---- service_shadow_reads.c ---- */
void shadow_read(struct shadow *shadow, struct rpc_request *take_request);

#endif
