/* A chunkserver's status for clients: its health, its duty, and what blocks that. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/auth/auth.h"
#include "common/process/process.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "placement_module.h"

#define WARNINGS_MAX  20u /* daemons that are named */
#define WARNING_BYTES 200u
#define DAY_S         86400

#define NEARLY_FULL_PART 20U /* of the space; reports of free space come late */

static void why_draining(const struct service *service, const struct registry_server *server,
                         char ret_why[SERVICE_WHY_BYTES])
{
    const struct drain *drain = &server->drain;
    const struct drain_count *left = &drain->left;
    if (drain->drained) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "drained: nothing is left, it can be stopped%s",
                 server->up ? "" : " and forgotten");
    } else if (drain->is_empty) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "draining: waiting for the master's journal");
    } else if (!drain->counted) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "draining: counting its replicas");
    } else if (left->blocked > 0) {
        char advice[SHORTAGE_TEXT_BYTES];
        shortage_describe(left->shortage, service_registry(service), NULL, advice);
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "draining: blocked: %" PRIu64 " of %" PRIu64 " chunk%s cannot be moved: %.140s",
                 left->blocked, left->chunks, left->chunks == 1 ? "" : "s", advice);
    } else if (!server->up && !server->known) {
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "draining: it is down, and has not registered since the master started; start it, "
                 "or gfsctl forget it");
    } else if (!server->up && left->chunks > 0) {
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "draining: it is down; %" PRIu64
                 " chunk%s left; chunks without another replica wait for its return",
                 left->chunks, left->chunks == 1 ? " is" : "s are");
    } else if (left->chunks > 0) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "draining: %" PRIu64 " chunk%s left", left->chunks,
                 left->chunks == 1 ? " is" : "s are");
    } else if (left->open > 0) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "draining: waiting for %" PRIu64 " %s to end",
                 left->open, left->open == 1 ? "lease or upload" : "leases or uploads");
    } else {
        snprintf(ret_why, SERVICE_WHY_BYTES, "draining: waiting for its full report");
    }
}

/* Describes the server's most severe problem; empty if it has none. */
static void fill_why(const struct service *service, const struct registry_server *server,
                     char ret_why[SERVICE_WHY_BYTES])
{
    uint64_t now_ms = loop_now_ms();
    ret_why[0] = '\0';
    if (server->credential_fault[0] != '\0') {
        snprintf(ret_why, SERVICE_WHY_BYTES, "%s", server->credential_fault);
    } else if (server->up && registry_is_failing(server)) {
        snprintf(ret_why, SERVICE_WHY_BYTES, "failing: disk: %s",
                 server->load.failing[0] != '\0' ? server->load.failing : "it does not answer");
    } else if (service_options(service)->require_encryption &&
               !registry_has_label(server, LABEL_ENCRYPTED)) {
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "refused: it does not encrypt, and the master has --require-encryption");
    } else if (registry_has_rival(server, now_ms)) {
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "another server with this id, at %s, is refused; a copied --data?", server->rival);
    } else if (server->displaced) {
        snprintf(ret_why, SERVICE_WHY_BYTES,
                 "an empty server at its address was refused: is its disk not mounted? If it is "
                 "lost for good: gfsctl forget %.8s",
                 server->id);
    } else if (server->impossible_handle != 0) {
        snprintf(
            ret_why, SERVICE_WHY_BYTES,
            "it has chunks that this master cannot have made, such as %016llx at version %u; is "
            "the master's directory an old copy?",
            (unsigned long long)server->impossible_handle, server->impossible_version);
    } else if (server->duty == REGISTRY_DRAINING) {
        why_draining(service, server, ret_why);
    } else if (server->up && server->slow) {
        snprintf(
            ret_why, SERVICE_WHY_BYTES,
            "slow: a read takes %u ms, a commit %u ms, and others wait %u ms for its answers; %s",
            server->load.read_us / 1000, server->load.commit_us / 1000,
            registry_answer_ms(server, now_ms),
            slow_is_unreachable(server)
                ? "the master cannot connect to its port, so check the firewall"
                : "it gets no new chunks until it is quicker");
    }
}

Gfs__BlockedCopies *service_blocked_copies(struct op *op, const struct shortage_count *count,
                                           const bool *assumed_down)
{
    enum shortage worst = shortage_worst(count);
    Gfs__BlockedCopies *blocked =
        worst != SHORTAGE_NONE ? op_make_message(op, &gfs__blocked_copies__descriptor) : NULL;
    if (blocked == NULL) {
        return NULL;
    }
    char advice[SHORTAGE_TEXT_BYTES];
    shortage_describe(worst, service_registry(op->service), assumed_down, advice);
    blocked->chunks = shortage_blocked_chunks(count);
    blocked->bytes = count->blocked_bytes;
    blocked->reason = op_copy_text(op, shortage_name(worst));
    blocked->advice = op_copy_text(op, advice);
    return blocked;
}

struct warnings {
    char text[SERVICE_LINEAGE_TEXT_BYTES + SERVICE_FOREIGN_TEXT_BYTES +
              (WARNINGS_MAX + 1) * WARNING_BYTES];
    size_t count;
    bool has_ca;
};

static void warn_of(struct warnings *warnings, const char *who, struct credential_state state)
{
    int64_t left_s = state.until_s > 0 ? state.until_s - service_wall_ms() / 1000 : INT64_MAX;
    if ((!state.is_open && (state.renews || left_s >= AUTH_WARNING_S)) ||
        warnings->count++ >= WARNINGS_MAX) {
        return;
    }
    char *line = strchr(warnings->text, '\0');
    if (state.is_open) {
        snprintf(line, WARNING_BYTES,
                 "%.63s runs with %s: anyone who can reach it can read and change everything\n",
                 who, state.until_s != 0 ? "--switching" : "--insecure");
    } else {
        snprintf(line, WARNING_BYTES,
                 "the credential of %.63s expires in %" PRId64 " days: gfsctl %s\n", who,
                 left_s / DAY_S, warnings->has_ca ? "ca renew FILE" : "security renew");
    }
}

static void warn_of_clock(struct warnings *warnings, const struct registry_server *server)
{
    int ahead_h = server->load.clock_ahead_h;
    if (ahead_h != 0 && warnings->count++ < WARNINGS_MAX) {
        snprintf(strchr(warnings->text, '\0'), WARNING_BYTES,
                 "the clock of %.63s is %d hour%s %s the master's: set the one that is wrong\n",
                 server->addr, abs(ahead_h), abs(ahead_h) == 1 ? "" : "s",
                 ahead_h > 0 ? "ahead of" : "behind");
    }
}

static void warn_of_foreign(struct warnings *warnings, const struct service *service)
{
    size_t count = service_foreign_count(service);
    if (count == 0) {
        return;
    }
    service_foreign_text(service, strchr(warnings->text, '\0'));
    *strchr(warnings->text, '\0') = '\n';
    for (size_t i = 0; i < count; i++) {
        const struct foreign_server *server = &service_parts(service)->foreign->servers[i];
        char id[37], cluster[37];
        uuid_format(server->id, id);
        uuid_format(server->cluster_id, cluster);
        if (warnings->count++ < WARNINGS_MAX) {
            snprintf(strchr(warnings->text, '\0'), WARNING_BYTES,
                     "chunkserver %s on %s belongs to another cluster, %s\n", id, server->host,
                     cluster);
        }
    }
}

char *service_warnings(struct op *op)
{
    const struct master_options *options = service_options(op->service);
    struct warnings warnings = {.count = 0};
    if (service_journal_warning(op->service, warnings.text)) {
        *strchr(warnings.text, '\0') = '\n';
        warnings.count++;
    }
    char *line = strchr(warnings.text, '\0');
    service_lineage_text(op->service, line);
    if (line[0] != '\0') {
        *strchr(line, '\0') = '\n';
    }
    warn_of_foreign(&warnings, op->service);
    warnings.has_ca = options->auth != NULL && auth_schedule(options->auth).version != 0;
    warn_of(&warnings, "the master", credential_state(options->auth, options->insecure));
    for (size_t i = 0; i < service_registry(op->service)->count; i++) {
        const struct registry_server *server = service_registry(op->service)->servers[i];
        const struct credential_state state = {server->load.is_open,
                                               server->load.credential_until_s,
                                               server->load.credential_renews};
        if (server->up) {
            warn_of(&warnings, server->addr, state);
            warn_of_clock(&warnings, server);
        }
    }
    if (warnings.count > WARNINGS_MAX) {
        snprintf(strchr(warnings.text, '\0'), WARNING_BYTES, "and %zu more servers\n",
                 warnings.count - WARNINGS_MAX);
    }
    return op_copy_text(op, warnings.text);
}

/* That of a new file in the root directory, without its label and code. */
static struct safety_policy root_policy(const struct service *service)
{
    const struct namespace *ns = service_ns(service);
    struct inode *root = NULL;
    if (ns_inode(ns, NS_ROOT_INODE, &root) != GFS_OK) {
        return (struct safety_policy){.goal = (uint32_t)service_options(service)->goal,
                                      .code = CODE_NUMBER_NONE};
    }
    return (struct safety_policy){.goal = ns_goal_of(ns, root),
                                  .racks = ns_placement(ns, root).racks,
                                  .code = CODE_NUMBER_NONE};
}

const struct forecast *service_forecast(const struct service *service)
{
    struct service_claims *cache = module_placement(service);
    const struct space space = topology_space(service_topology(service), service_registry(service));
    const struct safety_policy policy = root_policy(service);
    uint32_t replicas = MAX(MIN(policy.goal, space.writable_servers + space.full_servers), 1);
    uint64_t before_bytes = cache->forecast_space.writable_bytes;
    uint64_t change_bytes =
        MAX(space.writable_bytes, before_bytes) - MIN(space.writable_bytes, before_bytes);
    if (loop_now_ms() >= cache->forecast_until_ms ||
        change_bytes > cache->forecast.usable_bytes / 100 || replicas != cache->forecast.replicas ||
        space.writable_servers != cache->forecast_space.writable_servers) {
        uint32_t racks = service_plan(service, &policy).safety.racks + 1U;
        cache->forecast = forecast_make(service_registry(service), replicas, racks);
        cache->forecast_space = space;
        cache->forecast_until_ms = loop_now_ms() + TOPOLOGY_LIFE_MS;
    }
    return &cache->forecast;
}

bool service_is_nearly_full(const struct service *service)
{
    uint64_t usable_bytes = service_forecast(service)->usable_bytes;
    uint64_t used_bytes = module_placement(service)->forecast_space.used_bytes;
    return usable_bytes < (used_bytes + usable_bytes) / NEARLY_FULL_PART;
}

/* 0: a new chunk gets as many machines as its replicas should have. */
static uint32_t too_few_machines(const struct service *service)
{
    const struct safety_policy policy = root_policy(service);
    const struct forecast *forecast = service_forecast(service);
    uint32_t wanted = service_plan(service, &policy).safety.machines + 1U;
    return forecast->machines < MIN(wanted, forecast->replicas) ? forecast->machines : 0;
}

struct space service_space(const struct service *service, char ret_blocker[SERVICE_BLOCKER_BYTES])
{
    uint32_t goal = root_policy(service).goal;
    const struct placement_want want = {
        .least = (uint32_t)MIN(service_options(service)->min_replicas, goal)};
    struct space space = topology_space(service_topology(service), service_registry(service));
    space.writable_bytes = service_forecast(service)->usable_bytes;
    ret_blocker[0] = '\0';
    if (service_is_outdated(service) || service_looks_empty(service)) {
        space.writable_bytes = 0;
        snprintf(ret_blocker, SERVICE_BLOCKER_BYTES, "the master's metadata is %s",
                 service_is_outdated(service) ? "outdated" : "missing");
    } else if (space.writable_servers < want.least) {
        char shortage[SHORTAGE_TEXT_BYTES];
        shortage_describe_placement(service_registry(service), &want, shortage);
        snprintf(ret_blocker, SERVICE_BLOCKER_BYTES, "too few chunkservers: %s", shortage);
    }
    return space;
}

void service_fill_status(struct op *op, Gfs__StatfsReply *reply)
{
    char blocker[SERVICE_BLOCKER_BYTES], warning[SERVICE_FOREIGN_TEXT_BYTES];
    const struct space space = service_space(op->service, blocker);
    Gfs__ClusterStatus *status = op_make_message(op, &gfs__cluster_status__descriptor);
    if (status == NULL) {
        return;
    }
    service_foreign_text(op->service, warning);
    status->writable_bytes = space.writable_bytes;
    status->unusable_bytes = service_forecast(op->service)->unusable_bytes;
    status->limited_by = op_copy_text(op, service_forecast(op->service)->limited_by);
    status->too_few_machines = too_few_machines(op->service);
    status->servers_writable = space.writable_servers;
    status->servers_full = space.full_servers;
    status->servers_failing = space.failing_servers;
    status->write_blocker = op_copy_text(op, blocker);
    status->foreign_servers = (uint32_t)service_foreign_count(op->service);
    status->looks_empty = service_looks_empty(op->service);
    status->foreign_warning = op_copy_text(op, warning);
    status->keeps_orphans = ns_origin(service_ns(op->service))->keeps_unknown;
    reply->capacity_bytes = space.capacity_bytes;
    reply->used_bytes = space.used_bytes;
    reply->status = status;
}

static void fill_drain(const struct registry_server *server, Gfs__ServerInfo *info)
{
    const struct drain *drain = &server->drain;
    info->drain_counted = drain->counted;
    info->drained = drain->drained;
    info->drain_chunks = drain->left.chunks;
    info->drain_bytes = drain->left.bytes;
    info->drain_open = drain->left.open;
    info->drain_blocked = drain->left.blocked;
    info->drain_eta_ms = drain_eta_ms(drain);
}

uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint32_t good = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        good += location.server != but_slot && location.state == CHUNK_LOCATION_OK &&
                registry_is_up(service_registry(service), location.server);
    }
    return good;
}

void service_locate(struct service *service, struct chunk *chunk, uint16_t slot,
                    enum chunk_location_state state)
{
    enum gfs_err err = chunk_add_location(ns_chunkmap(service_ns(service)), chunk, slot, state);
    (void)err;
}

Gfs__ReplicaState service_replica_state(const struct registry *registry,
                                        const struct chunk_location *location)
{
    if (!registry_is_up(registry, location->server)) {
        return GFS__REPLICA_STATE__REPLICA_MISSING;
    }
    switch (location->state) {
    case CHUNK_LOCATION_OK:
        return GFS__REPLICA_STATE__REPLICA_OK;
    case CHUNK_LOCATION_STALE:
        return GFS__REPLICA_STATE__REPLICA_STALE;
    case CHUNK_LOCATION_INCOMING:
        return GFS__REPLICA_STATE__REPLICA_INCOMING;
    default:
        return GFS__REPLICA_STATE__REPLICA_CORRUPT;
    }
}

void service_fill_server(struct op *op, const struct registry_server *server, Gfs__ServerInfo *info)
{
    uint64_t now_ms = loop_now_ms();
    char why[SERVICE_WHY_BYTES];
    fill_why(op->service, server, why);
    info->id = op_copy(op, server->uuid, GFS_UUID_BYTES);
    info->addr = op_copy_text(op, server->addr);
    info->rack = op_copy_text(op, server->rack);
    info->host = op_copy_text(op, server->machine);
    if (strcmp(server->host, server->machine) != 0) {
        info->credential_name = op_copy_text(op, server->host);
    }
    info->data_log = op_copy_text(op, server->data_log);
    info->labels = op_copy_text(op, server->label_text);
    info->version = op_copy_text(op, server->version);
    info->why = op_copy_text(op, why);
    info->state = (char *)(uintptr_t)service_states[service_state_of(server)];
    info->failing = op_copy_text(op, server->load.failing);
    info->dir = op_copy_text(op, !server->up || registry_is_failing(server) ? server->dir : "");
    info->up = server->up;
    info->capacity_bytes = server->load.capacity_bytes;
    info->used_bytes = server->load.used_bytes;
    info->chunks = server->load.chunk_count;
    info->read_only = server->load.read_only;
    info->hangs = server->load.hangs;
    info->read_us = server->load.read_us;
    info->commit_us = server->load.commit_us;
    info->slow = server->slow;
    info->credential_until_s = server->credential_until_s;
    info->credential_renews = server->load.credential_renews;
    info->is_insecure = server->load.is_open;
    info->clock_ahead_h = server->load.clock_ahead_h;
    info->duty = (Gfs__ServerDuty)server->duty;
    if (server->maintenance_until_ms > now_ms) {
        info->maintenance_left_ms = server->maintenance_until_ms - now_ms;
    }
    if (server->duty == REGISTRY_DRAINING) {
        fill_drain(server, info);
    }
    if (!server->up && now_ms > server->down_since_ms) {
        info->down_for_ms = now_ms - server->down_since_ms;
    }
    info->heartbeat_age_ms = now_ms > server->heard_ms ? now_ms - server->heard_ms : 0;
}

enum {
    STATE_DOWN,
    STATE_FAILING,
    STATE_DRAINING,
    STATE_MAINTENANCE,
    STATE_SLOW,
    STATE_FULL,
    STATE_UP
};
const char *const service_states[SERVICE_STATES] = {
    [STATE_DOWN] = "down",
    [STATE_FAILING] = "failing",
    [STATE_DRAINING] = "draining",
    [STATE_MAINTENANCE] = "maintenance",
    [STATE_SLOW] = "slow",
    [STATE_FULL] = "full",
    [STATE_UP] = "up",
};

unsigned service_state_of(const struct registry_server *server)
{
    return !server->up                            ? STATE_DOWN
           : registry_is_failing(server)          ? STATE_FAILING
           : server->duty == REGISTRY_DRAINING    ? STATE_DRAINING
           : server->duty == REGISTRY_MAINTENANCE ? STATE_MAINTENANCE
           : server->slow                         ? STATE_SLOW
           : server->load.read_only               ? STATE_FULL
                                                  : STATE_UP;
}
