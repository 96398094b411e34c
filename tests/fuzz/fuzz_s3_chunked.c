/* An aws-chunked body, parsed whole and in pieces whose size is byte 0. Both must give the same. */
#include <assert.h>
#include <stdint.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/auth/chunked.h"
#include "common/base/base.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static uint32_t add_text(uint32_t crc, const char *text)
{
    return text != NULL ? crc32c(crc, text, strlen(text) + 1) : crc;
}

/* Returns a CRC of all that the parser has found. */
static uint32_t parse(const uint8_t *data, size_t len_bytes, size_t piece_bytes)
{
    struct chunked chunked = {0};
    uint32_t crc = 0;
    for (const uint8_t *end = data + len_bytes; data < end;) {
        const uint8_t *before = data;
        size_t left_bytes = MIN(piece_bytes, (size_t)(end - data));
        const uint8_t *piece_end = data + left_bytes;
        struct chunked_event event = chunked_next(&chunked, &data, &left_bytes);
        assert(data > before && data + left_bytes == piece_end);
        if (event.type == CHUNKED_MALFORMED) {
            return add_text(crc, "malformed");
        }
        if (event.type == CHUNKED_DATA) {
            assert(event.data >= before && event.data + event.len_bytes == data);
            crc = crc32c(crc, event.data, event.len_bytes);
        }
        crc = add_text(add_text(crc, event.name), event.value);
    }
    return add_text(crc, chunked_is_complete(&chunked) ? "complete" : "short");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    if (len_bytes > 0) {
        uint32_t whole = parse(data + 1, len_bytes - 1, SIZE_MAX);
        assert(whole == parse(data + 1, len_bytes - 1, 1 + data[0] % 32));
    }
    return 0;
}
