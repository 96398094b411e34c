/* Open files of gfs.h: what is read through client/lib/read, what is written through
 * client/lib/write. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/session/session.h"
#include "file.h"
#include "unsynced.h"

#define FILE_ABANDON_TIMEOUT_MS 2000u

/* ---- open ---------------------------------------------------------------------------------- */

static enum gfs_err check_flags(const char *path, int flags, const struct gfs_create_options *opts)
{
    const int known = GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE |
                      GFS_OPEN_TRUNCATE | GFS_OPEN_ATOMIC | GFS_OPEN_ENCRYPTED;
    const char *wrong = NULL;
    if ((flags & ~known) != 0 || (flags & (GFS_OPEN_READ | GFS_OPEN_WRITE)) == 0)
        wrong = "flags must include READ or WRITE and nothing unknown";
    else if (!(flags & GFS_OPEN_WRITE) && (flags & (GFS_OPEN_TRUNCATE | GFS_OPEN_ATOMIC)))
        wrong = "TRUNCATE and ATOMIC need WRITE";
    else if (!(flags & GFS_OPEN_CREATE) && (flags & (GFS_OPEN_EXCLUSIVE | GFS_OPEN_ATOMIC)))
        wrong = "EXCLUSIVE and ATOMIC need CREATE";
    else if ((flags & GFS_OPEN_ENCRYPTED) && !(flags & (GFS_OPEN_EXCLUSIVE | GFS_OPEN_ATOMIC)))
        wrong = "ENCRYPTED needs EXCLUSIVE or ATOMIC";
    else if (opts != NULL && opts->goal > GFS_GOAL_MAX)
        wrong = "the goal is at most 16 replicas";
    else if (opts != NULL && opts->chunk_size_bytes != 0 &&
             (opts->chunk_size_bytes < GFS_CHUNK_SIZE_MIN_BYTES ||
              opts->chunk_size_bytes > GFS_CHUNK_SIZE_MAX_BYTES ||
              (opts->chunk_size_bytes & (opts->chunk_size_bytes - 1)) != 0))
        wrong = "the chunk size must be a power of two from 1 MiB to 1 GiB";
    if (wrong != NULL)
        return failure_set(GFS_ERR_INVAL, "open %s: %s", path, wrong);
    return GFS_OK;
}

void file_init(struct gfs_file *file, int flags, struct file_cache *cache,
               const struct context *context)
{
    pthread_mutex_init(&file->position_lock, NULL);
    file->fs = cache->reader.fs;
    file->path = cache->path;
    file->flags = flags;
    file->inode = cache->reader.inode;
    file->cache = cache;
    file->writer = flags & GFS_OPEN_WRITE ? cache->writer : NULL;
    file->context = context;
    append_init(&file->append, &(struct append_file){
                                   .fs = file->fs,
                                   .path = file->path,
                                   .inode = file->inode,
                                   .chunk_size_bytes = cache->reader.chunk_size_bytes,
                                   .context = context,
                               });
}

void file_release(struct gfs_file *file)
{
    append_release(&file->append);
    free(file->records.data);
    free(file->lent);
    pthread_mutex_destroy(&file->position_lock);
}

bool file_has_expired(const struct gfs_file *file)
{
    return context_has_expired(file->context);
}

struct reader *file_reader(struct gfs_file *file)
{
    return &file->cache->reader;
}

enum gfs_err file_check_open(const struct gfs *fs, const char *path, int flags,
                             const struct gfs_create_options *opts)
{
    enum gfs_err err = check_flags(path, flags, opts);
    if (err == GFS_OK && fs->opts.at_ms != 0 && flags != GFS_OPEN_READ)
        err = failure_set(GFS_ERR_INVAL, "open %s: a view of an earlier time is read-only", path);
    if (err == GFS_OK && fs->opts.shadow_reads && flags != GFS_OPEN_READ)
        err = failure_set(GFS_ERR_INVAL, "open %s: with shadow_reads files can only be read", path);
    return err;
}

/* ---- read ---------------------------------------------------------------------------------- */

#define TRUNCATED_READ_TRIES 8U

/* Readers see what this file object wrote, synced or not. */
static enum gfs_err file_begin_read(struct gfs_file *file, uint64_t *ret_commits,
                                    bool *ret_unsynced)
{
    *ret_commits = 0;
    *ret_unsynced = false;
    if (!(file->flags & GFS_OPEN_READ))
        return failure_set(GFS_ERR_INVAL, "read %s: the file is not open for reading", file->path);
    enum gfs_err err = fs_check_process(file->fs);
    err = err == GFS_OK ? context_await(file->context, "read", file->path) : err;
    if (err != GFS_OK || file->cache->writer == NULL)
        return err;
    return unsynced_check(&file->cache->reader, file->cache->writer, ret_commits, ret_unsynced);
}

/* A read waits for a rate limit afterwards, when its length is known. If the session expired during
 * the read, the file's locks may not have protected it. */
static enum gfs_err file_end_read(const struct gfs_file *file, enum gfs_err err, size_t got_bytes)
{
    if (err != GFS_OK) {
        return err;
    }
    meter_call(file->fs->meter, file->context, TENANT_READ_BYTES, got_bytes);
    return context_await(file->context, "read", file->path);
}

static enum gfs_err check_range(const struct gfs_file *file, uint64_t offset, size_t len_bytes)
{
    if (offset > INT64_MAX || len_bytes > INT64_MAX - offset)
        return failure_set(GFS_ERR_INVAL, "%s: offset %llu and length %zu are too large",
                           file->path, (unsigned long long)offset, len_bytes);
    return GFS_OK;
}

/* What a truncation removes during the read would look like a hole, so that read is repeated. */
static enum gfs_err pread_stored(struct gfs_file *file, struct prefetch *prefetch, uint64_t commits,
                                 const struct gfs_range *range, size_t *ret_len_bytes)
{
    struct reader *reader = &file->cache->reader;
    const struct read_cache *disk = reader_disk_cache(reader);
    for (uint32_t tries = 1;; tries++) {
        uint64_t overruns = reader_overruns(reader);
        uint64_t generation = commits + overruns + reader_invalidations(reader);
        uint64_t size_bytes = 0;
        enum gfs_err err = reader_size_for(reader, range->offset + range->len_bytes, &size_bytes);
        struct gfs_range left = *range;
        left.len_bytes = read_many_bytes(range, size_bytes);
        if (err == GFS_OK && left.len_bytes > 0) {
            err = prefetch != NULL
                      ? prefetch_read(prefetch, reader, generation, &left, size_bytes)
                      : (disk != NULL ? disk->read : reader_read)(reader, left.offset, left.buf,
                                                                  left.len_bytes);
            err = file_end_read(file, err, left.len_bytes);
        }
        if (err != GFS_OK) {
            return err;
        }
        if (overruns == reader_overruns(reader) || tries == TRUNCATED_READ_TRIES) {
            *ret_len_bytes = left.len_bytes;
            return GFS_OK;
        }
    }
}

enum gfs_err file_pread(struct gfs_file *file, struct prefetch *prefetch,
                        const struct gfs_range *range, size_t *ret_len_bytes)
{
    uint64_t commits = 0;
    bool unsynced = false;
    enum gfs_err err = check_range(file, range->offset, range->len_bytes);
    if (err == GFS_OK)
        err = file_begin_read(file, &commits, &unsynced);
    if (unsynced) {
        size_t got_bytes = 0;
        err = unsynced_read(&file->cache->reader, file->cache->writer, range, &got_bytes);
        err = file_end_read(file, err, got_bytes);
        if (err == GFS_OK) {
            *ret_len_bytes = got_bytes;
        }
        return err;
    }
    if (err == GFS_OK && file->fs->opts.fresh_reads)
        err = reader_refresh(&file->cache->reader, range->offset);
    if (prefetch != NULL) {
        file->cache->prefetch = prefetch;
    }
    return err == GFS_OK ? pread_stored(file, prefetch, commits, range, ret_len_bytes) : err;
}

enum gfs_err gfs_pread(struct gfs_file *file, uint64_t offset, void *buf, size_t len_bytes,
                       size_t *ret_len_bytes)
{
    const struct gfs_range range = {.offset = offset, .buf = buf, .len_bytes = len_bytes};
    return file_pread(file, NULL, &range, ret_len_bytes);
}

static enum gfs_err pread_each(struct gfs_file *file, const struct gfs_range *ranges, size_t count,
                               size_t *ret_lens_bytes)
{
    size_t *lens_bytes = calloc(count, sizeof(*lens_bytes));
    if (lens_bytes == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", file->path);
    }
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < count && err == GFS_OK; i++) {
        err = file_pread(file, NULL, &ranges[i], &lens_bytes[i]);
    }
    if (err == GFS_OK) {
        memcpy(ret_lens_bytes, lens_bytes, count * sizeof(*lens_bytes));
    }
    free(lens_bytes);
    return err;
}

enum gfs_err gfs_pread_many(struct gfs_file *file, const struct gfs_range *ranges, size_t count,
                            size_t *ret_lens_bytes)
{
    uint64_t commits;
    bool unsynced = false;
    uint64_t size_bytes = 0;
    uint64_t end = 0;
    uint64_t overruns = reader_overruns(&file->cache->reader);
    enum gfs_err err = file_begin_read(file, &commits, &unsynced);
    for (size_t i = 0; i < count && err == GFS_OK; i++) {
        err = check_range(file, ranges[i].offset, ranges[i].len_bytes);
        if (err == GFS_OK && ranges[i].offset + ranges[i].len_bytes > end)
            end = ranges[i].offset + ranges[i].len_bytes;
    }
    if (err == GFS_OK && count > 0 && unsynced) {
        return pread_each(file, ranges, count, ret_lens_bytes);
    }
    if (err == GFS_OK && count > 0 && file->fs->opts.fresh_reads)
        err = reader_refresh(&file->cache->reader, ranges[0].offset);
    if (err == GFS_OK)
        err = reader_size_for(&file->cache->reader, end, &size_bytes);
    if (err == GFS_OK)
        err = read_many(&file->cache->reader, ranges, count, size_bytes);
    if (err == GFS_OK && count > 0 && overruns != reader_overruns(&file->cache->reader)) {
        return pread_each(file, ranges, count, ret_lens_bytes);
    }
    size_t got_bytes = 0;
    for (size_t i = 0; i < count && err == GFS_OK; i++) {
        got_bytes += read_many_bytes(&ranges[i], size_bytes);
    }
    err = file_end_read(file, err, got_bytes);
    for (size_t i = 0; i < count && err == GFS_OK; i++)
        ret_lens_bytes[i] = read_many_bytes(&ranges[i], size_bytes);
    return err;
}

/* Drops what was read ahead if the file has been written, truncated or invalidated since. *ret_may:
 * this read may use read-ahead, which may be older than the call. REQUIRES: ahead_lock, or the
 * position_lock of a file that does not share its cache. */
static enum gfs_err file_check_ahead(struct gfs_file *file, bool *ret_may)
{
    struct file_cache *cache = file->cache;
    uint64_t generation;
    bool unsynced;
    enum gfs_err err = file_begin_read(file, &generation, &unsynced);
    generation += reader_overruns(&cache->reader);
    if (file->shares_cache) {
        generation += reader_invalidations(&cache->reader);
    }
    if (err == GFS_OK && generation != cache->ahead_generation) {
        readahead_reset(&cache->ahead);
        cache->ahead_generation = generation;
    }
    *ret_may = !unsynced && !file->fs->opts.fresh_reads;
    return err;
}

enum gfs_err gfs_read(struct gfs_file *file, void *buf, size_t len_bytes, size_t *ret_len_bytes)
{
    size_t got_bytes = 0;
    bool may_read_ahead = false;
    pthread_mutex_lock(&file->position_lock);
    enum gfs_err err = check_range(file, file->position, len_bytes);
    pthread_mutex_lock(&file->cache->ahead_lock);
    uint64_t overruns = reader_overruns(&file->cache->reader);
    if (err == GFS_OK)
        err = file_check_ahead(file, &may_read_ahead);
    if (err == GFS_OK && may_read_ahead) {
        err = readahead_read(&file->cache->ahead, file->position, buf, len_bytes, &got_bytes);
        may_read_ahead = overruns == reader_overruns(&file->cache->reader); /* see pread_stored */
    }
    pthread_mutex_unlock(&file->cache->ahead_lock);
    if (may_read_ahead) {
        err = file_end_read(file, err, got_bytes);
    } else if (err == GFS_OK) {
        err = gfs_pread(file, file->position, buf, len_bytes, &got_bytes);
    }
    if (err == GFS_OK) {
        file->position += got_bytes;
        *ret_len_bytes = got_bytes;
    }
    pthread_mutex_unlock(&file->position_lock);
    return err;
}

/* gfs_read_borrow without read-ahead. REQUIRES: position_lock. */
static enum gfs_err borrow_now(struct gfs_file *file, uint64_t max_bytes, const void **ret_data,
                               size_t *ret_len_bytes)
{
    size_t request_bytes = file->fs->opts.request_bytes;
    if (file->lent == NULL && (file->lent = malloc(request_bytes)) == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", file->path);
    }
    size_t len_bytes = max_bytes < request_bytes ? (size_t)max_bytes : request_bytes;
    enum gfs_err err = gfs_pread(file, file->position, file->lent, len_bytes, ret_len_bytes);
    if (err == GFS_OK) {
        *ret_data = file->lent;
    }
    return err;
}

enum gfs_err gfs_read_borrow(struct gfs_file *file, uint64_t max_bytes, const void **ret_data,
                             size_t *ret_len_bytes)
{
    bool may_read_ahead = false;
    pthread_mutex_lock(&file->position_lock);
    uint64_t overruns = reader_overruns(&file->cache->reader);
    enum gfs_err err = check_range(file, file->position, 0);
    /* A shared buffer cannot be lent: another file's read would take it back. */
    if (err == GFS_OK && !file->shares_cache) {
        err = file_check_ahead(file, &may_read_ahead);
    }
    const void *data = NULL;
    size_t len_bytes = 0;
    if (err == GFS_OK && may_read_ahead) {
        err = readahead_borrow(&file->cache->ahead, file->position, max_bytes, &data, &len_bytes);
        may_read_ahead = overruns == reader_overruns(&file->cache->reader); /* see pread_stored */
    }
    if (err == GFS_OK && may_read_ahead) {
        meter_call(file->fs->meter, file->context, TENANT_READ_BYTES, len_bytes);
    } else if (err == GFS_OK) {
        err = borrow_now(file, max_bytes, &data, &len_bytes);
    }
    if (err == GFS_OK) {
        file->position += len_bytes;
        *ret_data = data;
        *ret_len_bytes = len_bytes;
    }
    pthread_mutex_unlock(&file->position_lock);
    return err;
}

void gfs_seek(struct gfs_file *file, uint64_t offset)
{
    pthread_mutex_lock(&file->position_lock);
    file->position = offset;
    pthread_mutex_unlock(&file->position_lock);
}

enum gfs_err gfs_fstat(struct gfs_file *file, struct gfs_attr *ret_attr)
{
    struct writer *writer = file->cache->writer;
    /* Taken first: a sync in between moves the length from the writer to the master. */
    const struct writer_unsynced unsynced =
        writer != NULL ? writer_unsynced(writer) : (struct writer_unsynced){0};
    enum gfs_err err = reader_stat(&file->cache->reader, ret_attr);
    if (err == GFS_OK && unsynced.end_bytes > ret_attr->size_bytes) {
        ret_attr->size_bytes = unsynced.end_bytes;
    }
    if (err == GFS_OK && unsynced.written_ns != 0) {
        ret_attr->mtime_ms = unsynced.written_ns / 1000000;
    }
    return err;
}

bool gfs_has_writer(struct gfs_file *file, bool *ret_is_unsynced)
{
    struct reader *reader = &file->cache->reader;
    pthread_mutex_lock(&reader->lock);
    bool has_writer = reader->has_writer;
    if (ret_is_unsynced != NULL) {
        *ret_is_unsynced = reader->is_unsynced;
    }
    pthread_mutex_unlock(&reader->lock);
    return has_writer;
}

/* ---- write --------------------------------------------------------------------------------- */

enum gfs_err file_check_usable(const struct gfs_file *file, const char *what)
{
    enum gfs_err err = fs_check_process(file->fs);
    return err == GFS_OK ? context_check(file->context, what, file->path) : err;
}

static enum gfs_err file_check_writable(const struct gfs_file *file)
{
    if (file->writer == NULL)
        return failure_set(GFS_ERR_INVAL, "write %s: the file is not open for writing", file->path);
    return file_check_usable(file, "write");
}

/* The policy of the file's nearest existing ancestor; NULL if it cannot be fetched. */
static struct gfs_policy *file_policy(const struct gfs_file *file)
{
    char dir[GFS_PATH_MAX_BYTES + 1], *slash;
    struct gfs_policy *policy = NULL;
    enum gfs_err err = GFS_ERR_NOT_FOUND;
    snprintf(dir, sizeof(dir), "%s", file->path);
    while (err == GFS_ERR_NOT_FOUND && (slash = strrchr(dir, '/')) != NULL) {
        *slash = '\0';
        err = gfs_policy_get(file->fs, slash == dir ? "/" : dir, &policy);
    }
    return policy;
}

/* Names the exceeded quota in the error text; the writer knows only how much room there was. Keeps
 * the writer's text if no such quota is found. */
static enum gfs_err file_over_quota(const struct gfs_file *file, uint64_t size_bytes)
{
    char text[FAILURE_TEXT_MAX_BYTES];
    snprintf(text, sizeof(text), "%s", gfs_last_error());
    struct gfs_policy *policy = file_policy(file);
    uint64_t least_bytes = size_bytes;
    for (size_t i = 0; policy != NULL && i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        uint64_t room_bytes = quota->limit > quota->used ? quota->limit - quota->used : 0;
        if (strcmp(quota->key, "quota_bytes") != 0 || room_bytes >= least_bytes)
            continue;
        least_bytes = room_bytes;
        snprintf(text, sizeof(text),
                 "write %s: over quota: %s has quota_bytes=%" PRIu64 ", uses %" PRIu64
                 ", and the file needs at least %" PRIu64,
                 file->path, quota->from, quota->limit, quota->used, size_bytes);
    }
    gfs_free(policy);
    return failure_set(GFS_ERR_QUOTA, "%s", text);
}

enum gfs_err file_write_within(struct gfs_file *file, uint64_t offset, const void *buf,
                               size_t len_bytes, uint32_t wait_ms, size_t *ret_taken_bytes)
{
    enum gfs_err err = file_check_writable(file);
    if (err == GFS_OK)
        err = check_range(file, offset, len_bytes);
    if (err == GFS_OK) {
        meter_call(file->fs->meter, file->context, TENANT_WRITTEN_BYTES, len_bytes);
        err = writer_write_within(file->writer, offset, buf, len_bytes, wait_ms, ret_taken_bytes);
    }
    if (err == GFS_ERR_QUOTA && offset + len_bytes > file->writer->room_bytes)
        return file_over_quota(file, offset + len_bytes);
    return err;
}

enum gfs_err gfs_pwrite(struct gfs_file *file, uint64_t offset, const void *buf, size_t len_bytes)
{
    size_t taken_bytes;
    return file_write_within(file, offset, buf, len_bytes, GFS_WAIT_FOREVER, &taken_bytes);
}

enum gfs_err gfs_write(struct gfs_file *file, const void *buf, size_t len_bytes)
{
    pthread_mutex_lock(&file->position_lock);
    enum gfs_err err = gfs_pwrite(file, file->position, buf, len_bytes);
    if (err == GFS_OK)
        file->position += len_bytes;
    pthread_mutex_unlock(&file->position_lock);
    return err;
}

enum gfs_err gfs_sync(struct gfs_file *file)
{
    enum gfs_err err = file_check_usable(file, "sync");
    return err == GFS_OK && file->cache->writer != NULL ? writer_sync(file->cache->writer) : err;
}

enum gfs_err file_drain_within(struct gfs_file *file, uint32_t wait_ms)
{
    struct writer *writer = file->cache->writer;
    return writer != NULL ? writer_drain_within(writer, wait_ms) : GFS_OK;
}

enum gfs_err file_lease_within(struct gfs_file *file, uint32_t wait_ms)
{
    struct writer *writer = file->cache->writer;
    return writer != NULL ? writer_lease_within(writer, wait_ms) : GFS_OK;
}

enum gfs_err file_fsync(struct gfs_file *file, bool data_only, uint64_t since_us,
                        struct gfs_inode_attr *ret_attr)
{
    enum gfs_err err = file_check_usable(file, "sync");
    return err == GFS_OK ? writer_fsync(file->cache->writer, data_only, since_us, ret_attr) : err;
}

enum gfs_err gfs_ftruncate(struct gfs_file *file, uint64_t size_bytes)
{
    enum gfs_err err = file_check_writable(file);
    err = err == GFS_OK ? file_cache_truncate(file->cache, file->context, size_bytes, NULL) : err;
    file->records.is_outdated = true;
    return err;
}

/* ---- close --------------------------------------------------------------------------------- */

/* Best effort: if this fails, the master drops the file once its keep-alives stop. */
void file_drop_anonymous(struct gfs *fs, uint64_t inode, const struct context *context)
{
    Gfs__AbandonRequest msg = GFS__ABANDON_REQUEST__INIT;
    msg.inode = inode;
    msg.context = context_msg(context);
    struct call call = {.type = GFS_MSG_ABANDON,
                        .msg = &msg.base,
                        .is_quiet = true,
                        .budget_ms = FILE_ABANDON_TIMEOUT_MS,
                        .context = context};
    enum gfs_err ignored = call_master(fs, &call);
    (void)ignored;
}

enum gfs_err gfs_close(struct gfs_file *file)
{
    enum gfs_err err = file != NULL ? fs_check_process(file->fs) : GFS_OK;
    return file != NULL && err == GFS_OK ? file->close(file, true) : err;
}

void gfs_abandon(struct gfs_file *file)
{
    if (file != NULL && fs_check_process(file->fs) == GFS_OK) {
        file->close(file, false);
    }
}
