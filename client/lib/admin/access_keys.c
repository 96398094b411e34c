/* Calls of gfs_object.h: the access keys of the S3 gateway. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "account_calls.h"
#include "client/lib/reply/reply_module.h"
#include "common/base/base.h"
#include "common/process/process.h"
#include "gateways.h"
#include "gfs_object.h"

#define FEATURE       "access keys"
#define NEWER_FEATURE "imported keys, admin keys or keys with a scope"

void gfs_s3_key_release(struct gfs_s3_key *key)
{
    if (key != NULL) {
        free(key->policy);
        size_t struct_size = key->struct_size;
        explicit_bzero(key, SIZED_MIN_BYTES(key));
        key->struct_size = struct_size;
    }
}

/* Release the key also after a failure. */
static enum gfs_err take_key(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__AccessKey *from = (const Gfs__AccessKey *)msg;
    struct gfs_s3_key *key = arg;
    gfs_s3_key_release(key);
    if (from->n_gids == 0 || from->n_gids > GFS_ACCESS_KEY_GIDS_MAX ||
        from->access > GFS_S3_WRITE_ONLY || !COPY_TEXT(key->access_key, from->access_key) ||
        !COPY_TEXT(key->secret_key, from->secret_key) || !COPY_TEXT(key->user, from->name) ||
        !COPY_TEXT(key->directory, from->directory) || !COPY_TEXT(key->bucket, from->bucket) ||
        !COPY_TEXT(key->prefix, from->prefix)) {
        return GFS_ERR_PROTO;
    }
    key->uid = from->uid;
    key->gid_count = (uint32_t)from->n_gids;
    memcpy(key->gids, from->gids, from->n_gids * sizeof(*from->gids));
    key->is_admin = from->admin;
    key->expires_ms = from->expires_ms;
    COPY_TEXT(key->label, from->label);
    key->access = from->access;
    key->created_ms = from->created_ms;
    key->is_usable = from->usable;
    key->is_imported = from->imported;
    key->has_session_key = from->session_key.len == sizeof(key->session_key);
    if (key->has_session_key) {
        memcpy(key->session_key, from->session_key.data, sizeof(key->session_key));
    }
    key->policy = from->policy[0] != '\0' ? strdup(from->policy) : NULL;
    return from->policy[0] != '\0' && key->policy == NULL ? GFS_ERR_NO_MEMORY : GFS_OK;
}

static enum gfs_err call_for_key(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                                 struct gfs_s3_key *ret_key)
{
    struct gfs_s3_key key = {0};
    const struct call call = {
        .type = type, .msg = msg, .take = take_key, .arg = &key, .what = "access key"};
    if (!SIZED_IS_VALID(ret_key)) {
        return failure_set(GFS_ERR_INVAL, "access key: struct_size is not set");
    }
    enum gfs_err err =
        newer_call(fs, &call, type == GFS_MSG_ACCESS_KEY_CREATE ? NEWER_FEATURE : FEATURE);
    if (err == GFS_OK) {
        sized_give(&key, sizeof(key), ret_key);
        key.policy = NULL;
    }
    gfs_s3_key_release(&key);
    return err;
}

static void make_access_key(char ret_text[GFS_ACCESS_KEY_CHARS + 1])
{
    uint8_t random[GFS_UUID_BYTES];
    uuid_make(random);
    memcpy(ret_text, "GFSK", 4);
    for (size_t i = 4; i < GFS_ACCESS_KEY_CHARS; i++) {
        ret_text[i] = GFS_ACCESS_KEY_ALPHABET[random[i - 4] % 32];
    }
    ret_text[GFS_ACCESS_KEY_CHARS] = '\0';
}

static char *or_empty(const char *text)
{
    return (char *)(text != NULL ? text : "");
}

/* An older master would ignore the newer fields, so they go into a request that it refuses. */
static enum gfs_err send_add(struct gfs *fs, Gfs__AccessKeyAddRequest msg,
                             struct gfs_s3_key *ret_key)
{
    char access_key[GFS_ACCESS_KEY_CHARS + 1];
    uint8_t id[GFS_UUID_BYTES];
    bool is_newer = msg.access_key[0] != '\0' || msg.admin_key[0] != '\0' ||
                    msg.secret_key[0] != '\0' || msg.replace || msg.admin ||
                    msg.bucket[0] != '\0' || msg.prefix[0] != '\0' ||
                    msg.access != GFS_S3_READ_WRITE || msg.policy[0] != '\0';
    if (msg.access_key[0] == '\0') {
        make_access_key(access_key);
        msg.access_key = access_key;
    }
    msg.op_id = fs_make_id(fs, id);
    return call_for_key(fs, is_newer ? GFS_MSG_ACCESS_KEY_CREATE : GFS_MSG_ACCESS_KEY_ADD,
                        &msg.base, ret_key);
}

enum gfs_err gfs_s3_key_add(struct gfs *fs, const char *admin_key, const struct gfs_s3_key *key,
                            unsigned flags, struct gfs_s3_key *ret_key)
{
    if (!SIZED_IS_VALID(key) || key->gid_count > GFS_ACCESS_KEY_GIDS_MAX ||
        (flags & ~GFS_S3_KEY_REPLACE) != 0) {
        return failure_set(GFS_ERR_INVAL, "access key: struct_size, gid_count or a flag is wrong");
    }
    Gfs__AccessKeyAddRequest msg = GFS__ACCESS_KEY_ADD_REQUEST__INIT;
    msg.admin_key = or_empty(admin_key);
    msg.access_key = (char *)key->access_key;
    msg.secret_key = (char *)key->secret_key;
    msg.replace = (flags & GFS_S3_KEY_REPLACE) != 0;
    msg.name = (char *)key->user;
    msg.uid = key->uid;
    msg.gids = (uint32_t *)key->gids;
    msg.n_gids = key->gid_count;
    msg.directory = (char *)key->directory;
    msg.admin = key->is_admin;
    msg.bucket = (char *)key->bucket;
    msg.prefix = (char *)key->prefix;
    msg.access = key->access;
    msg.policy = or_empty(key->policy);
    if (key->struct_size >= offsetof(struct gfs_s3_key, label) + sizeof(key->label)) {
        msg.label = (char *)key->label;
        msg.expires_ms = key->expires_ms;
    }
    enum gfs_err err = gateways_check_rule(fs, msg.expires_ms != 0 ? "the expiry of a key" : NULL);
    return err == GFS_OK ? send_add(fs, msg, ret_key) : err;
}

static enum gfs_err get_key(struct gfs *fs, const char *access_key, bool knows_scopes,
                            struct gfs_s3_key *ret_key)
{
    if (access_key == NULL) {
        return failure_set(GFS_ERR_INVAL, "access key: it is missing");
    }
    Gfs__AccessKeyGetRequest msg = GFS__ACCESS_KEY_GET_REQUEST__INIT;
    msg.access_key = (char *)access_key;
    msg.knows_scopes = knows_scopes;
    return call_for_key(fs, GFS_MSG_ACCESS_KEY_GET, &msg.base, ret_key);
}

enum gfs_err gfs_s3_key_get(struct gfs *fs, const char *access_key, struct gfs_s3_key *ret_key)
{
    return get_key(fs, access_key, true, ret_key);
}

enum gfs_err account_get_key(struct gfs *fs, const char *access_key, struct gfs_s3_key *ret_key,
                             Gfs__AccessKey **ret_reply)
{
    Gfs__AccessKeyGetRequest msg = GFS__ACCESS_KEY_GET_REQUEST__INIT;
    Gfs__AccessKey *reply = NULL;
    assert(SIZED_IS_VALID(ret_key));
    msg.access_key = (char *)access_key;
    msg.knows_scopes = msg.knows_grants = true;
    enum gfs_err err =
        newer_request(fs, GFS_MSG_ACCESS_KEY_GET, &msg.base, "access key", NULL, FEATURE, &reply);
    if (err != GFS_OK) {
        return err;
    }
    err = take_key(ret_key, &reply->base);
    explicit_bzero(reply->secret_key, strlen(reply->secret_key));
    if (err != GFS_OK) {
        gfs__access_key__free_unpacked(reply, NULL);
        return failure_set(err, "access key: cannot read the master's reply");
    }
    *ret_reply = reply;
    return GFS_OK;
}

enum gfs_err gfs_s3_key_remove(struct gfs *fs, const char *admin_key, const char *access_key)
{
    if (access_key == NULL) {
        return failure_set(GFS_ERR_INVAL, "access key: it is missing");
    }
    uint8_t id[GFS_UUID_BYTES];
    Gfs__AccessKeyDeleteRequest msg = GFS__ACCESS_KEY_DELETE_REQUEST__INIT;
    msg.access_key = (char *)access_key;
    msg.admin_key = or_empty(admin_key);
    msg.op_id = fs_make_id(fs, id);
    return newer_request(fs, GFS_MSG_ACCESS_KEY_DELETE, &msg.base, "access key", NULL,
                         NEWER_FEATURE, NULL);
}

enum gfs_err gfs_s3_keys(struct gfs *fs, const char *admin_key, const char *after,
                         bool (*each)(void *arg, const struct gfs_s3_key *key), void *arg)
{
    struct gfs_s3_key key = {.struct_size = sizeof(key)};
    if (each == NULL || !COPY_TEXT(key.access_key, or_empty(after))) {
        return failure_set(GFS_ERR_INVAL, "access keys: no callback, or the marker is too long");
    }
    Gfs__AccessKeysRequest msg = GFS__ACCESS_KEYS_REQUEST__INIT;
    const struct call call = {
        .type = admin_key != NULL ? GFS_MSG_ACCESS_KEY_LIST : GFS_MSG_ACCESS_KEYS,
        .msg = &msg.base,
        .what = "access keys",
    };
    msg.admin_key = or_empty(admin_key);
    msg.after = key.access_key; /* of the last one */
    enum gfs_err err = GFS_OK;
    for (bool more = true; err == GFS_OK && more;) {
        Gfs__AccessKeysReply *reply = NULL;
        err = newer_call_copy(fs, &call, admin_key != NULL ? NEWER_FEATURE : FEATURE, &reply);
        if (err != GFS_OK) {
            break;
        }
        for (size_t i = 0; more && i < reply->n_keys; i++) {
            err = take_key(&key, &reply->keys[i]->base);
            more = err == GFS_OK && each(arg, &key);
        }
        more = more && reply->more && reply->n_keys > 0;
        protobuf_c_message_free_unpacked(&reply->base, NULL);
        if (err != GFS_OK) {
            err = failure_set(err, "access keys: cannot read the master's reply");
        }
    }
    gfs_s3_key_release(&key);
    return err;
}

/* ---- the calls with struct gfs_access_key ---- */

static void convert(const struct gfs_s3_key *from, struct gfs_access_key *inout_key)
{
    struct gfs_access_key key = {
        .uid = from->uid,
        .gid_count = from->gid_count,
        .created_ms = from->created_ms,
        .is_usable = from->is_usable,
    };
    memcpy(key.gids, from->gids, sizeof(from->gids));
    COPY_TEXT(key.access_key, from->access_key);
    COPY_TEXT(key.secret_key, from->secret_key);
    COPY_TEXT(key.user, from->user);
    COPY_TEXT(key.directory, from->directory);
    sized_give(&key, sizeof(key), inout_key);
    explicit_bzero(&key, sizeof(key));
}

/* The struct_size for a key that will be converted, so that a call refuses both alike. */
static size_t size_for(const struct gfs_access_key *key)
{
    return SIZED_IS_VALID(key) ? sizeof(struct gfs_s3_key) : 0;
}

static enum gfs_err give_converted(enum gfs_err err, struct gfs_s3_key *take_from,
                                   struct gfs_access_key *ret_key)
{
    if (err == GFS_OK) {
        convert(take_from, ret_key);
    }
    gfs_s3_key_release(take_from);
    return err;
}

enum gfs_err gfs_access_key_add(struct gfs *fs, const char *user, uint32_t uid,
                                const uint32_t *gids, size_t gid_count, const char *directory,
                                struct gfs_access_key *ret_key)
{
    if (user == NULL || gids == NULL || gid_count > GFS_ACCESS_KEY_GIDS_MAX) {
        return failure_set(GFS_ERR_INVAL, "access key: a user needs a name and 1 to %u groups",
                           GFS_ACCESS_KEY_GIDS_MAX);
    }
    struct gfs_s3_key key = {.struct_size = size_for(ret_key)};
    Gfs__AccessKeyAddRequest msg = GFS__ACCESS_KEY_ADD_REQUEST__INIT;
    msg.name = (char *)user;
    msg.directory = or_empty(directory);
    msg.uid = uid;
    msg.gids = (uint32_t *)gids;
    msg.n_gids = gid_count;
    return give_converted(send_add(fs, msg, &key), &key, ret_key);
}

enum gfs_err gfs_access_key_get(struct gfs *fs, const char *access_key,
                                struct gfs_access_key *ret_key)
{
    struct gfs_s3_key key = {.struct_size = size_for(ret_key)};
    return give_converted(get_key(fs, access_key, false, &key), &key, ret_key);
}

enum gfs_err gfs_access_key_remove(struct gfs *fs, const char *access_key_or_user)
{
    if (access_key_or_user == NULL) {
        return failure_set(GFS_ERR_INVAL, "access key: it is missing");
    }
    uint8_t id[GFS_UUID_BYTES];
    Gfs__AccessKeyRemoveRequest msg = GFS__ACCESS_KEY_REMOVE_REQUEST__INIT;
    msg.name = (char *)access_key_or_user;
    msg.op_id = fs_make_id(fs, id);
    return newer_request(fs, GFS_MSG_ACCESS_KEY_REMOVE, &msg.base, "access key", NULL, FEATURE,
                         NULL);
}

struct listener {
    void (*each)(void *arg, const struct gfs_access_key *key);
    void *arg;
};

static bool convert_listed(void *arg, const struct gfs_s3_key *from)
{
    const struct listener *listener = arg;
    struct gfs_access_key key = {.struct_size = sizeof(key)};
    convert(from, &key);
    listener->each(listener->arg, &key);
    return true;
}

enum gfs_err gfs_access_keys(struct gfs *fs,
                             void (*each)(void *arg, const struct gfs_access_key *key), void *arg)
{
    struct listener listener = {each, arg};
    return gfs_s3_keys(fs, NULL, NULL, each != NULL ? convert_listed : NULL, &listener);
}
