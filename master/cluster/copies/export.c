#include "export.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/base/base.h"

#define RELEASE_SLICE 100U /* held keys in one stage */

struct queued {
    UT_hash_handle hh;
    uint64_t position, noted; /* of a held key */
    uint16_t len_bytes;
    uint8_t data[];
};

enum gfs_err export_new(struct export **ret_export)
{
    struct export *export = calloc(1, sizeof(*export));
    if (export == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    export->stage = EXPORT_LAG_MAX; /* the servers begin with the largest lag */
    *ret_export = export;
    return GFS_OK;
}

void export_free(struct export *export)
{
    if (export == NULL) {
        return;
    }
    for (size_t i = 0; i < export->ring.slot_count; i++) {
        HASH_FREE_ALL(export->servers[i].queue);
        HASH_FREE_ALL(export->servers[i].in_flight);
    }
    HASH_FREE_ALL(export->held);
    free(export);
}

/* ---- servers ------------------------------------------------------------------------------- */

bool export_tracks(const struct export *export, uint16_t slot)
{
    return export->servers[slot].state.pass != 0 || export->servers[slot].mode == EXPORT_ALL;
}

void export_doubt(struct export *export, uint16_t slot)
{
    struct export_server *server = &export->servers[slot];
    export->is_dirty |= export_tracks(export, slot);
    HASH_FREE_ALL(server->queue);
    HASH_FREE_ALL(server->in_flight);
    *server = (struct export_server){.stage = server->stage};
}

void export_doubt_all(struct export *export)
{
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        export_doubt(export, slot);
    }
}

bool export_set_server(struct export *export, uint16_t slot, uint64_t hash, uint32_t machine)
{
    struct export_ring *next = &export->next;
    machine = hash != 0 ? machine : 0;
    if (next->hashes[slot] == hash && next->machines[slot] == machine) {
        return false;
    }
    next->hashes[slot] = hash;
    next->machines[slot] = machine;
    next->slot_count = max_u64(next->slot_count, slot + 1U);
    if (hash != 0 && hash != export->ring.hashes[slot]) {
        export_doubt(export, slot);
    }
    return true;
}

const struct export_ring *export_ring(const struct export *export)
{
    return &export->ring;
}

struct export_state export_state_of(const struct export *export, uint16_t slot)
{
    return export->servers[slot].state;
}

bool export_is_verified(const struct export *export, uint16_t slot)
{
    return !export->servers[slot].is_unverified;
}

void export_verify(struct export *export, uint16_t slot, struct export_state expected,
                   struct export_state found)
{
    struct export_server *server = &export->servers[slot];
    if (!export_tracks(export, slot)) {
        return;
    }
    bool knows_pass = server->mode != EXPORT_ALL && expected.pass == server->state.pass;
    if (found.serial < expected.serial || (knows_pass && found.pass != expected.pass)) {
        export_doubt(export, slot);
        return;
    }
    server->is_unverified = false;
    if (found.serial > server->state.serial) {
        server->state.serial = found.serial;
        export->is_dirty = true;
    }
}

bool export_is_current(const struct export *export, uint16_t slot, uint64_t position)
{
    const struct export_server *server = &export->servers[slot];
    return server->state.pass != 0 && !server->is_unverified && server->position >= position;
}

/* ---- keys ---------------------------------------------------------------------------------- */

static struct queued *find(struct queued *set, const uint8_t *key, size_t key_bytes)
{
    struct queued *item = NULL;
    HASH_FIND(hh, set, key, key_bytes, item);
    return item;
}

static struct queued *append(struct queued **set, const uint8_t *key, size_t key_bytes)
{
    struct queued *item = malloc(sizeof(*item) + key_bytes);
    if (item != NULL) {
        item->len_bytes = (uint16_t)key_bytes;
        memcpy(item->data, key, key_bytes);
        HASH_ADD_KEYPTR(hh, *set, item->data, key_bytes, item);
    }
    return item;
}

static void enqueue(struct export *export, uint16_t slot, const uint8_t *key, size_t key_bytes)
{
    struct export_server *server = &export->servers[slot];
    if (!export_tracks(export, slot) || find(server->queue, key, key_bytes) != NULL) {
        return;
    }
    if (HASH_COUNT(server->queue) >= EXPORT_QUEUE_MAX ||
        append(&server->queue, key, key_bytes) == NULL) {
        export_doubt(export, slot);
    }
}

static void note_in(struct export *export, const struct export_ring *ring, const uint8_t *key,
                    size_t key_bytes, uint64_t position)
{
    uint16_t slots[EXPORT_SERVERS_MAX];
    size_t count = export_ring_owners(ring, key, key_bytes, slots);
    for (size_t i = 0; i < count; i++) {
        if (export->servers[slots[i]].position < position) {
            enqueue(export, slots[i], key, key_bytes);
        }
    }
}

void export_note(struct export *export, const uint8_t *key, size_t key_bytes, uint64_t position)
{
    assert(export_wants(key, key_bytes) && position > export->position);
    export->noted++;
    note_in(export, &export->ring, key, key_bytes, position);
    if (position <= export->moved_until) { /* the scan does not find a deleted record */
        note_in(export, &export->previous, key, key_bytes, position);
    }
}

static void release(struct export *export, struct queued *item)
{
    assert((item == export->held) == (item->hh.prev == NULL));
    HASH_DEL(export->held, item);
    export_note(export, item->data, item->len_bytes, item->position);
    free(item);
}

void export_hold(struct export *export, const uint8_t *key, size_t key_bytes, uint64_t position)
{
    if (HASH_COUNT(export->held) >= EXPORT_HOLD_MAX) {
        release(export, export->held);
    }
    if (find(export->held, key, key_bytes) != NULL) {
        return;
    }
    struct queued *item = append(&export->held, key, key_bytes);
    if (item == NULL) {
        export_note(export, key, key_bytes, position);
        return;
    }
    item->position = position;
    item->noted = export->noted;
}

void export_release(struct export *export, const uint8_t *key, size_t key_bytes)
{
    struct queued *item = find(export->held, key, key_bytes);
    if (item != NULL) {
        release(export, item);
    }
}

static bool is_drained(const struct export_server *server)
{
    return server->state.pass != 0 && server->queue == NULL;
}

size_t export_take(struct export *export, uint16_t slot, struct export_key *ret_keys, size_t max)
{
    struct export_server *server = &export->servers[slot];
    if (server->queue == NULL || server->in_flight != NULL || server->is_unverified) {
        return 0;
    }
    if (server->next_keys == 0) {
        server->next_keys = HASH_COUNT(server->queue);
        server->next_position = export->position;
    }
    size_t count = 0;
    for (; server->queue != NULL && count < max; count++) {
        struct queued *item = server->queue;
        HASH_DEL(server->queue, item);
        HASH_ADD_KEYPTR(hh, server->in_flight, item->data, item->len_bytes, item);
        ret_keys[count].len_bytes = item->len_bytes;
        memcpy(ret_keys[count].data, item->data, item->len_bytes);
    }
    server->next_keys -= min_u64(server->next_keys, count);
    server->next_stage = is_drained(server) ? export->stage : server->stage;
    return count;
}

bool export_may_have_moved(const struct export *export, uint16_t slot)
{
    return export->servers[slot].position < export->moved_until;
}

static void requeue(struct export *export, uint16_t slot, const uint8_t *key, size_t key_bytes)
{
    struct export_server *server = &export->servers[slot];
    server->next_stage = server->stage;
    server->next_position = server->position;
    server->next_keys = 0;
    enqueue(export, slot, key, key_bytes);
}

void export_put_back(struct export *export, uint16_t slot, const struct export_key *key)
{
    requeue(export, slot, key->data, key->len_bytes);
}

static void advance(struct export *export, struct export_server *server, uint64_t position)
{
    if (position > server->position) {
        server->position = position;
        export->is_dirty = true;
    }
}

void export_done(struct export *export, uint16_t slot, bool has_arrived)
{
    struct export_server *server = &export->servers[slot];
    struct queued *batch = server->in_flight;
    server->in_flight = NULL;
    server->has_failed = !has_arrived;
    if (has_arrived && batch != NULL) {
        server->stage = server->next_stage;
        advance(export, server, server->next_keys == 0 ? server->next_position : 0);
    }
    for (struct queued *item = batch; !has_arrived && item != NULL; item = item->hh.next) {
        requeue(export, slot, item->data, item->len_bytes);
    }
    HASH_FREE_ALL(batch);
}

void export_count_tombstones(struct export *export, uint64_t count)
{
    export->tombstones += count;
}

bool export_has_failed(const struct export *export, uint16_t slot)
{
    return export->servers[slot].has_failed;
}

uint64_t export_queued(const struct export *export, uint16_t slot)
{
    return HASH_COUNT(export->servers[slot].queue) + HASH_COUNT(export->servers[slot].in_flight);
}

/* ---- stages -------------------------------------------------------------------------------- */

/* A held key keeps the log from its position on, and keeps the previous ring in use. */
static bool is_overdue(const struct export *export, const struct queued *item, uint64_t position)
{
    return export->noted - item->noted > EXPORT_HOLD_MAX ||
           position - item->position > EXPORT_HOLD_MAX ||
           (export->moved_until != EXPORT_MOVING && item->position <= export->moved_until);
}

void export_end_stage(struct export *export, uint64_t position)
{
    for (uint32_t i = 0;
         i < RELEASE_SLICE && export->held != NULL && is_overdue(export, export->held, position);
         i++) {
        release(export, export->held);
    }
    position = export->held != NULL ? export->held->position - 1 : position;
    assert(position >= export->position);
    export->is_dirty |= position != export->position;
    export->position = position;
    export->stage++;
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        struct export_server *server = &export->servers[slot];
        if (!export_tracks(export, slot)) {
            continue;
        }
        if (server->queue == NULL && server->in_flight == NULL) {
            server->stage = is_drained(server) ? export->stage : server->stage;
            advance(export, server, position);
        } else if (server->position + EXPORT_LOG_MAX < position) {
            export_doubt(export, slot);
        }
    }
}

uint32_t export_next_stage(const struct export *export)
{
    return export->stage + 2;
}

uint32_t export_lag(const struct export *export, uint16_t slot)
{
    return min_u64(export_next_stage(export) - export->servers[slot].stage, EXPORT_LAG_MAX);
}

/* ---- the pass ------------------------------------------------------------------------------ */

const struct export_pass *export_pass(const struct export *export)
{
    return &export->pass;
}

static bool ring_changes(const struct export *export)
{
    const struct export_ring *ring = &export->ring;
    const struct export_ring *next = &export->next;
    return memcmp(ring->hashes, next->hashes, next->slot_count * sizeof(*ring->hashes)) != 0 ||
           memcmp(ring->machines, next->machines, next->slot_count * sizeof(*ring->machines)) != 0;
}

static bool has_many_tombstones(const struct export *export)
{
    return export->tombstones > export->records * EXPORT_COPIES + EXPORT_TOMBSTONES_MIN;
}

bool export_needs_pass(const struct export *export, const bool up[EXPORT_SERVERS_MAX])
{
    bool is_for_all = ring_changes(export) || has_many_tombstones(export);
    for (size_t slot = 0; slot < export->next.slot_count; slot++) {
        if (up[slot] && export->next.hashes[slot] != 0 &&
            (is_for_all || !export_tracks(export, slot))) {
            return true;
        }
    }
    return false;
}

bool export_may_begin_pass(const struct export *export, const bool up[EXPORT_SERVERS_MAX])
{
    bool moves = ring_changes(export);
    for (size_t slot = 0; moves && slot < export->ring.slot_count; slot++) {
        if (up[slot] && export_tracks(export, slot) && !export->servers[slot].has_failed &&
            export_may_have_moved(export, slot)) {
            return false;
        }
    }
    return true;
}

static void copy_ring(const struct export_ring *ring, struct export_ring *ret_copy)
{
    assert(ret_copy->slot_count <= ring->slot_count);
    ret_copy->slot_count = ring->slot_count;
    memcpy(ret_copy->hashes, ring->hashes, ring->slot_count * sizeof(*ring->hashes));
    memcpy(ret_copy->machines, ring->machines, ring->slot_count * sizeof(*ring->machines));
}

static void change_ring(struct export *export, const bool up[EXPORT_SERVERS_MAX])
{
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        bool cannot_move = export->servers[slot].state.serial == 0 && !up[slot];
        if (export->next.hashes[slot] == 0 || export_may_have_moved(export, slot) || cannot_move) {
            export_doubt(export, slot);
        }
    }
    copy_ring(&export->ring, &export->previous);
    copy_ring(&export->next, &export->ring);
    export->moved_until = EXPORT_MOVING;
}

void export_begin_pass(struct export *export, uint64_t stamp, const bool up[EXPORT_SERVERS_MAX])
{
    assert(export->pass.stamp == 0 && stamp != 0 && export->moved_until != EXPORT_MOVING);
    bool moves = ring_changes(export);
    bool compacts = has_many_tombstones(export);
    if (moves) {
        change_ring(export, up);
    }
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        struct export_server *server = &export->servers[slot];
        bool takes_all = up[slot] && export->ring.hashes[slot] != 0;
        assert(server->mode == EXPORT_NOTHING);
        if (server->state.pass == 0) {
            server->mode = takes_all ? EXPORT_ALL : EXPORT_NOTHING;
            server->position = export->position;
        } else if (takes_all && (compacts || (moves && server->state.serial == 0))) {
            server->mode = EXPORT_ALL; /* a server without a serial cannot remove single copies */
        } else if (moves) {
            server->mode = EXPORT_MOVED;
        }
    }
    export->tombstones = compacts ? 0 : export->tombstones;
    export->pass = (struct export_pass){.stamp = stamp};
    export->is_dirty = true;
}

void export_get_plan(const struct export *export, struct export_plan *ret_plan)
{
    ret_plan->ring = &export->ring;
    ret_plan->previous = export->moved_until == EXPORT_MOVING ? &export->previous : NULL;
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        ret_plan->modes[slot] = export->servers[slot].mode;
    }
}

enum export_mode export_mode_of(const struct export *export, uint16_t slot)
{
    return export->servers[slot].mode;
}

bool export_pass_has_mode(const struct export *export, enum export_mode mode)
{
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        if (export->servers[slot].mode == mode) {
            return true;
        }
    }
    return false;
}

void export_check_move(struct export *export)
{
    size_t missing = 0;
    bool removes = false;
    for (size_t slot = 0; export->moved_until == EXPORT_MOVING && slot < export->ring.slot_count;
         slot++) {
        if (export->ring.hashes[slot] == export->previous.hashes[slot]) {
            removes |= export->servers[slot].mode != EXPORT_NOTHING;
        } else {
            missing += export->ring.hashes[slot] != 0 && !export_tracks(export, slot);
        }
    }
    /* The old owners keep copies that no tombstone would reach, so they need a pass too. */
    if (removes && missing >= EXPORT_COPIES - 1) {
        export_doubt_all(export);
    }
}

void export_advance(struct export *export, const struct export_key *cursor, uint64_t records)
{
    assert(export->pass.stamp != 0);
    export->pass.cursor = *cursor;
    export->pass.records += records;
    export->is_dirty = true;
}

void export_confirm_pass(struct export *export, uint16_t slot)
{
    struct export_server *server = &export->servers[slot];
    if (server->mode == EXPORT_ALL) {
        server->state.pass = export->pass.stamp;
        server->mode = EXPORT_NOTHING;
        export->records = export->pass.records;
        export->is_dirty = true;
    }
}

void export_end_pass(struct export *export, uint64_t position)
{
    assert(export->pass.stamp != 0);
    for (size_t slot = 0; slot < export->ring.slot_count; slot++) {
        if (export->servers[slot].mode == EXPORT_ALL) {
            export_doubt(export, slot);
        }
        export->servers[slot].mode = EXPORT_NOTHING;
    }
    export->moved_until = export->moved_until == EXPORT_MOVING ? position : export->moved_until;
    export->pass = (struct export_pass){0};
    export->is_dirty = true;
}
