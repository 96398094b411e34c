/*
 * segment_sealed: the format of segment records when the disk is encrypted. segment's own. Floor 5.
 *
 *   sequence number | the rest of the header, hidden | data, sealed, bound to all before it
 */
#ifndef CHUNKSERVER_SEGMENT_SEALED_H
#define CHUNKSERVER_SEGMENT_SEALED_H

#include "common/seal/seal.h"
#include "store_record.h"

#define SEGMENT_SEALED_KEY_BYTES   (STORE_RECORD_KEY_BYTES + SEAL_HIDDEN_BYTES)
#define SEGMENT_SEALED_EXTRA_BYTES (SEAL_HIDDEN_BYTES + SEAL_EXTRA_BYTES)

/* ret_record has room for the record and SEGMENT_SEALED_EXTRA_BYTES. */
enum gfs_err segment_sealed_put(struct seal *seal, const uint8_t key[STORE_RECORD_KEY_BYTES],
                                const void *data, size_t data_bytes,
                                uint8_t *ret_record) GFS_MUST_CHECK;
/* Decrypts the header, and the data if there is room. CORRUPT: the record was altered. */
enum gfs_err segment_sealed_get(struct seal *seal, const uint8_t *stored, size_t stored_bytes,
                                uint8_t *ret_record, size_t max_bytes,
                                size_t *ret_len_bytes) GFS_MUST_CHECK;

#endif
