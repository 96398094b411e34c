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

enum gfs_err record_store(struct changes *changes, const void *key, size_t key_bytes,
                          const ProtobufCMessage *message)
{
    size_t bytes = protobuf_c_message_get_packed_size(message);
    enum gfs_err err = changes_reserve(changes, CHANGES_HEAD_BYTES + key_bytes + bytes);
    if (err == GFS_OK && bytes == 0) {
        changes_delete(changes, key, key_bytes);
    } else if (err == GFS_OK) {
        record_put(changes, key, key_bytes, message);
    }
    return err;
}
