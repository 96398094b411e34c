/*
 * Each row of replies.tbl becomes a function copy_NAME. A reply is converted twice: the first pass
 * validates it and measures its arrays and strings, and the second fills one block of that size.
 */
#include "reply.h"

#include "common/pack/pack.h"

#include <stdlib.h>
#include <sys/param.h>

#include "access.pb-c.h"
#include "admin.pb-c.h"
#include "checked.h"
#include "chunk.pb-c.h"
#include "common/process/process.h"
#include "gfs_coding.h"
#include "gfs_tenant.h"
#include "gfs_upgrade.h"
#include "gfs_watch.h"
#include "group.pb-c.h"
#include "policy.pb-c.h"
#include "rebuild.pb-c.h"
#include "repair.pb-c.h"
#include "servers.pb-c.h"
#include "session.pb-c.h"
#include "status.pb-c.h"
#include "tenant.pb-c.h"
#include "trash.pb-c.h"
#include "upgrade.pb-c.h"
#include "watch.pb-c.h"

#define EARLY_FORMAT_MAX 2U /* of the releases that report VERSION_NUMBER_EARLY */
#define UUID_TEXT_BYTES  37U

struct block {
    char *memory; /* NULL: the first pass */
    size_t used_bytes;
    bool is_malformed;
};

struct version {
    gfs_version_text text;
};

/* Zeroed memory; NULL in the first pass. */
static void *block_take(struct block *block, size_t bytes)
{
    void *piece = block->memory != NULL ? block->memory + block->used_bytes : NULL;
    block->used_bytes += roundup(bytes, _Alignof(max_align_t));
    return piece;
}

static const char *block_text(struct block *block, const void *text, size_t len_bytes)
{
    char *copy = block_take(block, len_bytes + 1);
    if (copy != NULL && len_bytes > 0) {
        memcpy(copy, text, len_bytes);
    }
    return copy;
}

static const char *block_string(struct block *block, const char *text)
{
    return block_text(block, text, strlen(text));
}

static const char *block_bytes(struct block *block, ProtobufCBinaryData bytes)
{
    return block_text(block, bytes.data, bytes.len);
}

static const char *const *block_strings(struct block *block, char *const *texts, size_t count)
{
    const char **list = (const char **)block_take(block, count * sizeof(*list));
    for (size_t i = 0; i < count; i++) {
        const char *copy = block_string(block, texts[i]);
        if (list != NULL) {
            list[i] = copy;
        }
    }
    return list;
}

static const char *block_uuid(struct block *block, const ProtobufCBinaryData *id)
{
    char text[UUID_TEXT_BYTES];
    servers_id_text(id, text);
    return block_string(block, text);
}

static const char *block_checked_text(struct block *block, const Gfs__CheckedChunk *chunk)
{
    char *text = block_take(block, checked_text_bytes(chunk));
    return text != NULL ? checked_text_write(chunk, text) : NULL;
}

/* ---- values that need more than a copy ---- */

void servers_id_text(const ProtobufCBinaryData *id, char ret_text[UUID_TEXT_BYTES])
{
    ret_text[0] = '\0';
    if (id->len == GFS_UUID_BYTES) {
        uuid_format(id->data, ret_text);
    }
}

static enum gfs_option_source option_source(Gfs__OptionSource source)
{
    return source == GFS__OPTION_SOURCE__OPTION_SET     ? GFS_OPTION_SET
           : source == GFS__OPTION_SOURCE__OPTION_START ? GFS_OPTION_START
                                                        : GFS_OPTION_DEFAULT;
}

static enum gfs_replica_state replica_state(Gfs__ReplicaState state)
{
    bool is_known =
        state >= GFS__REPLICA_STATE__REPLICA_OK && state <= GFS__REPLICA_STATE__REPLICA_INCOMING;
    return is_known ? (enum gfs_replica_state)state : GFS_REPLICA_MISSING;
}

/* Early masters neither state a version nor pass on those of their peers. */
static const char *version_of_master(const Gfs__MasterInfo *info)
{
    if (info->version[0] != '\0') {
        return info->version;
    }
    if (info->newest_format > EARLY_FORMAT_MAX) {
        return "0.4.0+";
    }
    bool is_single = info->id == 0 && strcmp(info->role, "leader") == 0;
    return info->newest_format != 0 || is_single ? VERSION_NUMBER_EARLY : "";
}

static const char *policy_name(uint32_t key)
{
    switch (key) {
#define POLICY(NAME, name, number, type, min, max, unit, help) \
    case number:                                               \
        return #name;
#include "gfs_policy.tbl"
#undef POLICY
    default:
        return NULL;
    }
}

static bool is_path_text(const ProtobufCBinaryData *text)
{
    return text->len <= GFS_PATH_MAX_BYTES &&
           (text->len == 0 || memchr(text->data, '\0', text->len) == NULL);
}

/* ---- the table ---- */

#define SET(member, value)     to->member = (value);
#define VALUE(value)           *to = (value);
#define SAME(member)           SET(member, from->member)
#define SET_TEXT(member, text) COPY_TEXT(to->member, text);
#define TEXT(member)           SET_TEXT(member, from->member)
#define UUID(member, field)    servers_id_text(&from->field, to->member);
#define PART(member, row)      copy_##row(block, from, &to->member);
#define REQUIRE(condition)     block->is_malformed |= !(condition);
#define COPIER(field)          _Generic(field, char * : block_string, default : block_bytes)
#define STRING(member)         SET(member, COPIER(from->member)(block, from->member))
#define STRINGS(member, count)                                        \
    SET(member, block_strings(block, from->member, from->n_##member)) \
    SET(count, from->n_##member)
#define ONLY_IF(condition) \
    if (!(condition)) {    \
        return false;      \
    }
#define NEW(pointer, row)                                    \
    row##_type scratch;                                      \
    void *made = block_take(block, sizeof(scratch));         \
    copy_##row(block, from, made != NULL ? made : &scratch); \
    (pointer) = made;
/* The spare element makes an empty list an allocation too. */
#define LIST(member, count, field, row)                                                         \
    {                                                                                           \
        row##_type scratch;                                                                     \
        row##_type *items = block_take(block, (from->n_##field + 1) * sizeof(scratch));         \
        size_t kept = 0;                                                                        \
        for (size_t i = 0; i < from->n_##field; i++) {                                          \
            kept += copy_##row(block, from->field[i], items != NULL ? &items[kept] : &scratch); \
        }                                                                                       \
        SET(member, items)                                                                      \
        SET(count, kept)                                                                        \
    }

/* copy_NAME returns false for an element that is skipped. */
#define STRUCT(name, Message, type, fields)                                                   \
    typedef type name##_type;                                                                 \
    static bool copy_##name(struct block *block, const Gfs__##Message *from, name##_type *to) \
    {                                                                                         \
        *to = (name##_type){0};                                                               \
        fields;                                                                               \
        return true;                                                                          \
    }
#define REPLY(name, Message, type, fields)                            \
    STRUCT(name, Message, type, fields)                               \
    enum gfs_err reply_##name(void *arg, const ProtobufCMessage *msg) \
    {                                                                 \
        struct block block = {0};                                     \
        name##_type scratch;                                          \
        copy_##name(&block, (const Gfs__##Message *)msg, &scratch);   \
        enum gfs_err err = block_allocate(&block);                    \
        if (err == GFS_OK) {                                          \
            copy_##name(&block, (const Gfs__##Message *)msg, arg);    \
        }                                                             \
        return err;                                                   \
    }

/* Between the passes. */
static enum gfs_err block_allocate(struct block *block)
{
    size_t bytes = block->used_bytes;
    if (block->is_malformed) {
        return GFS_ERR_PROTO;
    }
    *block = (struct block){.memory = bytes > 0 ? calloc(1, bytes) : NULL};
    return bytes > 0 && block->memory == NULL ? GFS_ERR_NO_MEMORY : GFS_OK;
}

#include "replies.tbl"

void reply_take_replica(const Gfs__Replica *from, struct gfs_replica *ret_replica)
{
    copy_replica(NULL, from, ret_replica); /* the row allocates nothing */
}

enum gfs_err reply_ask(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                       const char *what, const char *path, call_take_fn *take, void *arg)
{
    const struct call call = {
        .type = type, .msg = msg, .take = take, .arg = arg, .what = what, .path = path};
    return call_master(fs, &call);
}

static enum gfs_err take_page(void *arg, const ProtobufCMessage *msg)
{
    return pack_add_servers(arg, msg) ? GFS_OK : GFS_ERR_NO_MEMORY;
}

enum gfs_err servers_fetch(struct gfs *fs, const char *what, ProtobufCMessage **ret_all)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    ProtobufCMessage *all = NULL;
    do {
        msg.page++;
        enum gfs_err err = reply_ask(fs, GFS_MSG_SERVERS, &msg.base, what, NULL, take_page, &all);
        if (err != GFS_OK) {
            protobuf_c_message_free_unpacked(all, NULL);
            return err;
        }
    } while (((const Gfs__ServersReply *)all)->next_page != 0);
    *ret_all = all;
    return GFS_OK;
}
