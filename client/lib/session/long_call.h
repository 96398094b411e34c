/* long_call: a request that reports progress gets more time; see gfs_progress.h. */
#ifndef CLIENT_LONG_CALL_H
#define CLIENT_LONG_CALL_H

#include "client/lib/retry/retry.h"
#include "common/rpc/rpc.h"

/* The timeout of the next try. */
uint32_t long_call_try_ms(enum gfs_msg type, const struct retry *retry, uint32_t timeout_ms);
/* Takes the result of a try. */
void long_call_note(enum gfs_err err, const char *detail, struct retry *retry, uint32_t timeout_ms);

#endif
