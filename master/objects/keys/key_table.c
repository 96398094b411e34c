#include "key_table.h"

#include <stdlib.h>
#include <string.h>

#include "common/objects/objects.h"
#include "gfs_object.h"
#include "key_secret.h"
#include "master/objects/accounts/accounts_module.h"

#define REVOKED_PER_TICK 16U

#define RECORD_KEY_MAX_BYTES (1U + GFS_S3_ACCESS_KEY_MAX_BYTES)

struct limit_use service_access_keys_use(const struct service *service)
{
    return (struct limit_use){module_keys(service)->count, KEY_TABLE_MAX};
}

size_t key_table_after(const struct service *service, const char *id)
{
    const struct service_access_keys *keys = module_keys(service);
    size_t low = 0, high = keys->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(keys->list[middle].id, id) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct access_key *key_table_find(const struct service *service, const char *id)
{
    const struct access_key *list = module_keys(service)->list;
    size_t after = key_table_after(service, id);
    return after > 0 && strcmp(list[after - 1].id, id) == 0 ? &list[after - 1] : NULL;
}

const char *key_table_check(const Gfs__AccessKeyRecord *record)
{
    if (!auth_name_is_valid(record->name) || record->uid == UINT32_MAX || record->n_gids == 0 ||
        record->n_gids > AUTH_GIDS_MAX) {
        return "a user needs 1 to 32 groups, and a name of 1 to 64 letters, digits or . _ - @ :";
    }
    if (strlen(record->label) >= AUTH_NAME_BYTES) {
        return "a key's name has at most 64 bytes";
    }
    if (!auth_directory_is_valid(record->directory)) {
        return "a directory is an absolute path of at most 255 bytes, without . or .. or a final /";
    }
    return auth_check_scope(record->admin, record->bucket, record->prefix, record->access,
                            record->policy);
}

static void release(struct access_key *key)
{
    free(key->id);
    gfs__access_key_record__free_unpacked(key->record, NULL);
}

static bool uses_tags(const struct access_key *key)
{
    char *policy = key->record->policy;
    return object_policy_uses_tags((ProtobufCBinaryData){strlen(policy), (uint8_t *)policy});
}

/* Takes the key if it succeeds. */
static enum gfs_err insert(struct service *service, struct access_key key)
{
    struct service_access_keys *keys = module_keys(service);
    size_t at = key_table_after(service, key.id);
    if (key_table_find(service, key.id) != NULL) {
        keys->tag_policy_count += uses_tags(&key);
        keys->tag_policy_count -= uses_tags(&keys->list[at - 1]);
        release(&keys->list[at - 1]);
        keys->list[at - 1] = key;
        return GFS_OK;
    }
    if (!ARRAY_RESERVE(keys->list, keys->capacity, keys->count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    memmove(&keys->list[at + 1], &keys->list[at], (keys->count - at) * sizeof(key));
    keys->list[at] = key;
    keys->count++;
    keys->tag_policy_count += uses_tags(&key);
    return GFS_OK;
}

static enum gfs_err insert_packed(struct service *service, const struct change *stored)
{
    size_t name_bytes = stored->key_bytes;
    struct access_key key = {
        .id = strndup((const char *)stored->key + 1, name_bytes - 1),
        .record = gfs__access_key_record__unpack(NULL, stored->value_bytes, stored->value),
    };
    enum gfs_err err = key.id == NULL ? GFS_ERR_NO_MEMORY : GFS_ERR_CORRUPT;
    if (key.id != NULL && key.record != NULL && strlen(key.id) == name_bytes - 1 &&
        name_bytes <= RECORD_KEY_MAX_BYTES && key_table_check(key.record) == NULL &&
        key_secret_is_whole(key.record)) {
        err = insert(service, key);
    }
    if (err != GFS_OK) {
        release(&key);
    }
    return err;
}

static void service_access_keys_free(struct service *service)
{
    struct service_access_keys *keys = module_keys(service);
    for (size_t i = 0; i < keys->count; i++) {
        release(&keys->list[i]);
    }
    free(keys->list);
}

/* Returns its length. */
static size_t record_key(const char *id, uint8_t ret_name[RECORD_KEY_MAX_BYTES])
{
    size_t id_bytes = strnlen(id, GFS_S3_ACCESS_KEY_MAX_BYTES);
    ret_name[0] = RECORD_KIND_ACCESS_KEY;
    memcpy(ret_name + 1, id, id_bytes);
    return 1 + id_bytes;
}

enum gfs_err key_table_put(struct service *service, const struct access_key *key)
{
    uint8_t name[RECORD_KEY_MAX_BYTES];
    size_t name_bytes = record_key(key->id, name);
    size_t bytes = gfs__access_key_record__get_packed_size(key->record);
    uint8_t *packed = malloc(bytes);
    if (packed == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    gfs__access_key_record__pack(key->record, packed);
    enum gfs_err err =
        changes_reserve(service_changes(service), CHANGES_HEAD_BYTES + name_bytes + bytes);
    if (err == GFS_OK) {
        err = insert_packed(service, &(struct change){true, name, name_bytes, packed, bytes});
    }
    if (err == GFS_OK) {
        memcpy(changes_put(service_changes(service), name, name_bytes, bytes), packed, bytes);
        module_keys(service)->change_count++;
    }
    free(packed);
    return err;
}

size_t key_table_count_of_user(const struct service *service, const char *user)
{
    const struct service_access_keys *keys = module_keys(service);
    size_t count = 0;
    for (size_t i = 0; i < keys->count; i++) {
        count += strcmp(keys->list[i].record->name, user) == 0;
    }
    return count;
}

bool key_table_notes_removals(const struct service *service)
{
    return ns_format_number(service_ns(service)) >= RECORD_FORMAT_5;
}

enum gfs_err key_table_note(struct service *service, const struct access_key *key, bool is_gone)
{
    return key_table_notes_removals(service)
               ? accounts_note_key(module_accounts(service), key->id, key->record->directory,
                                   is_gone, service_wall_ms(), service_changes(service))
               : GFS_OK;
}

static enum gfs_err remove_until(struct service *service, const char *name, unsigned flags,
                                 int64_t until_ms)
{
    struct service_access_keys *keys = module_keys(service);
    enum gfs_err err = GFS_OK;
    size_t kept = 0;
    for (size_t i = 0; i < keys->count; i++) {
        struct access_key *key = &keys->list[i];
        uint8_t stored[RECORD_KEY_MAX_BYTES];
        bool goes = err == GFS_OK && key->record->created_ms <= until_ms &&
                    strcmp(flags & KEY_BY_ID ? key->id : key->record->name, name) == 0;
        if (goes && !(flags & KEY_AS_COPY)) {
            err = key_table_note(service, key, true);
        }
        if (goes && err == GFS_OK) {
            err = changes_reserve(service_changes(service), CHANGES_HEAD_BYTES + sizeof(stored));
        }
        if (goes && err == GFS_OK) {
            changes_delete(service_changes(service), stored, record_key(key->id, stored));
            keys->change_count++;
            keys->tag_policy_count -= uses_tags(key);
            release(key);
        } else {
            keys->list[kept++] = *key;
        }
    }
    keys->count = kept;
    return err;
}

enum gfs_err key_table_remove(struct service *service, const char *name, unsigned flags)
{
    return remove_until(service, name, flags, INT64_MAX);
}

enum gfs_err key_table_revoke(struct service *service, const char *user, int64_t until_ms)
{
    size_t before = module_keys(service)->count;
    enum gfs_err err = remove_until(service, user, 0, until_ms);
    if (module_keys(service)->count < before) {
        service_event(service, EVENT_ACCESS_KEY_REMOVED, "user=%s count=%zu", user,
                      before - module_keys(service)->count);
    }
    return err;
}

/* It goes round the list, so a failure is made up for, as is a restore from an older backup. */
static void service_access_keys_tick(struct service *service)
{
    struct service_access_keys *keys = module_keys(service);
    struct auth *auth = service_options(service)->auth;
    struct auth_revoked_user user;
    for (unsigned i = 0;
         auth != NULL && i < REVOKED_PER_TICK && !journal_full(service_journal(service)); i++) {
        if (!auth_revoked_user(auth, keys->next_revoked++, &user)) {
            keys->next_revoked = 0;
            return;
        }
        if (key_table_count_of_user(service, user.name) > 0 &&
            key_table_revoke(service, user.name, user.revoked_s * 1000 + 999) == GFS_OK &&
            !changes_empty(service_changes(service))) {
            service_save(service);
        }
    }
}

const struct master_module keys_module = {
    .state_bytes = sizeof(struct service_access_keys),
    .load = insert_packed,
    .maintain = service_access_keys_tick,
    .release = service_access_keys_free,
};
