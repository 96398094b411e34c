#include "record_kind.h"

#include "common/pack/pack.h"

void record_set_key(uint8_t ret_key[RECORD_NAME_KEY_BYTES], enum record_kind kind, uint64_t id)
{
    ret_key[0] = (uint8_t)kind;
    be64_put(ret_key + 1, id);
}

void record_put(struct changes *changes, const void *key, size_t key_bytes,
                const ProtobufCMessage *message)
{
    struct pack pack;
    size_t bytes = pack_init(&pack, message);
    pack_write(&pack, changes_put(changes, key, key_bytes, bytes));
}
