/* Records of gfs.h: appending them, reading a file record by record, waiting for more. */
#include <endian.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "file.h"

#define RECORDS_AHEAD_BYTES (1u << 20)
#define RECORDS_WAIT_MS     20000u /* of one WAIT: the master answers by then */
#define RECORDS_SPARE_MS    5000u
#define RECORDS_PADDED_MAX  16 /* chunks; more in a row are a hole in a plain file */

/* Buffers [offset, offset + need); *ret_have may be less at the file's end. */
static enum gfs_err buffer_fill(struct gfs_file *file, uint64_t offset, size_t need,
                                size_t *ret_have)
{
    struct record_buffer *buffer = &file->records;
    if (offset >= buffer->offset && need <= buffer->len_bytes &&
        offset - buffer->offset <= buffer->len_bytes - need) {
        *ret_have = buffer->len_bytes - (size_t)(offset - buffer->offset);
        return GFS_OK;
    }
    size_t want = need > RECORDS_AHEAD_BYTES ? need : RECORDS_AHEAD_BYTES;
    if (want > buffer->cap_bytes) {
        uint8_t *data = realloc(buffer->data, want);
        if (data == NULL)
            return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", file->path);
        buffer->data = data;
        buffer->cap_bytes = want;
    }
    buffer->len_bytes = 0;
    size_t got = 0;
    enum gfs_err err = gfs_pread(file, offset, buffer->data, want, &got);
    if (err != GFS_OK)
        return err;
    buffer->offset = offset;
    buffer->len_bytes = got;
    *ret_have = got;
    return GFS_OK;
}

static const uint8_t *buffer_at(const struct gfs_file *file, uint64_t offset)
{
    return file->records.data + (offset - file->records.offset);
}

/* Moves *at, a zero in the buffer, over the zeros there, or over the hole that ends its chunk. */
static enum gfs_err skip_zeros(struct gfs_file *file, uint64_t *at, size_t have)
{
    struct reader *reader = &file->cache->reader;
    const uint8_t *bytes = buffer_at(file, *at);
    if (have <= GFS_RECORD_HEADER_BYTES || memcmp(bytes, bytes + 1, have - 1) != 0) {
        for (size_t i = 0; i < have && bytes[i] == 0; i++) {
            ++*at;
        }
        return GFS_OK;
    }
    const struct read_piece piece =
        read_plan_cut(*at, *at + 1, reader->chunk_size_bytes, GFS_BLOCK_SIZE_BYTES);
    struct location *location = NULL;
    enum gfs_err err = reader_locate(reader, &piece, &location);
    if (err == GFS_OK) {
        bool is_hole = location == NULL || reader_real_bytes(reader, &piece, location) == 0;
        *at += is_hole ? reader->chunk_size_bytes - piece.chunk_offset : have;
        location_unref(location);
    }
    return err;
}

/* Buffers the record at `at`. *ret_total_bytes: its size with the header; 0: none is there. */
static enum gfs_err fetch_record(struct gfs_file *file, uint64_t at, size_t *ret_total_bytes)
{
    struct record_header header;
    size_t have = 0;
    *ret_total_bytes = 0;
    enum gfs_err err = buffer_fill(file, at, GFS_RECORD_HEADER_BYTES, &have);
    if (err != GFS_OK || have < GFS_RECORD_HEADER_BYTES ||
        !record_decode(buffer_at(file, at), &header)) {
        return err;
    }
    size_t total = GFS_RECORD_HEADER_BYTES + header.length_bytes;
    err = buffer_fill(file, at, total, &have);
    if (err == GFS_OK && have >= total &&
        crc32c(0, buffer_at(file, at) + GFS_RECORD_HEADER_BYTES, header.length_bytes) ==
            header.crc) {
        *ret_total_bytes = total;
    }
    return err;
}

/* Fails for the bytes at `bad`, and sets *offset to the next record. The search ends with the
 * chunk, so that a large file of plain bytes fails soon. */
static enum gfs_err skip_bad(struct gfs_file *file, uint64_t bad, uint64_t *offset)
{
    uint32_t chunk_bytes = file->cache->reader.chunk_size_bytes;
    uint64_t at = bad + 1, end = bad - bad % chunk_bytes + chunk_bytes;
    while (at < end) {
        size_t have = 0, total = 0;
        enum gfs_err err = buffer_fill(file, at, 1, &have);
        if (err != GFS_OK) {
            return err;
        }
        have = MIN(have, end - at);
        const uint8_t *found = memchr(buffer_at(file, at), GFS_RECORD_MAGIC & UINT8_MAX, have);
        at += found != NULL ? (size_t)(found - buffer_at(file, at)) : have;
        if (found != NULL && (err = fetch_record(file, at, &total)) != GFS_OK) {
            return err;
        }
        if (have == 0 || total > 0) {
            break;
        }
        at += found != NULL;
    }
    *offset = at;
    return failure_set(GFS_ERR_BAD_RECORD,
                       "read %s: no record at offset %" PRIu64
                       ": was the file written by other means than append?",
                       file->path, bad);
}

enum gfs_err gfs_read_record(struct gfs_file *file, uint64_t *offset, const void **ret_record,
                             size_t *ret_len_bytes)
{
    uint64_t at = *offset;
    size_t have = 0, total = 0;
    /* At 0, the reader may have seen that the file was emptied. */
    if (atomic_exchange(&file->records.is_outdated, false) || at == 0) {
        file->records.len_bytes = 0;
    }
    enum gfs_err err = buffer_fill(file, at, 1, &have);
    while (err == GFS_OK && have > 0 && *buffer_at(file, at) == 0) {
        err = skip_zeros(file, &at, have);
        err = err == GFS_OK ? buffer_fill(file, at, 1, &have) : err;
    }
    if (err == GFS_OK && have > 0) {
        err = fetch_record(file, at, &total);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (have > 0 && total == 0) {
        return skip_bad(file, at, offset);
    }
    *offset = at + total;
    *ret_record = total > 0 ? buffer_at(file, at) + GFS_RECORD_HEADER_BYTES : NULL;
    *ret_len_bytes = total > 0 ? total - GFS_RECORD_HEADER_BYTES : 0;
    return GFS_OK;
}

static enum gfs_err wait_take(void *arg, const ProtobufCMessage *msg)
{
    return attr_take(((const Gfs__WaitReply *)msg)->attr, arg);
}

enum gfs_err gfs_wait(struct gfs_file *file, uint64_t offset, uint32_t timeout_ms,
                      uint64_t *ret_size_bytes)
{
    uint64_t until_ms = loop_now_ms() + timeout_ms;
    file->records.is_outdated = true;
    for (;;) {
        uint64_t now_ms = loop_now_ms();
        uint64_t left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
        Gfs__WaitRequest msg = GFS__WAIT_REQUEST__INIT;
        struct gfs_attr attr = {0};
        struct call call = {.type = GFS_MSG_WAIT,
                            .msg = &msg.base,
                            .take = wait_take,
                            .arg = &attr,
                            .what = "wait for",
                            .path = file->path,
                            .context = file->context};
        msg.inode = file->inode;
        msg.context = context_msg(file->context);
        msg.offset = offset;
        msg.timeout_ms = left_ms < RECORDS_WAIT_MS ? (uint32_t)left_ms : RECORDS_WAIT_MS;
        call.budget_ms = msg.timeout_ms + RECORDS_SPARE_MS;
        enum gfs_err err = call_master(file->fs, &call);
        if (err == GFS_OK && attr.size_bytes > offset) {
            *ret_size_bytes = attr.size_bytes;
            return GFS_OK;
        }
        /* The master may be away for a while: that is no reason to give up waiting. */
        if (err != GFS_OK && gfs_err_class(err) == GFS_ERR_CLASS_FINAL)
            return err;
        if (loop_now_ms() >= until_ms)
            return failure_set(GFS_ERR_TIMEOUT,
                               "wait for %s: no data after offset %" PRIu64 " within %u ms",
                               file->path, offset, timeout_ms);
    }
}

/* ---- appending ----------------------------------------------------------------------------- */

size_t gfs_record_max(const struct gfs_file *file)
{
    return record_max(file->cache->reader.chunk_size_bytes);
}

/* Each chunk of a record file begins with a header, or is all padding. This reads the last one,
 * which an append needs in any case. */
enum gfs_err gfs_check_records(struct gfs_file *file)
{
    static const uint32_t padding[GFS_RECORD_HEADER_BYTES / sizeof(uint32_t)];
    struct gfs_attr attr;
    enum gfs_err err = gfs_fstat(file, &attr);
    if (err != GFS_OK) {
        return err;
    }
    uint64_t end = attr.size_bytes;
    for (int i = 0; end > 0 && i < RECORDS_PADDED_MAX; i++) {
        uint32_t header[GFS_RECORD_HEADER_BYTES / sizeof(uint32_t)] = {0}; /* magic, length, ... */
        uint64_t start = (end - 1) / attr.chunk_size_bytes * attr.chunk_size_bytes;
        size_t len = 0;
        err = gfs_pread(file, start, header, sizeof header, &len);
        if (err != GFS_OK || (len == sizeof header && le32toh(header[0]) == GFS_RECORD_MAGIC &&
                              le32toh(header[1]) <= gfs_record_max(file))) {
            return err;
        }
        if (end - start < attr.chunk_size_bytes || memcmp(header, padding, sizeof header) != 0) {
            break;
        }
        end = start;
    }
    return end == 0 ? GFS_OK
                    : failure_set(GFS_ERR_BAD_RECORD,
                                  "%s: not a record file, and a record's binary header would "
                                  "damage it; append to a new or empty file",
                                  file->path);
}

static enum gfs_err check_records(const struct gfs_file *file, const struct gfs_record *records,
                                  size_t count)
{
    if (file->writer == NULL || (file->flags & GFS_OPEN_ATOMIC) != 0)
        return failure_set(GFS_ERR_INVAL, "append %s: the file must be open for WRITE, not ATOMIC",
                           file->path);
    for (size_t i = 0; i < count; i++)
        if (records[i].len_bytes > gfs_record_max(file))
            return failure_set(
                GFS_ERR_TOO_LARGE,
                "append %s: a record of %zu bytes; the limit is %zu, a quarter of its chunk size",
                file->path, records[i].len_bytes, gfs_record_max(file));
    return file_check_usable(file, "append");
}

enum gfs_err gfs_append_many(struct gfs_file *file, const struct gfs_record *records, size_t count,
                             uint64_t *ret_offsets, size_t *ret_done)
{
    enum gfs_err err = check_records(file, records, count);
    size_t done = 0;
    if (err == GFS_OK && writer_unsynced(file->writer).end_bytes > 0) {
        err = writer_sync(file->writer); /* or they would later overwrite the records */
    }
    if (err != GFS_OK)
        return err;
    uint64_t total_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        total_bytes += records[i].len_bytes;
    }
    meter_call(file->fs->meter, file->context, TENANT_WRITTEN_BYTES, total_bytes);
    err = append_records(&file->append, records, count, ret_offsets, &done);
    if (ret_done != NULL)
        *ret_done = done;
    return err;
}

enum gfs_err gfs_append(struct gfs_file *file, const void *record, size_t len_bytes,
                        uint64_t *ret_offset)
{
    const struct gfs_record one = {record, len_bytes};
    uint64_t offset;
    enum gfs_err err = gfs_append_many(file, &one, 1, &offset, NULL);
    if (err == GFS_OK && ret_offset != NULL)
        *ret_offset = offset;
    return err;
}
