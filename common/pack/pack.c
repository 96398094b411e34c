#include "pack.h"

#include <endian.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define FIELD_MAX_BYTES 15 /* a tag and a number or length */
#define DEPTH_MAX       4U

/* These return where the next byte goes; NULL: left to protobuf-c. */
static uint8_t *put_message(uint8_t *at, const uint8_t *end, const ProtobufCMessage *message,
                            unsigned depth);

static inline uint8_t *put_number(uint8_t *at, uint32_t id, uint64_t value)
{
    return value != 0 ? varint_put(varint_put(at, (uint64_t)id << 3), value) : at;
}

static uint8_t *put_fixed(uint8_t *at, uint32_t id, uint64_t value)
{
    if (value == 0) {
        return at;
    }
    value = htole64(value);
    at = varint_put(at, (uint64_t)id << 3 | PROTOBUF_C_WIRE_TYPE_64BIT);
    memcpy(at, &value, sizeof(value));
    return at + sizeof(value);
}

static uint8_t *put_bytes(uint8_t *at, const uint8_t *end, uint32_t id, const void *data,
                          size_t len_bytes)
{
    if (len_bytes == 0) {
        return at;
    }
    at = varint_put(at, (uint64_t)id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    at = varint_put(at, len_bytes);
    return len_bytes <= (size_t)(end - at) ? mempcpy(at, data, len_bytes) : NULL;
}

/* Only one whose length takes a single byte. */
// NOLINTNEXTLINE(misc-no-recursion): at most DEPTH_MAX deep
static uint8_t *put_nested(uint8_t *at, const uint8_t *end, uint32_t id,
                           const ProtobufCMessage *message, unsigned depth)
{
    uint8_t *length = varint_put(at, (uint64_t)id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    at = depth < DEPTH_MAX ? put_message(length + 1, end, message, depth + 1) : NULL;
    if (at == NULL || at - length > 0x80) {
        return NULL;
    }
    *length = (uint8_t)(at - length - 1);
    return at;
}

static inline uint8_t *put_field(uint8_t *at, const uint8_t *end,
                                 const ProtobufCFieldDescriptor *field, const void *member)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_UINT32:
        return put_number(at, field->id, *(const uint32_t *)member);
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_ENUM:
        return put_number(at, field->id, (uint64_t)(int64_t) * (const int32_t *)member);
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_INT64:
        return put_number(at, field->id, *(const uint64_t *)member);
    case PROTOBUF_C_TYPE_SINT64: {
        uint64_t value = *(const uint64_t *)member;
        return put_number(at, field->id, value << 1 ^ -(value >> 63));
    }
    case PROTOBUF_C_TYPE_BOOL:
        return put_number(at, field->id, *(const protobuf_c_boolean *)member != 0);
    case PROTOBUF_C_TYPE_FIXED64:
        return put_fixed(at, field->id, *(const uint64_t *)member);
    case PROTOBUF_C_TYPE_BYTES: {
        const ProtobufCBinaryData *bytes = member;
        return put_bytes(at, end, field->id, bytes->data, bytes->len);
    }
    case PROTOBUF_C_TYPE_STRING: {
        const char *text = *(const char *const *)member;
        return text != NULL ? put_bytes(at, end, field->id, text, strlen(text)) : at;
    }
    default:
        return NULL;
    }
}

// NOLINTNEXTLINE(misc-no-recursion): at most DEPTH_MAX deep
static uint8_t *put_message(uint8_t *at, const uint8_t *end, const ProtobufCMessage *message,
                            unsigned depth)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const ProtobufCFieldDescriptor *field = type->fields;
    const char *base = (const char *)message;
    for (unsigned left = type->n_fields; left > 0; left--, field++) {
        const void *member = base + field->offset;
        if (field->quantifier_offset != 0) { /* repeated, optional or one of several */
            bool is_empty = field->label == PROTOBUF_C_LABEL_REPEATED &&
                            *(const size_t *)(const void *)(base + field->quantifier_offset) == 0;
            at = is_empty ? at : NULL;
        } else if (end - at < FIELD_MAX_BYTES) {
            at = NULL;
        } else if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
            at = put_field(at, end, field, member);
        } else if (*(const ProtobufCMessage *const *)member != NULL) {
            at = put_nested(at, end, field->id, *(const ProtobufCMessage *const *)member, depth);
        }
        if (at == NULL) {
            return NULL;
        }
    }
    return message->n_unknown_fields == 0 ? at : NULL;
}

size_t pack_init(struct pack *ret_pack, const ProtobufCMessage *message)
{
    ret_pack->large = NULL;
    uint8_t *small = ret_pack->small;
    const uint8_t *end = put_message(small, small + PACK_SMALL_BYTES, message, 0);
    if (end != NULL) {
        ret_pack->len_bytes = (size_t)(end - small);
    } else {
        ret_pack->large = message;
        ret_pack->len_bytes = protobuf_c_message_get_packed_size(message);
    }
    return ret_pack->len_bytes;
}

void pack_write(const struct pack *pack, uint8_t *ret_bytes)
{
    if (pack->large != NULL) {
        protobuf_c_message_pack(pack->large, ret_bytes);
    } else {
        memcpy(ret_bytes, pack->small, pack->len_bytes);
    }
}

ProtobufCMessage *pack_copy(const ProtobufCMessage *msg)
{
    uint8_t *packed = malloc(protobuf_c_message_get_packed_size(msg) + 1);
    if (packed == NULL) {
        return NULL;
    }
    size_t len_bytes = protobuf_c_message_pack(msg, packed);
    ProtobufCMessage *copy = protobuf_c_message_unpack(msg->descriptor, NULL, len_bytes, packed);
    explicit_bzero(packed, len_bytes); /* it may hold a key */
    free(packed);
    return copy;
}
