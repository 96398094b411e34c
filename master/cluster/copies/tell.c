#include "tell.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/base/base.h"
#include "master/core/tables/tables.h"

struct waiting {
    UT_hash_handle hh;
    uint16_t len_bytes;
    uint8_t data[];
};

struct server {
    struct waiting *waits;
    struct waiting *under_way;
    uint64_t pass; /* the last that ended on it, 0: none that counts */
    bool in_pass;
    uint32_t told_stage;    /* it has all keys of this stage */
    uint32_t sending_stage; /* likewise, once those under way have arrived */
};

struct tell {
    struct server *servers[TELL_SERVERS_MAX];
    struct tell_ring ring;
    bool pass_runs;
    bool trusts_any; /* a pass has begun since doubt_all */
    uint64_t pass_stamp;
    uint32_t stage; /* the last that ended */
};

enum gfs_err tell_new(struct tell **ret_tell)
{
    struct tell *tell = calloc(1, sizeof(*tell));
    if (tell == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_tell = tell;
    return GFS_OK;
}

static void clear(struct waiting **set)
{
    HASH_FREE_ALL(*set);
}

static void free_server(struct server *server)
{
    if (server != NULL) {
        clear(&server->waits);
        clear(&server->under_way);
        free(server);
    }
}

void tell_free(struct tell *tell)
{
    if (tell == NULL) {
        return;
    }
    for (size_t i = 0; i < tell->ring.slot_count; i++) {
        free_server(tell->servers[i]);
    }
    free(tell);
}

/* ---- servers ------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t value)
{
    value ^= value >> 33;
    value *= 0xff51afd7ed558ccdull;
    value ^= value >> 33;
    value *= 0xc4ceb9fe1a85ec53ull;
    return value ^ value >> 33;
}

static uint64_t hash_bytes(const uint8_t *data, size_t len_bytes)
{
    uint64_t hash = 0xcbf29ce484222325ull;
    for (size_t i = 0; i < len_bytes; i++) {
        hash = (hash ^ data[i]) * 0x100000001b3ull;
    }
    return mix(hash);
}

/* Drops the waiting keys: the next pass sends them anyway. */
static void doubt(struct server *server)
{
    server->pass = 0;
    server->in_pass = false;
    clear(&server->waits);
}

/* Keys now map to other servers, and their old servers get no more updates. */
static void doubt_all(struct tell *tell)
{
    for (size_t i = 0; tell->trusts_any && i < tell->ring.slot_count; i++) {
        if (tell->servers[i] != NULL) {
            doubt(tell->servers[i]);
        }
    }
    tell->trusts_any = false;
}

bool tell_knows_server(const struct tell *tell, uint16_t slot)
{
    return slot < tell->ring.slot_count && tell->servers[slot] != NULL;
}

void tell_add_server(struct tell *tell, uint16_t slot, const uint8_t uuid[GFS_UUID_BYTES])
{
    if (slot >= TELL_SERVERS_MAX || tell_knows_server(tell, slot)) {
        return;
    }
    struct server *server = calloc(1, sizeof(*server));
    if (server == NULL) {
        return; /* the next look at the servers tries again */
    }
    uint64_t hash = hash_bytes(uuid, GFS_UUID_BYTES);
    server->told_stage = server->sending_stage = tell->stage - TELL_LAG_MAX;
    tell->servers[slot] = server;
    tell->ring.hashes[slot] = hash != 0 ? hash : 1;
    tell->ring.slot_count = slot >= tell->ring.slot_count ? slot + 1u : tell->ring.slot_count;
    doubt_all(tell);
}

void tell_set_machine(struct tell *tell, uint16_t slot, uint32_t machine)
{
    if (tell_knows_server(tell, slot) && tell->ring.machines[slot] != machine) {
        tell->ring.machines[slot] = machine;
        doubt_all(tell);
    }
}

void tell_remove_server(struct tell *tell, uint16_t slot)
{
    if (tell_knows_server(tell, slot)) {
        free_server(tell->servers[slot]);
        tell->servers[slot] = NULL;
        tell->ring.hashes[slot] = 0;
        doubt_all(tell);
    }
}

const struct tell_ring *tell_ring(const struct tell *tell)
{
    return &tell->ring;
}

uint64_t tell_pass_of(const struct tell *tell, uint16_t slot)
{
    return tell_knows_server(tell, slot) ? tell->servers[slot]->pass : 0;
}

void tell_check_pass(struct tell *tell, uint16_t slot, uint64_t pass)
{
    if (tell_knows_server(tell, slot) && tell->servers[slot]->pass != 0 &&
        tell->servers[slot]->pass != pass) {
        doubt(tell->servers[slot]);
    }
}

/* ---- keys ---------------------------------------------------------------------------------- */

bool tell_wants(const uint8_t *key, size_t key_bytes)
{
    return key_bytes > 0 && key_bytes <= TELL_KEY_MAX_BYTES &&
           !record_kind_has(key[0], RECORD_NOT_COPIED);
}

/* The servers with the highest weights so far, the highest first. */
struct ranking {
    size_t count;
    uint64_t weights[TELL_COPIES];
    uint16_t slots[TELL_COPIES];
};

/* With `machines`, the ranking keeps only the best server of each machine. */
static void rank(struct ranking *ranking, const uint32_t *machines, uint16_t slot, uint64_t weight)
{
    if (ranking->count == TELL_COPIES && weight <= ranking->weights[TELL_COPIES - 1]) {
        return;
    }
    size_t at = 0;
    while (at < ranking->count &&
           (machines == NULL || machines[ranking->slots[at]] != machines[slot])) {
        at++;
    }
    if (at == ranking->count) {
        at = ranking->count < TELL_COPIES ? ranking->count++ : TELL_COPIES - 1;
    } else if (weight <= ranking->weights[at]) {
        return;
    }
    for (; at > 0 && weight > ranking->weights[at - 1]; at--) {
        ranking->weights[at] = ranking->weights[at - 1];
        ranking->slots[at] = ranking->slots[at - 1];
    }
    ranking->weights[at] = weight;
    ranking->slots[at] = slot;
}

/* Appends the ranked servers that are not chosen yet, up to TELL_COPIES in all. */
static size_t choose(const struct ranking *ranking, uint16_t *chosen, size_t count)
{
    for (size_t i = 0; i < ranking->count && count < TELL_COPIES; i++) {
        size_t at = 0;
        while (at < count && chosen[at] != ranking->slots[i]) {
            at++;
        }
        if (at == count) {
            chosen[count++] = ranking->slots[i];
        }
    }
    return count;
}

size_t tell_servers_of(const struct tell_ring *ring, const uint8_t *key, size_t key_bytes,
                       uint16_t ret_slots[TELL_SERVERS_MAX])
{
    bool everywhere = key[0] == RECORD_KIND_SUPER || key[0] == RECORD_KIND_ORIGIN;
    uint64_t hash = hash_bytes(key, key_bytes);
    struct ranking by_machine = {0}, by_server = {0};
    size_t count = 0;
    for (size_t slot = 0; slot < ring->slot_count; slot++) {
        if (ring->hashes[slot] == 0) {
            continue;
        }
        if (everywhere) {
            ret_slots[count++] = (uint16_t)slot;
            continue;
        }
        uint64_t weight = mix(hash ^ ring->hashes[slot]);
        rank(&by_machine, ring->machines, (uint16_t)slot, weight);
        if (by_machine.count < TELL_COPIES) { /* else no second server of a machine is needed */
            rank(&by_server, NULL, (uint16_t)slot, weight);
        }
    }
    return choose(&by_server, ret_slots, choose(&by_machine, ret_slots, count));
}

static struct waiting *find(struct waiting *set, const uint8_t *key, size_t key_bytes)
{
    struct waiting *item;
    HASH_FIND(hh, set, key, key_bytes, item);
    return item;
}

static void add(struct server *server, const uint8_t *key, size_t key_bytes)
{
    if (find(server->waits, key, key_bytes) != NULL) {
        return;
    }
    struct waiting *item =
        HASH_COUNT(server->waits) < TELL_WAITING_MAX ? malloc(sizeof(*item) + key_bytes) : NULL;
    if (item == NULL) {
        doubt(server);
        return;
    }
    item->len_bytes = (uint16_t)key_bytes;
    memcpy(item->data, key, key_bytes);
    HASH_ADD_KEYPTR(hh, server->waits, item->data, key_bytes, item);
}

void tell_note(struct tell *tell, const uint8_t *key, size_t key_bytes)
{
    uint16_t slots[TELL_SERVERS_MAX];
    if (!tell->trusts_any || !tell_wants(key, key_bytes)) {
        return;
    }
    size_t count = tell_servers_of(&tell->ring, key, key_bytes, slots);
    for (size_t i = 0; i < count; i++) {
        struct server *server = tell->servers[slots[i]];
        if (server->pass != 0 || server->in_pass) { /* else the pass to come tells it */
            add(server, key, key_bytes);
        }
    }
}

void tell_lost(struct tell *tell)
{
    doubt_all(tell);
}

static bool is_drained(const struct server *server)
{
    return server->pass != 0 && server->waits == NULL;
}

size_t tell_take(struct tell *tell, uint16_t slot, struct tell_name *ret_names, size_t max)
{
    struct server *server = tell_knows_server(tell, slot) ? tell->servers[slot] : NULL;
    size_t count = 0;
    if (server == NULL || server->under_way != NULL) {
        return 0;
    }
    while (server->waits != NULL && count < max) {
        struct waiting *item = server->waits;
        HASH_DEL(server->waits, item);
        HASH_ADD_KEYPTR(hh, server->under_way, item->data, item->len_bytes, item);
        ret_names[count].len_bytes = item->len_bytes;
        memcpy(ret_names[count].data, item->data, item->len_bytes);
        count++;
    }
    server->sending_stage = is_drained(server) ? tell->stage : server->told_stage;
    return count;
}

void tell_put_back(struct tell *tell, uint16_t slot, const struct tell_name *name)
{
    struct server *server = tell_knows_server(tell, slot) ? tell->servers[slot] : NULL;
    if (server != NULL && (server->pass != 0 || server->in_pass)) {
        add(server, name->data, name->len_bytes);
        server->sending_stage = server->told_stage;
    }
}

void tell_done(struct tell *tell, uint16_t slot, bool told)
{
    struct server *server = tell_knows_server(tell, slot) ? tell->servers[slot] : NULL;
    if (server == NULL) {
        return;
    }
    if (told && server->under_way != NULL) {
        server->told_stage = server->sending_stage;
    }
    struct waiting *item, *next;
    HASH_ITER (hh, server->under_way, item, next) {
        if (!told && (server->pass != 0 || server->in_pass)) {
            add(server, item->data, item->len_bytes);
        }
        HASH_DEL(server->under_way, item);
        free(item);
    }
}

/* ---- stages -------------------------------------------------------------------------------- */

void tell_end_stage(struct tell *tell)
{
    tell->stage++;
    for (size_t i = 0; i < tell->ring.slot_count; i++) {
        struct server *server = tell->servers[i];
        if (server != NULL && server->under_way == NULL && is_drained(server)) {
            server->told_stage = tell->stage;
        }
    }
}

uint32_t tell_next_stage(const struct tell *tell)
{
    return tell->stage + 2;
}

uint32_t tell_lag(const struct tell *tell, uint16_t slot)
{
    if (!tell_knows_server(tell, slot)) {
        return TELL_LAG_MAX;
    }
    uint32_t lag = tell_next_stage(tell) - tell->servers[slot]->told_stage;
    return lag < TELL_LAG_MAX ? lag : TELL_LAG_MAX;
}

/* ---- the pass ------------------------------------------------------------------------------ */

void tell_pass_begin(struct tell *tell, uint64_t stamp, const bool up[TELL_SERVERS_MAX])
{
    assert(!tell->pass_runs && stamp != 0);
    tell->pass_runs = true;
    tell->trusts_any = true;
    tell->pass_stamp = stamp;
    for (size_t i = 0; i < tell->ring.slot_count; i++) {
        if (tell->servers[i] != NULL) {
            tell->servers[i]->in_pass = tell->servers[i]->pass == 0 && up[i];
        }
    }
}

bool tell_pass_runs(const struct tell *tell)
{
    return tell->pass_runs;
}

bool tell_pass_is_void(const struct tell *tell)
{
    return !tell->trusts_any;
}

uint64_t tell_pass_stamp(const struct tell *tell)
{
    return tell->pass_stamp;
}

bool tell_pass_has(const struct tell *tell, uint16_t slot)
{
    return tell->pass_runs && tell_knows_server(tell, slot) && tell->servers[slot]->in_pass;
}

void tell_pass_drop(struct tell *tell, uint16_t slot)
{
    if (tell_knows_server(tell, slot)) {
        doubt(tell->servers[slot]);
    }
}

void tell_pass_ended(struct tell *tell, uint16_t slot)
{
    if (tell_pass_has(tell, slot)) {
        tell->servers[slot]->pass = tell->pass_stamp;
        tell->servers[slot]->in_pass = false;
    }
}

void tell_pass_end(struct tell *tell)
{
    for (size_t i = 0; i < tell->ring.slot_count; i++) {
        if (tell->servers[i] != NULL && tell->servers[i]->in_pass) {
            doubt(tell->servers[i]);
        }
    }
    tell->pass_runs = false;
}

uint64_t tell_waiting(const struct tell *tell)
{
    uint64_t count = 0;
    for (size_t i = 0; i < tell->ring.slot_count; i++) {
        if (tell->servers[i] != NULL) {
            count += HASH_COUNT(tell->servers[i]->waits) + HASH_COUNT(tell->servers[i]->under_way);
        }
    }
    return count;
}
