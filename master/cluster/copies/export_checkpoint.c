#include "export_checkpoint.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "store.pb-c.h"

static const uint8_t KEY[] = {RECORD_PREFIX(EXPORT_CHECKPOINT)};

bool export_checkpoint_is_due(const struct export *export)
{
    return export->is_dirty;
}

static void put_server(const struct export *export, uint16_t slot, Gfs__ExportServer *ret_stored)
{
    const struct export_server *server = &export->servers[slot];
    gfs__export_server__init(ret_stored);
    ret_stored->hash = export->ring.hashes[slot];
    ret_stored->machine = export->ring.machines[slot];
    ret_stored->previous_hash = export->previous.hashes[slot];
    ret_stored->previous_machine = export->previous.machines[slot];
    ret_stored->pass = server->state.pass;
    ret_stored->serial = server->state.serial;
    ret_stored->position = server->position;
    ret_stored->mode = server->mode;
}

enum gfs_err export_checkpoint_put(struct export *export, struct export_checkpoint *inout,
                                   struct changes *changes)
{
    size_t count = export->ring.slot_count;
    Gfs__ExportServer *servers = calloc(count + 1, sizeof(*servers));
    Gfs__ExportServer **list = (Gfs__ExportServer **)calloc(count + 1, sizeof(*list));
    Gfs__ExportRecord record = GFS__EXPORT_RECORD__INIT;
    enum gfs_err err = servers != NULL && list != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    record.position = export->position;
    for (size_t slot = 0; err == GFS_OK && slot < count; slot++) {
        put_server(export, slot, &servers[slot]);
        if (servers[slot].hash != 0 || servers[slot].previous_hash != 0) {
            list[record.n_servers++] = &servers[slot];
        }
        if (export_tracks(export, slot)) {
            record.position = min_u64(record.position, servers[slot].position);
        }
    }
    record.servers = list;
    record.epoch = inout->epoch;
    record.identity = inout->identity;
    record.trimmed = inout->trimmed;
    record.moved_until = export->moved_until;
    record.records = export->records;
    record.tombstones = export->tombstones;
    record.pass = export->pass.stamp;
    record.pass_records = export->pass.records;
    record.cursor = (ProtobufCBinaryData){export->pass.cursor.len_bytes, export->pass.cursor.data};
    if (err == GFS_OK) {
        err = record_store(changes, KEY, sizeof(KEY), &record.base);
    }
    if (err == GFS_OK) {
        inout->position = record.position;
        export->is_dirty = false;
    }
    free((void *)list);
    free(servers);
    return err;
}

/* ---- loading ------------------------------------------------------------------------------- */

static bool is_valid(const Gfs__ExportRecord *record, const struct export_checkpoint *now)
{
    for (size_t i = 0; i < record->n_servers; i++) {
        const Gfs__ExportServer *server = record->servers[i];
        if (server->mode > (record->pass != 0 ? EXPORT_MOVED : EXPORT_NOTHING) ||
            server->position > now->position) {
            return false;
        }
    }
    return record->epoch + 1 == now->epoch && record->identity == now->identity &&
           record->trimmed <= record->position && record->position <= now->position &&
           record->cursor.len <= EXPORT_KEY_MAX_BYTES &&
           (record->moved_until != EXPORT_MOVING || record->pass != 0);
}

struct known_slot {
    uint64_t hash;
    uint16_t slot;
};

static int compare_slots(const void *left, const void *right)
{
    uint64_t one = ((const struct known_slot *)left)->hash;
    uint64_t other = ((const struct known_slot *)right)->hash;
    return (one > other) - (one < other);
}

static void load_server(struct export *export, size_t slot, const Gfs__ExportServer *stored)
{
    export->ring.hashes[slot] = stored->hash;
    export->ring.machines[slot] = stored->machine;
    export->previous.hashes[slot] = stored->previous_hash;
    export->previous.machines[slot] = stored->previous_machine;
    /* Without a serial, nothing would show that the server's disk was restored. */
    if (stored->hash != 0 && stored->hash == export->next.hashes[slot] && stored->serial != 0) {
        export->servers[slot] = (struct export_server){
            .state = {stored->pass, stored->serial},
            .mode = (enum export_mode)stored->mode,
            .is_unverified = true,
            .position = stored->position,
        };
    }
}

/* Slots differ between masters. A server that this master does not know gets an unused one. */
static bool load_servers(struct export *export, const Gfs__ExportRecord *record)
{
    size_t known = export->next.slot_count;
    size_t count = known;
    struct known_slot *slots = calloc(known + 1, sizeof(*slots));
    if (slots == NULL) {
        return false;
    }
    for (size_t slot = 0; slot < known; slot++) {
        slots[slot] = (struct known_slot){export->next.hashes[slot], (uint16_t)slot};
    }
    qsort(slots, known, sizeof(*slots), compare_slots);
    size_t at = 0;
    for (; at < record->n_servers; at++) {
        const Gfs__ExportServer *stored = record->servers[at];
        const struct known_slot key = {.hash = stored->hash};
        const struct known_slot *found =
            key.hash != 0 ? bsearch(&key, slots, known, sizeof(key), compare_slots) : NULL;
        if (found == NULL && count == EXPORT_SERVERS_MAX) {
            break;
        }
        load_server(export, found != NULL ? found->slot : count++, stored);
    }
    free(slots);
    export->previous.slot_count = export->ring.slot_count = export->next.slot_count = count;
    return at == record->n_servers;
}

void export_checkpoint_load(struct export *export, const uint8_t *value, size_t value_bytes,
                            struct export_checkpoint *inout)
{
    assert(export->ring.slot_count == 0);
    Gfs__ExportRecord *record = gfs__export_record__unpack(NULL, value_bytes, value);
    inout->trimmed = min_u64(record != NULL ? record->trimmed : UINT64_MAX, inout->position);
    if (record != NULL && is_valid(record, inout) && load_servers(export, record)) {
        inout->position = record->position;
        export->moved_until = record->moved_until;
        export->records = record->records;
        export->tombstones = record->tombstones;
        export->pass = (struct export_pass){.stamp = record->pass, .records = record->pass_records};
        export->pass.cursor.len_bytes = (uint16_t)record->cursor.len;
        if (record->cursor.len > 0) {
            memcpy(export->pass.cursor.data, record->cursor.data, record->cursor.len);
        }
    } else {
        export_doubt_all(export);
    }
    export->position = inout->position;
    gfs__export_record__free_unpacked(record, NULL);
}
