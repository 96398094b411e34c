/* Calls of gfs_object.h: the access keys of the S3 gateway. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "access_key.pb-c.h"
#include "client/session/session.h"
#include "common/process/process.h"
#include "gfs_object.h"

#define KEY_MIN_BYTES sizeof(struct gfs_access_key)

struct page {
    struct gfs_access_key *keys;
    size_t count;
    bool more;
};

static enum gfs_err take_key(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__AccessKey *from = (const Gfs__AccessKey *)msg;
    struct gfs_access_key *key = arg;
    if (from->n_gids == 0 || from->n_gids > GFS_ACCESS_KEY_GIDS_MAX) {
        return GFS_ERR_PROTO;
    }
    *key = (struct gfs_access_key){
        .struct_size = sizeof(*key),
        .uid = from->uid,
        .gid_count = (uint32_t)from->n_gids,
        .created_ms = from->created_ms,
        .is_usable = from->usable,
    };
    memcpy(key->gids, from->gids, from->n_gids * sizeof(*from->gids));
    snprintf(key->access_key, sizeof(key->access_key), "%s", from->access_key);
    snprintf(key->secret_key, sizeof(key->secret_key), "%s", from->secret_key);
    snprintf(key->user, sizeof(key->user), "%s", from->name);
    snprintf(key->directory, sizeof(key->directory), "%s", from->directory);
    return GFS_OK;
}

static enum gfs_err take_page(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__AccessKeysReply *reply = (const Gfs__AccessKeysReply *)msg;
    struct page *page = arg;
    free(page->keys);
    *page = (struct page){calloc(reply->n_keys + 1, sizeof(*page->keys)), reply->n_keys,
                          reply->more && reply->n_keys > 0};
    enum gfs_err err = page->keys != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < reply->n_keys; i++) {
        err = take_key(&page->keys[i], &reply->keys[i]->base);
    }
    return err;
}

/* A master of an older release does not know the request. */
static enum gfs_err call_keys(struct gfs *fs, const struct call *call)
{
    enum gfs_err err = call_master(fs, call);
    return err == GFS_ERR_VERSION
               ? failure_set(GFS_ERR_UNSUPPORTED, "the master's release has no access keys")
               : err;
}

static enum gfs_err call_for_key(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                                 struct gfs_access_key *ret_key)
{
    struct gfs_access_key key = {0};
    const struct call call = {
        .type = type, .msg = msg, .take = take_key, .arg = &key, .what = "access key"};
    if (ret_key == NULL || ret_key->struct_size < KEY_MIN_BYTES) {
        return failure_set(GFS_ERR_INVAL, "access key: struct_size is not set");
    }
    enum gfs_err err = call_keys(fs, &call);
    if (err == GFS_OK) {
        key.struct_size = ret_key->struct_size;
        *ret_key = key;
    }
    explicit_bzero(&key, sizeof(key));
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

enum gfs_err gfs_access_key_add(struct gfs *fs, const char *user, uint32_t uid,
                                const uint32_t *gids, size_t gid_count, const char *directory,
                                struct gfs_access_key *ret_key)
{
    if (user == NULL || gids == NULL || gid_count > GFS_ACCESS_KEY_GIDS_MAX) {
        return failure_set(GFS_ERR_INVAL, "access key: a user needs a name and 1 to %u groups",
                           GFS_ACCESS_KEY_GIDS_MAX);
    }
    char access_key[GFS_ACCESS_KEY_CHARS + 1];
    uint8_t id[GFS_UUID_BYTES];
    Gfs__AccessKeyAddRequest msg = GFS__ACCESS_KEY_ADD_REQUEST__INIT;
    make_access_key(access_key);
    fs_make_id(fs, id);
    msg.access_key = access_key;
    msg.name = (char *)user;
    msg.directory = (char *)(directory != NULL ? directory : "");
    msg.uid = uid;
    msg.gids = (uint32_t *)gids;
    msg.n_gids = gid_count;
    msg.op_id = (ProtobufCBinaryData){.len = sizeof(id), .data = id};
    return call_for_key(fs, GFS_MSG_ACCESS_KEY_ADD, &msg.base, ret_key);
}

enum gfs_err gfs_access_key_get(struct gfs *fs, const char *access_key,
                                struct gfs_access_key *ret_key)
{
    if (access_key == NULL) {
        return failure_set(GFS_ERR_INVAL, "access key: it is missing");
    }
    Gfs__AccessKeyGetRequest msg = GFS__ACCESS_KEY_GET_REQUEST__INIT;
    msg.access_key = (char *)access_key;
    return call_for_key(fs, GFS_MSG_ACCESS_KEY_GET, &msg.base, ret_key);
}

enum gfs_err gfs_access_key_remove(struct gfs *fs, const char *access_key_or_user)
{
    if (access_key_or_user == NULL) {
        return failure_set(GFS_ERR_INVAL, "access key: it is missing");
    }
    uint8_t id[GFS_UUID_BYTES];
    Gfs__AccessKeyRemoveRequest msg = GFS__ACCESS_KEY_REMOVE_REQUEST__INIT;
    const struct call call = {.type = GFS_MSG_ACCESS_KEY_REMOVE,
                              .msg = &msg.base,
                              .what = "access key"};
    fs_make_id(fs, id);
    msg.name = (char *)access_key_or_user;
    msg.op_id = (ProtobufCBinaryData){.len = sizeof(id), .data = id};
    return call_keys(fs, &call);
}

enum gfs_err gfs_access_keys(struct gfs *fs,
                             void (*each)(void *arg, const struct gfs_access_key *key), void *arg)
{
    if (each == NULL) {
        return failure_set(GFS_ERR_INVAL, "access keys: the callback is missing");
    }
    char after[GFS_ACCESS_KEY_CHARS + 1] = "";
    struct page page = {.more = true};
    Gfs__AccessKeysRequest msg = GFS__ACCESS_KEYS_REQUEST__INIT;
    const struct call call = {.type = GFS_MSG_ACCESS_KEYS,
                              .msg = &msg.base,
                              .take = take_page,
                              .arg = &page,
                              .what = "access keys"};
    msg.after = after;
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && page.more) {
        err = call_keys(fs, &call);
        for (size_t i = 0; err == GFS_OK && i < page.count; i++) {
            each(arg, &page.keys[i]);
            memcpy(after, page.keys[i].access_key, sizeof(after));
        }
    }
    free(page.keys);
    return err;
}
