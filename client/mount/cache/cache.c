/* Reading through the disk cache. Layer 6. */
#include "cache.h"

#include <string.h>
#include <sys/param.h>

#include "client/lib/file/file.h"

/* A piece of a file that lies in one block, and what the cache would store for it. */
struct access {
    struct reader *reader;
    struct cache_disk *disk;
    struct read_piece wanted;
    struct location *location;
    struct read_piece stored; /* `wanted`, widened to the ranges that have a CRC */
    struct block_range range;
};

/* The counter covers every change that was committed, and the version those of dead writers. */
static bool name_block(struct access *access)
{
    const struct location *location = access->location;
    uint64_t key[] = {0,
                      0,
                      access->reader->inode,
                      location->change,
                      location->handle,
                      location->version,
                      location->length_bytes,
                      access->wanted.file_offset / BLOCK_FILE_BYTES};
    uint8_t digest[AUTH_SHA256_BYTES];
    memcpy(key, location->cluster_id, GFS_UUID_BYTES);
    if (!auth_sha256(key, sizeof(key), digest)) {
        return false;
    }
    memcpy(&access->range.id, digest, sizeof(access->range.id));
    return true;
}

/* False: the cache has nothing to do with it. REQUIRES: some of it is below the chunk's length. */
static bool plan(struct access *access)
{
    const struct location *location = access->location;
    const struct read_piece *wanted = &access->wanted;
    uint32_t skipped_bytes = wanted->chunk_offset % GFS_BLOCK_SIZE_BYTES;
    uint32_t end = roundup(wanted->chunk_offset + wanted->length_bytes, GFS_BLOCK_SIZE_BYTES);
    access->stored = *wanted;
    access->stored.file_offset -= skipped_bytes;
    access->stored.chunk_offset -= skipped_bytes;
    access->stored.length_bytes = MIN(end, location->length_bytes) - access->stored.chunk_offset;
    access->range.offset = access->stored.chunk_offset % BLOCK_FILE_BYTES;
    access->range.len_bytes = access->stored.length_bytes;
    return location->change != 0 && !location->needs_encryption && name_block(access);
}

/* *ret_buf has access->stored; NULL: read it as without a cache. Adds to *inout_flags. */
static enum gfs_err get(struct access *access, bool is_warmup, struct buf **ret_buf,
                        unsigned *inout_flags)
{
    const struct location *location = access->location;
    if (!plan(access)) {
        *inout_flags |= location->needs_encryption ? CACHE_WARM_ENCRYPTED : CACHE_WARM_UNSUPPORTED;
        return GFS_OK;
    }
    *ret_buf = cache_disk_get(access->disk, &access->range);
    if (*ret_buf != NULL) {
        return GFS_OK;
    }
    if (!location->is_stable || cache_disk_is_bypassed(access->disk)) {
        *inout_flags |= location->is_stable ? CACHE_WARM_DISK : CACHE_WARM_UNSTABLE;
        return GFS_OK;
    }
    bool is_named = false; /* the bytes are those that access->range.id stands for */
    uint64_t began_us = clock_now_us();
    enum gfs_err err = reader_read_version(access->reader, &access->stored, location, ret_buf,
                                           access->range.crcs, &is_named);
    if (err != GFS_OK) {
        return err;
    }
    cache_disk_note_miss(access->disk, access->stored.length_bytes, clock_now_us() - began_us);
    if (!is_named) {
        *inout_flags |= CACHE_WARM_UNSTABLE;
    } else if (cache_disk_put(access->disk, &access->range, *ret_buf, is_warmup)) {
        *inout_flags |= CACHE_WARM_FETCHED;
    } else {
        *inout_flags |= CACHE_WARM_DISK;
    }
    return GFS_OK;
}

/* Fills `dest` with the start of the piece, as far as its chunk stores it. NULL: a warmup. */
static enum gfs_err read_stored(struct access *access, uint8_t *dest, uint32_t *ret_len_bytes,
                                unsigned *inout_flags)
{
    const struct read_piece *wanted = &access->wanted;
    enum gfs_err err = reader_locate(access->reader, wanted, &access->location);
    if (err != GFS_OK || access->location == NULL) {
        return err;
    }
    struct buf *buf = NULL;
    uint32_t real_bytes = read_plan_real_bytes(wanted, access->location);
    if (real_bytes > 0) {
        err = get(access, dest == NULL, &buf, inout_flags);
    }
    if (buf != NULL && dest != NULL) {
        memcpy(dest, buf->data + (wanted->chunk_offset - access->stored.chunk_offset), real_bytes);
        *ret_len_bytes = real_bytes;
    }
    buf_unref(buf);
    location_unref(access->location);
    return err;
}

static enum gfs_err read_blocks(struct reader *reader, uint64_t offset, uint8_t *dest,
                                uint64_t len_bytes, unsigned *inout_flags)
{
    enum gfs_err err = GFS_OK;
    for (uint64_t at = 0; at < len_bytes && err == GFS_OK;) {
        struct access access = {.reader = reader, .disk = reader_disk_cache(reader)->arg};
        access.wanted = read_plan_cut(offset + at, offset + len_bytes, reader->chunk_size_bytes,
                                      BLOCK_FILE_BYTES);
        uint32_t got_bytes = 0;
        err = read_stored(&access, dest != NULL ? dest + at : NULL, &got_bytes, inout_flags);
        if (err == GFS_OK && dest != NULL && got_bytes < access.wanted.length_bytes) {
            err = reader_read(reader, offset + at + got_bytes, dest + at + got_bytes,
                              access.wanted.length_bytes - got_bytes);
        }
        at += access.wanted.length_bytes;
    }
    return err;
}

static enum gfs_err read_through(struct reader *reader, uint64_t offset, uint8_t *dest,
                                 uint64_t len_bytes)
{
    unsigned flags = 0;
    return read_blocks(reader, offset, dest, len_bytes, &flags);
}

enum gfs_err cache_warm(struct gfs_file *file, uint64_t offset, unsigned *ret_flags)
{
    struct reader *reader = file_reader(file);
    unsigned flags = 0;
    uint64_t size_bytes = 0;
    enum gfs_err err = reader_size_for(reader, MIN(offset, (uint64_t)INT64_MAX) + 1, &size_bytes);
    if (err == GFS_OK && offset < size_bytes) {
        err = read_blocks(reader, offset, NULL, MIN(size_bytes - offset, CACHE_WARM_BYTES), &flags);
    }
    if (err == GFS_OK) {
        *ret_flags = flags;
    }
    return err;
}

enum gfs_err cache_start(struct gfs *fs, const struct cache_disk_options *options,
                         struct cache_disk **ret_disk)
{
    struct cache_disk *disk = cache_disk_new(options);
    if (disk == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "cannot start the disk cache: out of memory");
    }
    struct read_cache *hook = need_memory(sizeof(*hook));
    *hook = (struct read_cache){.read = read_through, .arg = disk};
    fs_set_read_cache(fs, hook);
    *ret_disk = disk;
    return GFS_OK;
}
