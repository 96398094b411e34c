/*
 * s3_iam: the actions of STS and IAM that the gateway serves (docs/reference/s3-keys.md). They
 * reach it as PostAction or GetAction. Public header of client/s3/iam. Layer 7.
 */
#ifndef S3_IAM_MODULE_H
#define S3_IAM_MODULE_H

#include "client/s3/request/s3_request.h"

/* Writes the error as the body, in the form that clients of STS and IAM parse. */
void action_write_error(struct request *request, enum s3_err err);

#endif
