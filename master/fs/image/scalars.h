/*
 * scalars: a short cut for records that consist of numbers alone, as nearly all do. Floor 5, pure.
 *
 * protobuf-c reads a message in two passes, which was a quarter of a start. This takes one, by the
 * same descriptor, and judges nothing: whatever is unusual in any way is left to protobuf-c.
 */
#ifndef MASTER_SCALARS_H
#define MASTER_SCALARS_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* Of a proto3 message. True: ret_message, of type->sizeof_message bytes, is as
 * protobuf_c_message_unpack would make it. False: it holds nothing of use. */
bool scalars_unpack(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len_bytes,
                    void *ret_message);

#endif
