/*
 * protobuf-c reads a message in two passes, which was a quarter of a master's start. This takes
 * one, by the same descriptor, and leaves whatever is unusual in any way to protobuf-c. Layer 3.
 */
#include <endian.h>
#include <string.h>

#include "pack.h"

#define SCALARS_TAG_BITS   14u
#define SCALARS_VALUE_BITS 64u
#define LENGTH_BITS        28U

/* These return where the next thing begins, or NULL. */
static inline const uint8_t *take_varint(const uint8_t *at, const uint8_t *end, unsigned bits,
                                         uint64_t *ret_value)
{
    uint64_t value = 0;
    if (at < end && *at < 0x80) {
        *ret_value = *at;
        return at + 1;
    }
    if (bits > 56 && end - at >= 8) { /* times take six bytes: all at once */
        uint64_t word;
        memcpy(&word, at, sizeof(word));
        word = le64toh(word);
        uint64_t stops = ~word & 0x8080808080808080;
        if (stops != 0) {
            word &= (stops ^ (stops - 1)) & 0x7f7f7f7f7f7f7f7f;
            word = (word & 0x007f007f007f007f) | (word & 0x7f007f007f007f00) >> 1;
            word = (word & 0x00003fff00003fff) | (word & 0x3fff00003fff0000) >> 2;
            *ret_value = (word & 0x0fffffff) | (word >> 32) << 28;
            return at + __builtin_ctzll(stops) / 8 + 1;
        }
    }
    for (unsigned shift = 0; at < end && shift < bits; shift += 7) {
        if (shift == 63 && *at > 1) {
            return NULL;
        }
        value |= (uint64_t)(*at & 0x7f) << shift;
        if (*at++ < 0x80) {
            *ret_value = value;
            return at;
        }
    }
    return NULL;
}

static const uint8_t *take_value(const uint8_t *at, const uint8_t *end, ProtobufCType type,
                                 unsigned wire, void *ret_member)
{
    uint64_t value;
    if (type == PROTOBUF_C_TYPE_FIXED64 && wire == PROTOBUF_C_WIRE_TYPE_64BIT && end - at >= 8) {
        memcpy(&value, at, sizeof(value));
        *(uint64_t *)ret_member = le64toh(value);
        return at + sizeof(value);
    }
    if (wire != PROTOBUF_C_WIRE_TYPE_VARINT ||
        (at = take_varint(at, end, SCALARS_VALUE_BITS, &value)) == NULL) {
        return NULL;
    }
    if (type == PROTOBUF_C_TYPE_UINT32 || type == PROTOBUF_C_TYPE_ENUM) {
        *(uint32_t *)ret_member = (uint32_t)value;
    } else if (type == PROTOBUF_C_TYPE_UINT64) {
        *(uint64_t *)ret_member = value;
    } else if (type == PROTOBUF_C_TYPE_SINT64) {
        *(uint64_t *)ret_member = (value >> 1) ^ -(value & 1);
    } else if (type == PROTOBUF_C_TYPE_BOOL) {
        *(protobuf_c_boolean *)ret_member = value != 0;
    } else {
        return NULL;
    }
    return at;
}

/* Sets *ret_end to the end of the bytes that a length precedes. */
static const uint8_t *take_length(const uint8_t *at, const uint8_t *end, const uint8_t **ret_end)
{
    uint64_t bytes = 0;
    at = take_varint(at, end, LENGTH_BITS, &bytes);
    if (at == NULL || bytes == 0 || bytes > (size_t)(end - at)) {
        return NULL;
    }
    *ret_end = at + bytes;
    return at;
}

/* A field of the message that is being filled. */
struct list {
    const ProtobufCFieldDescriptor *field;
    ProtobufCAllocator *allocator;
    char *message;
};

static void *new_list(const struct list *list, size_t count, size_t item_bytes)
{
    void *items = list->allocator->alloc(list->allocator->allocator_data, count * item_bytes);
    memcpy(list->message + list->field->offset, (const void *)&items, sizeof(items));
    memcpy(list->message + list->field->quantifier_offset, &count, sizeof(count));
    return items;
}

static const uint8_t *take_fixed32s(const struct list *list, const uint8_t *at, const uint8_t *end)
{
    at = take_length(at, end, &end);
    size_t bytes = at != NULL ? (size_t)(end - at) : 0;
    uint32_t *items = bytes > 0 && bytes % sizeof(*items) == 0
                          ? new_list(list, bytes / sizeof(*items), sizeof(*items))
                          : NULL;
    for (size_t i = 0; items != NULL && i < bytes / sizeof(*items); i++) {
        memcpy(&items[i], at + i * sizeof(*items), sizeof(*items));
        items[i] = le32toh(items[i]);
    }
    return items != NULL ? end : NULL;
}

/* All items in a row. The tag of the first has been read, and has one byte. */
static const uint8_t *take_messages(const struct list *list, const uint8_t *at, const uint8_t *end)
{
    const ProtobufCMessageDescriptor *type = list->field->descriptor;
    const uint8_t tag = at[-1];
    size_t count = 0;
    for (const uint8_t *item = at - 1; item < end && *item == tag; count++) {
        if (take_length(item + 1, end, &item) == NULL) {
            return NULL;
        }
    }
    void **items = (void **)new_list(list, count, sizeof(*items) + type->sizeof_message);
    const uint8_t *item_end = at - 1;
    for (size_t i = 0; items != NULL && i < count; i++) {
        at = take_length(item_end + 1, end, &item_end);
        items[i] = (char *)(items + count) + i * type->sizeof_message;
        if (!unpack_numbers(type, NULL, at, (size_t)(item_end - at), items[i])) {
            return NULL;
        }
    }
    return items != NULL ? item_end : NULL;
}

static const uint8_t *take_list(const struct list *list, const uint8_t *tag_at, const uint8_t *at,
                                const uint8_t *end)
{
    if (list->allocator == NULL || (*tag_at & 7) != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
        return NULL;
    }
    if (list->field->type == PROTOBUF_C_TYPE_FIXED32) {
        return take_fixed32s(list, at, end);
    }
    bool has_messages = list->field->type == PROTOBUF_C_TYPE_MESSAGE && at == tag_at + 1;
    return has_messages ? take_messages(list, at, end) : NULL;
}

bool unpack_numbers(const ProtobufCMessageDescriptor *type, ProtobufCAllocator *allocator,
                    const uint8_t *data, size_t len_bytes, void *ret_message)
{
    const ProtobufCFieldDescriptor *field = type->fields, *fields_end = field + type->n_fields;
    if (len_bytes == 0) {
        return false;
    }
    const uint8_t *at = data, *end = data + len_bytes;
    type->message_init(ret_message);
    while (at != NULL && at < end) {
        const uint8_t *tag_at = at;
        uint64_t tag = 0;
        at = take_varint(at, end, SCALARS_TAG_BITS, &tag);
        while (field < fields_end && field->id != tag >> 3) { /* both are in order */
            field++;
        }
        if (at == NULL || field == fields_end) {
            return false;
        }
        if (field->label == PROTOBUF_C_LABEL_NONE && field->flags == 0) {
            at = take_value(at, end, field->type, tag & 7, (char *)ret_message + field->offset);
        } else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            at = take_list(&(struct list){field, allocator, ret_message}, tag_at, at, end);
        } else {
            return false;
        }
        field++;
    }
    return at != NULL;
}
