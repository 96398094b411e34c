#include "web_json.h"

#include <inttypes.h>
#include <string.h>

#include "common/process/process.h"

/* A thousand servers are 30,000 numbers, and the loop waits: printf takes five times as long. */
static void write_number(FILE *out, uint64_t value)
{
    char text[20], *at = text + sizeof(text);
    do {
        *--at = (char)('0' + value % 10);
        value /= 10;
    } while (value > 0);
    fwrite_unlocked(at, 1, (size_t)(text + sizeof(text) - at), out);
}

void web_json_text(FILE *out, const char *text, size_t bytes)
{
    putc_unlocked('"', out);
    for (size_t i = 0; i < bytes; i++) {
        unsigned char at = (unsigned char)text[i];
        if (at < 0x20 || at >= 0x7f || at == '"' || at == '\\' || at == '<') {
            fprintf(out, "\\u%04x", at);
        } else {
            putc_unlocked(at, out);
        }
    }
    putc_unlocked('"', out);
}

static void write_bytes(FILE *out, const ProtobufCFieldDescriptor *field,
                        const ProtobufCBinaryData *bytes)
{
    bool is_uuid = strcmp(field->name, "id") == 0 || strcmp(field->name, "server") == 0;
    if (is_uuid && bytes->len == GFS_UUID_BYTES) {
        char text[37];
        uuid_format(bytes->data, text);
        web_json_text(out, text, strlen(text));
    } else {
        web_json_text(out, (const char *)bytes->data, bytes->len);
    }
}

static void write_enum(FILE *out, const ProtobufCFieldDescriptor *field, int value)
{
    const ProtobufCEnumValue *known =
        protobuf_c_enum_descriptor_get_value(field->descriptor, value);
    if (known != NULL) {
        web_json_text(out, known->name, strlen(known->name));
    } else {
        fprintf(out, "%d", value);
    }
}

static void write_value(FILE *out, const ProtobufCFieldDescriptor *field, const void *value)
{
    const char *text;
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
        fprintf(out, "%" PRId32, *(const int32_t *)value);
        break;
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
        write_number(out, *(const uint32_t *)value);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        fprintf(out, "%" PRId64, *(const int64_t *)value);
        break;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        write_number(out, *(const uint64_t *)value);
        break;
    case PROTOBUF_C_TYPE_FLOAT:
        fprintf(out, "%.9g", (double)*(const float *)value);
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        fprintf(out, "%.17g", *(const double *)value);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        fputs_unlocked(*(const protobuf_c_boolean *)value ? "true" : "false", out);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        write_enum(out, field, *(const int *)value);
        break;
    case PROTOBUF_C_TYPE_STRING:
        text = *(const char *const *)value;
        web_json_text(out, text != NULL ? text : "", text != NULL ? strlen(text) : 0);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        write_bytes(out, field, value);
        break;
    case PROTOBUF_C_TYPE_MESSAGE:
        web_json_write(out, *(const ProtobufCMessage *const *)value);
        break;
    }
}

static size_t bytes_of(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        return sizeof(uint32_t); /* protobuf_c_boolean is an int */
    }
}

static void write_list(FILE *out, const ProtobufCFieldDescriptor *field, const char *first,
                       size_t count)
{
    putc_unlocked('[', out);
    for (size_t i = 0; i < count; i++) {
        fputs_unlocked(i > 0 ? "," : "", out);
        write_value(out, field, first + i * bytes_of(field));
    }
    putc_unlocked(']', out);
}

void web_json_write(FILE *out, const ProtobufCMessage *msg)
{
    if (msg == NULL) {
        fputs_unlocked("null", out);
        return;
    }
    const char *base = (const char *)msg;
    putc_unlocked('{', out);
    for (unsigned i = 0; i < msg->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &msg->descriptor->fields[i];
        const char *value = base + field->offset;
        fputs_unlocked(i > 0 ? ",\"" : "\"", out);
        fputs_unlocked(field->name, out);
        fputs_unlocked("\":", out);
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            write_list(out, field, *(const char *const *)value,
                       *(const size_t *)(base + field->quantifier_offset));
        } else {
            write_value(out, field, value);
        }
    }
    putc_unlocked('}', out);
}
