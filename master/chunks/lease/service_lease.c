/* Carries out the effects of the lease machines, and creates fresh chunks. */
#include <stdlib.h>
#include <string.h>

#include "lease_module.h"
#include "master/chunks/compare/compare_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "service_removed.h"

/* ---- calls to chunkservers ----------------------------------------------------------------- */

/* One SET_VERSION, SYNC_CHUNK or GRANT_LEASE on its way. The answer comes on the connection's loop
 * and is carried to ours. */
struct lease_call {
    struct service *service;
    enum gfs_msg type;
    uint64_t handle;
    uint32_t version;
    uint16_t slot;
    struct lease_answer answer;
    struct loop_task task;
};

static void call_outcome(struct service *service, const struct lease_call *call)
{
    switch (call->type) {
    case GFS_MSG_SET_VERSION:
        lease_raised(service_leases(service), call->handle, call->version, call->slot,
                     &call->answer);
        break;
    case GFS_MSG_SYNC_CHUNK:
        lease_synced(service_leases(service), call->handle, call->version, call->slot,
                     call->answer.err);
        break;
    default:
        lease_acked(service_leases(service), call->handle, call->version, call->answer.err,
                    loop_now_ms());
    }
}

static void call_arrived(struct loop_task *task)
{
    struct lease_call *call = container_of(task, struct lease_call, task);
    if (call->answer.err != GFS_OK) {
        service_event(call->service, EVENT_LEASE_STEP_FAILED,
                      "step=%s handle=%016llx addr=%s version=%u err=%s",
                      call->type == GFS_MSG_SET_VERSION  ? "set_version"
                      : call->type == GFS_MSG_SYNC_CHUNK ? "sync"
                                                         : "grant",
                      (unsigned long long)call->handle,
                      registry_get(service_registry(call->service), call->slot)->addr,
                      call->version, gfs_err_name(call->answer.err));
    }
    call_outcome(call->service, call);
    service_run_effects(call->service);
    free(call);
}

static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct lease_call *call = arg;
    call->answer.err = answer->err;
    if (answer->err == GFS_OK && call->type == GFS_MSG_SET_VERSION) {
        const Gfs__SetVersionReply *reply = (const Gfs__SetVersionReply *)answer->msg;
        call->answer.length_bytes = reply->length;
        call->answer.serial = reply->serial;
        call->answer.corrupt = reply->corrupt || reply->incoming;
    }
    call->task.fn = call_arrived;
    loop_post(service_loop(call->service), &call->task);
}

/* The trace of a request that waits for the chunk, or NULL. Waiters of internal rounds have no
 * request. */
static struct rpc_trace *trace_of(const struct service *service, uint64_t handle)
{
    const struct lease_waiter *waiter = lease_waiter_of(service_leases(service), handle);
    const struct op *op = waiter != NULL ? container_of(waiter, const struct op, waiter) : NULL;
    return op != NULL && op->request != NULL ? op->request->trace : NULL;
}

static void call_server(struct service *service, const struct lease_effect *effect,
                        enum gfs_msg type, const ProtobufCMessage *msg)
{
    const struct registry_server *server = registry_get(service_registry(service), effect->slot);
    bool is_up = server != NULL && server->up;
    struct lease_call made = {
        .service = service,
        .type = type,
        .handle = effect->grant.handle,
        .version = effect->grant.version,
        .slot = effect->slot,
        .answer.err = GFS_ERR_CONN,
    };
    struct lease_call *call = is_up && !service_is_outdated(service) ? malloc(sizeof(*call)) : NULL;
    if (call == NULL) {
        call_outcome(service, &made);
        return;
    }
    *call = made;
    struct rpc_call_args args = {
        .type = type,
        .msg = msg,
        .timeout_ms = (uint32_t)(type == GFS_MSG_SYNC_CHUNK
                                     ? service_options(service)->sync_timeout_ms
                                     : service_options(service)->set_version_timeout_ms),
        .done = call_done,
        .arg = call,
        .trace = trace_of(service, effect->grant.handle),
        .traced_as = server->addr,
    };
    rpc_call(server->link, &args);
}

static void do_sync(struct service *service, const struct lease_effect *effect)
{
    Gfs__SyncChunkRequest msg = GFS__SYNC_CHUNK_REQUEST__INIT;
    struct registry_server *source = registry_get(service_registry(service), effect->source);
    msg.handle = effect->grant.handle;
    msg.version = effect->grant.version;
    msg.source = source->addr;
    msg.source_host = source->host;
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), msg.handle);
    if (chunk != NULL && !chunk_released(chunk) && !chunk->truncating) {
        msg.from_version = chunk->version;
    }
    if (chunk != NULL) {
        service_note_copy(service, chunk, effect->slot);
    }
    const struct registry_server *target = registry_get(service_registry(service), effect->slot);
    const struct token_wanted wanted = {target->link, source,      TOKEN_READ,
                                        msg.handle,   msg.version, 0};
    uint8_t token[TOKEN_BYTES];
    msg.token = token_fill_make(service_parts(service)->mint, &wanted, token);
    service_event(service, EVENT_REPLICA_SYNC, "handle=%016llx addr=%s version=%u source=%s",
                  (unsigned long long)msg.handle, target->addr, msg.version, source->addr);
    call_server(service, effect, GFS_MSG_SYNC_CHUNK, &msg.base);
}

static void send_set_version(struct service *service, const struct lease_effect *effect)
{
    Gfs__SetVersionRequest msg = GFS__SET_VERSION_REQUEST__INIT;
    msg.handle = effect->grant.handle;
    msg.from_version = effect->from_version;
    msg.version = effect->grant.version;
    msg.truncate = effect->cut;
    msg.length = effect->cut ? effect->length_bytes : 0;
    msg.create = effect->create;
    msg.join = effect->join;
    msg.mark = service_lineage_order_mark(service, &(struct lineage_mark){0});
    call_server(service, effect, GFS_MSG_SET_VERSION, &msg.base);
}

struct cut_wait {
    struct service *service;
    struct lease_effect effect;
    struct journal_wait wait;
};

static void cut_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct cut_wait *cut = container_of(wait, struct cut_wait, wait);
    if (err == GFS_OK) {
        send_set_version(cut->service, &cut->effect);
        service_run_effects(cut->service);
    }
    free(cut);
}

/* Cutting a replica cannot be undone, so wait until the shorter length is durable. In a group it
 * may never be, and the next leader would have the old length. */
static void do_set_version(struct service *service, const struct lease_effect *effect)
{
    struct journal *journal = service_journal(service);
    if (!effect->cut || journal_durable(journal) == journal_appended(journal)) {
        send_set_version(service, effect);
        return;
    }
    struct cut_wait *cut = malloc(sizeof(*cut));
    if (cut == NULL) { /* the round fails, and its version is remembered as tried */
        const struct lease_answer busy = {.err = GFS_ERR_BUSY};
        lease_raised(service_leases(service), effect->grant.handle, effect->grant.version,
                     effect->slot, &busy);
        return;
    }
    *cut = (struct cut_wait){service, *effect, {.done = cut_durable}};
    journal_barrier(journal, &cut->wait);
}

static void do_grant(struct service *service, const struct lease_effect *effect)
{
    Gfs__GrantLeaseRequest msg = GFS__GRANT_LEASE_REQUEST__INIT;
    char *addrs[LAYOUT_SERVERS_MAX], *hosts[LAYOUT_SERVERS_MAX];
    ProtobufCBinaryData ids[LAYOUT_SERVERS_MAX], tokens[LAYOUT_SERVERS_MAX];
    uint8_t rooms[LAYOUT_SERVERS_MAX][TOKEN_BYTES];
    const struct registry_server *primary = registry_get(service_registry(service), effect->slot);
    const struct lease_grant *grant = &effect->grant;
    for (uint8_t i = 1; i < grant->count; i++) {
        struct registry_server *server = registry_get(service_registry(service), grant->members[i]);
        addrs[i - 1] = server->addr;
        hosts[i - 1] = server->host;
        ids[i - 1] = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = server->uuid};
        const struct token_wanted wanted = {primary->link, server,         TOKEN_ORDER,
                                            grant->handle, grant->version, 0};
        tokens[i - 1] = token_fill_make(service_parts(service)->mint, &wanted, rooms[i]);
    }
    const struct chunk *chunk = service_live_chunk(service, effect->grant.handle);
    if (chunk == NULL) {
        lease_drop(service_leases(service), grant->handle, GFS_ERR_STALE_HANDLE);
        return;
    }
    msg.handle = grant->handle;
    msg.version = grant->version;
    msg.fresh = effect->fresh;
    msg.bind_producers =
        service_parts(service)->mint != NULL && registry_all_bind(service_registry(service));
    msg.lease_ms = (uint32_t)service_options(service)->lease_ms;
    msg.margin_ms = service_margin_ms(service);
    msg.chunk_size = chunk_size_bytes(chunk);
    msg.secondaries = addrs;
    msg.n_secondaries = grant->count - 1u;
    msg.secondary_ids = ids;
    msg.n_secondary_ids = grant->count - 1u;
    msg.tokens = tokens;
    msg.n_tokens = service_parts(service)->mint != NULL ? msg.n_secondaries : 0;
    msg.secondary_hosts = hosts;
    msg.n_secondary_hosts = msg.n_tokens;
    call_server(service, effect, GFS_MSG_GRANT_LEASE, &msg.base);
}

/* ---- the version to the journal ------------------------------------------------------------ */

struct version_wait {
    struct service *service;
    uint64_t handle;
    uint32_t version;
    struct journal_wait wait;
};

static void version_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct version_wait *version = container_of(wait, struct version_wait, wait);
    if (err == GFS_OK) {
        lease_durable(service_leases(version->service), version->handle, version->version,
                      loop_now_ms());
        service_run_effects(version->service);
    }
    free(version);
}

/* The members hold the new version; all other good replicas become stale. */
static enum gfs_err set_locations(struct service *service, struct chunk *chunk,
                                  const struct lease_grant *grant)
{
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    bool all_up = true;
    for (uint8_t i = 0; i < grant->count; i++) {
        all_up = all_up && registry_is_up(service_registry(service), grant->members[i]);
    }
    if (chunk->doubted) { /* the round has completed or discarded a write */
        service_stable_expect_change(service, chunk);
    }
    chunk_doubt(map, chunk, !all_up);
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (!lease_lists_slot(grant->members, grant->count, location.server) &&
            location.state == CHUNK_LOCATION_OK) {
            enum gfs_err err =
                chunk_add_location(map, chunk, location.server, CHUNK_LOCATION_STALE);
            if (err != GFS_OK) {
                return err;
            }
        }
    }
    for (uint8_t i = 0; i < grant->count; i++) {
        enum gfs_err err = chunk_add_location(map, chunk, grant->members[i], CHUNK_LOCATION_OK);
        if (err != GFS_OK) {
            return err;
        }
    }
    return GFS_OK;
}

static enum gfs_err journal_version(struct service *service, const struct lease_effect *effect)
{
    const struct lease_grant *grant = &effect->grant;
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct chunk *chunk = chunkmap_find(map, grant->handle);
    if (chunk == NULL || chunk_released(chunk)) {
        return GFS_ERR_STALE_HANDLE;
    }
    service_lazy_note_round(service, grant->handle, grant->version, grant->agreed_bytes);
    bool is_longer =
        !effect->cut && !chunk_is_part(chunk) && grant->agreed_bytes > chunk->length_bytes;
    struct version_wait *version =
        service_keepers_reserve(service, chunk) ? malloc(sizeof(*version)) : NULL;
    if (version == NULL ||
        chunk_set_uncommitted_end(map, chunk, is_longer ? grant->agreed_bytes : 0) != GFS_OK) {
        free(version);
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = !effect->cut
                           ? ns_chunk_set_version_uncut(service_ns(service), chunk, grant->version,
                                                        service_changes(service))
                           : ns_chunk_set_version(service_ns(service), chunk, grant->version,
                                                  effect->length_bytes, service_changes(service));
    if (err != GFS_OK) {
        free(version);
        return err;
    }
    *version = (struct version_wait){
        .service = service,
        .handle = grant->handle,
        .version = grant->version,
        .wait.done = version_durable,
    };
    service_keepers_set(service, chunk, grant->members, grant->count);
    err = set_locations(service, chunk, grant);
    service_save_as(service, service_changes(service), SAVE_ASIDE, &version->wait);
    return err;
}

/* ---- effects ------------------------------------------------------------------------------- */

static void do_place(struct service *service, const struct lease_effect *effect)
{
    const struct chunk *chunk = service_live_chunk(service, effect->grant.handle);
    if (chunk == NULL) {
        lease_drop(service_leases(service), effect->grant.handle, GFS_ERR_STALE_HANDLE);
        return;
    }
    const struct spread_policy policy = service_spread_policy(service, chunk);
    struct placement_want want = {
        .copies = chunk_copies(chunk),
        .least = (uint32_t)service_options(service)->min_replicas,
        .label = policy.label,
        .racks = policy.racks,
        .exclude = &effect->slot,
        .exclude_count = 1,
        .topology = service_topology(service),
    };
    registry_doubt(service_registry(service), effect->slot);
    uint16_t slots[LAYOUT_SERVERS_MAX];
    size_t count =
        placement_choose(service_registry(service), &want, service_random(service), slots);
    lease_placed(service_leases(service), effect->grant.handle, slots, (uint8_t)count);
}

static void resume(struct op *take_op, const struct lease_effect *answer)
{
    enum gfs_err refusal = pipeline_check_waiter(take_op);
    if (refusal != GFS_OK) { /* the scan that ends such leases saw only the earlier ones */
        module_removed(take_op->service)->again = true;
    }
    take_op->leased(take_op, refusal != GFS_OK ? refusal : answer->err, &answer->grant);
}

void service_run_effects(struct service *service)
{
    struct lease_effect effect;
    while (lease_next_effect(service_leases(service), &effect)) {
        enum gfs_err err;
        struct op *op;
        switch (effect.kind) {
        case LEASE_EFFECT_SET_VERSION:
            do_set_version(service, &effect);
            break;
        case LEASE_EFFECT_SYNC:
            do_sync(service, &effect);
            break;
        case LEASE_EFFECT_GRANT:
            do_grant(service, &effect);
            break;
        case LEASE_EFFECT_JOURNAL:
            err = journal_version(service, &effect);
            if (err == GFS_ERR_STALE_HANDLE) {
                lease_drop(service_leases(service), effect.grant.handle, err);
            } else if (err != GFS_OK) {
                lease_unwritten(service_leases(service), effect.grant.handle, err);
            }
            break;
        case LEASE_EFFECT_PLACE:
            do_place(service, &effect);
            break;
        case LEASE_EFFECT_ANSWER:
            op = container_of(effect.waiter, struct op, waiter);
            op_spent(op, RPC_SPENT_NETWORK);
            resume(op, &effect);
            break;
        }
    }
}

/* ---- fresh chunks -------------------------------------------------------------------------- */

struct fresh {
    struct service *service;
    uint64_t handle;
    uint8_t count;
    uint16_t members[LAYOUT_SERVERS_MAX];
    struct journal_wait wait;
};

/* The writer reaches that server without the network, and reads from it first. */
static void lead_from_writers_machine(const struct rpc_conn *writer, struct fresh *fresh)
{
    for (uint8_t i = 0; writer != NULL && i < fresh->count; i++) {
        uint16_t slot = fresh->members[i];
        const struct registry_server *server = registry_get(service_registry(fresh->service), slot);
        if (addr_is_same_host(rpc_conn_peer_addr(writer), server->addr) &&
            !service_lease_shuns(server)) {
            fresh->members[i] = fresh->members[0];
            fresh->members[0] = slot;
            return;
        }
    }
}

enum gfs_err service_fresh_prepare(struct service *service, const struct rpc_conn *writer,
                                   struct inode *inode, uint32_t index, const uint16_t *exclude,
                                   size_t exclude_count, struct fresh **ret_fresh)
{
    uint32_t copies = service_copies(service, inode);
    uint32_t needed = service_least_members(service, copies);
    struct placement_want want = {
        .copies = copies < LAYOUT_SERVERS_MAX ? copies : LAYOUT_SERVERS_MAX,
        .least = needed,
        .label = ns_label(service_ns(service), inode),
        .racks = ns_placement(service_ns(service), inode).racks,
        .exclude = exclude,
        .exclude_count = exclude_count,
        .topology = service_topology(service),
    };
    struct fresh *fresh = calloc(1, sizeof(*fresh));
    if (fresh == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_ERR_NO_SERVERS;
    fresh->service = service;
    fresh->count = (uint8_t)placement_choose(service_registry(service), &want,
                                             service_random(service), fresh->members);
    if (fresh->count < needed || (fresh->count < copies && service_has_just_started(service) &&
                                  fresh->count < registry_known_count(service_registry(service)))) {
        goto out;
    }
    lead_from_writers_machine(writer, fresh);
    struct chunk *chunk;
    err = ns_chunk_at(service_ns(service), inode, index) == NULL
              ? ns_chunk_create(service_ns(service), inode, index, service_changes(service), &chunk)
              : ns_chunk_renew(service_ns(service), inode, index, service_wall_ms(),
                               service_changes(service), &chunk);
    if (err != GFS_OK) {
        goto out;
    }
    service_raise_goal(service, inode, chunk);
    fresh->handle = chunk->handle;
    for (uint8_t i = 0; i < fresh->count; i++) {
        service_locate(service, chunk, fresh->members[i], CHUNK_LOCATION_OK);
        placement_note(service_registry(service), fresh->members[i]);
    }
    service_keepers_begin(service, chunk);
    *ret_fresh = fresh;
    fresh = NULL;
out:
    free(fresh);
    return err;
}

static void fresh_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct fresh *fresh = container_of(wait, struct fresh, wait);
    struct service *service = fresh->service;
    if (err == GFS_OK) {
        lease_durable(service_leases(service), fresh->handle, LEASE_VERSION_FIRST, loop_now_ms());
        service_run_effects(service);
    }
    free(fresh);
}

void service_fresh_begin(struct service *service, struct fresh *take_fresh, struct op *op)
{
    enum gfs_err err = lease_fresh(service_leases(service), take_fresh->handle, take_fresh->members,
                                   take_fresh->count, op != NULL ? &op->waiter : NULL);
    take_fresh->wait.done = fresh_durable;
    service_save_as(service, service_changes(service), SAVE_NOW, &take_fresh->wait);
    if (err != GFS_OK && op != NULL) {
        op->leased(op, err, NULL);
    }
    service_run_effects(service);
}

void service_fresh_begin_lazily(struct service *service, struct fresh *take_fresh)
{
    enum gfs_err err = lease_fresh(service_leases(service), take_fresh->handle, take_fresh->members,
                                   take_fresh->count, NULL);
    (void)err; /* the chunk then has no lease */
    take_fresh->wait.done = fresh_durable;
    service_save_as(service, service_changes(service), SAVE_LAZILY, &take_fresh->wait);
    service_run_effects(service);
}

Gfs__Lease *op_make_lease(struct op *op, const struct lease_grant *grant)
{
    Gfs__Lease *lease = op_make_message(op, &gfs__lease__descriptor);
    Gfs__Replica **replicas = op_make_list(op, &gfs__replica__descriptor, grant->count);
    if (lease == NULL || replicas == NULL) {
        return NULL;
    }
    service_stable_note_holder(op, grant);
    lease->handle = grant->handle;
    lease->version = grant->version;
    lease->index = op->index;
    lease->remaining_ms = grant->remaining_ms;
    uint8_t token[TOKEN_BYTES];
    const struct registry_server *primary =
        registry_get(service_registry(op->service), grant->members[0]);
    const struct token_wanted wanted = {op->request->conn, primary,        TOKEN_WRITE,
                                        grant->handle,     grant->version, 0};
    if (token_fill_make(service_parts(op->service)->mint, &wanted, token).len > 0) {
        lease->token = op_copy(op, token, sizeof(token));
    }
    for (uint8_t i = 0; i < grant->count; i++) {
        struct registry_server *server =
            registry_get(service_registry(op->service), grant->members[i]);
        /* Copied: the reply may wait for the journal while the server registers again. */
        replicas[i]->server = op_copy(op, server->uuid, GFS_UUID_BYTES);
        replicas[i]->addr = op_copy_text(op, server->addr);
        replicas[i]->host = op_copy_text(op, server->host);
        replicas[i]->rack = op_copy_text(op, server->rack);
    }
    lease->replicas = replicas;
    lease->n_replicas = grant->count;
    return op->err == GFS_OK ? lease : NULL;
}
