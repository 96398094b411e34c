/*
 * acks: tells the master which results of operations have arrived, so that it need not keep them
 * for a retry. They are sent in batches. A lost one only makes the master keep a result longer.
 */
#ifndef CLIENT_ACKS_H
#define CLIENT_ACKS_H

#include <protobuf-c/protobuf-c.h>

#include "fs.h"

/* Any thread. The operation has succeeded, and its id will not be sent again. */
void acks_add(struct gfs *fs, const uint8_t id[FS_ID_BYTES]);
/* The same for a request, if it has an op_id. */
void acks_add_request(struct gfs *fs, const ProtobufCMessage *msg);

#endif
