/* A session's record in the master's database: docs/internals/disk-format-master.md. */
#include <string.h>

#include "common/base/base.h"
#include "sessions.h"
#include "store.pb-c.h"

#define KEY_BYTES 9U

static void make_key(uint64_t id, uint8_t ret_key[KEY_BYTES])
{
    uint64_t big_endian = __builtin_bswap64(id);
    ret_key[0] = RECORD_KIND_SESSION;
    memcpy(ret_key + 1, &big_endian, sizeof(big_endian));
}

void session_record_put(const struct session_record *record, struct changes *changes)
{
    uint8_t key[KEY_BYTES];
    struct session_record copy = *record; /* the message's pointers are not const */
    Gfs__SessionRecord stored = GFS__SESSION_RECORD__INIT;
    stored.owner = copy.owner;
    stored.timeout_ms = copy.timeout_ms;
    stored.origin_epoch = copy.origin_epoch;
    stored.pid = copy.pid;
    stored.opened_ms = copy.opened_ms;
    stored.ended = copy.ended;
    stored.silent_ms = copy.silent_ms;
    stored.silent_epoch = copy.silent_epoch;
    stored.secret = (ProtobufCBinaryData){SESSION_SECRET_BYTES, copy.secret};
    stored.user = copy.user;
    stored.addr = copy.addr;
    stored.name = copy.name;
    uint8_t dirs[INODE_FILTER_BYTES];
    stored.leased_dirs =
        (ProtobufCBinaryData){inode_filter_encode(&copy.scopes[SCOPE_NAMES], dirs), dirs};
    uint8_t files[INODE_FILTER_BYTES];
    stored.has_locked_files = !copy.scopes[SCOPE_LOCKS].is_full;
    if (stored.has_locked_files) {
        stored.locked_files =
            (ProtobufCBinaryData){inode_filter_encode(&copy.scopes[SCOPE_LOCKS], files), files};
    }
    make_key(copy.id, key);
    record_put(changes, key, KEY_BYTES, &stored.base);
}

void session_record_delete(uint64_t id, struct changes *changes)
{
    uint8_t key[KEY_BYTES];
    make_key(id, key);
    changes_delete(changes, key, KEY_BYTES);
}

static bool fill(const Gfs__SessionRecord *stored, struct session_record *record)
{
    if (stored->secret.len != SESSION_SECRET_BYTES || stored->timeout_ms == 0) {
        return false;
    }
    record->owner = stored->owner;
    record->timeout_ms = stored->timeout_ms;
    record->origin_epoch = stored->origin_epoch;
    record->pid = stored->pid;
    record->opened_ms = stored->opened_ms;
    record->ended = stored->ended;
    record->silent_ms = stored->silent_ms;
    record->silent_epoch = stored->silent_epoch;
    inode_filter_decode(stored->leased_dirs.data, stored->leased_dirs.len,
                        &record->scopes[SCOPE_NAMES]);
    inode_filter_decode(stored->locked_files.data, stored->locked_files.len,
                        &record->scopes[SCOPE_LOCKS]);
    record->scopes[SCOPE_LOCKS].is_full |= !stored->has_locked_files;
    memcpy(record->secret, stored->secret.data, SESSION_SECRET_BYTES);
    return COPY_TEXT(record->user, stored->user) && COPY_TEXT(record->addr, stored->addr) &&
           COPY_TEXT(record->name, stored->name);
}

enum gfs_err session_record_parse(const uint8_t *key, size_t key_bytes, const uint8_t *value,
                                  size_t value_bytes, struct session_record *ret_record)
{
    if (key_bytes != KEY_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t big_endian = 0;
    memcpy(&big_endian, key + 1, sizeof(big_endian));
    struct session_record record = {.id = __builtin_bswap64(big_endian)};
    Gfs__SessionRecord *stored = gfs__session_record__unpack(NULL, value_bytes, value);
    bool is_valid = record.id != 0 && stored != NULL && fill(stored, &record);
    gfs__session_record__free_unpacked(stored, NULL);
    if (!is_valid) {
        return GFS_ERR_CORRUPT;
    }
    *ret_record = record;
    return GFS_OK;
}
