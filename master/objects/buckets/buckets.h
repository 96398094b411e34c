/*
 * buckets: reads the keys in a bucket, and the versions of their objects. Public header of
 * master/objects/buckets. Layer 5.
 */
#ifndef MASTER_OBJECTS_BUCKETS_H
#define MASTER_OBJECTS_BUCKETS_H

#include "key_list.h"
#include "versions.h"

#endif
