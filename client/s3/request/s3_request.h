/*
 * s3_request: a request and its response, the table of operations, and the gateway's options.
 * Door of client/s3/request.
 */
#ifndef S3_REQUEST_MODULE_H
#define S3_REQUEST_MODULE_H

#include "gateway.h"
#include "operation.h"
#include "origin.h"
#include "request.h"
#include "route.h"
#include "throttle.h"

#endif
