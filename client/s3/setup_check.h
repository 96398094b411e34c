/* setup_check: finds at the start what would otherwise only show as AccessDenied for everybody. */
#ifndef S3_SETUP_CHECK_H
#define S3_SETUP_CHECK_H

#include "client/s3/request/s3_request.h"

/* Logs one line for a mistake. False: it is in the options, so only a restart can mend it. */
bool setup_check(const struct gateway *gateway);

#endif
