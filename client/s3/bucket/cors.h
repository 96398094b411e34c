/* cors: cross-origin requests from browsers, by the rules of the bucket. */
#ifndef S3_CORS_H
#define S3_CORS_H

#include "client/s3/request/s3_request.h"

/* Adds the headers of the first matching rule to a response, which may be an error. */
void cors_add_headers(struct request *request);

#endif
