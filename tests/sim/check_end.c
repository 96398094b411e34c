/*
 * The end, 20 s after the last operation, without faults: nothing is pending for ever, every
 * replica that the master thinks up to date holds the same bytes, and the namespace is what its
 * journal says.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "check.h"
#include "chunkserver/chain/push.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "master/chunks/heat/heat.h"
#include "master/chunks/heat/heat_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_impl.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/journal/journal.h"
#include "master/core/service/core.h"
#include "master/fs/snapshots/snapshots.h"
#include "sim_disk.h"
#include "work.h"

/* Heartbeats, reports and scrubs go on. */
#define END_CALLS_EACH 3u

static bool was_damaged(void)
{
    return sim_disk_damages(sim_server(0)->disk) > 0;
}

/* ---- nothing is pending for ever ------------------------------------------------------------- */

static void check_server_quiet(const struct sim_node *node, const struct chunkserver *cs)
{
    struct pushbuf_stat pushed;

    pushbuf_stat(cs->pushbuf, &pushed);
    if (pushed.entries || pushed.bytes || pushed.pinned)
        sim_fail("%s still holds %llu pushed bytes", node->name, (unsigned long long)pushed.bytes);
    if (cs->settle.parked_count || cs->append.waiting || cs->sync_count)
        sim_fail("%s: %u reads, appends or %u syncs wait for ever", node->name,
                 cs->settle.parked_count, cs->sync_count);
    if (cs->in_service > END_CALLS_EACH)
        sim_fail("%s has %u requests without an answer", node->name, cs->in_service);
}

/* NULL: none is taken for slow. */
static const struct registry_server *slow_server(const struct service *service)
{
    for (size_t i = 0; i < service_registry(service)->count; i++)
        if (service_registry(service)->servers[i]->up &&
            service_registry(service)->servers[i]->slow)
            return service_registry(service)->servers[i];
    return NULL;
}

/* Promise: what the cluster does by itself comes to rest, and nobody is shunned for ever. */
static void check_rests(struct service *service)
{
    const struct repair *repair = service_repair_core(service);

    if (heat_count(service_heat(service)) > 0)
        sim_fail("a chunk is hot long after the last read");
    if (slow_server(service))
        sim_fail("%s is taken for slow for ever", slow_server(service)->addr);
    if (repair->copy_count > 0 && !was_damaged())
        sim_fail("%016llx is copied, trimmed or moved long after the last fault",
                 (unsigned long long)repair->copies[0].handle);
}

static void check_quiet(void)
{
    struct sim_net_stat stat;
    struct service *service = sim_service_of(sim_master());
    const struct chunk *chunk;
    uint32_t at = 0;

    sim_net_stat(&stat);
    if (stat.calls_pending > END_CALLS_EACH * (sim->server_count + sim->master_count))
        sim_fail("%llu calls are under way for ever", (unsigned long long)stat.calls_pending);
    for (uint32_t i = 0; i < sim->client_count; i++)
        if (sim_tasks_of(sim_client(i)))
            sim_fail("a thread of %s does not end", sim_client(i)->name);
    if (journal_durable(service_journal(service)) != journal_appended(service_journal(service)))
        sim_fail("the journal does not become durable");
    if (service_is_copying(service) || service_cow_count(service) > 0)
        sim_fail("a snapshot or a copy on write is under way for ever");
    if (ns_is_cutting(service_ns(service)))
        sim_fail("what a truncation cut off is not given back");
    check_rests(service);
    while ((chunk = chunkmap_walk(ns_chunkmap(service_ns(service)), &at)) != NULL)
        if (!chunk_released(chunk) && lease_is_moving(service_leases(service), chunk->handle) &&
            !was_damaged())
            sim_fail("a round of %016llx is under way for ever", (unsigned long long)chunk->handle);
}

/* ---- replicas -------------------------------------------------------------------------------- */

struct replica {
    const struct sim_node *node;
    struct store_digest digest;
    struct store_append *window;
    size_t window_count;
};

static uint32_t server_of_slot(struct service *service, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(service), slot);

    for (uint32_t i = 0; i < sim->server_count; i++)
        if (memcmp(sim_server(i)->server_id, server->uuid, GFS_UUID_BYTES) == 0)
            return i;
    sim_fail("the master knows a server that there is not");
}

/* What cannot be read has the CRC ~0, and hardly anything else. */
static bool is_bad(const struct store_digest *digest)
{
    bool bad = digest->chunk.corrupt;

    for (uint32_t i = 0; i < digest->count && !bad; i++)
        bad = digest->crcs[i] == UINT32_MAX;
    return bad;
}

/* False: it was damaged. */
static bool replica_read(const struct chunk *chunk, uint32_t server, struct replica *ret_replica)
{
    const struct sim_node *node = sim_server(server);
    struct store *store = sim_chunkserver_of(node)->store;
    /* What it reads and finds bad is marked, and the simulator itself cannot wait for that. */
    bool may_be_bad = server == 0 && was_damaged();
    const struct store_digest_query query = {.handle = chunk->handle,
                                             .verify = !may_be_bad,
                                             .sha256 = true};
    enum gfs_err err = store_digest_by(store, &query, &ret_replica->digest);

    if (err == GFS_OK)
        err = store_window(store, chunk->handle, &ret_replica->window, &ret_replica->window_count);
    if (may_be_bad && (err != GFS_OK || is_bad(&ret_replica->digest)))
        return false;
    if (err != GFS_OK)
        sim_fail("%s cannot read its replica of %016llx: %s", node->name,
                 (unsigned long long)chunk->handle, gfs_err_name(err));
    ret_replica->node = node;
    return true;
}

static void check_one(const struct chunk *chunk, const struct replica *replica)
{
    const struct store_chunk *stored = &replica->digest.chunk;
    const struct chunkserver *cs = sim_chunkserver_of(replica->node);

    /* Where replicas are lost for good, what the others have cannot be settled. */
    if (mutation_is_unsettled(cs->mutations, chunk->handle) && !was_damaged())
        sim_fail("%016llx is unsettled for ever on %s", (unsigned long long)chunk->handle,
                 replica->node->name);

    /* One with a higher version took part in a round that granted nothing. */
    if (stored->version < chunk->version || stored->length_bytes < chunk->length_bytes)
        sim_fail("%s has %016llx at version %u with %u bytes, and counts as one at %u with %u",
                 replica->node->name, (unsigned long long)chunk->handle, stored->version,
                 stored->length_bytes, chunk->version, chunk->length_bytes);
}

/* Promise: all replicas of a chunk at one version hold the same bytes, and know the same appends.
 */
static void check_two(const struct striping *striping, const struct replica *one,
                      const struct replica *other)
{
    const struct store_digest *a = &one->digest, *b = &other->digest;
    uint32_t end;

    if (a->chunk.length_bytes != b->chunk.length_bytes || a->chunk.serial != b->chunk.serial)
        sim_fail("%s has %u bytes and serial %llx of %016llx, %s has %u and %llx", one->node->name,
                 a->chunk.length_bytes, (unsigned long long)a->chunk.serial,
                 (unsigned long long)a->chunk.handle, other->node->name, b->chunk.length_bytes,
                 (unsigned long long)b->chunk.serial);
    for (uint32_t i = 0; i < a->count; i++)
        /* What an overlay holds in a segment that is not filled has no meaning. */
        if (!striping_is_coded(striping, i * GFS_BLOCK_SIZE_BYTES, &end) &&
            memcmp(a->sha256s + (size_t)i * AUTH_SHA256_BYTES,
                   b->sha256s + (size_t)i * AUTH_SHA256_BYTES, AUTH_SHA256_BYTES) != 0)
            sim_fail("block %u of %016llx differs between %s and %s", i,
                     (unsigned long long)a->chunk.handle, one->node->name, other->node->name);
}

/* An append that one knows and that is in the chunk, the other knows. */
static void check_windows(const struct replica *one, const struct replica *other)
{
    for (size_t i = 0; i < one->window_count; i++) {
        const struct store_append *append = &one->window[i];
        bool found = append->length_bytes == 0;

        for (size_t j = 0; j < other->window_count && !found; j++)
            found = other->window[j].producer == append->producer &&
                    ((other->window[j].sequence == append->sequence &&
                      other->window[j].offset_bytes == append->offset_bytes) ||
                     /* too old to be asked for */
                     other->window[j].sequence >= append->sequence + GFS_APPEND_WINDOW);
        if (!found)
            sim_fail("%s knows append %llu of %016llx to %016llx at %u, and %s does not",
                     one->node->name, (unsigned long long)append->sequence,
                     (unsigned long long)append->producer,
                     (unsigned long long)one->digest.chunk.handle, append->offset_bytes,
                     other->node->name);
    }
}

static bool is_of_log(struct namespace *ns, const struct chunk *chunk)
{
    for (uint32_t i = 0; i < sim->work->log_count; i++) {
        const char *path = sim->work->logs[i].path;
        struct inode_attr attr;
        struct inode *inode;

        if (ns_lookup(ns, path, strlen(path), &inode) != GFS_OK)
            continue;
        ns_attr(ns, inode, &attr);
        for (uint32_t j = 0; j < attr.chunk_count; j++)
            if (ns_chunk_at(ns, inode, j) == chunk)
                return true;
    }
    return false;
}

/* Promise: what was lost is copied again, what is too much goes, of a hot chunk when it has cooled.
 */
static void check_goal(const struct service *service, const struct chunk *chunk, uint32_t count)
{
    uint32_t goal = chunk->copies < sim->server_count ? chunk->copies : sim->server_count;
    uint32_t extra = heat_extra(service_heat(service), chunk->handle);
    const struct repair_copy *copy = repair_copy_of(service_repair_core(service), chunk->handle);

    if ((count < goal || count > goal + extra) && !sim_disk_rots(sim_server(0)->disk))
        sim_fail("%016llx has %u good replicas at the end, and its goal is %u; repair: %s",
                 (unsigned long long)chunk->handle, count, chunk->copies,
                 copy ? repair_state_name((enum repair_state)copy->state) : "nothing");
}

static bool counts_for_label(const struct registry_server *server, uint64_t label)
{
    return registry_takes_chunks(server) && !server->slow && registry_has_label(server, label);
}

static uint64_t domain_bit(const struct registry_server *server, bool racks)
{
    if (!server || !counts_for_label(server, 0))
        return 0;
    return 1ull << (racks ? server->rack_id : server->machine_id) % 64;
}

/* The racks or machines of the good replicas, if the one on `from` were on `to`. */
static uint32_t count_domains(const struct service *service, const struct chunk *chunk, bool racks,
                              const struct registry_server *from, const struct registry_server *to)
{
    uint64_t used = 0;

    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);

        if (location.state == CHUNK_LOCATION_OK) {
            used |= domain_bit(server == from ? to : server, racks);
        }
    }
    return (uint32_t)__builtin_popcountll(used);
}

/* The racks or machines that a label must not cost the chunk. */
static uint32_t domains_wanted(const struct service *service, const struct chunk *chunk, bool racks)
{
    const struct spread_policy policy = service_spread_policy(service, chunk);

    return racks && policy.label != 0 ? MIN(chunk->copies, policy.racks != 0 ? policy.racks : 2)
                                      : chunk->copies;
}

static bool keeps_domains(const struct service *service, const struct chunk *chunk, bool racks,
                          const struct registry_server *from, const struct registry_server *to)
{
    return count_domains(service, chunk, racks, from, to) >=
           MIN(count_domains(service, chunk, racks, NULL, NULL),
               domains_wanted(service, chunk, racks));
}

/* Promise: replicas are on servers with the label that is asked for, as far as that is as safe. */
static void check_label(const struct service *service, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint64_t label = service_chunk_label(service_ns(service), chunk);
    enum chunk_location_state state;

    if (!label || sim_disk_rots(sim_server(0)->disk))
        return;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        const struct registry_server *from =
            registry_get(service_registry(service), location.server);

        if (location.state != CHUNK_LOCATION_OK || !from->up || registry_has_label(from, label)) {
            continue;
        }
        for (size_t k = 0; k < service_registry(service)->count; k++) {
            const struct registry_server *to = service_registry(service)->servers[k];

            if (counts_for_label(to, label) &&
                !(chunk_find_location(map, chunk, to->slot, &state) &&
                  state == CHUNK_LOCATION_OK) &&
                keeps_domains(service, chunk, true, from, to) &&
                keeps_domains(service, chunk, false, from, to)) {
                sim_fail("%016llx has a replica on %s, though %s has its label",
                         (unsigned long long)chunk->handle, from->addr, to->addr);
            }
        }
    }
}

/* Promise: replicas are in as many racks, and on as many machines, as there are, and no balance
 * takes one away. A label may cost the racks that no policy asks for. */
static void check_spread(const struct service *service, const struct chunk *chunk, bool racks)
{
    uint64_t could = 0;
    uint32_t count = count_domains(service, chunk, racks, NULL, NULL);

    if (sim_disk_rots(sim_server(0)->disk))
        return;
    for (size_t i = 0; i < service_registry(service)->count; i++)
        could |= domain_bit(service_registry(service)->servers[i], racks);
    if (count < (uint32_t)__builtin_popcountll(could) &&
        count < domains_wanted(service, chunk, racks))
        sim_fail("%016llx, of goal %u, is in %u %s of %u", (unsigned long long)chunk->handle,
                 chunk->copies, count, racks ? "racks" : "machines",
                 (uint32_t)__builtin_popcountll(could));
}

static void check_chunk_replicas(struct service *service, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct replica replicas[SIM_SERVERS_MAX] = {0};
    const struct layout layout = chunk_layout(map, chunk);
    uint32_t count = 0;

    check_parts_spread(service, chunk, true);
    check_parity(service, chunk);
    if (layout.replicas == 0) {
        return;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (!registry_is_up(service_registry(service), location.server))
            continue; /* its disk is gone */
        uint32_t server = server_of_slot(service, location.server);

        if (location.state == CHUNK_LOCATION_OK && replica_read(chunk, server, &replicas[count])) {
            check_one(chunk, &replicas[count]);
            count++;
        }
    }
    if (count == 0 && chunk_is_part(chunk) && sim_disk_rots(sim_server(0)->disk)) {
        return; /* nobody has read it since it rotted */
    }
    if (count == 0)
        sim_fail("%016llx, of %u bytes, has no good replica", (unsigned long long)chunk->handle,
                 chunk->length_bytes);
    check_goal(service, chunk, count);
    if (chunk_is_part(chunk)) {
        return;
    }
    check_label(service, chunk);
    check_spread(service, chunk, true);
    check_spread(service, chunk, false);
    for (uint32_t i = 1; i < count; i++) {
        /* Some may be cut, and some not yet; the next lease cuts them all. */
        if (!chunk->truncating)
            check_two(&layout.striping, &replicas[0], &replicas[i]);
        /* An index made anew knows of appends, and not of writes any more; and the window of a copy
         * made again by a replay may know of more of the source's, which nobody asks it of. */
        bool is_original = chunk_family(map, chunk) == chunk->handle &&
                           chunk_codings(map, chunk) == 0 && layout.first_part == 0;
        if (!is_of_log(service_ns(service), chunk) || !is_original || chunk->truncating)
            continue;
        check_windows(&replicas[0], &replicas[i]);
        check_windows(&replicas[i], &replicas[0]);
    }
}

static void check_replicas(void)
{
    struct service *service = sim_service_of(sim_master());
    const struct chunk *chunk;
    uint32_t at = 0;

    while ((chunk = chunkmap_walk(ns_chunkmap(service_ns(service)), &at)) != NULL)
        /* Of what nobody committed to there may be nothing. */
        if (!chunk_released(chunk) && chunk->length_bytes > 0)
            check_chunk_replicas(service, chunk);
    check_totals(service);
}

bool check_fades(void)
{
    const struct service *service = sim_master()->up ? sim_service_of(sim_master()) : NULL;

    /* The master writes a record now and then even when it is idle. */
    if (service &&
        journal_durable(service_journal(service)) != journal_appended(service_journal(service))) {
        return true;
    }
    return service && (heat_count(service_heat(service)) > 0 || slow_server(service) ||
                       check_unconverted(service) ||
                       (service_repair_core(service)->copy_count > 0 && !was_damaged()));
}

bool check_holds_pushes(void)
{
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_server(i)->up ? sim_chunkserver_of(sim_server(i)) : NULL;
        struct pushbuf_stat pushed = {0};

        if (cs)
            pushbuf_stat(cs->pushbuf, &pushed);
        if (pushed.entries)
            return true;
    }
    return false;
}

void check_at_end(void)
{
    if (!sim_master()->up || !sim_service_of(sim_master()))
        sim_fail("the master is down, long after the last fault");
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct sim_node *node = sim_server(i);

        if (!node->up || !sim_chunkserver_of(node))
            sim_fail("%s is down, long after the last fault", node->name);
        check_server_quiet(node, sim_chunkserver_of(node));
    }
    if (check_unconverted(sim_service_of(sim_master()))) {
        sim_fail("%s, long after the last fault", check_unconverted(sim_service_of(sim_master())));
    }
    if (sim->options.coding) {
        (void)check_all_stores();
    }
    check_quiet();
    check_replicas();
    check_namespace();
    check_facts();
    check_group_at_end();
}
