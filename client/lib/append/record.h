/*
 * record: what an appended record looks like in a file. Pure.
 *
 *   | magic 4 | length 4 | payload CRC 4 | header CRC 4 | producer 8 | sequence 8 | payload |
 *
 * Numbers are little-endian. Both CRCs are CRC-32C; the header's covers its other 28 bytes.
 *
 * An append never crosses a chunk's end: the space left there is padding, which is zeros, as is
 * what a seal adds. A copy of the file may have another chunk size, so readers take any zeros
 * between records for padding. The first byte of a header is not zero.
 */
#ifndef CLIENT_RECORD_H
#define CLIENT_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

struct record_header {
    uint32_t length_bytes; /* of the payload */
    uint32_t crc;          /* of the payload */
    uint64_t producer;
    uint64_t sequence;
};

void record_encode(const struct record_header *header, uint8_t ret_bytes[GFS_RECORD_HEADER_BYTES]);
/* False: these bytes are no header. */
bool record_decode(const uint8_t bytes[GFS_RECORD_HEADER_BYTES], struct record_header *ret_header);
/* The largest payload in a file of such chunks. */
size_t record_max(uint32_t chunk_size_bytes);

#endif
