#include "segment_sealed.h"

#include <string.h>

#define HIDDEN_BYTES (SEGMENT_SEALED_KEY_BYTES - STORE_RECORD_SEQ_BYTES)

enum gfs_err segment_sealed_put(struct seal *seal, const uint8_t key[STORE_RECORD_KEY_BYTES],
                                const void *data, size_t data_bytes, uint8_t *ret_record)
{
    const struct seal_place number = {ret_record, STORE_RECORD_SEQ_BYTES};
    const struct seal_place header = {ret_record, SEGMENT_SEALED_KEY_BYTES};
    memcpy(ret_record, key, STORE_RECORD_SEQ_BYTES);
    enum gfs_err err = seal_hide(seal, &number, key + STORE_RECORD_SEQ_BYTES,
                                 STORE_RECORD_KEY_BYTES - STORE_RECORD_SEQ_BYTES,
                                 ret_record + STORE_RECORD_SEQ_BYTES);
    return err == GFS_OK ? seal_close_chunk(seal, le64_get(key + STORE_RECORD_HANDLE_AT), &header,
                                            data, data_bytes, ret_record + SEGMENT_SEALED_KEY_BYTES)
                         : err;
}

enum gfs_err segment_sealed_get(struct seal *seal, const uint8_t *stored, size_t stored_bytes,
                                uint8_t *ret_record, size_t max_bytes, size_t *ret_len_bytes)
{
    const struct seal_place number = {stored, STORE_RECORD_SEQ_BYTES};
    const struct seal_place header = {stored, SEGMENT_SEALED_KEY_BYTES};
    struct store_record record;
    if (stored_bytes < SEGMENT_SEALED_KEY_BYTES || max_bytes < STORE_RECORD_KEY_BYTES)
        return GFS_ERR_CORRUPT;
    memcpy(ret_record, stored, STORE_RECORD_SEQ_BYTES);
    enum gfs_err err = seal_show(seal, &number, stored + STORE_RECORD_SEQ_BYTES, HIDDEN_BYTES,
                                 ret_record + STORE_RECORD_SEQ_BYTES);
    if (err == GFS_OK)
        err = store_record_decode(ret_record, STORE_RECORD_KEY_BYTES, &record);
    *ret_len_bytes = STORE_RECORD_KEY_BYTES;
    if (err != GFS_OK || max_bytes == STORE_RECORD_KEY_BYTES)
        return err;
    size_t sealed_bytes = (size_t)record.length_bytes + SEAL_EXTRA_BYTES;
    if (stored_bytes < SEGMENT_SEALED_KEY_BYTES + sealed_bytes ||
        max_bytes < STORE_RECORD_KEY_BYTES + record.length_bytes)
        return GFS_ERR_CORRUPT;
    *ret_len_bytes += record.length_bytes;
    return seal_open_chunk(seal, record.handle, &header, stored + SEGMENT_SEALED_KEY_BYTES,
                           sealed_bytes, ret_record + STORE_RECORD_KEY_BYTES);
}
