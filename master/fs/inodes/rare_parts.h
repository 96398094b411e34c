/*
 * rare_parts: a packed RareRecord as keys of the database. Part of inodes.h. Floor 5, pure.
 *
 * The record can exceed what a chunkserver accepts as one value, so it is stored in parts:
 *
 *   key    'X' · inode u64 · part u8, from 0
 *   value  bytes of the whole u32 · CRC-32C of the whole u32 (big-endian) · up to 16 KiB of it
 *
 * All parts are written together. The checksum lets a rebuild notice parts of different versions.
 */
#ifndef MASTER_RARE_PARTS_H
#define MASTER_RARE_PARTS_H

#include "namespace.h"
#include "store.pb-c.h"

#define RARE_KEY_BYTES  10U
#define RARE_PART_BYTES (16U << 10)
#define RARE_PARTS_MAX  12U
#define RARE_MAX_BYTES  ((size_t)RARE_PARTS_MAX * RARE_PART_BYTES)

/* Packed rare attributes, with room reserved in memory and in the changes. Zeroed: none. */
struct ns_rare_change {
    Gfs__RareRecord *record; /* NULL: the inode is to have none */
    uint8_t *packed;
    size_t packed_bytes;
    size_t held_bytes; /* in the changes */
};

/* Room in the changes for rare_parts_put. */
size_t rare_parts_room_bytes(size_t packed_bytes);
/* Replaces the keys of a record of former_bytes. An empty record has no keys. */
void rare_parts_put(uint64_t inode_id, struct ns_bytes packed, size_t former_bytes,
                    struct changes *changes);

/* Joins parts that arrive in key order. Zero it first. */
struct rare_join {
    uint64_t inode;
    uint8_t *data;
    uint32_t len_bytes;
    uint32_t total_bytes;
    uint32_t crc;
};
/* *ret_whole is the record of join->inode after its last part, valid until the next call, and empty
 * before. A first part starts afresh. CORRUPT: the part is malformed or does not continue the
 * record, which is then given up. NO_MEMORY. */
enum gfs_err rare_join_add(struct rare_join *join, struct ns_bytes key, struct ns_bytes value,
                           struct ns_bytes *ret_whole) GFS_MUST_CHECK;
/* True while parts are missing. */
bool rare_join_waits(const struct rare_join *join);
void rare_join_release(struct rare_join *join);

/* Unpacks and validates a record. CORRUPT. Free it with gfs__rare_record__free_unpacked. */
enum gfs_err rare_unpack(struct ns_bytes packed, Gfs__RareRecord **ret_record) GFS_MUST_CHECK;

#endif
