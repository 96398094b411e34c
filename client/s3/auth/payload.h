/*
 * payload: the body of a request. It removes aws-chunked framing, and verifies the length, chunk
 * signatures, x-amz-content-sha256, Content-MD5 and the checksum of a header or trailer.
 */
#ifndef S3_PAYLOAD_H
#define S3_PAYLOAD_H

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"

/* ---- for server.c ---- */

/* Checks the headers and sets request->payload, before the operation begins. */
enum s3_err payload_begin(struct request *request) GFS_MUST_CHECK;
/* Passes what these bytes decode to on to request->sink, or drops it if there is none. */
enum s3_err payload_feed(struct request *request, const uint8_t *data,
                         size_t len_bytes) GFS_MUST_CHECK;
enum s3_err payload_end(struct request *request) GFS_MUST_CHECK;

/* ---- for an operation's `begin` ---- */

/* The decoded length that was announced, or REQUEST_NO_LENGTH. No more reaches the sink. */
uint64_t payload_announced_bytes(const struct payload *payload);
/* The type of checksum that the client sends; NONE: it sends none. */
enum checksum_type payload_announced_checksum(const struct payload *payload);
/* Has this digest computed too. */
enum s3_err payload_compute(struct payload *payload, enum checksum_type type) GFS_MUST_CHECK;

/* ---- for its `finish` ---- */

uint64_t payload_bytes(const struct payload *payload);
/* REQUIRES: the type was announced, or passed to payload_compute. */
const struct checksum *payload_checksum(const struct payload *payload, enum checksum_type type);

#endif
