/* service_bin: how long the trash keeps what a request removes. Floor 6. Part of core.h. */
#ifndef MASTER_SERVICE_BIN_H
#define MASTER_SERVICE_BIN_H

#include "service_op.h"

struct service_bin {
    struct ns_bin bin;
    char by[128];
};
/* How the trash keeps what the request removes from this path. moves: it is the source of a rename,
 * of which only the old name is remembered. */
const struct ns_bin *service_bin(const struct op *op, const struct ns_resolved *at, bool moves,
                                 struct service_bin *store);
/* The same without a request. The caller fills in `by`. */
const struct ns_bin *service_own_bin(const struct service *service, const struct ns_resolved *at,
                                     bool moves, struct service_bin *inout_store);

#endif
