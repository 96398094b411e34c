/*
 * split: separates the bytes that differ between S3 objects from a list of attributes. Layer 5.
 *
 * The protobuf encoding only guides which spans are cut out. Joining copies them back, so any value
 * returns byte for byte, even a malformed one.
 */
#ifndef MASTER_FS_DEDUP_SPLIT_H
#define MASTER_FS_DEDUP_SPLIT_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#define SPLIT_LIST_MAX_BYTES 512U
#define SPLIT_SPANS_MAX      32U

struct split_span {
    uint16_t at;
    uint16_t own_bytes : 15;
    uint16_t is_hex : 1; /* each own byte stands for two lowercase digits */
};

struct split {
    size_t list_bytes;
    size_t template_bytes;
    size_t own_bytes;
    /* The list with its spans zeroed, then the spans. */
    uint8_t template[SPLIT_LIST_MAX_BYTES + SPLIT_SPANS_MAX * sizeof(struct split_span)];
    uint8_t own[SPLIT_LIST_MAX_BYTES];
};

/* `object` is a packed S3ObjectRecord within the list. False: the list is not worth splitting. */
bool split_init(struct split *split, ProtobufCBinaryData list, ProtobufCBinaryData object);
void split_join(ProtobufCBinaryData template, size_t list_bytes, const uint8_t *own,
                uint8_t ret_list[SPLIT_LIST_MAX_BYTES]);

#endif
