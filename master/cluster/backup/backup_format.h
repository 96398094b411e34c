/*
 * backup_format: the bytes of a backup (docs/internals/disk-format-master.md). Floor 5, pure.
 *
 *   head, 64 bytes:   "GFSBACKU" · format u32 · epoch u32 · cluster id 16 · made ms i64
 *                     · id u64 · operations u48 · boot ms u48 · CRC-32C of the 60 bytes before
 *   block head, 20:   kind u32 (1 records, 2 end) · number u32 · bytes u32 · CRC-32C of them
 *                     · CRC-32C of the backup's id and the 16 bytes before
 *   records:          key bytes u16 · value bytes u32 · key · value, one after the other
 *   end:              keys u64 · bytes of keys and values u64                     (little-endian)
 *
 * Format 2 is encrypted. Its first block (kind 3) is the file KEY of the data directory. The bytes
 * of each later block are sealed with that key, and bound to the head and the block's number.
 *
 * Blocks are numbered from 0 without gaps and the end is one of them: what is cut short, put
 * together from two backups, or changed is noticed before any of it counts.
 */
#ifndef MASTER_BACKUP_FORMAT_H
#define MASTER_BACKUP_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

#define BACKUP_FORMAT           1u
#define BACKUP_FORMAT_ENCRYPTED 2U
#define BACKUP_HEAD_BYTES       64u
#define BACKUP_BLOCK_HEAD_BYTES 20u
#define BACKUP_END_BYTES        16u
#define BACKUP_RECORD_MIN_BYTES 6u
/* A block is closed at this size; it may exceed it by one record. */
#define BACKUP_BLOCK_BYTES (768u << 10)
#define BACKUP_PART_MAX_BYTES                                          \
    (2u << 20) /* a block with its head, and the head before the first \
                */

struct backup_head {
    uint32_t epoch; /* of the master that had the database: backup_restore goes above it */
    uint8_t cluster_id[GFS_UUID_BYTES];
    int64_t made_ms; /* since the epoch */
    uint64_t id;     /* random */
    /* These order the backups of one epoch without the wall clock. 0: not known. */
    uint64_t operations; /* 1 + the number of operations with an id so far */
    uint64_t boot_ms;    /* loop_now_ms of the running master */
    bool is_encrypted;
};

enum backup_kind {
    BACKUP_RECORDS = 1,
    BACKUP_END = 2,
    BACKUP_KEY = 3,
};

struct backup_block {
    enum backup_kind kind;
    uint32_t number;
    uint32_t len_bytes;
    uint32_t crc;
};

struct backup_record {
    const uint8_t *key;
    size_t key_bytes;
    const uint8_t *value;
    size_t value_bytes;
};

struct backup_end {
    uint64_t keys;
    uint64_t bytes;
};

void backup_put_head(const struct backup_head *head, uint8_t ret_bytes[BACKUP_HEAD_BYTES]);
/* BAD_FORMAT: not a backup, or one of a later program. CORRUPT. */
enum gfs_err backup_get_head(const uint8_t bytes[BACKUP_HEAD_BYTES],
                             struct backup_head *ret_head) GFS_MUST_CHECK;
/* Whether `head` has later metadata than `other`. REQUIRES: both are of one cluster. */
bool backup_is_newer(const struct backup_head *head, const struct backup_head *other);
/* Writes the head of the block that holds `data`. */
void backup_put_block(uint64_t backup_id, enum backup_kind kind, uint32_t number, const void *data,
                      uint32_t len_bytes, uint8_t ret_bytes[BACKUP_BLOCK_HEAD_BYTES]);
/* CORRUPT: not the block of this number of this backup, or impossible. */
enum gfs_err backup_get_block(uint64_t backup_id, uint32_t number,
                              const uint8_t bytes[BACKUP_BLOCK_HEAD_BYTES],
                              struct backup_block *ret_block) GFS_MUST_CHECK;
/* CORRUPT: the data does not match the block's head. */
enum gfs_err backup_check_block(const struct backup_block *block, const void *data) GFS_MUST_CHECK;

/* The associated data of an encrypted block. */
#define BACKUP_PLACE_BYTES (BACKUP_HEAD_BYTES + 8)
void backup_put_place(const struct backup_head *head, enum backup_kind kind, uint32_t number,
                      uint8_t ret_bytes[BACKUP_PLACE_BYTES]);

/* Bytes that the record takes; put writes them. */
size_t backup_record_bytes(const struct backup_record *record);
void backup_put_record(const struct backup_record *record, uint8_t *ret_bytes);
/* The next one of a checked block. *at starts at 0. NOT_FOUND: that was all. CORRUPT. */
enum gfs_err backup_get_record(const uint8_t *data, size_t len_bytes, size_t *at,
                               struct backup_record *ret_record) GFS_MUST_CHECK;
void backup_put_end(const struct backup_end *end, uint8_t ret_bytes[BACKUP_END_BYTES]);
void backup_get_end(const uint8_t bytes[BACKUP_END_BYTES], struct backup_end *ret_end);

#endif
