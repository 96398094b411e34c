/* Records into the database that is made. */
#include <stdlib.h>

#include "common/kv/kv.h"
#include "rebuild_writer.h"

#define BATCH_BYTES (1u << 20)

enum gfs_err rebuild_flush(struct rebuild_writer *writer)
{
    enum gfs_err err = kv_write(writer->kv, writer->batch, false);
    kv_batch_clear(writer->batch);
    return err;
}

enum gfs_err rebuild_put(struct rebuild_writer *writer, const void *key, size_t key_bytes,
                         const void *value, size_t value_bytes)
{
    kv_batch_put(writer->batch, key, key_bytes, value, value_bytes);
    return kv_batch_bytes(writer->batch) < BATCH_BYTES ? GFS_OK : rebuild_flush(writer);
}

enum gfs_err rebuild_put_message(struct rebuild_writer *writer, const void *key, size_t key_bytes,
                                 const ProtobufCMessage *message)
{
    size_t bytes = protobuf_c_message_get_packed_size(message);
    uint8_t *value = malloc(bytes + 1);
    if (value == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    protobuf_c_message_pack(message, value);
    enum gfs_err err = rebuild_put(writer, key, key_bytes, value, bytes);
    free(value);
    return err;
}

void rebuild_list_add(struct rebuild_list *list, uint64_t id)
{
    if (list->count < REBUILD_LIST_MAX) {
        list->ids[list->count] = id;
    }
    list->count++;
}
