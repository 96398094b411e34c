/* record: an event in the JSON of AWS or MinIO. Layer 7. */
#ifndef S3_NOTIFY_RECORD_H
#define S3_NOTIFY_RECORD_H

#include "client/s3/request/s3_request.h"
#include "common/objects/objects.h"

#define RECORD_FOR_LISTENER UINT32_MAX /* as a target's slot: the key is not URL-encoded */

/* Writes one line. bucket_bytes: the length of the bucket's path in the event's. */
void record_write(FILE *out, const char *region, const Gfs__ChangeEvent *event, size_t bucket_bytes,
                  const struct notification *notification, const Gfs__ChangeTarget *target);

#endif
