#include "scalars.h"

#include <endian.h>
#include <string.h>

#define SCALARS_TAG_BITS   14u
#define SCALARS_VALUE_BITS 63u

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
    if (type == PROTOBUF_C_TYPE_UINT32) {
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

bool scalars_unpack(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len_bytes,
                    void *ret_message)
{
    const ProtobufCFieldDescriptor *field = type->fields, *fields_end = field + type->n_fields;
    if (len_bytes == 0) {
        return false;
    }
    const uint8_t *at = data, *end = data + len_bytes;
    type->message_init(ret_message);
    while (at != NULL && at < end) {
        uint64_t tag = 0;
        at = take_varint(at, end, SCALARS_TAG_BITS, &tag);
        while (field < fields_end && field->id != tag >> 3) { /* both are in order */
            field++;
        }
        if (at == NULL || field == fields_end || field->label != PROTOBUF_C_LABEL_NONE ||
            field->flags != 0) {
            return false;
        }
        at = take_value(at, end, field->type, tag & 7, (char *)ret_message + field->offset);
        field++;
    }
    return at != NULL;
}
