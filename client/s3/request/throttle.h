/*
 * throttle: counts a request for its access key, user and bucket, and delays it as their rate
 * limits demand. Layer 7.
 *
 * A delayed request keeps its connection's thread. So one limited tenant may have requests on a
 * quarter of conn_max, and all together on half. Further requests of theirs get SlowDown.
 */
#ifndef S3_THROTTLE_H
#define S3_THROTTLE_H

#include "common/rate/rate.h"
#include "request.h"

/* Call before the gateway serves. */
void throttle_init(struct gateway *gateway);
/* Call once the principal is known, and before the request does any work. It may wait. */
enum s3_err throttle_admit(struct request *request) GFS_MUST_CHECK;
/* Waits until so many bytes may be read or written. It fails only when the gateway stops. */
enum s3_err throttle_bytes(struct request *request, enum tenant_counter counter,
                           size_t len_bytes) GFS_MUST_CHECK;
/* How much of max_bytes to send at once, so that the tenant's other downloads do not fall silent.
 */
size_t throttle_block_bytes(const struct request *request, size_t max_bytes);
/* Call before request_release. */
void throttle_end(struct request *request);

#endif
