/* rate_limit: what a request of the kernel costs its user. Layer 6. */
#ifndef CLIENT_VFS_RATE_LIMIT_H
#define CLIENT_VFS_RATE_LIMIT_H

#include "op.h"

void rate_limit_count(struct op *op);
/* Afterwards: how long to pause before asking again; 0: it may run. */
uint32_t rate_limit_pause_ms(const struct op *op);

#endif
