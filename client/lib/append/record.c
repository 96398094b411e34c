#include "record.h"

#include <string.h>

#include "common/base/base.h"

enum {
    AT_MAGIC = 0,
    AT_LENGTH = 4,
    AT_CRC = 8,
    AT_HEADER_CRC = 12,
    AT_PRODUCER = 16,
    AT_SEQUENCE = 24
};

static uint32_t header_crc(const uint8_t bytes[GFS_RECORD_HEADER_BYTES])
{
    uint32_t crc = crc32c(0, bytes, AT_HEADER_CRC);
    return crc32c(crc, bytes + AT_PRODUCER, GFS_RECORD_HEADER_BYTES - AT_PRODUCER);
}

void record_encode(const struct record_header *header, uint8_t ret_bytes[GFS_RECORD_HEADER_BYTES])
{
    le32_put(ret_bytes + AT_MAGIC, GFS_RECORD_MAGIC);
    le32_put(ret_bytes + AT_LENGTH, header->length_bytes);
    le32_put(ret_bytes + AT_CRC, header->crc);
    le64_put(ret_bytes + AT_PRODUCER, header->producer);
    le64_put(ret_bytes + AT_SEQUENCE, header->sequence);
    le32_put(ret_bytes + AT_HEADER_CRC, header_crc(ret_bytes));
}

bool record_decode(const uint8_t bytes[GFS_RECORD_HEADER_BYTES], struct record_header *ret_header)
{
    uint32_t length_bytes = le32_get(bytes + AT_LENGTH);
    if (le32_get(bytes + AT_MAGIC) != GFS_RECORD_MAGIC || length_bytes > GFS_RECORD_MAX_BYTES ||
        le32_get(bytes + AT_HEADER_CRC) != header_crc(bytes)) {
        return false;
    }
    *ret_header = (struct record_header){
        .length_bytes = length_bytes,
        .crc = le32_get(bytes + AT_CRC),
        .producer = le64_get(bytes + AT_PRODUCER),
        .sequence = le64_get(bytes + AT_SEQUENCE),
    };
    return true;
}

size_t record_max(uint32_t chunk_size_bytes)
{
    uint32_t most = chunk_size_bytes / 4;
    if (most > GFS_RECORD_MAX_BYTES)
        most = GFS_RECORD_MAX_BYTES;
    return most - GFS_RECORD_HEADER_BYTES;
}
