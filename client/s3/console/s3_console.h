/*
 * console: the web console (docs/reference/s3-console.md). Layer 7.
 * Public header of client/s3/console.
 *
 * The console is the static files in static/. They send ordinary signed requests, so the gateway
 * keeps no session for it. Objects are served from the same origin, so this module also keeps a
 * browser from running them there.
 */
#ifndef S3_CONSOLE_H
#define S3_CONSOLE_H

#include "client/s3/request/s3_request.h"

/* CreateBucket refuses this name. */
#define CONSOLE_PATH "/_console/"

/* Sets request->operation if the request is for the console. Such a request has no signature. */
bool console_route(struct request *request);
/* Adds the headers that deny a successful response the console's origin. */
void console_isolate(struct request *request);

#endif
