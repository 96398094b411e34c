#include "download.h"

#include <assert.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>

#include "overwrite.h"

#define MIB                (1U << 20)
#define BLOCK_BYTES        (256U << 10) /* a download of one block does not read ahead */
#define LONG_BYTES         MIB          /* a shorter one does not hold its file */
#define AHEAD_TOTAL_BYTES  (64 * MIB)   /* of all downloads */
#define AHEAD_WIDE_BYTES   (8 * MIB)    /* of one, until half of the total is taken */
#define AHEAD_NARROW_BYTES (2 * MIB)

struct download {
    struct request *request;
    const struct object *object;
    struct range range;
    /* Opened in the session, it keeps the data of a file that is removed; NULL: there is none. */
    struct gfs_file *held;
    bool reads_held;
    uint32_t ahead_bytes; /* reserved; 0: it reads on demand */
    /* Borrowed from libgfs, and not passed on yet. */
    const uint8_t *rest;
    size_t rest_bytes;
    struct decryptor *decryptor; /* for SSE-C; the other fields are then about the ciphertext */
    struct overwrite_watch watch;
};

static void release(void *arg)
{
    struct download *download = arg;
    download->request->gateway->counters.read_ahead_bytes -= download->ahead_bytes;
    gfs_abandon(download->held);
}

static void reserve(struct download *download, uint64_t offset)
{
    uint64_t left_bytes = download->range.offset + download->range.len_bytes - offset;
    /* Under a low rate limit it would only keep the memory from others. */
    if (download->ahead_bytes > 0 || left_bytes <= BLOCK_BYTES ||
        throttle_block_bytes(download->request, MIB) < MIB) {
        return;
    }
    _Atomic uint64_t *total_bytes = &download->request->gateway->counters.read_ahead_bytes;
    uint32_t bytes =
        atomic_load(total_bytes) < AHEAD_TOTAL_BYTES / 2 ? AHEAD_WIDE_BYTES : AHEAD_NARROW_BYTES;
    bytes = (uint32_t)MIN(bytes, roundup(left_bytes + offset % MIB, MIB));
    if (atomic_fetch_add(total_bytes, bytes) + bytes > AHEAD_TOTAL_BYTES) {
        atomic_fetch_sub(total_bytes, bytes);
        return;
    }
    download->ahead_bytes = bytes;
    gfs_seek(download->object->file, offset);
}

static enum gfs_err borrow(struct download *download, uint64_t offset)
{
    /* libgfs reads no further than it is told, and whole requests end at a MiB. */
    uint64_t limit = MIN(download->range.offset + download->range.len_bytes,
                         offset - offset % MIB + download->ahead_bytes);
    const void *data = NULL;
    enum gfs_err err =
        gfs_read_borrow(download->object->file, limit - offset, &data, &download->rest_bytes);
    download->rest = data;
    return err == GFS_OK && download->rest_bytes == 0 ? GFS_ERR_SHORT : err;
}

/* libgfs has then tried for the whole time limit, and the held file would take as long again. */
static bool is_outage(enum gfs_err err)
{
    return err != GFS_OK && gfs_err_class(err) == GFS_ERR_CLASS_RETRY;
}

static enum s3_err read_result(struct request *request, enum gfs_err err)
{
    if (err == GFS_ERR_STALE_HANDLE) {
        return request_lose_object(request);
    }
    return err == GFS_OK ? S3_OK : request_gfs(request, GFS_ERR_NO_REPLICA, S3_OK);
}

static enum s3_err begin(struct download *download)
{
    struct request *request = download->request;
    const struct object *object = download->object;
    const struct range range = download->range;
    if (range.len_bytes > LONG_BYTES &&
        gfs_open_at(request->gateway->fs, object->attr.inode, "", GFS_OPEN_READ, NULL,
                    &download->held, NULL, &request->call) == GFS_ERR_STALE_HANDLE) {
        return request_lose_object(request);
    }
    request_defer(request, release, download);
    download->watch =
        (struct overwrite_watch){.object = object, .range = range, .held = download->held};
    enum gfs_err err = GFS_OK;
    if (range.len_bytes > AHEAD_WIDE_BYTES) { /* a shorter one is mostly read at once */
        err = overwrite_note_tail(&download->watch);
    }
    reserve(download, range.offset);
    if (!is_outage(err)) {
        err = download->ahead_bytes > 0 ? borrow(download, range.offset) : GFS_OK;
    }
    return is_outage(err) || download->held == NULL ? read_result(request, err) : S3_OK;
}

static enum gfs_err read_ahead(struct download *download, uint64_t offset, uint8_t *buf,
                               size_t len_bytes)
{
    while (len_bytes > 0) {
        enum gfs_err err = download->rest_bytes == 0 ? borrow(download, offset) : GFS_OK;
        if (err != GFS_OK) {
            return err;
        }
        size_t taken_bytes = MIN(len_bytes, download->rest_bytes);
        memcpy(buf, download->rest, taken_bytes);
        download->rest += taken_bytes;
        download->rest_bytes -= taken_bytes;
        buf += taken_bytes;
        offset += taken_bytes;
        len_bytes -= taken_bytes;
    }
    return GFS_OK;
}

static enum s3_err read_file(void *arg, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    struct download *download = arg;
    uint64_t at = download->range.offset + offset;
    enum gfs_err err = GFS_OK;
    if (!download->reads_held) {
        reserve(download, at);
        err = download->ahead_bytes > 0
                  ? read_ahead(download, at, buf, len_bytes)
                  : object_read_exactly(download->object->file, at, buf, len_bytes);
        download->reads_held = err != GFS_OK && !is_outage(err) && download->held != NULL;
    }
    if (download->reads_held) {
        err = object_read_exactly(download->held, at, buf, len_bytes);
    }
    if (err == GFS_ERR_SHORT) { /* it was truncated, or its replicas are damaged */
        enum s3_err written = overwrite_check(download->request, download->object);
        return written != S3_OK ? written : read_result(download->request, err);
    }
    if (err != GFS_OK) {
        return read_result(download->request, err);
    }
    return overwrite_note_read(download->request, &download->watch, offset, buf, len_bytes);
}

enum s3_err download_new(struct request *request, const struct object *object, struct range range,
                         struct download **ret_download)
{
    assert(object->meta.sse.by_customer == (object->ciphertext != NULL));
    struct download *download = request_alloc(request, sizeof(*download));
    *download = (struct download){.request = request, .object = object, .range = range};
    if (object->ciphertext != NULL && range.len_bytes > 0) {
        download->object = object->ciphertext;
        download->decryptor =
            decryptor_new(request, &object->meta.sse, object->layout, range.offset, range.len_bytes,
                          read_file, download, &download->range.offset, &download->range.len_bytes);
    }
    enum s3_err err = begin(download);
    if (err == S3_OK && download->decryptor != NULL) {
        err = decryptor_read(download->decryptor, NULL, 0);
    }
    if (err == S3_OK) {
        *ret_download = download;
    }
    return err;
}

enum s3_err download_read(void *arg, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    struct download *download = arg;
    enum s3_err err = throttle_bytes(download->request, TENANT_READ_BYTES, len_bytes);
    if (err != S3_OK) {
        return err;
    }
    return download->decryptor != NULL ? decryptor_read(download->decryptor, buf, len_bytes)
                                       : read_file(download, offset, buf, len_bytes);
}

enum s3_err download_into(struct request *request, const struct object *object, struct range range,
                          request_sink_fn *sink, void *arg)
{
    struct download *download = NULL;
    request_keep_alive(request);
    uint8_t *block = request_alloc(request, MIN(BLOCK_BYTES, range.len_bytes) + 1);
    enum s3_err err = download_new(request, object, range, &download);
    assert(err != S3_OK || download != NULL);
    for (uint64_t done = 0; err == S3_OK && done < range.len_bytes; done += BLOCK_BYTES) {
        size_t len_bytes = MIN(BLOCK_BYTES, range.len_bytes - done);
        err = download_read(download, done, block, len_bytes);
        err = err == S3_OK ? sink(arg, block, len_bytes) : err;
    }
    return err;
}

struct digesting {
    request_sink_fn *sink;
    void *arg;
    struct hasher *md5;
    struct hasher *checksum;
};

static enum s3_err digest_block(void *arg, const uint8_t *data, size_t len_bytes)
{
    const struct digesting *self = arg;
    hasher_update(self->md5, data, len_bytes);
    hasher_update(self->checksum, data, len_bytes);
    return self->sink(self->arg, data, len_bytes);
}

enum s3_err download_digested(struct request *request, const struct object *object,
                              struct range range, request_sink_fn *sink, void *arg,
                              struct checksum *ret_md5, struct checksum *inout_checksum)
{
    struct digesting self = {sink, arg, hasher_new(CHECKSUM_MD5), hasher_new(inout_checksum->type)};
    enum s3_err err = S3_ERR_SLOW_DOWN;
    if (self.md5 != NULL && self.checksum != NULL) {
        err = download_into(request, object, range, digest_block, &self);
    }
    if (err == S3_OK) {
        hasher_finish(self.md5, ret_md5);
        hasher_finish(self.checksum, inout_checksum);
    }
    hasher_free(self.md5);
    hasher_free(self.checksum);
    return err;
}
