#include "split.h"

#include <assert.h>
#include <string.h>

#include "common/base/base.h"

#define MD5_BYTES    ((size_t)16)
#define CONTENT_TYPE "content-type"

/* Of S3ObjectRecord in s3_object.proto. */
enum { FIELD_HEADERS = 4, FIELD_TAGS = 5, FIELD_CHECKSUM_TYPE = 6 };

static const char DIGITS[] = "0123456789abcdef";
/* One more than the digit's value; 0: it is none. */
static const uint8_t DIGIT_RANKS[256] = {['0'] = 1, 2,  3,          4,  5,  6,  7,  8,
                                         9,         10, ['a'] = 11, 12, 13, 14, 15, 16};

struct field {
    uint64_t number;
    const uint8_t *data; /* after the tag and the length */
    size_t len_bytes;
};

/* Takes the next field off the front of a message. False: it is malformed, or there is none. */
static bool take_field(struct field *message, struct field *ret_field)
{
    const uint8_t *at = message->data;
    const uint8_t *end = at + message->len_bytes;
    uint64_t tag = 0;
    uint64_t bytes = sizeof(uint64_t);
    if (!varint_get(&at, end, &tag)) {
        return false;
    }
    bool is_valid = tag % 8 == PROTOBUF_C_WIRE_TYPE_64BIT;
    if (tag % 8 == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
        is_valid = varint_get(&at, end, &bytes);
    } else if (tag % 8 == PROTOBUF_C_WIRE_TYPE_VARINT) {
        const uint8_t *after = at;
        is_valid = varint_get(&after, end, &(uint64_t){0});
        bytes = (uint64_t)(after - at);
    }
    if (!is_valid || bytes > (uint64_t)(end - at)) {
        return false;
    }
    *ret_field = (struct field){tag / 8, at, bytes};
    message->data = at + bytes;
    message->len_bytes = (size_t)(end - message->data);
    return true;
}

/* Narrows the field to what differs between objects. False: nothing does, as a rule. */
static bool narrow(struct field *field)
{
    if (field->number != FIELD_HEADERS && field->number != FIELD_TAGS) {
        return field->number != FIELD_CHECKSUM_TYPE;
    }
    struct field pair = *field;
    struct field name;
    return take_field(&pair, &name) && take_field(&pair, field) &&
           (name.len_bytes != strlen(CONTENT_TYPE) ||
            memcmp(name.data, CONTENT_TYPE, name.len_bytes) != 0);
}

static bool decode_md5(const uint8_t *digits, uint8_t bytes[MD5_BYTES])
{
    for (size_t i = 0; i < MD5_BYTES; i++) {
        unsigned high = DIGIT_RANKS[digits[2 * i]];
        unsigned low = DIGIT_RANKS[digits[2 * i + 1]];
        if (high == 0 || low == 0) {
            return false;
        }
        bytes[i] = (uint8_t)((high - 1) << 4 | (low - 1));
    }
    return true;
}

/* Moves a field of the template to the own bytes. */
static void cut(struct split *split, const struct field *field)
{
    uint8_t *own = split->own + split->own_bytes;
    struct split_span span = {.at = (uint16_t)(field->data - split->template)};
    assert(split->own_bytes <= span.at && span.at + field->len_bytes <= split->list_bytes);
    span.is_hex = field->len_bytes == 2 * MD5_BYTES && decode_md5(field->data, own);
    span.own_bytes = span.is_hex ? MD5_BYTES : field->len_bytes;
    if (!span.is_hex) {
        memcpy(own, field->data, field->len_bytes);
    }
    memset(split->template + span.at, 0, field->len_bytes);
    memcpy(split->template + split->template_bytes, &span, sizeof(span));
    split->template_bytes += sizeof(span);
    split->own_bytes += span.own_bytes;
}

bool split_init(struct split *split, ProtobufCBinaryData list, ProtobufCBinaryData object)
{
    if (object.len == 0 || list.len > SPLIT_LIST_MAX_BYTES) {
        return false;
    }
    assert(object.data >= list.data && object.data + object.len <= list.data + list.len);
    memcpy(split->template, list.data, list.len);
    split->list_bytes = split->template_bytes = list.len;
    split->own_bytes = 0;
    struct field rest = {0, split->template + (object.data - list.data), object.len};
    struct field field;
    for (size_t i = 0; i < SPLIT_SPANS_MAX && take_field(&rest, &field); i++) {
        if (narrow(&field)) {
            cut(split, &field);
        }
    }
    return rest.len_bytes == 0 && split->own_bytes > 0;
}

void split_join(ProtobufCBinaryData template, size_t list_bytes, const uint8_t *own,
                uint8_t ret_list[SPLIT_LIST_MAX_BYTES])
{
    memcpy(ret_list, template.data, list_bytes);
    for (size_t at = list_bytes; at < template.len; at += sizeof(struct split_span)) {
        struct split_span span;
        memcpy(&span, template.data + at, sizeof(span));
        uint8_t *to = ret_list + span.at;
        for (const uint8_t *end = own + span.own_bytes; own < end; own++) {
            if (span.is_hex) {
                *to++ = (uint8_t)DIGITS[*own >> 4];
                *to++ = (uint8_t)DIGITS[*own & 15];
            } else {
                *to++ = *own;
            }
        }
    }
}
