/*
 * Invariant: no step of the master makes a file's chunk less safe than it was, unless it still
 * survives what the policies ask. Faults may; they change no layout and no goal.
 *
 * The rules of docs/reference/safety.md are written out here again, on purpose.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "check.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_coding.h"

#define ANY 99U /* failures */

struct level {
    uint32_t servers, racks;
};

struct seen {
    struct {
        uint64_t inode, index;
    } key;
    uint64_t look, first_part;
    struct level has, needs;
    UT_hash_handle hh;
};

static struct {
    struct seen *chunks;
    uint64_t look, sequence;
    uint32_t life;
} safety;

static uint32_t count_racks(const struct registry *registry)
{
    uint64_t racks = 0;

    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];

        if (!server->forgotten && server->duty != REGISTRY_DRAINING) {
            racks |= 1ULL << server->rack_id % 64;
        }
    }
    return MAX((uint32_t)__builtin_popcountll(racks), 1);
}

static struct level needs_of(const struct service *service, const struct inode *file)
{
    const struct namespace *ns = service_ns(service);
    struct policy_value policy = {0};
    struct policy_value racks = {.value = 2};
    struct inode_attr attr;
    struct code code;

    ns_attr(ns, file, &attr);
    (void)ns_policy(ns, file, POLICY_CODE, &policy);
    (void)ns_policy(ns, file, POLICY_RACKS, &racks);
    uint32_t copies = policy.value == CODE_NUMBER_AUTO ? MAX(attr.goal, 3) : attr.goal;
    if (code_from_number(policy.value, &code)) {
        copies = MAX(attr.goal > 3 ? attr.goal : 1, code.parity + 1U);
    }
    copies = MIN(copies, MAX(attr.goal, (uint32_t)registry_known_count(service_registry(service))));
    uint32_t most = count_racks(service_registry(service));
    return (struct level){copies - 1, MIN(MIN(racks.value, most), copies) - 1};
}

/* The racks that may fail, the fullest first. */
static uint32_t racks_survived(const struct service *service, const struct stripe_set *set)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint32_t parts[64] = {0};
    int spare = set->code.parity;

    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);

        if (part->location_count > 0) {
            uint16_t slot = chunk_location(map, part, 0).server;

            parts[registry_get(service_registry(service), slot)->rack_id % 64]++;
        } else {
            spare -= part->length_bytes > 0;
        }
    }
    for (uint32_t survived = 0; survived < ANY; survived++) {
        uint32_t *fullest = parts;

        for (uint32_t i = 0; i < 64; i++) {
            fullest = parts[i] > *fullest ? &parts[i] : fullest;
        }
        spare -= (int)*fullest;
        *fullest = 0;
        if (spare < 0) {
            return survived;
        }
    }
    return ANY;
}

/* Repair keeps the replicas at their goal, and spreads them. */
static struct level level_of(const struct service *service, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    struct level level = {chunk_has_replicas(map, chunk) ? chunk->copies - 1U : ANY, ANY};

    if (set != NULL) {
        level.servers = MIN(level.servers, set->code.parity);
        level.racks = racks_survived(service, set);
    }
    return level;
}

static void compare(const struct seen *was, const struct seen *is, const struct chunk *chunk)
{
    /* A policy may have changed in the same step. */
    uint32_t servers = MIN(was->has.servers, MIN(was->needs.servers, is->needs.servers));
    uint32_t racks = MIN(was->has.racks, MIN(was->needs.racks, is->needs.racks));

    if (is->has.servers < servers) {
        sim_fail("%016" PRIx64 " of inode %" PRIu64 " survived %u servers, must survive %u, and "
                 "now survives %u",
                 chunk->handle, is->key.inode, was->has.servers, servers, is->has.servers);
    }
    if (is->first_part != was->first_part && is->has.racks < racks) {
        sim_fail("%016" PRIx64 " of inode %" PRIu64 " must survive %u racks, and its new parts "
                 "survive %u",
                 chunk->handle, is->key.inode, racks, is->has.racks);
    }
}

static bool look_at(void *arg, const struct inode *file, uint32_t index, const struct chunk *chunk)
{
    const struct service *service = arg;
    struct seen now = {.key = {inode_id(file), index},
                       .look = safety.look,
                       .first_part =
                           chunk_layout(ns_chunkmap(service_ns(service)), chunk).first_part,
                       .has = level_of(service, chunk),
                       .needs = needs_of(service, file)};
    struct seen *seen = NULL;
    uint8_t key[sizeof(now.key)];

    memcpy(key, &now.key, sizeof(key));
    HASH_FIND(hh, safety.chunks, key, sizeof(now.key), seen);
    if (seen == NULL) {
        seen = calloc(1, sizeof(*seen));
        memcpy(&seen->key, key, sizeof(key));
        HASH_ADD(hh, safety.chunks, key, sizeof(seen->key), seen);
    } else if (seen->look + 1 == safety.look) {
        compare(seen, &now, chunk);
    }
    now.hh = seen->hh;
    *seen = now;
    return true;
}

void check_safety(const struct sim_node *leader)
{
    struct service *service = sim_service_of(leader);
    uint32_t life = sim_tenure_of(leader);
    struct ns_check place = {0};
    struct inode *root = NULL;

    if (service == NULL || ns_inode(service_ns(service), NS_ROOT_INODE, &root) != GFS_OK ||
        (life == safety.life && journal_appended(service_journal(service)) == safety.sequence)) {
        return;
    }
    safety.look += life == safety.life ? 1 : 2; /* what was not durable is gone */
    safety.life = life;
    safety.sequence = journal_appended(service_journal(service));
    while (ns_check_run(service_ns(service), &place, root, UINT16_MAX, look_at, service)) {
    }
}
