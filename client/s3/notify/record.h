/* record: an event in the JSON of AWS or MinIO. Layer 7. */
#ifndef S3_NOTIFY_RECORD_H
#define S3_NOTIFY_RECORD_H

#include "client/s3/request/s3_request.h"
#include "common/objects/objects.h"

#define RECORD_FOR_LISTENER UINT32_MAX /* as a target's slot: the key is not URL-encoded */

/* The headers of the event's object, as far as request->action may read them. They live as long as
 * the request, and are NULL if the object has changed since. It fails only in an outage. */
enum s3_err record_find_headers(struct request *request, const Gfs__ChangeEvent *event,
                                const struct notification *notification,
                                const struct fields **ret_headers) GFS_MUST_CHECK;
/* Writes one line. bucket_bytes: the length of the bucket's path in the event's. `headers` may be
 * NULL. */
void record_write(FILE *out, const char *region, const Gfs__ChangeEvent *event, size_t bucket_bytes,
                  const struct notification *notification, const Gfs__ChangeTarget *target,
                  const struct fields *headers);

#endif
