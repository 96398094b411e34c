#include "audit_line.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "audit_value.h"
#include "common/base/base.h"
#include "context.pb-c.h"

enum kind { TEXT, NUMBER, HANDLE, FLAG };

struct member {
    const char *key;
    enum kind kind;
    const void *text;
    size_t text_bytes;
    uint64_t number;
};

struct members {
    struct member all[AUDIT_MEMBERS_MAX];
    size_t count;
    size_t text_bytes; /* of all */
    bool hides_paths, has_hidden;
};

/* Fields that are logged in any request, unless empty, 0 or false. Only these: a field that is
 * added later may hold a secret. */
static const struct {
    const char *name, *key;
} fields[] = {
    {"path", "path"},           {"from", "path"},           {"to", "to"},
    {"inode", "inode"},         {"handle", "chunk"},        {"server", "server"},
    {"addr", "addr"},           {"name", "name"},           {"value", "value"},
    {"unset", "unset"},         {"recursive", "recursive"}, {"force", "force"},
    {"what", "change"},         {"exchange", "exchange"},   {"base_inode", "base"},
    {"from_base", "base"},      {"to_base", "to_base"},     {"access_key", "access_key"},
    {"admin_key", "admin_key"}, {"action", "change"},
};

static void add(struct members *members, struct member member)
{
    if (members->count < AUDIT_MEMBERS_MAX)
        members->all[members->count++] = member;
}

static void add_text(struct members *members, const char *key, const void *text, size_t text_bytes)
{
    size_t left_bytes = AUDIT_TEXTS_BYTES - members->text_bytes;

    if (text_bytes > left_bytes)
        text_bytes = left_bytes;
    members->text_bytes += text_bytes;
    add(members, (struct member){key, TEXT, text, text_bytes, 0});
}

static void add_path(struct members *members, const char *key, const void *path, size_t path_bytes)
{
    if (path_bytes > 0 && members->hides_paths)
        members->has_hidden = true;
    else if (path_bytes > 0)
        add_text(members, key, path, path_bytes);
}

static void add_string(struct members *members, const char *key, const char *text)
{
    if (text[0])
        add_text(members, key, text, strlen(text));
}

static void add_number(struct members *members, const char *key, enum kind kind, uint64_t number)
{
    add(members, (struct member){key, kind, NULL, 0, number});
}

/* ---- of a request ---------------------------------------------------------------------------- */

static const char *key_of(const ProtobufCFieldDescriptor *field)
{
    if (field->label != PROTOBUF_C_LABEL_REPEATED)
        for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
            if (field->name[0] == fields[i].name[0] && strcmp(field->name, fields[i].name) == 0)
                return fields[i].key;
    return NULL;
}

static void add_field(struct members *members, const char *key, ProtobufCType type,
                      const void *value)
{
    const ProtobufCBinaryData *bytes = value;

    switch (type) {
    case PROTOBUF_C_TYPE_STRING:
        add_string(members, key, *(const char *const *)value);
        return;
    case PROTOBUF_C_TYPE_BYTES: /* any but a server id may be a path */
        if (strcmp(key, "server") != 0)
            add_path(members, key, bytes->data, bytes->len);
        else if (bytes->len > 0)
            add_text(members, key, bytes->data, bytes->len);
        return;
    case PROTOBUF_C_TYPE_BOOL:
        if (*(const protobuf_c_boolean *)value)
            add_number(members, key, FLAG, 1);
        return;
    case PROTOBUF_C_TYPE_UINT32:
        if (*(const uint32_t *)value)
            add_number(members, key, NUMBER, *(const uint32_t *)value);
        return;
    case PROTOBUF_C_TYPE_UINT64:
        if (*(const uint64_t *)value)
            add_number(members, key, strcmp(key, "chunk") == 0 ? HANDLE : NUMBER,
                       *(const uint64_t *)value);
        return;
    default:
        return;
    }
}

static void add_caller(struct members *members, const Gfs__Context *context)
{
    if (context && context->caller) {
        add_number(members, "caller_uid", NUMBER, context->caller->uid);
        add_number(members, "caller_gid", NUMBER, context->caller->gid);
    }
}

/* True for the parts of a relative path, if the whole one is known. */
static bool is_replaced(const struct rpc_request *request, const char *key)
{
    return (request->path.len > 0 && (strcmp(key, "path") == 0 || strcmp(key, "base") == 0)) ||
           (request->to_path.len > 0 && (strcmp(key, "to") == 0 || strcmp(key, "to_base") == 0));
}

static void add_fields(struct members *members, const struct rpc_request *request)
{
    const ProtobufCMessage *msg = request->msg;

    for (unsigned i = 0; i < msg->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &msg->descriptor->fields[i];
        const char *key = key_of(field);

        if (key && !is_replaced(request, key))
            add_field(members, key, field->type, (const char *)msg + field->offset);
        if (field->descriptor == &gfs__context__descriptor) {
            add_caller(members, *(Gfs__Context *const *)((const char *)msg + field->offset));
        }
    }
}

/* ---- as text --------------------------------------------------------------------------------- */

static char *put_text(char *to, const struct member *member)
{
    const uint8_t *text = member->text;

    bool is_exact;

    to = json_text_put(to, text, member->text_bytes, &is_exact);
    if (is_exact)
        return to;
    to += sprintf(to, ",\"%s_hex\":\"", member->key);
    for (size_t i = 0; i < member->text_bytes; i++)
        to += sprintf(to, "%02x", text[i]);
    *to++ = '"';
    return to;
}

static char *put_member(char *to, const struct member *member)
{
    *to++ = '"';
    to = stpcpy(to, member->key);
    to = stpcpy(to, "\":");
    switch (member->kind) {
    case TEXT:
        return put_text(to, member);
    case FLAG:
        return stpcpy(to, member->number ? "true" : "false");
    case HANDLE: /* as gfsctl shows it */
        return to + sprintf(to, "\"%016" PRIx64 "\"", member->number);
    case NUMBER:
        break;
    }
    return to + sprintf(to, "%" PRIu64, member->number);
}

static void make_line(const struct members *members, struct audit_line *ret_line)
{
    char *to = ret_line->text;

    ret_line->time_ms = clock_wall_ms();
    for (size_t i = 0; i < members->count; i++) {
        if (i > 0)
            *to++ = ',';
        to = put_member(to, &members->all[i]);
    }
    ret_line->text_bytes = (size_t)(to - ret_line->text);
}

void audit_line_of(const struct rpc_audit_one *one, bool hides_paths, struct audit_line *ret_line)
{
    static const char *const roles[] = {[GFS_ROLE_CLIENT] = "",
                                        [GFS_ROLE_CHUNKSERVER] = "chunkserver",
                                        [GFS_ROLE_MASTER] = "master"};
    const struct rpc_request *request = one->request;
    struct members members = {.hides_paths = hides_paths};
    char value[AUDIT_VALUE_BYTES];

    add_string(&members, "who", rpc_conn_peer_user(request->conn));
    add_string(&members, "role", roles[request->peer_role]);
    add_string(&members, "from", rpc_conn_peer_addr(request->conn));
    add_string(&members, "what", one->name);
    add_path(&members, "path", request->path.data, request->path.len);
    add_path(&members, "to", request->to_path.data, request->to_path.len);
    add_fields(&members, request);
    if (members.has_hidden)
        add_number(&members, "paths_hidden", FLAG, 1);
    audit_value_of(request, value);
    add_string(&members, "value", value);
    add_string(&members, "name", request->signs_in != NULL ? request->signs_in : "");
    add_string(&members, "result", gfs_err_name(one->err));
    /* Other details may have paths. */
    if (one->detail != NULL &&
        (request->type == GFS_MSG_SIGN_IN || request->type == GFS_MSG_OIDC_LOGIN)) {
        add_string(&members, "why", one->detail);
    }
    add_number(&members, "ms", NUMBER, (clock_now_us() - one->began_us) / 1000);
    make_line(&members, ret_line);
}

void audit_line_entry(const struct audit_entry *entry, struct audit_line *ret_line)
{
    struct members members = {.count = 0};

    add_string(&members, "who", entry->who);
    add_string(&members, "access_key", entry->access_key);
    add_string(&members, "from", entry->from);
    add_string(&members, "what", entry->what);
    add_string(&members, "result", entry->result);
    add_string(&members, "key", entry->key);
    add_string(&members, "bucket", entry->bucket);
    add_number(&members, "ms", NUMBER, entry->took_ms);
    make_line(&members, ret_line);
}

/* denied->who is a role and a name, or nothing. */
void audit_line_denied(const struct rpc_denied *denied, struct audit_line *ret_line)
{
    const char *name = strchr(denied->who, ' ');
    struct members members = {.count = 0};

    if (name) {
        add_string(&members, "who", name + 1);
        if (strncmp(denied->who, "user ", strlen("user ")) != 0)
            add_text(&members, "role", denied->who, (size_t)(name - denied->who));
    }
    add_string(&members, "from", denied->addr);
    add_string(&members, "what", denied->what);
    add_string(&members, "result", gfs_err_name(GFS_ERR_CREDENTIAL));
    add_string(&members, "why", denied->why);
    make_line(&members, ret_line);
}

void audit_line_credential(const char *file, enum gfs_err err, const char *why,
                           struct audit_line *ret_line)
{
    struct members members = {.count = 0};

    add_string(&members, "what", "CREDENTIAL");
    add_string(&members, "file", file);
    add_string(&members, "result", gfs_err_name(err));
    add_string(&members, "why", why);
    make_line(&members, ret_line);
}
