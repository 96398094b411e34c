#include "dispatch.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include "common/base/base.h"
#include "handlers.h"

#define PREFIX_BYTES 5U /* a flag for compression, and the length */

static const struct method {
    enum role role;
    const char *path;
    const ProtobufCMessageDescriptor *request, *reply;
    bool (*handler)(struct csi_call *call);
} METHODS[] = {
#define METHOD(roles, path, request, reply, handler) \
    {ROLE_##roles, path, &csi__##request##__descriptor, &csi__##reply##__descriptor, handler},
#include "methods.tbl"
#undef METHOD
};

static const struct method *find_method(struct csi_call *call, const char *path)
{
    enum role role = call->driver->options.role;
    for (size_t i = 0; i < sizeof(METHODS) / sizeof(METHODS[0]); i++) {
        if (strcmp(METHODS[i].path, path) == 0 &&
            (role == ROLE_ANY || METHODS[i].role == ROLE_ANY || METHODS[i].role == role)) {
            return &METHODS[i];
        }
    }
    call_fail(call, GRPC_UNIMPLEMENTED, "%s is not served here", path);
    return NULL;
}

/* protobuf-c would cut a string at a NUL, and so turn it into the id of another volume. */
static bool has_whole_strings(const ProtobufCMessageDescriptor *type, const uint8_t *at,
                              const uint8_t *end)
{
    while (at < end) {
        uint64_t tag = 0, number = 0, bytes = 0;
        varint_get(&at, end, &tag);
        if ((tag & 7) == PROTOBUF_C_WIRE_TYPE_VARINT) {
            varint_get(&at, end, &number);
        } else if ((tag & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
            varint_get(&at, end, &bytes);
        } else {
            bytes = (tag & 7) == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : 4;
        }
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> 3));
        ProtobufCType kind = field != NULL ? field->type : PROTOBUF_C_TYPE_BYTES;
        if (bytes > (uint64_t)(end - at) ||
            (kind == PROTOBUF_C_TYPE_STRING && memchr(at, '\0', bytes) != NULL) ||
            (kind == PROTOBUF_C_TYPE_MESSAGE &&
             !has_whole_strings(field->descriptor, at, at + bytes))) {
            return false;
        }
        at += bytes;
    }
    return true;
}

static ProtobufCMessage *decode(struct csi_call *call, const struct method *method,
                                const uint8_t *body, size_t body_bytes)
{
    uint32_t length = htobe32((uint32_t)(body_bytes - PREFIX_BYTES));
    if (body_bytes < PREFIX_BYTES || memcmp(body + 1, &length, sizeof(length)) != 0) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "the request must be exactly one message");
        return NULL;
    }
    if (body[0] != 0) {
        call_fail(call, GRPC_UNIMPLEMENTED, "compression is not supported");
        return NULL;
    }
    ProtobufCMessage *request = NULL;
    if (has_whole_strings(method->request, body + PREFIX_BYTES, body + body_bytes)) {
        request = protobuf_c_message_unpack(method->request, NULL, body_bytes - PREFIX_BYTES,
                                            body + PREFIX_BYTES);
    }
    if (request == NULL) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "the request is malformed, or a string has a NUL");
    }
    return request;
}

static struct buf *encode(struct csi_call *call)
{
    size_t bytes = protobuf_c_message_get_packed_size(call->reply);
    struct buf *reply = buf_new(PREFIX_BYTES + bytes);
    if (reply == NULL) {
        call_fail(call, GRPC_UNAVAILABLE, "out of memory");
        return NULL;
    }
    uint32_t length = htobe32((uint32_t)bytes);
    reply->data[0] = 0;
    memcpy(reply->data + 1, &length, sizeof(length));
    reply->len_bytes =
        PREFIX_BYTES + protobuf_c_message_pack(call->reply, reply->data + PREFIX_BYTES);
    return reply;
}

struct buf *dispatch_run(struct csi_call *call, const char *path, const uint8_t *body,
                         size_t body_bytes)
{
    struct buf *reply = NULL;
    const struct method *method = find_method(call, path);
    ProtobufCMessage *request = method != NULL ? decode(call, method, body, body_bytes) : NULL;
    if (request != NULL) {
        call->request = request;
        call->reply = call_new(call, method->reply);
        if (method->handler(call)) {
            call->status = GRPC_OK; /* it may have recovered from a failure */
            call->message[0] = '\0';
            reply = encode(call);
        }
        protobuf_c_message_free_unpacked(request, NULL);
    }
    assert((reply != NULL) == (call->status == GRPC_OK));
    call_release(call);
    return reply;
}
