/* frame: see the layout in the header. */
#include "frame.h"

#include "common/base/base.h"
#include "gfs_limits.h"

#define FRAME_CRC_AT 36

static uint32_t frame_crc(const uint8_t *frame, uint32_t message_bytes)
{
    uint32_t crc = crc32c(0, frame, FRAME_CRC_AT);

    return crc32c(crc, frame + FRAME_HEADER_BYTES, message_bytes);
}

void frame_encode(const struct frame_header *header, uint8_t *frame)
{
    le32_put(frame, GFS_PROTO_MAGIC);
    le16_put(frame + 4, header->version);
    le16_put(frame + 6, header->type);
    le64_put(frame + 8, header->id);
    le16_put(frame + 16, header->flags);
    le16_put(frame + 18, header->retry_age_s);
    le32_put(frame + 20, header->message_bytes);
    le32_put(frame + 24, header->payload_bytes);
    le32_put(frame + 28, header->timeout_ms);
    le32_put(frame + 32, header->term);
    le32_put(frame + FRAME_CRC_AT, frame_crc(frame, header->message_bytes));
}

enum gfs_err frame_decode(const uint8_t *frame, struct frame_header *ret_header)
{
    struct frame_header header;

    if (le32_get(frame) != GFS_PROTO_MAGIC)
        return GFS_ERR_PROTO;
    header.version = le16_get(frame + 4);
    header.type = le16_get(frame + 6);
    header.id = le64_get(frame + 8);
    header.flags = le16_get(frame + 16);
    header.retry_age_s = le16_get(frame + 18);
    header.message_bytes = le32_get(frame + 20);
    header.payload_bytes = le32_get(frame + 24);
    header.timeout_ms = le32_get(frame + 28);
    header.term = le32_get(frame + 32);
    if (header.flags & ~(FRAME_FLAG_REPLY | FRAME_FLAG_ERROR) || header.flags == FRAME_FLAG_ERROR ||
        header.message_bytes > GFS_MESSAGE_MAX_BYTES ||
        header.payload_bytes > GFS_PAYLOAD_MAX_BYTES)
        return GFS_ERR_PROTO;
    *ret_header = header;
    return GFS_OK;
}

enum gfs_err frame_check(const uint8_t *frame, const struct frame_header *header)
{
    uint32_t crc = le32_get(frame + FRAME_CRC_AT);

    return crc == frame_crc(frame, header->message_bytes) ? GFS_OK : GFS_ERR_PROTO;
}
