/*
 * kv_log: finds where a file in LevelDB's log format stops being valid. Private to kv. Floor 4.
 * It does no I/O.
 *
 * Write-ahead logs and the manifest have this format: blocks of 32 KiB, filled with fragments that
 * never cross a block's end. A record is one FULL fragment, or FIRST, any MIDDLE ones, and LAST.
 *
 *   fragment: masked CRC-32C of type and payload u32, payload length u16, type u8, payload
 */
#ifndef COMMON_KV_LOG_H
#define COMMON_KV_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KV_LOG_HEAD_BYTES 64u
/* A log whose length is a multiple of this may end in zeros that were written ahead. */
#define KV_LOG_STEP_BYTES (256U << 10)

struct kv_log {
    size_t used_bytes;    /* without such zeros; at least valid_bytes */
    size_t valid_bytes;   /* up to the end of the last record before the first bad one */
    size_t later_records; /* valid beginnings of records behind the bad one */
    /* The bad record has the size of a marker (kv_tail.h): the file ends within that size, or the
     * next record begins right behind it. */
    bool bad_is_marker;
    uint8_t last_head[KV_LOG_HEAD_BYTES]; /* the first bytes of the last valid record, then zeros */
};

/* A CRC as LevelDB stores it. */
uint32_t kv_log_mask(uint32_t crc);
/* Moves the payloads of the valid records to the front, without gaps. Returns their length. */
size_t kv_log_join(uint8_t *data, size_t len_bytes);
void kv_log_scan(const uint8_t *data, size_t len_bytes, struct kv_log *ret_log);
/* For a write-ahead log: the offset of the first record whose batch begins with a deletion, or
 * len_bytes. It sees every record that LevelDB would, also behind damage. */
size_t kv_log_first_provisional(const uint8_t *data, size_t len_bytes);
/* For a manifest: the oldest write-ahead log that its last valid record needs. False: it names
 * none. */
bool kv_log_oldest_needed(const struct kv_log *manifest, uint64_t *ret_number);

#endif
