/*
 * segment_file: a file that grows by whole pages, bypassing the page cache. store_log's own.
 * Floor 2.
 *
 * One writer at a time; any thread reads. Writes are direct where the file system can do that: a
 * buffered one is copied once more and then written by a kernel thread that nobody paces. Blocks
 * are preallocated past the end, which spares the file system an allocation at each write.
 */
#ifndef CHUNKSERVER_SEGMENT_FILE_H
#define CHUNKSERVER_SEGMENT_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define SEGMENT_PAGE_BYTES       4096u
#define SEGMENT_ALIGN_MAX_BYTES  65536u /* larger sectors are written through the page cache */
#define SEGMENT_FULL_BYTES       (256ull << 20) /* the commit that reaches it is the last */
#define SEGMENT_DIRECT_MIN_BYTES (256u << 10)   /* shorter reads go through the page cache */

struct segment_file;

/* dir/segment; with make, dir is made as well, and nothing may be there. IO, NO_SPACE, NO_FILES,
 * NO_MEMORY, LOCAL. */
enum gfs_err segment_file_open(const char *dir, bool make,
                               struct segment_file **ret_file) GFS_MUST_CHECK;
void segment_file_close(struct segment_file *file);
/* Also true if stat fails: the open will report the error. */
bool segment_file_is_in(const char *dir);
/* Removes the file, its note and dir. OK if they do not exist. */
enum gfs_err segment_file_remove(const char *dir) GFS_MUST_CHECK;

uint64_t segment_file_size(const struct segment_file *file);
/* What the file system asks of direct writes: a power of two from SEGMENT_PAGE_BYTES to
 * SEGMENT_ALIGN_MAX_BYTES. */
size_t segment_file_alignment(const struct segment_file *file);
/* Writes whole pages; directly if offset, length and memory have the file's alignment. After IO or
 * NO_SPACE the range's contents are unknown. */
enum gfs_err segment_file_write(struct segment_file *file, uint64_t at, const void *pages,
                                size_t len_bytes, bool sync) GFS_MUST_CHECK;
/* Truncates to size_bytes and syncs. IO, LOCAL. */
enum gfs_err segment_file_cut(struct segment_file *file, uint64_t size_bytes) GFS_MUST_CHECK;
/* Fewer bytes than asked for only at the end of the file. */
enum gfs_err segment_file_read(const struct segment_file *file, uint64_t at, void *ret_bytes,
                               size_t len_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* The range in a mapping of the file, valid until the file is closed. NULL unless all of it is in
 * the page cache. A page that is evicted later and cannot be read again raises SIGBUS: see
 * kv_fault.h. */
const uint8_t *segment_file_cached(struct segment_file *file, uint64_t at, size_t len_bytes);
/* Notes a read of at least SEGMENT_DIRECT_MIN_BYTES. False if the range was read or read ahead
 * before, since the file was opened. */
bool segment_file_note_read(struct segment_file *file, uint64_t at, size_t len_bytes);
/* As segment_file_read, but bypasses the page cache. False: any error, or the file system cannot do
 * it. REQUIRES: offset, length and memory have the file's alignment. */
bool segment_file_read_direct(const struct segment_file *file, uint64_t at, void *ret_bytes,
                              size_t len_bytes, size_t *ret_len_bytes);
/* A hint; does not wait for the disk. */
void segment_file_read_ahead(struct segment_file *file, uint64_t at, size_t len_bytes);
/* Writes a note beside the file: data that can be rebuilt from it. The note is never synced, so it
 * may be missing or damaged later. */
void segment_file_note(const struct segment_file *file, const void *bytes, size_t len_bytes);
/* Reads the note; the caller frees it. NOT_FOUND: none, or larger than max_bytes. */
enum gfs_err segment_file_noted(const struct segment_file *file, size_t max_bytes,
                                uint8_t **ret_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* Frees blocks that were preallocated or left by a failed write; the writer is done. */
void segment_file_trim(struct segment_file *file);

#endif
