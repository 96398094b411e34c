/*
 * s3_notify: notifications about objects: a bucket's rules, listeners, and the delivery to
 * webhooks. Public header of client/s3/notify. Layer 7.
 */
#ifndef S3_NOTIFY_MODULE_H
#define S3_NOTIFY_MODULE_H

#include "delivery.h"
#include "rules.h"

#endif
