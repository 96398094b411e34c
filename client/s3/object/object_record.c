#include "object_record.h"

#include <assert.h>
#include <string.h>

#include "client/s3/bucket/s3_bucket.h"
#include "s3_object.pb-c.h"

#define XATTR_MAX_BYTES (64U << 10)

static void *allocate(void *arena, size_t bytes)
{
    return arena_alloc(arena, bytes);
}

static void leave(void *arena, void *memory)
{
}

static void *unpack(struct arena *arena, const ProtobufCMessageDescriptor *type, const void *data,
                    size_t len_bytes)
{
    ProtobufCAllocator allocator = {.alloc = allocate, .free = leave, .allocator_data = arena};
    return data != NULL ? protobuf_c_message_unpack(type, &allocator, len_bytes, data) : NULL;
}

static struct gfs_xattr pack(struct arena *arena, const char *name, const ProtobufCMessage *msg)
{
    uint8_t *data = arena_alloc(arena, protobuf_c_message_get_packed_size(msg) + 1);
    return (struct gfs_xattr){.struct_size = sizeof(struct gfs_xattr),
                              .name = name,
                              .value = data,
                              .len_bytes = protobuf_c_message_pack(msg, data)};
}

static struct object_file file_of(const struct gfs_inode_attr *attr)
{
    return (struct object_file){attr->inode, attr->size_bytes, attr->mtime_s, attr->mtime_ns,
                                attr->mtime_sets};
}

/* ---- writing ---- */

static Gfs__S3Field **give_fields(struct arena *arena, const struct fields *fields)
{
    Gfs__S3Field **pointers = arena_alloc(arena, (fields->count + 1) * sizeof(Gfs__S3Field *));
    for (size_t i = 0; i < fields->count; i++) {
        pointers[i] = arena_alloc(arena, sizeof(*pointers[i]));
        gfs__s3_field__init(pointers[i]);
        pointers[i]->name = (char *)fields->items[i].name;
        pointers[i]->value = (char *)fields->items[i].value;
    }
    return pointers;
}

static void give_encryption(struct arena *arena, const struct sse *sse, Gfs__S3ObjectRecord *msg)
{
    Gfs__S3Encryption *given = arena_alloc(arena, sizeof(*given));
    gfs__s3_encryption__init(given);
    given->salt = (ProtobufCBinaryData){sizeof(sse->salt), (uint8_t *)sse->salt};
    given->key_check = (ProtobufCBinaryData){CIPHER_KEY_BYTES, (uint8_t *)sse->key_check.bytes};
    given->mac = (ProtobufCBinaryData){CIPHER_KEY_BYTES, (uint8_t *)sse->mac.bytes};
    given->size = sse->size_bytes;
    given->stored_size = msg->size;
    given->part_count = sse->part_count;
    msg->encryption = given;
    msg->checksum.data = (uint8_t *)sse->checksum.bytes;
}

struct gfs_xattr object_record_pack(struct arena *arena, const struct object_meta *meta,
                                    const struct gfs_inode_attr *attr, struct version_id id)
{
    Gfs__S3ObjectRecord msg = GFS__S3_OBJECT_RECORD__INIT;
    const struct object_file file = file_of(attr);
    msg.mtime_ns = object_mtime_ns(&file);
    msg.size = attr->size_bytes;
    msg.etag = (char *)meta->etag;
    msg.headers = give_fields(arena, &meta->headers);
    msg.n_headers = meta->headers.count;
    msg.tags = give_fields(arena, &meta->tags);
    msg.n_tags = meta->tags.count;
    if (meta->checksum.type != CHECKSUM_NONE) {
        msg.checksum_type = meta->checksum.type;
        msg.checksum.data = (uint8_t *)meta->checksum.bytes;
        msg.checksum.len = checksum_info(meta->checksum.type)->len_bytes;
    }
    if (attr->inode == 0) { /* of an upload */
        msg.lock_mode = meta->lock.mode;
        msg.lock_until_ms = meta->lock.until_ms;
        msg.legal_hold = meta->lock.legal_hold;
    }
    msg.is_composite = meta->is_composite;
    msg.part_count = meta->part_count;
    msg.upload_id = (char *)meta->upload_id;
    msg.version_stamp = id.stamp != msg.mtime_ns ? id.stamp : 0;
    msg.version_serial = id.serial;
    if (meta->sse.by_customer) {
        give_encryption(arena, &meta->sse, &msg);
    }
    /* Only an upload has no inode. A file says itself whether it requires encrypted disks. */
    msg.on_encrypted_disks = meta->sse.on_disks && attr->inode == 0;
    return pack(arena, OBJECT_RECORD_XATTR, &msg.base);
}

struct gfs_xattr object_record_retag(struct arena *arena, const void *record, size_t len_bytes,
                                     const struct fields *tags)
{
    Gfs__S3ObjectRecord empty = GFS__S3_OBJECT_RECORD__INIT;
    Gfs__S3ObjectRecord *msg = unpack(arena, &gfs__s3_object_record__descriptor, record, len_bytes);
    msg = msg != NULL ? msg : &empty;
    msg->tags = give_fields(arena, tags);
    msg->n_tags = tags->count;
    return pack(arena, OBJECT_RECORD_XATTR, &msg->base);
}

struct gfs_xattr object_record_pack_parts(struct arena *arena, const struct object_meta *meta)
{
    assert(meta->part_count > 0 && meta->part_count <= OBJECT_PARTS_MAX);
    size_t count = meta->part_count;
    enum checksum_type type = meta->parts[0].checksum.type;
    size_t each_bytes = type != CHECKSUM_NONE ? checksum_info(type)->len_bytes : 0;
    Gfs__S3PartsRecord msg = GFS__S3_PARTS_RECORD__INIT;
    msg.n_numbers = msg.n_sizes = count;
    msg.numbers = arena_alloc(arena, count * sizeof(*msg.numbers));
    msg.sizes = arena_alloc(arena, count * sizeof(*msg.sizes));
    msg.checksum_type = type;
    msg.checksums.len = count * each_bytes;
    msg.checksums.data = arena_alloc(arena, msg.checksums.len + 1);
    struct object_part previous = {0};
    bool has_all_checksums = true;
    for (size_t i = 0; i < count; previous = meta->parts[i++]) {
        const struct object_part *part = &meta->parts[i];
        msg.numbers[i] = part->number - previous.number;
        msg.sizes[i] = (int64_t)(part->size_bytes - previous.size_bytes);
        memcpy(msg.checksums.data + i * each_bytes, part->checksum.bytes, each_bytes);
        has_all_checksums &= part->checksum.type == type;
    }
    if (!has_all_checksums || protobuf_c_message_get_packed_size(&msg.base) > XATTR_MAX_BYTES) {
        msg.checksums.len = 0;
    }
    return pack(arena, OBJECT_PARTS_XATTR, &msg.base);
}

void object_meta_pack(struct request *request, const struct object_meta *meta,
                      const void **ret_data, size_t *ret_len_bytes)
{
    struct gfs_xattr record = object_record_pack(&request->arena, meta, &(struct gfs_inode_attr){0},
                                                 (struct version_id){0});
    *ret_data = record.value;
    *ret_len_bytes = record.len_bytes;
}

/* ---- reading ---- */

/* 0: it is no type of an object's checksum. */
static size_t checksum_bytes(uint32_t type)
{
    return type != CHECKSUM_NONE && type < CHECKSUM_MD5
               ? checksum_info((enum checksum_type)type)->len_bytes
               : 0;
}

static void take_checksum(uint32_t type, const uint8_t *data, size_t len_bytes,
                          struct checksum *ret_checksum)
{
    if (len_bytes > 0 && len_bytes == checksum_bytes(type)) {
        ret_checksum->type = (enum checksum_type)type;
        memcpy(ret_checksum->bytes, data, len_bytes);
    }
}

static void take_fields(const Gfs__S3ObjectRecord *msg, struct object_meta *meta)
{
    for (size_t i = 0; i < msg->n_headers && i < OBJECT_HEADERS_MAX; i++) {
        if (object_meta_keeps(msg->headers[i]->name)) {
            fields_add(&meta->headers, msg->headers[i]->name, msg->headers[i]->value);
        }
    }
    for (size_t i = 0; i < msg->n_tags && i < TAGS_MAX; i++) {
        fields_add(&meta->tags, msg->tags[i]->name, msg->tags[i]->value);
    }
}

static void take_contents(const Gfs__S3ObjectRecord *msg, struct object_meta *meta)
{
    snprintf(meta->etag, sizeof(meta->etag), "%s", msg->etag);
    snprintf(meta->upload_id, sizeof(meta->upload_id), "%s", msg->upload_id);
    take_checksum(msg->checksum_type, msg->checksum.data, msg->checksum.len, &meta->checksum);
    meta->is_composite = msg->is_composite;
    meta->part_count = msg->part_count;
}

/* A field of another length stays zero, so that no key fits. */
static void take_exactly(ProtobufCBinaryData field, uint8_t *ret_bytes, size_t len_bytes)
{
    if (field.len == len_bytes) {
        memcpy(ret_bytes, field.data, len_bytes);
    }
}

static void take_encryption(const Gfs__S3ObjectRecord *msg, struct sse *sse)
{
    sse->by_customer = true;
    take_exactly(msg->encryption->salt, sse->salt, sizeof(sse->salt));
    take_exactly(msg->encryption->key_check, sse->key_check.bytes, CIPHER_KEY_BYTES);
    take_exactly(msg->encryption->mac, sse->mac.bytes, CIPHER_KEY_BYTES);
    sse->size_bytes = msg->encryption->size;
    sse->part_count =
        msg->encryption->part_count <= OBJECT_PARTS_MAX ? msg->encryption->part_count : 0;
}

struct object_identity object_record_identity(const struct gfs_inode_attr *attr, const void *record,
                                              size_t len_bytes)
{
    struct arena arena = {0};
    const struct object_file file = file_of(attr);
    const struct object_identity identity =
        object_identify(unpack(&arena, &gfs__s3_object_record__descriptor, record, len_bytes),
                        &file);
    arena_release(&arena);
    return identity;
}

void object_etag(const struct gfs_inode_attr *attr, const void *record, size_t len_bytes,
                 char ret_etag[OBJECT_ETAG_BYTES])
{
    const struct object_identity identity = object_record_identity(attr, record, len_bytes);
    memcpy(ret_etag, identity.etag, sizeof(identity.etag));
}

void object_record_unpack(struct arena *arena, const struct gfs_inode_attr *attr,
                          const void *record, size_t len_bytes, struct object_meta *ret_meta,
                          struct version_id *ret_id)
{
    Gfs__S3ObjectRecord *msg = unpack(arena, &gfs__s3_object_record__descriptor, record, len_bytes);
    const struct object_file file = file_of(attr);
    *ret_meta = (struct object_meta){0};
    if (msg != NULL) {
        if (!object_is_recorded(msg, &file)) {
            object_record_outdate(msg, msg->changed_ns);
        }
        take_fields(msg, ret_meta);
        take_contents(msg, ret_meta);
    }
    ret_meta->sse.on_disks = attr->is_encrypted;
    if (msg != NULL && msg->encryption != NULL) {
        take_encryption(msg, &ret_meta->sse);
        ret_meta->sse.is_signed = true;
        ret_meta->sse.checksum = ret_meta->checksum;
        ret_meta->checksum = (struct checksum){0};
    }
    const struct object_identity identity = object_identify(msg, &file);
    COPY_TEXT(ret_meta->etag, identity.etag);
    if (!version_id_is_null(identity.id)) {
        version_id_format(identity.id, ret_meta->version);
    }
    if (ret_id != NULL) {
        *ret_id = identity.id;
    }
}

bool object_meta_unpack(struct request *request, const void *data, size_t len_bytes,
                        struct object_meta *ret_meta)
{
    const Gfs__S3ObjectRecord *msg = unpack(&request->arena, &gfs__s3_object_record__descriptor,
                                            len_bytes > 0 ? data : "", len_bytes);
    if (msg == NULL) {
        return false;
    }
    *ret_meta = (struct object_meta){0};
    take_fields(msg, ret_meta);
    take_contents(msg, ret_meta);
    if (msg->encryption != NULL) {
        take_encryption(msg, &ret_meta->sse);
    }
    ret_meta->sse.on_disks = msg->on_encrypted_disks;
    ret_meta->lock = (struct object_lock){msg->lock_mode, msg->lock_until_ms, msg->legal_hold};
    return true;
}

bool object_record_unpack_parts(struct arena *arena, const void *table, size_t len_bytes,
                                uint64_t size_bytes, struct object_meta *inout_meta)
{
    const Gfs__S3PartsRecord *msg =
        unpack(arena, &gfs__s3_parts_record__descriptor, table, len_bytes);
    size_t count = inout_meta->part_count;
    if (msg == NULL || count == 0 || msg->n_numbers != count || msg->n_sizes != count) {
        return false;
    }
    size_t each_bytes = msg->checksums.len / count;
    struct object_part *parts = arena_alloc(arena, count * sizeof(*parts));
    struct object_part previous = {0};
    for (size_t i = 0; i < count; previous = parts[i++]) {
        parts[i].number = previous.number + msg->numbers[i];
        parts[i].size_bytes = previous.size_bytes + (uint64_t)msg->sizes[i];
        if (parts[i].size_bytes > size_bytes) {
            return false;
        }
        size_bytes -= parts[i].size_bytes;
        if (each_bytes > 0) {
            take_checksum(msg->checksum_type, msg->checksums.data + i * each_bytes, each_bytes,
                          &parts[i].checksum);
        }
    }
    inout_meta->parts = size_bytes == 0 ? parts : NULL;
    return size_bytes == 0;
}
