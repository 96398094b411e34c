/*
 * delivery: sends events to the webhooks that this gateway has claimed. Layer 7.
 *
 * Each webhook has a thread, which fetches a page of events and gives it to several senders. A key
 * always has the same sender, which stops at its first failure, so each key's events stay in order.
 * The master learns up to where all events were delivered; a successor repeats those after that.
 */
#ifndef S3_NOTIFY_DELIVERY_H
#define S3_NOTIFY_DELIVERY_H

#include "client/s3/request/s3_request.h"

struct delivery *delivery_start(struct gateway *gateway); /* NULL: it failed */
void delivery_stop(struct delivery *take_delivery);       /* accepts NULL */

#endif
