/*
 * The access keys of the S3 gateway, and the four requests about them (decision 86).
 *
 * No secret is stored. It is an HMAC of the record's salt under the key that only the masters'
 * credentials hold. The record keeps other bits of the same HMAC, to tell when that key has
 * changed.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "access_key.pb-c.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "gfs_object.h"
#include "service_impl.h"
#include "store.pb-c.h"

#define KEYS_MAX          10000U
#define DEFAULT_DIRECTORY "/buckets"
#define KEYS_PAGE         256U
#define ID_BYTES          GFS_ACCESS_KEY_CHARS
#define RECORD_KEY_BYTES  (1U + ID_BYTES)
#define SECRET_BYTES      (GFS_SECRET_KEY_CHARS / 2U)
#define CHECK_BYTES       (AUTH_HMAC_BYTES - SECRET_BYTES)

struct access_key {
    char id[ID_BYTES + 1];
    char name[AUTH_NAME_BYTES];
    uint32_t uid;
    uint32_t gid_count;
    uint32_t gids[AUTH_GIDS_MAX];
    char directory[AUTH_DIRECTORY_BYTES];
    int64_t created_ms;
    uint8_t salt[GFS_UUID_BYTES];
    uint8_t check[CHECK_BYTES];
};

struct service_access_keys {
    struct access_key *list; /* sorted by id */
    size_t count;
    size_t capacity;
};

/* ---- the table ---- */

struct limit_use service_access_keys_use(const struct service *service)
{
    return (struct limit_use){service->access_keys->count, KEYS_MAX};
}

/* The index of the first key whose id is not below this one. */
static size_t position(const struct service_access_keys *keys, const char *id)
{
    size_t low = 0, high = keys->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(keys->list[middle].id, id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct access_key *find(const struct service_access_keys *keys, const char *id)
{
    size_t at = position(keys, id);
    return at < keys->count && strcmp(keys->list[at].id, id) == 0 ? &keys->list[at] : NULL;
}

static enum gfs_err insert(struct service_access_keys *keys, const struct access_key *key)
{
    if (keys->count == keys->capacity) {
        size_t capacity = 2 * keys->capacity + 16;
        struct access_key *list = realloc(keys->list, capacity * sizeof(*list));
        if (list == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        keys->list = list;
        keys->capacity = capacity;
    }
    size_t at = position(keys, key->id);
    memmove(&keys->list[at + 1], &keys->list[at], (keys->count - at) * sizeof(*key));
    keys->list[at] = *key;
    keys->count++;
    return GFS_OK;
}

/* False: one of the values is not valid. */
static bool set_user(struct access_key *key, const char *name, uint32_t uid, const uint32_t *gids,
                     size_t gid_count)
{
    if (!auth_name_is_valid(name) || uid == UINT32_MAX || gid_count == 0 ||
        gid_count > AUTH_GIDS_MAX) {
        return false;
    }
    snprintf(key->name, sizeof(key->name), "%s", name);
    key->uid = uid;
    key->gid_count = (uint32_t)gid_count;
    memcpy(key->gids, gids, gid_count * sizeof(*gids));
    return true;
}

static bool set_directory(struct access_key *key, const char *directory)
{
    directory = directory[0] != '\0' ? directory : DEFAULT_DIRECTORY;
    snprintf(key->directory, sizeof(key->directory), "%s", directory);
    return auth_directory_is_valid(directory);
}

/* ---- records ---- */

static void record_key(const struct access_key *key, uint8_t ret_key[RECORD_KEY_BYTES])
{
    ret_key[0] = RECORD_KIND_ACCESS_KEY;
    memcpy(ret_key + 1, key->id, ID_BYTES);
}

static enum gfs_err load_one(struct service_access_keys *keys, struct kv_iter *iter)
{
    size_t name_bytes = 0, value_bytes = 0;
    const uint8_t *name = kv_iter_key(iter, &name_bytes);
    const uint8_t *value = kv_iter_value(iter, &value_bytes);
    Gfs__AccessKeyRecord *record = gfs__access_key_record__unpack(NULL, value_bytes, value);
    struct access_key key = {0};
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (record != NULL && name_bytes == RECORD_KEY_BYTES && record->salt.len == sizeof(key.salt) &&
        record->check.len == sizeof(key.check) &&
        set_user(&key, record->name, record->uid, record->gids, record->n_gids) &&
        set_directory(&key, record->directory)) {
        memcpy(key.id, name + 1, ID_BYTES);
        memcpy(key.salt, record->salt.data, sizeof(key.salt));
        memcpy(key.check, record->check.data, sizeof(key.check));
        key.created_ms = record->created_ms;
        err = insert(keys, &key);
    }
    gfs__access_key_record__free_unpacked(record, NULL);
    return err;
}

enum gfs_err service_access_keys_init(struct service *service)
{
    const uint8_t kind = RECORD_KIND_ACCESS_KEY;
    service->access_keys = service_alloc(service, sizeof(*service->access_keys));
    if (service->access_keys == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (service->parts.kv == NULL) {
        return GFS_OK;
    }
    struct kv_iter *iter = kv_iter_new(service->parts.kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    for (kv_iter_seek(iter, &kind, 1); err == GFS_OK && kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t name_bytes = 0;
        const uint8_t *name = kv_iter_key(iter, &name_bytes);
        if (name_bytes == 0 || name[0] != kind) {
            break;
        }
        err = kv_iter_judge(iter, load_one(service->access_keys, iter));
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}

void service_access_keys_free(struct service *service)
{
    if (service->access_keys != NULL) {
        free(service->access_keys->list);
    }
}

static enum gfs_err store(struct service *service, struct access_key *key)
{
    uint8_t name[RECORD_KEY_BYTES];
    Gfs__AccessKeyRecord record = GFS__ACCESS_KEY_RECORD__INIT;
    record.name = key->name;
    record.directory = key->directory;
    record.uid = key->uid;
    record.gids = key->gids;
    record.n_gids = key->gid_count;
    record.created_ms = key->created_ms;
    record.salt = (ProtobufCBinaryData){sizeof(key->salt), key->salt};
    record.check = (ProtobufCBinaryData){sizeof(key->check), key->check};
    size_t bytes = gfs__access_key_record__get_packed_size(&record);
    enum gfs_err err =
        changes_reserve(&service->changes, CHANGES_HEAD_BYTES + sizeof(name) + bytes);
    if (err == GFS_OK) {
        err = insert(service->access_keys, key);
    }
    if (err == GFS_OK) {
        record_key(key, name);
        gfs__access_key_record__pack(&record,
                                     changes_put(&service->changes, name, sizeof(name), bytes));
    }
    return err;
}

/* ---- secrets ---- */

/* The secret, followed by the check value. Without credentials the HMAC's key is zero. */
static enum gfs_err derive(struct op *op, const struct access_key *key,
                           uint8_t ret_mac[AUTH_HMAC_BYTES])
{
    static const char PURPOSE[] = "gfs access key";
    struct auth *auth = op->service->parts.options->auth;
    uint8_t masters_key[AUTH_MASTERS_KEY_BYTES] = {0};
    if (auth != NULL && !auth_masters_key(auth, masters_key)) {
        snprintf(op->detail, sizeof(op->detail),
                 "access keys need a GFS MASTERS KEY in the master's credential");
        return GFS_ERR_UNSUPPORTED;
    }
    struct auth_hmac *keyed = auth_hmac_new(masters_key);
    explicit_bzero(masters_key, sizeof(masters_key));
    uint8_t text[sizeof(PURPOSE) + sizeof(key->salt)];
    memcpy(text, PURPOSE, sizeof(PURPOSE));
    memcpy(text + sizeof(PURPOSE), key->salt, sizeof(key->salt));
    bool is_done = keyed != NULL && auth_hmac(keyed, text, sizeof(text), ret_mac);
    auth_hmac_free(keyed);
    return is_done ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static char *copy_text(struct op *op, const char *text)
{
    return (char *)op_copy(op, text, strlen(text) + 1).data;
}

static enum gfs_err describe(struct op *op, const struct access_key *key, bool with_secret,
                             Gfs__AccessKey *ret_info)
{
    uint8_t mac[AUTH_HMAC_BYTES];
    char secret[GFS_SECRET_KEY_CHARS + 1] = "";
    enum gfs_err err = derive(op, key, mac);
    if (err != GFS_OK && (with_secret || err != GFS_ERR_UNSUPPORTED)) {
        return err;
    }
    gfs__access_key__init(ret_info);
    ret_info->usable = err == GFS_OK && memcmp(mac + SECRET_BYTES, key->check, CHECK_BYTES) == 0;
    for (size_t i = 0; with_secret && ret_info->usable && i < SECRET_BYTES; i++) {
        snprintf(secret + 2 * i, 3, "%02x", mac[i]);
    }
    ret_info->secret_key = copy_text(op, secret);
    ret_info->access_key = copy_text(op, key->id);
    ret_info->name = copy_text(op, key->name);
    ret_info->directory = copy_text(op, key->directory);
    ret_info->uid = key->uid;
    ret_info->gids = (uint32_t *)op_copy(op, key->gids, key->gid_count * sizeof(uint32_t)).data;
    ret_info->n_gids = key->gid_count;
    ret_info->created_ms = key->created_ms;
    explicit_bzero(mac, sizeof(mac));
    explicit_bzero(secret, sizeof(secret));
    return GFS_OK;
}

static enum gfs_err reply_with_secret(struct op *op, const struct access_key *key)
{
    if (key == NULL) {
        snprintf(op->detail, sizeof(op->detail), "there is no such access key");
        return GFS_ERR_NOT_FOUND;
    }
    Gfs__AccessKey *reply = op_make_reply(op, &gfs__access_key__descriptor);
    enum gfs_err err = reply != NULL ? describe(op, key, true, reply) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK && !reply->usable) {
        snprintf(op->detail, sizeof(op->detail),
                 "the access key was made before the cluster got its present credentials");
        return GFS_ERR_NOT_FOUND;
    }
    return err;
}

/* While a cluster switches to credentials, it serves peers without one as administrators. */
static bool is_unproven(const struct op *op)
{
    return op->service->parts.options->auth != NULL && rpc_conn_subject(op->request->conn) == NULL;
}

/* ---- ACCESS_KEY_ADD ---- */

static void parse_add(struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    request->op_id = msg->op_id;
    request->needs_format = true;
}

static enum gfs_err reply_added(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    if (is_unproven(op)) {
        return GFS_ERR_ACCESS;
    }
    return reply_with_secret(op, find(op->service->access_keys, msg->access_key));
}

static enum gfs_err check_add(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    const struct service_access_keys *keys = op->service->access_keys;
    const char *id = msg->access_key;
    if (is_unproven(op)) {
        snprintf(op->detail, sizeof(op->detail), "adding an access key needs a credential");
        return GFS_ERR_ACCESS;
    }
    if (strlen(id) != ID_BYTES || strspn(id, GFS_ACCESS_KEY_ALPHABET) != ID_BYTES) {
        snprintf(op->detail, sizeof(op->detail), "the access key is malformed");
        return GFS_ERR_INVAL;
    }
    if (keys->count >= KEYS_MAX) {
        snprintf(op->detail, sizeof(op->detail), "a cluster has at most %u access keys; %s",
                 KEYS_MAX, limit_remedy(LIMIT_ACCESS_KEYS));
        return GFS_ERR_TOO_LARGE;
    }
    return find(keys, id) != NULL ? GFS_ERR_EXISTS : GFS_OK;
}

static enum gfs_err apply_add(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    struct access_key key = {.created_ms = service_wall_ms()};
    if (!set_user(&key, msg->name, msg->uid, msg->gids, msg->n_gids)) {
        snprintf(op->detail, sizeof(op->detail),
                 "a user needs 1 to %u groups, and a name of 1 to %d letters, digits or . _ - @ :",
                 AUTH_GIDS_MAX, AUTH_NAME_BYTES - 1);
        return GFS_ERR_INVAL;
    }
    if (!set_directory(&key, msg->directory)) {
        snprintf(
            op->detail, sizeof(op->detail),
            "a directory is an absolute path of at most %u bytes, without . or .. or a final /",
            AUTH_DIRECTORY_BYTES - 1);
        return GFS_ERR_INVAL;
    }
    memcpy(key.id, msg->access_key, ID_BYTES);
    uuid_make(key.salt);
    uint8_t mac[AUTH_HMAC_BYTES];
    enum gfs_err err = derive(op, &key, mac);
    if (err == GFS_OK) {
        memcpy(key.check, mac + SECRET_BYTES, CHECK_BYTES);
        explicit_bzero(mac, sizeof(mac));
        err = reply_with_secret(op, &key);
    }
    if (err == GFS_OK) {
        err = store(op->service, &key);
    }
    if (err == GFS_OK) {
        service_event(op->service, EVENT_ACCESS_KEY_ADDED, "access_key=%s user=%s uid=%u", key.id,
                      key.name, key.uid);
    }
    return err;
}

const struct request_type request_access_key_add = {
    .parse = parse_add,
    .replay = reply_added,
    .check = check_add,
    .apply = apply_add,
};

/* ---- ACCESS_KEY_REMOVE ---- */

static void parse_remove(struct request *request)
{
    const Gfs__AccessKeyRemoveRequest *msg = request->msg;
    request->op_id = msg->op_id;
}

static bool is_named(const struct access_key *key, const char *name, bool is_id)
{
    return strcmp(is_id ? key->id : key->name, name) == 0;
}

static enum gfs_err apply_remove(struct op *op, struct request *request)
{
    const Gfs__AccessKeyRemoveRequest *msg = request->msg;
    struct service *service = op->service;
    struct service_access_keys *keys = service->access_keys;
    bool is_id = find(keys, msg->name) != NULL;
    size_t count = 0, kept = 0;
    for (size_t i = 0; i < keys->count; i++) {
        count += is_named(&keys->list[i], msg->name, is_id);
    }
    if (count == 0) {
        return GFS_ERR_NOT_FOUND;
    }
    enum gfs_err err =
        changes_reserve(&service->changes, count * (CHANGES_HEAD_BYTES + RECORD_KEY_BYTES));
    if (err != GFS_OK) {
        return err;
    }
    for (size_t i = 0; i < keys->count; i++) {
        uint8_t name[RECORD_KEY_BYTES];
        if (is_named(&keys->list[i], msg->name, is_id)) {
            record_key(&keys->list[i], name);
            changes_delete(&service->changes, name, sizeof(name));
        } else {
            keys->list[kept++] = keys->list[i];
        }
    }
    keys->count = kept;
    service_event(service, EVENT_ACCESS_KEY_REMOVED, "%s=%s count=%zu",
                  is_id ? "access_key" : "user", msg->name, count);
    return GFS_OK;
}

const struct request_type request_access_key_remove = {
    .parse = parse_remove,
    .apply = apply_remove,
};

/* ---- ACCESS_KEY_GET ---- */

static enum gfs_err apply_get(struct op *op, struct request *request)
{
    const Gfs__AccessKeyGetRequest *msg = request->msg;
    const struct auth_subject *who = rpc_conn_subject(op->request->conn);
    if (is_unproven(op) || (who != NULL && !auth_delegates(who))) {
        snprintf(op->detail, sizeof(op->detail),
                 "access keys are only for a gateway credential with --caller-uids");
        return GFS_ERR_ACCESS;
    }
    const struct access_key *key = find(op->service->access_keys, msg->access_key);
    struct auth_ids ids;
    if (who != NULL && key != NULL &&
        (!auth_allows_uid(&who->delegation, key->uid) ||
         !auth_act_for(&who->delegation, key->uid, key->gids[0], NULL, 0, &ids))) {
        snprintf(op->detail, sizeof(op->detail),
                 "the credential of %s may not act for the user of this access key", who->name);
        return GFS_ERR_ACCESS;
    }
    /* With the secret, its holder could reach that directory through another gateway. */
    if (who != NULL && key != NULL &&
        !ns_confine_has_path(&ids, key->directory, strlen(key->directory))) {
        snprintf(op->detail, sizeof(op->detail),
                 "the access key is for a directory outside that of the credential of %s",
                 who->name);
        return GFS_ERR_ACCESS;
    }
    return reply_with_secret(op, key);
}

const struct request_type request_access_key_get = {.flags = REQUEST_READ_ONLY, .apply = apply_get};

/* ---- ACCESS_KEYS ---- */

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    const Gfs__AccessKeysRequest *msg = request->msg;
    const struct service_access_keys *keys = op->service->access_keys;
    Gfs__AccessKeysReply *reply = op_make_reply(op, &gfs__access_keys_reply__descriptor);
    Gfs__AccessKey **list = (Gfs__AccessKey **)op_alloc(op, KEYS_PAGE, sizeof(Gfs__AccessKey *));
    Gfs__AccessKey *infos = op_alloc(op, KEYS_PAGE, sizeof(*infos));
    if (reply == NULL || list == NULL || infos == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t at = position(keys, msg->after) + (find(keys, msg->after) != NULL);
    reply->keys = list;
    for (size_t i = 0; i < KEYS_PAGE && at < keys->count; i++, at++) {
        enum gfs_err err = describe(op, &keys->list[at], false, &infos[i]);
        if (err != GFS_OK) {
            return err;
        }
        list[reply->n_keys++] = &infos[i];
    }
    reply->more = at < keys->count;
    return GFS_OK;
}

const struct request_type request_access_keys = {.flags = REQUEST_STATUS, .apply = apply_list};
