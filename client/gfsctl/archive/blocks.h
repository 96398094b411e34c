/*
 * blocks: the bytes of a file in an encrypted archive. Each block of 64 KiB has a slot of its own:
 *
 *   length u32 (little-endian) | that many bytes, sealed and bound to the block's number
 *
 * The rest of a short block reads as zeros. So does a slot that is a hole or cannot be decrypted:
 * the fingerprint in the manifest finds damage, and binds the blocks to their file.
 */
#ifndef GFSCTL_ARCHIVE_BLOCKS_H
#define GFSCTL_ARCHIVE_BLOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct seal;

/* The size of the stored file for a size of its contents, and the reverse. */
uint64_t blocks_stored_bytes(uint64_t size_bytes);
uint64_t blocks_content_bytes(uint64_t stored_bytes);
/* False: errno. */
bool blocks_read(struct seal *seal, int fd, uint64_t offset, void *ret_bytes, size_t len_bytes);
/* Replaces the block that begins at `offset`. */
bool blocks_write(struct seal *seal, int fd, uint64_t offset, const void *bytes, size_t len_bytes);

#endif
