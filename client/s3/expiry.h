/*
 * expiry: the thread that applies lifecycle rules. It scans every bucket that has some, as the
 * bucket's owner, and reads the rules again after each step of a scan.
 *
 * Gateways do not coordinate. A removal names the inode and change counter that the scan saw, so
 * it fails if another gateway was first, or if the object was replaced, written or retagged.
 */
#ifndef S3_EXPIRY_H
#define S3_EXPIRY_H

#include "client/s3/request/s3_request.h"

struct expiry;

struct expiry *expiry_start(struct gateway *gateway); /* NULL: there is no thread or memory */
/* Waits for the call to the cluster that is under way. */
void expiry_stop(struct expiry *expiry);

#endif
