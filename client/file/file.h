/*
 * file: an open file of gfs.h. Door of client/file, where the functions of gfs.h are: open files,
 * directories, attributes, chunks and their integrity.
 */
#ifndef CLIENT_FILE_H
#define CLIENT_FILE_H

#include <pthread.h>

#include "client/append/append.h"
#include "client/read/read.h"
#include "client/write/write.h"
#include "master.pb-c.h"

/* Bytes of the file that gfs_read_record has at hand; one thread at a time. */
struct record_buffer {
    uint8_t *data;
    size_t cap_bytes;
    uint64_t offset; /* of data in the file */
    size_t len_bytes;
};

struct gfs_file {
    /* set at open, then only read */
    struct gfs *fs;
    char *path;
    int flags;
    uint64_t inode;
    struct writer *writer; /* NULL: open for reading only */

    struct reader reader;

    pthread_mutex_t position_lock; /* of the rest; held through gfs_read and gfs_write */
    uint64_t position;
    struct readahead ahead;
    uint64_t ahead_commits; /* the writer's commit count when read-ahead began */
    uint8_t *lent;          /* gfs_read_borrow's buffer when it may not read ahead */

    struct append append;
    struct record_buffer records;
};

/* chunks.c: like gfs_chunks, but by inode, even if the path now names another file. *ret_passes:
 * malloc'd, one per replica in chunk order; ret_passes may be NULL. skips_holes: holes are left
 * out. */
enum gfs_err file_chunks(struct gfs *fs, const char *path, uint64_t inode, bool skips_holes,
                         struct gfs_chunk_info **ret_chunks, struct token_pass **ret_passes,
                         size_t *ret_count) GFS_MUST_CHECK;
/* The same for the file now at `path`. */
enum gfs_err file_chunks_at(struct gfs *fs, const char *path, struct gfs_chunk_info **ret_chunks,
                            struct token_pass **ret_passes, size_t *ret_count) GFS_MUST_CHECK;
/* meta.c: truncates by inode. Sets the error text. */
enum gfs_err file_truncate(struct gfs *fs, const char *path, uint64_t inode,
                           uint64_t size_bytes) GFS_MUST_CHECK;
/* path: where msg is to change something; ret_changed may be NULL. */
enum gfs_err file_setattr(struct gfs *fs, const char *what, const char *path,
                          Gfs__SetattrRequest *msg, uint64_t *ret_changed) GFS_MUST_CHECK;

#endif
