/*
 * A chunk's health: what its replicas are worth, whether they could be placed better, and whether
 * any server can take the missing ones. Repair, the counts of df, fsck, why, whatif and drain all
 * ask here.
 */
#include <assert.h>

#include "repair_impl.h"

static_assert(SPREAD_SERVERS_MAX >= CHUNK_LOCATIONS_MAX, "a spread holds all replicas of a chunk");

bool repair_server_works(const struct registry_server *server)
{
    return server != NULL && server->up && !server->load.hangs;
}

static void add_good(const struct repair_view *view, const struct registry_server *server,
                     struct repair_health *health)
{
    spread_add(&health->good, server);
    if (server->load.hangs) {
        health->awaited += repair_is_awaited(view, server);
    } else if (registry_is_failing(server)) {
        health->failing++;
    } else if (server->duty == REGISTRY_DRAINING) {
        health->draining++;
    } else {
        spread_add(&health->staying, server);
    }
}

void repair_health(const struct repair_view *view, const struct chunk *chunk,
                   struct repair_health *ret_health)
{
    /* The lists are not cleared: this runs for millions of chunks. */
    ret_health->good.count = ret_health->staying.count = 0;
    ret_health->draining = ret_health->failing = ret_health->awaited = 0;
    for (uint32_t state = 0; state < CHUNK_LOCATION_STATES; state++) {
        ret_health->replicas[state] = 0;
    }
    bool one_machine = true;
    bool has_replicas = chunk_has_replicas(view->map, chunk);
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        const struct registry_server *server = view->registry->servers[location.server];
        location.state = has_replicas ? location.state : CHUNK_LOCATION_STALE;
        if (!repair_is_up(view, server)) {
            ret_health->awaited +=
                location.state == CHUNK_LOCATION_OK && repair_is_awaited(view, server);
            continue;
        }
        ret_health->replicas[location.state]++;
        if (location.state == CHUNK_LOCATION_OK) {
            add_good(view, server, ret_health);
            one_machine &= server->machine_id == ret_health->good.servers[0]->machine_id;
        }
    }
    bool has_data = !chunk_released(chunk) && chunk->length_bytes > 0;
    bool needs_replicas = has_data && has_replicas;
    ret_health->lost = needs_replicas && ret_health->good.count == 0;
    ret_health->under =
        needs_replicas && ret_health->staying.count + ret_health->draining < chunk_copies(chunk);
    ret_health->on_one_machine =
        needs_replicas && !ret_health->lost && chunk_copies(chunk) > 1 && one_machine;

    const struct repair_parts *parts = &ret_health->parts;
    repair_count_parts(view, chunk, &ret_health->parts);
    if (has_data && parts->code.data != 0) {
        ret_health->lost =
            (ret_health->lost && !chunk_is_part(chunk)) || parts->good < parts->code.data;
        ret_health->under = ret_health->under || parts->sound < code_parts(parts->code);
    }
}

struct safety repair_safety(const struct repair_view *view, const struct chunk *chunk,
                            const struct repair_health *health)
{
    const struct repair_parts *parts = &health->parts;
    struct safety safety = {UINT8_MAX, UINT8_MAX, UINT8_MAX};
    assert(!health->lost && !chunk_is_part(chunk));
    if (chunk_has_replicas(view->map, chunk)) {
        safety = safety_of(&health->good, health->good.count > 0 ? health->good.count - 1 : 0);
    }
    if (parts->code.data != 0 && parts->good >= parts->code.data) {
        safety = safety_least(safety, safety_of(&parts->single, parts->good - parts->code.data));
    }
    return safety;
}

bool repair_is_unsafe(const struct repair_view *view, const struct chunk *chunk,
                      const struct repair_health *health, struct safety wanted)
{
    return chunk->length_bytes > 0 && !health->under &&
           !safety_meets(repair_safety(view, chunk, health), wanted);
}

static bool has_plain_disk(const struct spread *spread)
{
    for (uint32_t i = 0; i < spread->count; i++) {
        if (!registry_may_hold(spread->servers[i], LABEL_ENCRYPTED)) {
            return true;
        }
    }
    return false;
}

bool repair_is_on_plain_disks(const struct chunk *chunk, const struct repair_health *health)
{
    return chunk->length_bytes > 0 &&
           (has_plain_disk(&health->good) ||
            (!chunk_is_part(chunk) && has_plain_disk(&health->parts.single)));
}

bool repair_fits_encrypted_disks(const struct repair_view *view, const struct chunk *chunk)
{
    const struct layout layout = chunk_layout(view->map, chunk);
    const struct code code = layout.striping.code;
    uint32_t servers = repair_pool_of(view, LABEL_ENCRYPTED)->in_service;
    struct safety safety;
    return servers >= layout.replicas && servers >= code_parts(code) &&
           (code.data == 0 || safety_of_code(view->registry, code, LABEL_ENCRYPTED, 0, &safety));
}

/* ---- misplacement -------------------------------------------------------------------------- */

static bool adds_domain(const struct spread *spread, const struct registry_server *server,
                        enum repair_misplaced kind)
{
    switch (kind) {
    case REPAIR_MISPLACED_RACKS:
        return spread_rack_uses(spread, server) == 0;
    case REPAIR_MISPLACED_MACHINES:
        return spread_machine_uses(spread, server) == 0;
    default:
        return true;
    }
}

/* Whether the sample has a server to which a move would cure that kind of misplacement. */
static bool has_better_server(const struct repair_view *view, const struct repair_sample *sample,
                              const struct chunk *chunk, const struct spread *spread,
                              struct spread_policy policy, enum repair_misplaced kind)
{
    for (uint32_t i = 0; i < sample->count; i++) {
        const struct registry_server *server = view->registry->servers[sample->slots[i]];
        if (adds_domain(spread, server, kind) && !server->slow && repair_has_room(server, chunk) &&
            spread_improves(spread, policy, server)) {
            return true;
        }
    }
    return false;
}

enum repair_misplaced repair_misplaced(const struct repair_view *view, const struct chunk *chunk,
                                       const struct repair_health *health)
{
    if (chunk_is_part(chunk)) {
        return repair_part_misplaced(view, chunk, health);
    }
    const struct spread *spread = &health->staying;
    uint32_t wanted = spread->count < chunk_copies(chunk) ? spread->count : chunk_copies(chunk);
    if (wanted >= LAYOUT_SERVERS_MAX) {
        return REPAIR_WELL_PLACED; /* a move needs one replica more than a lease can have */
    }
    const struct spread_policy policy = repair_policy_of(view, chunk);
    const struct spread_score score = spread_score(spread, policy.label, NULL, NULL);
    const bool is_short[] = {
        [REPAIR_MISPLACED_LABEL] = policy.label != 0 && score.labelled < wanted,
        [REPAIR_MISPLACED_RACKS] = score.racks < wanted,
        [REPAIR_MISPLACED_MACHINES] = score.machines < wanted,
    };
    const struct repair_pool *pool = repair_pool_of(view, policy.label);
    const struct repair_pool *any = repair_pool_of(view, spread_strict_label(policy.label));
    /* The emptiest servers with the label may all be on machines, or in a rack, that it has. */
    const struct {
        enum repair_misplaced kind;
        const struct repair_sample *sample;
    } searches[] = {
        {REPAIR_MISPLACED_LABEL, &pool->emptiest},
        {REPAIR_MISPLACED_LABEL, &pool->machines},
        {REPAIR_MISPLACED_LABEL, &pool->racks},
        {REPAIR_MISPLACED_RACKS, &pool->racks},
        {REPAIR_MISPLACED_RACKS, any != pool ? &any->racks : NULL},
        {REPAIR_MISPLACED_MACHINES, &pool->machines},
        {REPAIR_MISPLACED_MACHINES, any != pool ? &any->machines : NULL},
    };
    for (size_t i = 0; i < sizeof(searches) / sizeof(searches[0]); i++) {
        if (is_short[searches[i].kind] && searches[i].sample != NULL &&
            has_better_server(view, searches[i].sample, chunk, spread, policy, searches[i].kind)) {
            return searches[i].kind;
        }
    }
    return REPAIR_WELL_PLACED;
}

/* ---- drains -------------------------------------------------------------------------------- */

static struct safety safety_with(const struct repair_parts *parts,
                                 const struct registry_server *server)
{
    struct spread servers = parts->servers;
    if (servers.count < SPREAD_SERVERS_MAX) {
        spread_add(&servers, server);
    }
    return safety_of(&servers, parts->code.parity);
}

bool repair_keeps_spread(const struct chunk *chunk, const struct repair_health *health,
                         struct spread_policy policy, const struct registry_server *server)
{
    uint32_t racks = policy.racks != 0 ? policy.racks : 2;
    if (chunk_is_part(chunk)) {
        struct safety had = safety_with(&health->parts, health->good.servers[0]);
        had.racks = min_u64(had.racks, racks - 1);
        return !part_is_barred(&health->parts.servers, health->parts.code, server) &&
               safety_meets(safety_with(&health->parts, server), had);
    }
    const struct spread *staying = &health->staying;
    const struct spread_score had = spread_score(&health->good, 0, NULL, NULL);
    const struct spread_score left = spread_score(staying, 0, NULL, NULL);
    return !spread_has(staying, server) &&
           (left.machines >= had.machines || spread_machine_uses(staying, server) == 0) &&
           (left.racks >= min_u64(had.racks, racks) || spread_rack_uses(staying, server) == 0);
}

enum repair_drain repair_drain_rule(const struct repair_view *view, const struct chunk *chunk,
                                    const struct repair_health *health)
{
    enum repair_drain rule = REPAIR_DRAIN_ANYWHERE;
    if (health->staying.count >= chunk_copies(chunk) ||
        health->staying.count + health->draining < chunk_copies(chunk)) {
        return rule;
    }
    const struct spread_policy policy = repair_policy_of(view, chunk);
    for (size_t i = 0; i < view->registry->count; i++) {
        const struct registry_server *server = view->registry->servers[i];
        if (server->forgotten || server->duty == REGISTRY_DRAINING ||
            !registry_may_hold(server, policy.label) ||
            !repair_keeps_spread(chunk, health, policy, server)) {
            continue;
        }
        if (repair_is_up(view, server) && registry_takes_chunks(server) &&
            repair_has_room(server, chunk)) {
            return REPAIR_DRAIN_KEEPS_SPREAD;
        }
        rule = REPAIR_DRAIN_WAITS;
    }
    return rule;
}

/* ---- missing replicas ---------------------------------------------------------------------- */

/* The pool's servers that lack the chunk, full ones included. */
static uint32_t count_without_replica(const struct repair_pool *pool, const struct spread *staying)
{
    uint32_t holders = 0;
    for (uint32_t i = 0; i < staying->count; i++) {
        const struct registry_server *server = staying->servers[i];
        holders += server->duty == REGISTRY_IN_SERVICE && registry_has_label(server, pool->label);
    }
    return pool->in_service > holders ? pool->in_service - holders : 0;
}

/* Finds up to `most` servers that can take a replica now. */
static void find_targets(const struct repair_view *view, const struct repair_pool *pool,
                         const struct chunk *chunk, const struct spread *staying, uint32_t most,
                         struct spread *ret_targets)
{
    ret_targets->count = 0;
    for (uint32_t i = 0; i < pool->emptiest.count && ret_targets->count < most; i++) {
        const struct registry_server *server = view->registry->servers[pool->emptiest.slots[i]];
        if (repair_has_room(server, chunk) && !spread_has(staying, server)) {
            spread_add(ret_targets, server);
        }
    }
}

/* False: earlier claims have used up the server's free space. */
static bool claim_on(struct shortage_claims *claims, const struct registry_server *server,
                     uint64_t bytes)
{
    for (uint32_t i = 0; i < SHORTAGE_CLAIMS_MAX; i++) {
        struct shortage_claim *claim = &claims->servers[i];
        if (claim->bytes != 0 && claim->slot != server->slot) {
            continue;
        }
        if (claim->bytes + bytes >= repair_free_bytes(server)) {
            return false;
        }
        *claim = (struct shortage_claim){server->slot, claim->bytes + bytes};
        break;
    }
    return true;
}

/* Claims space for the missing replicas, and returns for how many there is some. */
static uint32_t claim_space(struct shortage_claims *claims, uint64_t free_bytes,
                            const struct chunk *chunk, const struct spread *targets,
                            uint32_t missing)
{
    bool has_choice = targets->count > missing;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < targets->count && i < missing; i++) {
        if (claims->bytes + chunk->length_bytes <= free_bytes &&
            (has_choice || claim_on(claims, targets->servers[i], chunk->length_bytes))) {
            claims->bytes += chunk->length_bytes;
            copies++;
        }
    }
    return copies;
}

struct repair_outlook repair_outlook(const struct repair_view *view, const struct chunk *chunk,
                                     const struct repair_health *health, uint32_t missing,
                                     struct shortage_count *count)
{
    const struct repair_pool *all = repair_pool_of(view, 0);
    const struct repair_pool *pool = repair_policy_of(view, chunk).label == LABEL_ENCRYPTED
                                         ? repair_pool_of(view, LABEL_ENCRYPTED)
                                         : all;
    struct repair_outlook outlook = {0};
    struct spread targets;
    targets.count = 0;
    if (!chunk_is_part(chunk)) {
        find_targets(view, pool, chunk, &health->staying, missing + 1, &targets);
    } else if (missing > 0) {
        outlook.shortage = repair_part_targets(view, chunk, health, &targets);
    }
    bool waits = targets.count > 0 && repair_drain_rule(view, chunk, health) == REPAIR_DRAIN_WAITS;
    targets.count = waits ? 0 : targets.count;
    outlook.has_target = targets.count > 0;
    uint32_t copies = claim_space(&count->claims, all->free_bytes, chunk, &targets, missing);
    if (copies == missing) {
        outlook.shortage = SHORTAGE_NONE;
    } else if (waits) {
        outlook.shortage = SHORTAGE_SPREAD;
    } else if (chunk_is_part(chunk)) {
        outlook.shortage = outlook.has_target ? SHORTAGE_SPACE : outlook.shortage;
    } else if (count_without_replica(pool, &health->staying) >= missing) {
        outlook.shortage = SHORTAGE_SPACE;
    } else if (count_without_replica(all, &health->staying) >= missing) {
        outlook.shortage = SHORTAGE_ENCRYPTION;
    } else {
        outlook.shortage = SHORTAGE_SERVERS;
    }
    count->chunks[outlook.shortage]++;
    count->blocked_bytes += (uint64_t)(missing - copies) * chunk->length_bytes;
    return outlook;
}
