#include "uuid.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/base.h"

void uuid_make(uint8_t ret_uuid[GFS_UUID_BYTES])
{
    ssize_t got;

    do /* it waits, and may be interrupted, only while a machine boots */
        got = getrandom(ret_uuid, GFS_UUID_BYTES, 0);
    while (got < 0 && errno == EINTR);
    assert(got == GFS_UUID_BYTES); /* so few bytes are always given whole */
    ret_uuid[6] = (uint8_t)((ret_uuid[6] & 0x0f) | 0x40);
    ret_uuid[8] = (uint8_t)((ret_uuid[8] & 0x3f) | 0x80);
}

bool uuid_parse(const char *text, uint8_t ret_uuid[GFS_UUID_BYTES])
{
    uint8_t uuid[GFS_UUID_BYTES];

    for (size_t i = 0; i < GFS_UUID_BYTES; i++) {
        if ((i == 4 || i == 6 || i == 8 || i == 10) && *text++ != '-')
            return false;
        int byte = text_parse_hex_byte(text);
        if (byte < 0) {
            return false;
        }
        uuid[i] = (uint8_t)byte;
        text += 2;
    }
    if (*text != '\0')
        return false;
    memcpy(ret_uuid, uuid, sizeof(uuid));
    return true;
}

bool uuid_is_zero(const uint8_t uuid[GFS_UUID_BYTES])
{
    static const uint8_t zero[GFS_UUID_BYTES];

    return memcmp(uuid, zero, sizeof(zero)) == 0;
}
