/*
 * file: an open file: its reads, writes and records. Public header of client/lib/file.
 */
#ifndef CLIENT_FILE_H
#define CLIENT_FILE_H

#include <pthread.h>

#include "client/lib/append/append.h"
#include "client/lib/read/read.h"
#include "client/lib/write/write.h"
#include "master.pb-c.h"

/* Bytes of the file that gfs_read_record has at hand; one thread at a time. */
struct record_buffer {
    uint8_t *data;
    size_t cap_bytes;
    uint64_t offset; /* of data in the file */
    size_t len_bytes;
    _Atomic bool is_outdated; /* a truncation may have come since; any thread */
};

/* What is known of an inode's data, and its unsynced writes. Open files may share one. */
struct file_cache {
    char *path;            /* for error texts */
    struct writer *writer; /* NULL: it cannot be written */
    struct reader reader;
    struct prefetch *_Atomic prefetch; /* that has read it; may be NULL */

    pthread_mutex_t ahead_lock; /* of the rest; taken after a file's position_lock */
    struct readahead ahead;
    uint64_t ahead_generation; /* of the writer and the reader, when read-ahead began */
};

struct file_cache_args {
    const char *path;
    uint64_t inode;
    uint32_t chunk_size_bytes;
    uint64_t size_bytes;
    int flags;                                /* WRITE and ATOMIC count */
    const struct write_lease *lease;          /* of chunk 0; may be NULL */
    uint64_t room_bytes;                      /* of an ATOMIC file */
    uint32_t stripes_code, stripes_min_bytes; /* likewise, as in CreateReply */
    const struct context *context;            /* may be NULL; must outlive the cache */
};

/* Both set the error text. */
enum gfs_err file_cache_new(struct gfs *fs, const struct file_cache_args *args,
                            struct file_cache **ret_cache) GFS_MUST_CHECK;
enum gfs_err file_cache_truncate(struct file_cache *cache, const struct context *context,
                                 uint64_t size_bytes, const uint8_t *op_id) GFS_MUST_CHECK;
void file_cache_free(struct file_cache *cache);

struct gfs_file {
    /* set at open, then only read */
    struct gfs *fs;
    const char *path; /* the cache's */
    int flags;
    uint64_t inode;
    struct file_cache *cache;
    struct writer *writer;         /* the cache's; NULL: open for reading only */
    const struct context *context; /* NULL: from gfs_open */
    bool shares_cache;
    /* Ends the file, and frees it and what it owns. syncs: gfs_close; else gfs_abandon. */
    enum gfs_err (*close)(struct gfs_file *file, bool syncs);

    pthread_mutex_t position_lock; /* of the rest; held through gfs_read and gfs_write */
    uint64_t position;
    uint8_t *lent; /* gfs_read_borrow's buffer when it may not read ahead */

    struct append append;
    struct record_buffer records;
};

/* For a zeroed file. The caller sets `close`; cache and context stay the caller's. */
void file_init(struct gfs_file *file, int flags, struct file_cache *cache,
               const struct context *context);
void file_release(struct gfs_file *file);
/* Whether it belongs to this process, and its session lasts. Sets the error text. */
enum gfs_err file_check_usable(const struct gfs_file *file, const char *what) GFS_MUST_CHECK;
/* Whether the arguments of gfs_open are valid. Sets the error text. */
enum gfs_err file_check_open(const struct gfs *fs, const char *path, int flags,
                             const struct gfs_create_options *opts) GFS_MUST_CHECK;
/* Deletes an ATOMIC file that will not be published. Keeps the error text. */
void file_drop_anonymous(struct gfs *fs, uint64_t inode, const struct context *context);

/* gfs_pread, with read-ahead unless `prefetch` is NULL. That must outlive the file. */
enum gfs_err file_pread(struct gfs_file *file, struct prefetch *prefetch,
                        const struct gfs_range *range, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* gfs_pwrite with a limit, as in writer_write_within. */
enum gfs_err file_write_within(struct gfs_file *file, uint64_t offset, const void *buf,
                               size_t len_bytes, uint32_t wait_ms,
                               size_t *ret_taken_bytes) GFS_MUST_CHECK;
/* WOULD_BLOCK: some writes have not reached the chunkservers in time. A sync reports the rest. */
enum gfs_err file_drain_within(struct gfs_file *file, uint32_t wait_ms) GFS_MUST_CHECK;
/* As writer_lease_within. */
enum gfs_err file_lease_within(struct gfs_file *file, uint32_t wait_ms) GFS_MUST_CHECK;
/* gfs_sync for a file of a session, as in writer_fsync. */
enum gfs_err file_fsync(struct gfs_file *file, bool data_only, uint64_t since_us,
                        struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
/* Whether its session has expired. */
bool file_has_expired(const struct gfs_file *file);
struct reader *file_reader(struct gfs_file *file);
/* Truncates by inode. Sets the error text. op_id has FS_ID_BYTES, or is NULL for a new one. */
enum gfs_err file_truncate(struct gfs *fs, const char *path, uint64_t inode,
                           const struct context *context, uint64_t size_bytes,
                           const uint8_t *op_id) GFS_MUST_CHECK;

#endif
