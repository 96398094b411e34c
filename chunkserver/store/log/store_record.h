/*
 * store_record: what one record of the data log looks like. Pure. docs/internals/disk-format.md.
 * Floor 5.
 *
 * On LevelDB a record is one entry (for segments see segment_batch.h). Its header is the key
 * (sequence number first, so that keys only grow) and its data is the value, bare: building a batch
 * then copies data once, a pinned value is the data itself, and a scan of headers touches no data
 * pages.
 */
#ifndef CHUNKSERVER_STORE_RECORD_H
#define CHUNKSERVER_STORE_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "gfs_err.h"

#define STORE_RECORD_KEY_BYTES 92
#define STORE_RECORD_SEQ_BYTES 8
#define STORE_RECORD_HANDLE_AT 12 /* in the key */

enum store_record_kind {
    STORE_RECORD_HEAD = 1,     /* first of a database; as_of: first sequence of the one before */
    STORE_RECORD_WRITE = 2,    /* data: at most one block, within one block */
    STORE_RECORD_STATE = 3,    /* the chunk exists, with this state */
    STORE_RECORD_TRUNCATE = 4, /* state, and bytes at and behind chunk_length are zeros */
    STORE_RECORD_DELETE = 5,   /* the chunk is gone */
    STORE_RECORD_COPY = 6,     /* the chunk is made from the blocks of `source` */
    STORE_RECORD_APPEND = 7,   /* state, and an append that the chunk knows */
    STORE_RECORD_MAP = 8,      /* a block's bytes are in records that were written already */
};

enum {
    STORE_RECORD_MOVED = 1,   /* a rewrite of bytes already in the chunk */
    STORE_RECORD_CORRUPT = 2, /* state: the chunk has lost something */
    STORE_RECORD_WHOLE = 8,   /* state: what was lost has been repaired */
    STORE_RECORD_ONCE = 16,   /* WRITE: not an append, but retries are detected */
    STORE_RECORD_CARRIED = 4, /* stands for a record at as_of whose database was destroyed */
    STORE_RECORD_MAPPED =
        32, /* COPY, MAP: the value lists what the blocks are made of, store_map.h */
    STORE_RECORD_INCOMING = 64, /* state: an incomplete copy; WHOLE ends it */
};

struct store_record {
    uint64_t seq;
    enum store_record_kind kind;
    uint32_t flags;
    uint64_t handle;
    uint64_t serial;
    uint64_t prev_seq; /* of the record before it of the same chunk, 0 for its first */
    uint64_t as_of;
    uint64_t family;       /* chunks copied from each other share it */
    uint64_t source;       /* COPY: of what; WRITE, APPEND: the producer, 0: no append */
    uint64_t sequence;     /* WRITE, APPEND: the producer's */
    uint32_t version;      /* of the chunk, after the record */
    uint32_t chunk_length; /* likewise */
    uint32_t offset_bytes; /* WRITE, APPEND: in the chunk */
    uint32_t length_bytes; /* WRITE: of the data */
    uint32_t data_crc;     /* APPEND: the length of what was appended */
    const uint8_t *map;    /* not in the key. MAPPED: the value, borrowed; or NULL */
};

void store_record_encode(const struct store_record *record,
                         uint8_t ret_key[STORE_RECORD_KEY_BYTES]);
/* CORRUPT unless the key is whole and its CRC holds. */
enum gfs_err store_record_decode(const void *key, size_t key_bytes,
                                 struct store_record *ret_record) GFS_MUST_CHECK;
/* Do these bytes begin with an intact key and its intact data? */
bool store_record_is_whole(const uint8_t *bytes, size_t len);

/* kv_options.clear: where disks are encrypted only the sequence number can be read. */
static inline size_t store_record_clear(const void *key, size_t key_bytes, size_t *ret_handle_at)
{
    (void)key;
    *ret_handle_at = STORE_RECORD_HANDLE_AT;
    return key_bytes < STORE_RECORD_SEQ_BYTES ? key_bytes : STORE_RECORD_SEQ_BYTES;
}

/* The record describes an append that belongs in the chunk's window. */
static inline bool store_record_is_append(const struct store_record *record)
{
    return (record->kind == STORE_RECORD_WRITE || record->kind == STORE_RECORD_APPEND) &&
           record->source != 0;
}

#endif
