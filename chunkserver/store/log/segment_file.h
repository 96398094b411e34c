/*
 * segment_file: a file that grows by whole pages, past the page cache. store_log's own. Floor 2.
 *
 * One writer at a time; any thread reads. Writes are direct where the file system can do that: a
 * buffered one is copied once more and then written by a kernel thread that nobody paces. Blocks
 * are taken ahead of the end, which spares the file system an allocation at each write.
 */
#ifndef CHUNKSERVER_SEGMENT_FILE_H
#define CHUNKSERVER_SEGMENT_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define SEGMENT_PAGE_BYTES 4096u
#define SEGMENT_FULL_BYTES (256ull << 20) /* the commit that reaches it is the last */

struct segment_file;

/* dir/segment; with make, dir is made as well, and nothing may be there. IO, NO_SPACE, NO_FILES,
 * NO_MEMORY, LOCAL. */
enum gfs_err segment_file_open(const char *dir, bool make,
                               struct segment_file **ret_file) GFS_MUST_CHECK;
void segment_file_close(struct segment_file *file);
/* Also when it cannot be looked at: that shows when it is opened. */
bool segment_file_is_in(const char *dir);
/* The file and dir, with what was noted. OK when there is neither. */
enum gfs_err segment_file_remove(const char *dir) GFS_MUST_CHECK;

uint64_t segment_file_size(const struct segment_file *file);
/* Whole pages at a page's begin, from memory that begins at one too. IO, NO_SPACE: what the file
 * holds there is unknown. */
enum gfs_err segment_file_write(struct segment_file *file, uint64_t at, const void *pages,
                                size_t len_bytes, bool sync) GFS_MUST_CHECK;
/* What is behind size_bytes goes, the rest is durable. IO, LOCAL. */
enum gfs_err segment_file_cut(struct segment_file *file, uint64_t size_bytes) GFS_MUST_CHECK;
/* Fewer bytes than asked for only at the end of the file. */
enum gfs_err segment_file_read(const struct segment_file *file, uint64_t at, void *ret_bytes,
                               size_t len_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* A hint; does not wait for the disk. */
void segment_file_read_ahead(const struct segment_file *file, uint64_t at, size_t len_bytes);
/* Something that can be made anew from the file, kept beside it. It may be gone, or be damaged, the
 * next time: nobody syncs it. */
void segment_file_note(const struct segment_file *file, const void *bytes, size_t len_bytes);
/* The caller's, to be freed. NOT_FOUND: nothing, or more than max_bytes. */
enum gfs_err segment_file_noted(const struct segment_file *file, size_t max_bytes,
                                uint8_t **ret_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* Gives back what was taken ahead, or by a write that failed; the writer is done. */
void segment_file_trim(struct segment_file *file);

#endif
