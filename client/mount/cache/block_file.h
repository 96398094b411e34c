/*
 * block_file: up to 1 MiB of a chunk, in a file of the cache's directory. Layer 6. It waits for the
 * disk.
 *
 *   XX/ID:  | 64 KiB | trailer | 64 KiB | trailer | ... | last piece | trailer |
 *
 * Any piece may be missing. Its trailer has the writer's CRC, and a second CRC that ties it to the
 * file's name and its place. A name stands for the same bytes for ever, so readers take no lock and
 * nothing is synced: what a crash has torn fails the check.
 */
#ifndef CLIENT_CACHE_BLOCK_FILE_H
#define CLIENT_CACHE_BLOCK_FILE_H

#include <sys/stat.h>

#include "eviction.h"
#include "gfs_limits.h"

#define BLOCK_FILE_BYTES      (1U << 20)
#define BLOCK_FILE_PIECES     (BLOCK_FILE_BYTES / GFS_BLOCK_SIZE_BYTES)
#define BLOCK_FILE_SHARDS     256U
#define BLOCK_FILE_PATH_BYTES 36U

/* Whole pieces of one block. */
struct block_range {
    struct block_id id;
    uint32_t offset; /* in the block */
    uint32_t len_bytes;
    uint8_t *data;
    uint32_t crcs[BLOCK_FILE_PIECES]; /* for writing */
};

unsigned block_file_shard(struct block_id id);
void block_file_path(struct block_id id, char ret_path[BLOCK_FILE_PATH_BYTES]);
/* False: the cache makes no such name in that shard. */
bool block_file_parse(unsigned shard, const char *name, struct block_id *ret_id);
uint64_t block_file_now_us(void);
uint64_t block_file_used_us(const struct stat *st);
uint64_t block_file_disk_bytes(const struct stat *st);

/* These return 0 or an errno, and mark the block as used. ENOENT: a piece is missing. EBADMSG: one
 * is damaged. */
int block_file_read(int dir, const struct block_range *range);
/* Adds the file's growth to *inout_bytes, also after a failure. */
int block_file_write(int dir, const struct block_range *range, uint64_t *inout_bytes);

#endif
