#include "export_ring.h"

#include "master/core/tables/tables.h"

static uint64_t mix(uint64_t value)
{
    value ^= value >> 33;
    value *= 0xff51afd7ed558ccdull;
    value ^= value >> 33;
    value *= 0xc4ceb9fe1a85ec53ull;
    return value ^ value >> 33;
}

uint64_t export_hash(const void *data, size_t len_bytes)
{
    uint64_t hash = 0xcbf29ce484222325ull;
    for (size_t i = 0; i < len_bytes; i++) {
        hash = (hash ^ ((const uint8_t *)data)[i]) * 0x100000001b3ull;
    }
    return mix(hash);
}

bool export_wants(const uint8_t *key, size_t key_bytes)
{
    return key_bytes > 0 && key_bytes <= EXPORT_KEY_MAX_BYTES &&
           !record_kind_has(key[0], RECORD_NOT_COPIED);
}

static bool is_everywhere(const uint8_t *key)
{
    return key[0] == RECORD_KIND_SUPER || key[0] == RECORD_KIND_ORIGIN;
}

/* The servers with the highest weights so far, the highest first. */
struct ranking {
    size_t count;
    uint64_t weights[EXPORT_COPIES];
    uint16_t slots[EXPORT_COPIES];
};

/* With `machines`, the ranking keeps only the best server of each machine. */
static void rank(struct ranking *ranking, const uint32_t *machines, uint16_t slot, uint64_t weight)
{
    if (ranking->count == EXPORT_COPIES && weight <= ranking->weights[EXPORT_COPIES - 1]) {
        return;
    }
    size_t at = 0;
    while (at < ranking->count &&
           (machines == NULL || machines[ranking->slots[at]] != machines[slot])) {
        at++;
    }
    if (at == ranking->count) {
        at = ranking->count < EXPORT_COPIES ? ranking->count++ : EXPORT_COPIES - 1;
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

/* Appends the ranked servers that are not chosen yet, up to EXPORT_COPIES in all. */
static size_t choose(const struct ranking *ranking, uint16_t *chosen, size_t count)
{
    for (size_t i = 0; i < ranking->count && count < EXPORT_COPIES; i++) {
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

size_t export_ring_owners(const struct export_ring *ring, const uint8_t *key, size_t key_bytes,
                          uint16_t *ret_slots)
{
    bool everywhere = is_everywhere(key);
    uint64_t hash = export_hash(key, key_bytes);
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
        if (by_machine.count < EXPORT_COPIES) { /* else no second server of a machine is needed */
            rank(&by_server, NULL, (uint16_t)slot, weight);
        }
    }
    return choose(&by_server, ret_slots, choose(&by_machine, ret_slots, count));
}

static bool contains(const uint16_t *slots, size_t count, uint16_t slot)
{
    for (size_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

bool export_ring_is_owner(const struct export_ring *ring, uint16_t slot, const uint8_t *key,
                          size_t key_bytes)
{
    uint16_t slots[EXPORT_SERVERS_MAX];
    size_t count = export_ring_owners(ring, key, key_bytes, slots);
    return contains(slots, count, slot);
}

size_t export_plan_route(const struct export_plan *plan, const uint8_t *key, size_t key_bytes,
                         struct export_route ret_routes[EXPORT_SERVERS_MAX])
{
    uint16_t owners[EXPORT_SERVERS_MAX];
    uint16_t before[EXPORT_COPIES];
    size_t owner_count = export_ring_owners(plan->ring, key, key_bytes, owners);
    bool may_move = plan->previous != NULL && !is_everywhere(key);
    size_t before_count = may_move ? export_ring_owners(plan->previous, key, key_bytes, before) : 0;
    size_t count = 0;
    for (size_t i = 0; i < owner_count; i++) {
        bool arrives = may_move && !contains(before, before_count, owners[i]);
        enum export_mode mode = plan->modes[owners[i]];
        if (mode == EXPORT_ALL || (mode == EXPORT_MOVED && arrives)) {
            ret_routes[count++] = (struct export_route){owners[i], false};
        }
    }
    for (size_t i = 0; i < before_count; i++) {
        if (plan->modes[before[i]] != EXPORT_NOTHING && !contains(owners, owner_count, before[i])) {
            ret_routes[count++] = (struct export_route){before[i], true};
        }
    }
    return count;
}
