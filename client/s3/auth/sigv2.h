/* sigv2: AWS Signature Version 2, of requests and forms. Pure. */
#ifndef S3_SIGV2_H
#define S3_SIGV2_H

#include "authorization.h"

/* REQUIRES: authorization_adopt_query, if the signature is in the query. */
enum s3_err sigv2_verify(struct request *request, const struct authorization *authorization,
                         const char *secret) GFS_MUST_CHECK;

#endif
