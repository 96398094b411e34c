#include "record_kind.h"

#include <string.h>

#include "common/pack/pack.h"

void record_set_u64(uint8_t *at, uint64_t value)
{
    for (int i = 7; i >= 0; i--, value >>= 8) {
        at[i] = (uint8_t)value;
    }
}

uint64_t record_get_u64(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return __builtin_bswap64(value);
}

uint32_t record_get_u32(const uint8_t *at)
{
    uint32_t value;
    memcpy(&value, at, sizeof(value));
    return __builtin_bswap32(value);
}

void record_set_key(uint8_t ret_key[RECORD_NAME_KEY_BYTES], enum record_kind kind, uint64_t id)
{
    ret_key[0] = (uint8_t)kind;
    record_set_u64(ret_key + 1, id);
}

void record_put(struct changes *changes, const void *key, size_t key_bytes,
                const ProtobufCMessage *message)
{
    struct pack pack;
    size_t bytes = pack_init(&pack, message);
    pack_write(&pack, changes_put(changes, key, key_bytes, bytes));
}
