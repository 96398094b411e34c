#include "object_crypt.h"

#include <assert.h>

static struct sse_layout layout_of(struct request *request, const struct object_meta *meta,
                                   uint64_t size_bytes)
{
    uint32_t count = meta->part_count > 0 ? meta->part_count : 1;
    struct sse_part *parts = request_alloc(request, count * sizeof(*parts));
    parts[0].size_bytes = size_bytes;
    for (uint32_t i = 0; i < meta->part_count; i++) {
        parts[i] = (struct sse_part){meta->parts[i].number, meta->parts[i].size_bytes};
    }
    return (struct sse_layout){parts, count};
}

static void mask_parts(struct request *request, struct object_meta *inout_meta)
{
    if (inout_meta->part_count == 0) {
        return;
    }
    struct object_part *parts = request_alloc(request, inout_meta->part_count * sizeof(*parts));
    for (uint32_t i = 0; i < inout_meta->part_count; i++) {
        parts[i] = inout_meta->parts[i];
        parts[i].checksum = sse_mask(&inout_meta->sse, parts[i].number, NULL, &parts[i].checksum);
    }
    inout_meta->parts = parts;
}

void object_crypt_sign(struct request *request, uint64_t size_bytes, struct object_meta *inout_meta)
{
    struct sse *sse = &inout_meta->sse;
    if (inout_meta->part_count == 0) { /* else it is made of the ETags of the parts */
        struct checksum md5 = {.type = CHECKSUM_MD5};
        bool is_md5 = text_parse_hex(inout_meta->etag, md5.bytes, CHECKSUM_MD5_BYTES);
        assert(is_md5);
        md5 = sse_etag(sse, 0, &md5);
        hex_encode(md5.bytes, CHECKSUM_MD5_BYTES, inout_meta->etag);
    }
    sse->checksum = sse_mask(sse, 0, NULL, &inout_meta->checksum);
    mask_parts(request, inout_meta);
    sse_sign(request, layout_of(request, inout_meta, size_bytes), sse);
}

enum s3_err object_unlock(struct request *request, enum sse_use use, struct object *inout_object)
{
    struct object_meta *meta = &inout_object->meta;
    const struct sse *sse = &meta->sse;
    enum s3_err err = sse_unlock(request, use, &meta->sse);
    if (err != S3_OK || !sse->by_customer) {
        return err;
    }
    struct object *ciphertext = request_alloc(request, sizeof(*ciphertext));
    *ciphertext = *inout_object;
    ciphertext->meta.sse = (struct sse){0};
    inout_object->attr.size_bytes = sse->size_bytes;
    meta->part_count = sse->part_count;
    err = object_load_parts(request, inout_object);
    if (err != S3_OK) {
        return err;
    }
    inout_object->layout = layout_of(request, meta, sse->size_bytes);
    if (!sse_verify(request, sse, inout_object->layout, ciphertext->attr.size_bytes)) {
        return sse_fail_altered(request);
    }
    inout_object->ciphertext = ciphertext;
    meta->checksum = sse_mask(sse, 0, NULL, &sse->checksum);
    mask_parts(request, meta);
    return S3_OK;
}
