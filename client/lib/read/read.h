/*
 * read: bytes of a file from its replicas, to the caller or read ahead. Door of client/lib/read.
 * Which replica is asked next when one fails: read_plan.h. Floor 6.
 */
#ifndef CLIENT_READ_H
#define CLIENT_READ_H

#include "prefetch.h"
#include "read_many.h"
#include "readahead.h"
#include "reader.h"

#endif
