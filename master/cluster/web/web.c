#include "web.h"

#include <stdlib.h>
#include <string.h>

#include "admin.pb-c.h"
#include "common/rpc/rpc.h"
#include "explain.pb-c.h"
#include "group.pb-c.h"
#include "master.pb-c.h"
#include "repair.pb-c.h"
#include "tenant.pb-c.h"
#include "web_json.h"
#include "web_rights.h"

#define WEB_TIMEOUT_MS 5000u

/* The page, as it lies in the source tree. */
extern const char web_html[];
extern const uint64_t web_html_bytes;
__asm__(".section .rodata\n"
        ".global web_html\n.global web_html_bytes\n"
        "web_html: .incbin \"master/cluster/web/web.html\"\n"
        "web_html_end: .balign 8\n"
        "web_html_bytes: .quad web_html_end - web_html\n"
        ".previous\n");

/* What the page may ask: all of it only reads. The fields of the request are ?field=value. */
static const struct web_call {
    const char *path;
    enum gfs_msg type;
    const ProtobufCMessageDescriptor *request;
    web_hide_fn *hide; /* may be NULL */
} calls[] = {
#define WEB_CALL(path, type, request, hide) \
    {"/api/" path, GFS_MSG_##type, &gfs__##request##__descriptor, hide},
#include "web.tbl"
#undef WEB_CALL
};

/* One request of the page, under way. */
struct web_op {
    struct web *web;
    struct http_request *request;
    const struct web_call *call;
    ProtobufCMessage *msg;
    Gfs__CheckPlace place; /* of an FSCK request */
    bool sent_on;          /* to the master that leads */
};

int web_write(FILE *out)
{
    fwrite(web_html, 1, web_html_bytes, out);
    return HTTP_OK_STATUS;
}

/* ---- the request --------------------------------------------------------------------------- */

/* The text stays the request's. */
static void set_field(ProtobufCMessage *msg, const ProtobufCFieldDescriptor *field,
                      const char *text)
{
    char *value = (char *)msg + field->offset;
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)value =
            (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
        break;
    case PROTOBUF_C_TYPE_UINT32:
        *(uint32_t *)value = (uint32_t)strtoul(text, NULL, 10);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        *(uint64_t *)value = strtoull(text, NULL, 10);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        *(protobuf_c_boolean *)value = strcmp(text, "true") == 0;
        break;
    default:
        break; /* the page sets no others */
    }
}

static ProtobufCMessage *msg_of(const struct web_call *call, const struct http_request *request)
{
    ProtobufCMessage *msg = calloc(1, call->request->sizeof_message);
    if (msg == NULL) {
        return NULL;
    }
    protobuf_c_message_init(call->request, msg);
    for (unsigned i = 0; i < call->request->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &call->request->fields[i];
        const char *text = http_query(request, field->name);
        if (text != NULL && field->label != PROTOBUF_C_LABEL_REPEATED) {
            set_field(msg, field, text);
        }
    }
    return msg;
}

/* The page checks files only: it cannot ask for the later steps, which are for administrators. */
static void set_place(struct web_op *op)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(op->call->request, "place");
    if (field == NULL || field->descriptor != &gfs__check_place__descriptor) {
        return;
    }
    const char *inode = http_query(op->request, "inode"), *chunk = http_query(op->request, "chunk");
    gfs__check_place__init(&op->place);
    op->place.inode = inode != NULL ? (uint32_t)strtoul(inode, NULL, 10) : 0;
    op->place.chunk = chunk != NULL ? (uint32_t)strtoul(chunk, NULL, 10) : 0;
    *(Gfs__CheckPlace **)((char *)op->msg + field->offset) = &op->place;
}

/* ---- the answer ---------------------------------------------------------------------------- */

static void write_error(FILE *out, const struct rpc_answer *answer)
{
    const char *name = gfs_err_name(answer->err);
    fputs("{\"error\":", out);
    web_json_text(out, name, strlen(name));
    fputs(",\"detail\":", out);
    web_json_text(out, answer->detail, strlen(answer->detail));
    fputs("}", out);
}

static void op_end(struct web_op *take_op, const struct rpc_answer *answer)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    bool ok = answer->err == GFS_OK;
    web_hide_fn *hide = take_op->call->hide;
    bool is_public =
        hide == NULL || (hide == web_hide_tenants && *take_op->web->shows_tenant_names);
    if (ok && take_op->web->rights != NULL && !is_public) {
        hide(take_op->web->rights->ns, answer->msg);
    }
    if (out != NULL && ok) {
        web_json_write(out, answer->msg);
    } else if (out != NULL) {
        write_error(out, answer);
    }
    if (out == NULL || fclose(out) != 0) {
        bytes = 0;
        ok = false;
    }
    http_answer(take_op->request, ok ? HTTP_OK_STATUS : HTTP_UNAVAILABLE_STATUS, text, bytes);
    free(take_op->msg);
    free(take_op);
}

static void op_send(struct web_op *op, const char *addr);

static void answered(void *arg, const struct rpc_answer *answer)
{
    struct web_op *op = arg;
    if (answer->err == GFS_ERR_NOT_LEADER && answer->leader[0] != '\0' && !op->sent_on) {
        op->sent_on = true;
        op_send(op, answer->leader);
    } else {
        op_end(op, answer);
    }
}

static void op_send(struct web_op *op, const char *addr)
{
    const struct rpc_call_args args = {.type = op->call->type,
                                       .msg = op->msg,
                                       .timeout_ms = WEB_TIMEOUT_MS,
                                       .done = answered,
                                       .arg = op};
    rpc_client_call(op->web->client, addr, &args);
}

void web_ask(struct web *web, struct http_request *take_request)
{
    static const struct rpc_answer no_memory = {.err = GFS_ERR_NO_MEMORY, .detail = ""};
    static const struct rpc_answer refused = {
        .err = GFS_ERR_ACCESS, .detail = "this page shows only world-readable data: use gfsctl"};
    const struct web_call *call = calls;
    while (strcmp(call->path, http_path(take_request)) != 0) {
        call++; /* pages.c has a page for each */
    }
    struct web_op *op = calloc(1, sizeof(*op));
    if (op == NULL) {
        http_answer(take_request, HTTP_UNAVAILABLE_STATUS, NULL, 0);
        return;
    }
    *op = (struct web_op){.web = web,
                          .request = take_request,
                          .call = call,
                          .msg = msg_of(call, take_request)};
    if (op->msg != NULL) {
        set_place(op);
    }
    if (op->msg == NULL) {
        op_end(op, &no_memory);
    } else if (web->rights != NULL &&
               web_rights_check(web->rights->ns, call->type, op->msg) != GFS_OK) {
        op_end(op, &refused);
    } else {
        op_send(op, web->addr);
    }
}

/* ---- life ---------------------------------------------------------------------------------- */

enum gfs_err web_init(struct web *web, struct loop *loop, struct auth *auth,
                      const struct metadata *metadata)
{
    const struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .user = "web", .auth = auth};
    const struct rpc_events events = {0};
    web->rights = auth != NULL ? metadata : NULL;
    return rpc_client_new(loop, &identity, NULL, &events, &web->client);
}

void web_release(struct web *web)
{
    if (web->client != NULL) {
        rpc_client_free(web->client);
    }
}
