#include "part.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "client/s3/base/s3_base.h"

#define RECORD_XATTR "user.s3.part"
#define RECORD_NAME  "part-%05" PRIu32
#define DATA_NAME    "data-%016" PRIx64
#define NAME_BYTES   24

/* Little-endian. A later release may append fields. */
struct record {
    uint32_t number;
    uint32_t checksum_type;
    uint64_t size_bytes;
    uint64_t file;
    uint64_t offset;
    uint64_t modified_ms;
    uint8_t md5[CHECKSUM_MD5_BYTES];
    uint8_t checksum[CHECKSUM_MAX_BYTES];
};
_Static_assert(sizeof(struct record) == 88, "the stored form has no padding");

struct part_writer {
    struct request *request;
    const struct upload *upload;
    struct part part;
    char name[NAME_BYTES]; /* of the record */
    bool is_first;         /* this attempt created the record file */
    struct gfs_file *file; /* NULL: the part is empty, or the file was closed */
    uint64_t written_bytes;
    struct encryptor *encryptor; /* NULL: without SSE-C */
};

static struct record pack(const struct sse *sse, const struct part *part)
{
    const struct checksum checksum = sse_mask(sse, part->number, &part->md5, &part->checksum);
    struct record record = {.number = htole32(part->number),
                            .checksum_type = htole32(part->checksum.type),
                            .size_bytes = htole64(part->size_bytes),
                            .file = htole64(part->file),
                            .offset = htole64(part->offset),
                            .modified_ms = htole64((uint64_t)part->modified_ms)};
    memcpy(record.md5, part->md5.bytes, sizeof(record.md5));
    memcpy(record.checksum, checksum.bytes, sizeof(record.checksum));
    return record;
}

static bool unpack(const void *data, size_t len_bytes, struct part *ret_part)
{
    struct record record;
    if (data == NULL || len_bytes < sizeof(record)) {
        return false;
    }
    memcpy(&record, data, sizeof(record));
    if (le32toh(record.checksum_type) >= CHECKSUM_MD5 ||
        le64toh(record.size_bytes) > OBJECT_PUT_MAX_BYTES ||
        le64toh(record.offset) > OBJECT_PARTS_MAX * OBJECT_PUT_MAX_BYTES) {
        return false;
    }
    *ret_part = (struct part){.number = le32toh(record.number),
                              .size_bytes = le64toh(record.size_bytes),
                              .file = le64toh(record.file),
                              .offset = le64toh(record.offset),
                              .modified_ms = (int64_t)le64toh(record.modified_ms),
                              .md5.type = CHECKSUM_MD5,
                              .checksum.type = le32toh(record.checksum_type)};
    memcpy(ret_part->md5.bytes, record.md5, sizeof(record.md5));
    memcpy(ret_part->checksum.bytes, record.checksum, sizeof(record.checksum));
    return true;
}

/* Without a session each part has a write buffer of its own, and does not wait for the others. */
static enum gfs_err open_data(struct request *request, const struct upload *upload, uint64_t file,
                              int flags, const struct gfs_new_file *new_file,
                              struct gfs_file **ret_file, struct gfs_inode_attr *ret_attr)
{
    char name[NAME_BYTES] = UPLOAD_STAGING_NAME;
    if (file != 0) {
        snprintf(name, sizeof(name), DATA_NAME, file);
    }
    struct gfs_call call = request->call;
    call.flags |= GFS_CALL_NO_SESSION;
    return gfs_open_at(request->gateway->fs, upload->dir, name, flags, new_file, ret_file, ret_attr,
                       &call);
}

enum gfs_err part_open(struct request *request, const struct upload *upload, uint64_t file,
                       struct gfs_file **ret_file, struct gfs_inode_attr *ret_attr)
{
    return open_data(request, upload, file, GFS_OPEN_READ, NULL, ret_file, ret_attr);
}

/* ---- writing ---- */

static void drop_file(void *arg)
{
    struct part_writer *writer = arg;
    gfs_abandon(writer->file);
    writer->file = NULL;
}

/* The chunk in which the part ends may reach into the place of the next one. */
static enum gfs_err claim_chunks(struct gfs_file *file, uint32_t chunk_bytes, uint64_t offset,
                                 uint64_t end, uint64_t next_offset)
{
    end = MIN(end, next_offset - next_offset % chunk_bytes);
    return chunk_bytes <= UPLOAD_CODED_CHUNK_BYTES && end > offset
               ? gfs_claim_range(file, offset, end - offset)
               : GFS_OK;
}

/* Leaves writer->file NULL if the quota, which counts the holes that sparse part numbers leave, or
 * the largest file does not reach that far. */
static enum gfs_err open_in_place(struct part_writer *writer, uint64_t part_bytes)
{
    const struct upload *upload = writer->upload;
    uint64_t offset = (writer->part.number - 1) * part_bytes;
    uint64_t end = offset + writer->part.stored_bytes;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err err =
        open_data(writer->request, upload, 0, GFS_OPEN_WRITE, NULL, &writer->file, &attr);
    if (err == GFS_OK) {
        err = claim_chunks(writer->file, attr.chunk_size_bytes, offset, end, offset + part_bytes);
    }
    if (err == GFS_OK && end > attr.size_bytes) {
        err = gfs_extend(writer->file, end);
    }
    if (err == GFS_ERR_QUOTA || err == GFS_ERR_TOO_LARGE) {
        drop_file(writer);
        return GFS_OK;
    }
    writer->part.offset = offset;
    return err;
}

static enum gfs_err open_own_file(struct part_writer *writer)
{
    uint8_t random[GFS_UUID_BYTES];
    uuid_make(random);
    memcpy(&writer->part.file, random, sizeof(writer->part.file)); /* its version is not 0 */
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = upload_file_mode(writer->request,
                                                                   &writer->upload->attr),
                                          .expected_bytes = writer->part.stored_bytes};
    return open_data(writer->request, writer->upload, writer->part.file,
                     GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE | GFS_OPEN_ATOMIC |
                         sse_open_flags(&writer->upload->meta.sse),
                     &new_file, &writer->file, NULL);
}

static enum s3_err write_file(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct part_writer *writer = arg;
    assert(len_bytes <= writer->part.stored_bytes - writer->written_bytes);
    if (len_bytes == 0) {
        return S3_OK;
    }
    uint64_t offset = writer->part.offset + writer->written_bytes;
    writer->written_bytes += len_bytes;
    return request_gfs(writer->request, gfs_pwrite(writer->file, offset, data, len_bytes),
                       S3_ERR_NO_SUCH_UPLOAD);
}

enum s3_err part_create(struct request *request, const struct upload *upload, uint32_t number,
                        uint64_t size_bytes, struct part_writer **ret_writer)
{
    assert(number >= 1 && number <= OBJECT_PARTS_MAX && size_bytes <= OBJECT_PUT_MAX_BYTES);
    const struct sse *sse = &upload->meta.sse;
    uint64_t stored_bytes = sse_stored_bytes(sse, size_bytes);
    struct part_writer *writer = request_alloc(request, sizeof(*writer));
    *writer = (struct part_writer){.request = request,
                                   .upload = upload,
                                   .part = {.number = number,
                                            .size_bytes = size_bytes,
                                            .stored_bytes = stored_bytes}};
    if (sse->by_customer) {
        writer->encryptor = encryptor_new(request, sse, number, write_file, writer);
    }
    request_defer(request, drop_file, writer);
    snprintf(writer->name, sizeof(writer->name), RECORD_NAME, number);
    enum gfs_err err =
        gfs_mknod_at(request->gateway->fs, upload->dir, writer->name,
                     S_IFREG | upload_file_mode(request, &upload->attr), 0, NULL, &request->call);
    writer->is_first = err == GFS_OK;
    err = err == GFS_ERR_EXISTS ? GFS_OK : err;
    if (writer->is_first && size_bytes > 0) {
        uint64_t part_bytes = 0;
        enum s3_err size_err = upload_part_size(request, upload, number, stored_bytes, &part_bytes);
        if (size_err != S3_OK) {
            return size_err;
        }
        err = stored_bytes <= part_bytes ? open_in_place(writer, part_bytes) : GFS_OK;
    }
    if (err == GFS_OK && writer->file == NULL && size_bytes > 0) {
        err = open_own_file(writer);
    }
    if (err == GFS_OK) {
        *ret_writer = writer;
    }
    return bucket_create_result(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

enum s3_err part_append(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct part_writer *writer = arg;
    return writer->encryptor != NULL ? encryptor_write(writer->encryptor, data, len_bytes)
                                     : write_file(writer, data, len_bytes);
}

/* The file of the attempt that this one will replace; 0: there is none, or it is not known. */
static uint64_t find_previous_file(const struct part_writer *writer)
{
    const struct request *request = writer->request;
    struct part previous = {0};
    char *value = NULL;
    size_t len_bytes = 0;
    if (!writer->is_first &&
        gfs_getxattr_at(request->gateway->fs, writer->upload->dir, writer->name, RECORD_XATTR,
                        &value, &len_bytes, &request->call) == GFS_OK) {
        unpack(value, len_bytes, &previous);
        gfs_free(value);
    }
    return previous.file;
}

enum s3_err part_commit(struct part_writer *writer, const struct checksum *md5,
                        const struct checksum *checksum, struct part *ret_part)
{
    struct request *request = writer->request;
    struct gfs *fs = request->gateway->fs;
    const struct sse *sse = &writer->upload->meta.sse;
    enum s3_err write_err = writer->encryptor != NULL ? encryptor_finish(writer->encryptor) : S3_OK;
    if (write_err != S3_OK) {
        return write_err;
    }
    assert(writer->written_bytes == writer->part.stored_bytes);
    enum gfs_err err = gfs_close(writer->file);
    writer->file = NULL;
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    writer->part.md5 = sse_etag(sse, writer->part.number, md5);
    writer->part.checksum = *checksum;
    writer->part.modified_ms = clock_wall_ms();
    const struct record record = pack(sse, &writer->part);
    uint64_t previous = find_previous_file(writer);
    err = gfs_setxattr_at(fs, writer->upload->dir, writer->name, RECORD_XATTR, &record,
                          sizeof(record), 0, &request->call);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    if (previous != 0) {
        /* If this fails, the file goes with the upload. */
        err = gfs_remove_at(fs, writer->upload->dir, request_printf(request, DATA_NAME, previous),
                            GFS_REMOVE_NOW, &request->call);
        (void)err;
    }
    sse_send_headers(request, sse);
    *ret_part = writer->part;
    return S3_OK;
}

/* ---- listing ---- */

struct listing {
    const struct sse *sse;
    part_fn *each;
    void *arg;
    uint32_t left;
    char last[GFS_OBJECT_KEY_MAX_BYTES + 1];
};

static void take_record(void *arg, const struct gfs_object_entry *entry)
{
    struct listing *listing = arg;
    struct part part;
    snprintf(listing->last, sizeof(listing->last), "%s", entry->key);
    if (listing->left > 0 && unpack(entry->xattr, entry->xattr_bytes, &part)) {
        const struct sse *sse = listing->sse;
        part.stored_bytes = sse_stored_bytes(sse, part.size_bytes);
        part.hides_checksum =
            sse->by_customer && sse->key == NULL && part.checksum.type != CHECKSUM_NONE;
        if (part.hides_checksum) {
            part.checksum = (struct checksum){0};
        } else {
            part.checksum = sse_mask(sse, part.number, &part.md5, &part.checksum);
        }
        listing->left--;
        listing->each(listing->arg, &part);
    }
}

enum s3_err part_list(struct request *request, const struct upload *upload, uint32_t after,
                      uint32_t limit, part_fn *each, void *arg)
{
    struct listing listing = {.sse = &upload->meta.sse, .each = each, .arg = arg, .left = limit};
    snprintf(listing.last, sizeof(listing.last), RECORD_NAME, after);
    enum gfs_err err = GFS_OK;
    /* The files of unfinished first attempts have no record, so a page may fall short. */
    for (bool more = after < OBJECT_PARTS_MAX; err == GFS_OK && more && listing.left > 0;) {
        const struct gfs_object_query query = {.struct_size = sizeof(query),
                                               .prefix = "part-",
                                               .after = request_printf(request, "%s", listing.last),
                                               .limit = listing.left + 100,
                                               .xattr = RECORD_XATTR};
        err = gfs_list_objects(request->gateway->fs, upload->dir, &query, take_record, &listing,
                               &more, &request->call);
    }
    return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

const char *part_etag(struct request *request, const struct part *part)
{
    char hex[TEXT_HEX_BYTES(CHECKSUM_MD5_BYTES)];
    hex_encode(part->md5.bytes, CHECKSUM_MD5_BYTES, hex);
    return request_printf(request, "\"%s\"", hex);
}

void part_write_digests(struct request *request, FILE *out, const struct part *part)
{
    xml_text(out, "ETag", part_etag(request, part));
    if (part->checksum.type != CHECKSUM_NONE) {
        char text[CHECKSUM_TEXT_BYTES];
        checksum_format(&part->checksum, text);
        xml_text(out, checksum_info(part->checksum.type)->element, text);
    }
}
