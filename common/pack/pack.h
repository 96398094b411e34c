/*
 * pack: packs a small proto3 message in one pass. Door of common/pack. Floor 3, pure.
 *
 * protobuf-c walks all fields of a message twice, for its size and for its bytes, which is a third
 * of the master's work for a stat. This walks them once, by the same descriptor, and leaves
 * whatever is unusual or large to protobuf-c.
 */
#ifndef COMMON_PACK_H
#define COMMON_PACK_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PACK_SMALL_BYTES 512U

/* Borrows the message, which must not change before pack_write. */
struct pack {
    size_t len_bytes;
    const ProtobufCMessage *large; /* NULL: the bytes are in `small` */
    uint8_t small[PACK_SMALL_BYTES];
};

/* Returns the message's packed size. */
size_t pack_init(struct pack *ret_pack, const ProtobufCMessage *message);
/* Writes the same bytes as protobuf_c_message_pack. */
void pack_write(const struct pack *pack, uint8_t *ret_bytes);
/* Unpacks a proto3 message of numbers, lists of fixed32 and lists of messages of numbers. True:
 * ret_message is as protobuf_c_message_unpack would make it. False: use that instead. The lists
 * come from the allocator, which must be an arena; with NULL there may be none. */
bool unpack_numbers(const ProtobufCMessageDescriptor *type, ProtobufCAllocator *allocator,
                    const uint8_t *data, size_t len_bytes, void *ret_message);
/* A deep copy, for protobuf_c_message_free_unpacked. NULL: out of memory. */
ProtobufCMessage *pack_copy(const ProtobufCMessage *msg);
/* Adds a copy of a page of chunkservers to *inout_all, which is NULL or a result of this function.
 * Its next_page is then the page's. False: out of memory. */
bool pack_add_servers(ProtobufCMessage **inout_all, const ProtobufCMessage *page);

#endif
