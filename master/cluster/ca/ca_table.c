/* The records in memory. A record's key is RECORD_KIND_CA, the letter of its table, and its id. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ca_impl.h"
#include "common/base/base.h"

#define ID_MAX_BYTES  AUTH_NAME_BYTES
#define KEY_MAX_BYTES (2U + ID_MAX_BYTES)

static const struct {
    const ProtobufCMessageDescriptor *descriptor;
    const char *name; /* its first letter is stored */
    size_t max;
} TABLES[CA_KINDS] = {
    [CA_STATE] = {&gfs__ca_state__descriptor, "authorities", 1},
    [CA_TOKENS] = {&gfs__ca_token__descriptor, "tokens", 1000},
    /* Two full revocation lists must fit into a message. */
    [CA_CREDENTIALS] = {&gfs__ca_credential__descriptor, "credentials", 10000},
    [CA_NAMES] = {&gfs__ca_name__descriptor, "names of users and groups", 80000},
};

enum gfs_err ca_refuse(const struct ca_step *step, enum gfs_err err, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(step->detail, AUTH_DETAIL_BYTES, format, args);
    va_end(args);
    return err;
}

void ca_release(struct ca *ca)
{
    for (struct ca_table *table = ca->tables; table < ca->tables + CA_KINDS; table++) {
        for (size_t i = 0; i < table->count; i++) {
            protobuf_c_message_free_unpacked(table->list[i], NULL);
        }
        free((void *)table->list);
    }
    *ca = (struct ca){0};
}

const char *ca_id(const void *record)
{
    const ProtobufCMessage *msg = record;
    return *(char *const *)((const char *)record + msg->descriptor->fields[0].offset);
}

size_t ca_after(const struct ca *ca, enum ca_kind kind, const char *id)
{
    size_t low = 0, high = ca->tables[kind].count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(ca_id(ca->tables[kind].list[middle]), id) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const void *ca_find(const struct ca *ca, enum ca_kind kind, const char *id)
{
    size_t after = ca_after(ca, kind, id);
    const void *record = after > 0 ? ca->tables[kind].list[after - 1] : NULL;
    return record != NULL && strcmp(ca_id(record), id) == 0 ? record : NULL;
}

const Gfs__CaState *ca_state(const struct ca *ca)
{
    return ca_find(ca, CA_STATE, "");
}

static bool is_whole(enum ca_kind kind, const void *record)
{
    const Gfs__CaState *state = record;
    const Gfs__CaToken *token = record;
    const Gfs__CaCredential *credential = record;
    if (record == NULL || strlen(ca_id(record)) > ID_MAX_BYTES) {
        return false;
    }
    switch (kind) {
    case CA_STATE:
        return (unsigned)state->phase <= GFS__CA_PHASE__CA_REISSUE &&
               state->n_authorities >= (state->phase == GFS__CA_PHASE__CA_STEADY ? 1U : 2U) &&
               state->n_authorities <= AUTH_CHAIN_MAX;
    case CA_TOKENS:
        return token->subject != NULL && token->subject->role <= AUTH_ROLE_MASTER &&
               token->secret_hash.len == AUTH_SHA256_BYTES;
    case CA_CREDENTIALS:
        return credential->subject != NULL && credential->subject->role <= AUTH_ROLE_MASTER &&
               (credential->key_hash.len == 0 || credential->key_hash.len == AUTH_SHA256_BYTES);
    default:
        return true;
    }
}

static enum gfs_err insert(struct ca *ca, enum ca_kind kind, const uint8_t *value, size_t bytes)
{
    struct ca_table *table = &ca->tables[kind];
    if (!ARRAY_RESERVE(table->list, table->capacity, table->count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    void *record = protobuf_c_message_unpack(TABLES[kind].descriptor, NULL, bytes, value);
    if (!is_whole(kind, record)) {
        protobuf_c_message_free_unpacked(record, NULL);
        return GFS_ERR_CORRUPT;
    }
    size_t at = ca_after(ca, kind, ca_id(record));
    if (ca_find(ca, kind, ca_id(record)) != NULL) {
        protobuf_c_message_free_unpacked(table->list[--at], NULL);
    } else {
        memmove((void *)&table->list[at + 1], (void *)&table->list[at],
                (table->count++ - at) * sizeof(void *));
    }
    table->list[at] = record;
    return GFS_OK;
}

enum gfs_err ca_load(struct ca *ca, const struct change *record)
{
    for (enum ca_kind kind = CA_STATE; record->key_bytes >= 2 && kind < CA_KINDS; kind++) {
        if (record->key[1] == (uint8_t)TABLES[kind].name[0]) {
            return insert(ca, kind, record->value, record->value_bytes);
        }
    }
    return GFS_ERR_CORRUPT;
}

static size_t key_of(enum ca_kind kind, const void *record, char ret_key[KEY_MAX_BYTES + 1])
{
    assert(is_whole(kind, record));
    return (size_t)snprintf(ret_key, KEY_MAX_BYTES + 1, "%c%c%s", RECORD_KIND_CA,
                            TABLES[kind].name[0], ca_id(record));
}

enum gfs_err ca_put(const struct ca_step *step, enum ca_kind kind, const void *record)
{
    char key[KEY_MAX_BYTES + 1];
    size_t key_bytes = key_of(kind, record, key);
    uint8_t *packed = need_memory(protobuf_c_message_get_packed_size(record));
    size_t bytes = protobuf_c_message_pack(record, packed);
    enum gfs_err err = changes_reserve(step->changes, CHANGES_HEAD_BYTES + key_bytes + bytes);
    if (err == GFS_OK && insert(step->ca, kind, packed, bytes) != GFS_OK) {
        err = GFS_ERR_NO_MEMORY;
    }
    if (err == GFS_OK) {
        memcpy(changes_put(step->changes, key, key_bytes, bytes), packed, bytes);
    }
    free(packed);
    return err;
}

enum gfs_err ca_publish(const struct ca_step *step, Gfs__CaState state)
{
    /* With the time in it, a version is not used again after an old backup was restored. */
    uint64_t least = (uint64_t)step->now_s * 1000;
    const Gfs__CaState *before = ca_state(step->ca);
    state.version = state.version < least ? least : state.version + 1;
    if (before == NULL || before->phase != state.phase) {
        state.phase_version = state.version;
        step->ca->quiet_since_ms = step->uptime_ms;
    }
    return ca_put(step, CA_STATE, &state);
}

#define RESET_CLOCK_S 1600000000 /* September 2020, years before the first release */

bool ca_has_lapsed(const struct ca_step *step, const Gfs__CaCredential *credential)
{
    /* It was issued under a clock that had been reset, so its age is unknown. */
    bool is_undated = credential->until_s < RESET_CLOCK_S && step->now_s >= RESET_CLOCK_S;
    return credential->subject->role != AUTH_ROLE_MASTER &&
           !(is_undated && credential->key_hash.len > 0) &&
           credential->until_s < step->now_s - step->grace_s;
}

static bool is_useless(const struct ca_step *step, enum ca_kind kind, const void *record)
{
    const Gfs__CaToken *token = record;
    if (kind == CA_TOKENS) {
        return token->revoked || token->until_s <= step->now_s;
    }
    return kind == CA_CREDENTIALS && ca_has_lapsed(step, record);
}

enum gfs_err ca_make_room(const struct ca_step *step, enum ca_kind kind, size_t count)
{
    struct ca_table *table = &step->ca->tables[kind];
    for (size_t i = table->count; i-- > 0 && table->count + count > TABLES[kind].max;) {
        char key[KEY_MAX_BYTES + 1];
        if (!is_useless(step, kind, table->list[i])) {
            continue;
        }
        enum gfs_err err = changes_reserve(step->changes, CHANGES_HEAD_BYTES + KEY_MAX_BYTES);
        if (err != GFS_OK) {
            return err;
        }
        changes_delete(step->changes, key, key_of(kind, table->list[i], key));
        protobuf_c_message_free_unpacked(table->list[i], NULL);
        memmove((void *)&table->list[i], (void *)&table->list[i + 1],
                (--table->count - i) * sizeof(void *));
    }
    if (count > 0 && table->count + count > TABLES[kind].max) {
        return ca_refuse(step, GFS_ERR_TOO_LARGE, "a cluster has at most %zu %s", TABLES[kind].max,
                         TABLES[kind].name);
    }
    return GFS_OK;
}
