/*
 * why: the state of one chunk, file, directory or chunkserver: its health, what is planned for it,
 * what blocks that, and its recent history from the stored events.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_explain.h"
#include "service_why_lines.h"

#define WHY_LOOKS_MAX    20000u /* chunks of a file, and events */
#define WHY_HANDLE_CHARS 16u

/* ---- history -------------------------------------------------------------------------------- */

/* The value of key= in the text, up to the next space. */
static bool value_of(const char *text, const char *key, char *ret_value, size_t value_bytes)
{
    size_t key_len = strlen(key);
    for (const char *at = strstr(text, key); at != NULL; at = strstr(at + 1, key)) {
        if ((at == text || at[-1] == ' ') && at[key_len] == '=') {
            size_t len = strcspn(at + key_len + 1, " ");
            snprintf(ret_value, value_bytes, "%.*s", (int)len, at + key_len + 1);
            return true;
        }
    }
    return false;
}

static bool has_replica_at(const struct service *service, const struct chunk *chunk,
                           const char *addr)
{
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        if (strcmp(registry_get(service_registry(service), location.server)->addr, addr) == 0) {
            return true;
        }
    }
    return false;
}

/* True if the server at addr holds, or held, the chunk or one of its parts. */
static bool holds(const struct why *why, const char *addr)
{
    const struct service *service = why->op->service;
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct stripe_set *set = chunk_stripe_set(map, why->chunk);
    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        if (has_replica_at(service, stripe_set_part(map, set, i), addr)) {
            return true;
        }
    }
    return has_replica_at(service, why->chunk, addr);
}

static bool is_part_of(const struct why *why, uint64_t handle)
{
    const struct stripe_set *set =
        why->chunk != NULL ? chunk_stripe_set(ns_chunkmap(service_ns(why->op->service)), why->chunk)
                           : NULL;
    return set != NULL && handle - set->first_part < code_parts(set->code);
}

static bool is_about(const struct why *why, const struct event *event)
{
    const struct service *service = why->op->service;
    char value[REGISTRY_ADDR_MAX_BYTES];
    bool has_handle = value_of(event->text, "handle", value, sizeof(value));
    uint64_t handle = has_handle ? strtoull(value, NULL, 16) : 0;
    if (why->file != NULL) {
        const struct chunk *chunk =
            handle != 0 ? chunkmap_find(ns_chunkmap(service_ns(service)), handle) : NULL;
        return chunk != NULL && !chunk_released(chunk) &&
               ns_chunk_owner(service_ns(service), chunk) == why->file;
    }
    if (why->handle != 0 && has_handle) {
        return handle == why->handle || is_part_of(why, handle);
    }
    if (why->chunk != NULL) { /* events about its servers */
        return value_of(event->text, "addr", value, sizeof(value)) &&
               (event->kind == EVENT_CHUNKSERVER_UP || event->kind == EVENT_CHUNKSERVER_DOWN ||
                event->kind == EVENT_DISK_HANGS || event->kind == EVENT_DISK_MOVES) &&
               holds(why, value);
    }
    if (why->server == NULL) {
        return false;
    }
    return (value_of(event->text, "server", value, sizeof(value)) &&
            strcmp(value, why->server->id) == 0) ||
           (value_of(event->text, "addr", value, sizeof(value)) &&
            strcmp(value, why->server->addr) == 0);
}

static void fill_history(struct why *why)
{
    const struct events *events = service_events(why->op->service);
    uint64_t found[WHY_HISTORY_MAX], count = 0;
    struct event event;
    for (uint64_t at = events_last(events, WHY_LOOKS_MAX); events_find(events, at, &event);
         at = event.sequence + 1) {
        if (is_about(why, &event)) {
            found[count++ % WHY_HISTORY_MAX] = event.sequence;
        }
    }
    uint64_t first = count > WHY_HISTORY_MAX ? count - WHY_HISTORY_MAX : 0;
    for (uint64_t i = first; i < count; i++) {
        Gfs__Event *shown = op_make_message(why->op, &gfs__event__descriptor);
        if (shown == NULL || !events_find(events, found[i % WHY_HISTORY_MAX], &event)) {
            return;
        }
        service_events_fill(why->op, &event, shown);
        why->reply->history[why->reply->n_history++] = shown;
    }
}

/* ---- a chunk -------------------------------------------------------------------------------- */

static void parts_verdict(struct why *why, const struct explain_health *health)
{
    uint32_t found = health->found;
    const char *state = "healthy";
    if (found & 1U << GFS__CHECK_FOUND__FOUND_LOST) {
        state = "lost until its servers return";
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_CORRUPT) {
        state = "a part is corrupt";
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_UNDER) {
        state = "degraded";
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_DIFFERENT) {
        state = "the last comparison found a difference (see gfsctl scrub --compare)";
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_OVER) {
        state = "a part has a surplus replica";
    } else if (health->misplaced == REPAIR_MISPLACED_LABEL) {
        state = "a part is on a chunkserver without its label";
    } else if (found != 0) {
        state = "on fewer racks or machines than it could be";
    }
    why_verdict(why, "%s: %u of %u parts are good, and %u are needed", state, health->good,
                health->wanted, health->code.data);
}

static void chunk_verdict(struct why *why, const struct chunk *chunk,
                          const struct explain_health *health)
{
    uint32_t found = health->found;
    char safety[SAFETY_TEXT_BYTES];
    if (found & 1U << GFS__CHECK_FOUND__FOUND_UNSAFE && health->misplaced == REPAIR_WELL_PLACED) {
        why_verdict(why, "less safe than its policies ask: it survives the loss of %s",
                    safety_format(health->safety, safety));
    } else if (health->code.data > 0) {
        parts_verdict(why, health);
    } else if (chunk->length_bytes == 0) {
        why_verdict(why, "empty: no data was committed to it");
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_LOST &&
               found & 1U << GFS__CHECK_FOUND__FOUND_CORRUPT) {
        why_verdict(why, "lost unless a good replica returns: gfsctl salvage copies what is intact "
                         "in the corrupt ones");
    } else if (found & 1u << GFS__CHECK_FOUND__FOUND_LOST) {
        why_verdict(why, "lost until its servers return: no server that is up has a good replica");
    } else if (found & 1U << GFS__CHECK_FOUND__FOUND_DIFFERENT) {
        why_verdict(why, "replicas differed at the last comparison: see gfsctl scrub --compare");
    } else if (found & 1u << GFS__CHECK_FOUND__FOUND_UNDER) {
        why_verdict(why, "under-replicated: %u of %u replicas are good", health->good,
                    chunk_copies(chunk));
    } else if (found & 1u << GFS__CHECK_FOUND__FOUND_CORRUPT) {
        why_verdict(why, "a replica is corrupt; %u of %u are good", health->good,
                    chunk_copies(chunk));
    } else if (found & 1u << GFS__CHECK_FOUND__FOUND_OVER) {
        why_verdict(why, "over-replicated: %u good replicas, %u are wanted", health->good,
                    chunk_copies(chunk));
    } else if (health->misplaced == REPAIR_MISPLACED_LABEL) {
        why_verdict(why, "replicas are on chunkservers without its label, %s",
                    health->lacks_encryption
                        ? LABEL_ENCRYPTED_WORD
                        : service_chunk_label_word(service_ns(why->op->service), chunk));
    } else if (health->misplaced == REPAIR_MISPLACED_MACHINES) {
        why_verdict(why, "its replicas are on fewer machines (%u) than they could be",
                    health->machines);
    } else if (health->misplaced == REPAIR_MISPLACED_RACKS) {
        why_verdict(why, "its replicas are on fewer racks (%u) than they could be", health->racks);
    } else {
        why_verdict(why, "healthy: %u of %u %s good", health->good, chunk_copies(chunk),
                    chunk_copies(chunk) == 1 ? "replica is" : "replicas are");
    }
}

/* Explains a chunk that is off its label for safety, or less safe for its label. */
static bool label_fact(struct why *why, const struct repair_view *view, const struct chunk *chunk,
                       const struct explain_health *judged)
{
    const struct namespace *ns = service_ns(why->op->service);
    uint64_t label = service_chunk_label(ns, chunk);
    if (judged->lacks_encryption && !chunk_is_part(chunk) &&
        !repair_fits_encrypted_disks(view, chunk)) {
        why_blocked(why,
                    "too few chunkservers encrypt to hold all its %s; add some with --data-key",
                    judged->code.data > 0 ? "parts" : "replicas");
        return true;
    }
    if (label == 0 || judged->misplaced != REPAIR_WELL_PLACED) {
        return false;
    }
    if (label == LABEL_ENCRYPTED) {
        bool is_unsafe = (judged->found & 1U << GFS__CHECK_FOUND__FOUND_UNSAFE) != 0;
        if (is_unsafe) {
            why_blocked(why,
                        "%s requires encrypting chunkservers; add some on more machines or racks",
                        chunk->references > 1 ? "a file that shares the data" : "the file");
        }
        return is_unsafe;
    }
    struct repair_health health;
    repair_health(view, chunk, &health);
    const struct spread *servers = judged->code.data > 0 ? &health.parts.single : &health.good;
    uint32_t others = servers->count - spread_score(servers, label, NULL, NULL).labelled;
    if (others > 0) {
        why_fact(why, "off_label",
                 "%u of %u %s: too few machines or racks with the label %s can take them", others,
                 servers->count, judged->code.data > 0 ? "parts" : "replicas",
                 service_chunk_label_word(ns, chunk));
    }
    return others > 0;
}

static void chunk_facts(struct why *why, const struct chunk *chunk)
{
    struct service *service = why->op->service;
    uint32_t version;
    uint16_t primary;
    why_fact(why, "version", "%u", chunk->version);
    why_fact(why, "length", "%u", chunk->length_bytes);
    why_fact(why, "goal", "%u", chunk_copies(chunk));
    why_fact(why, "files", "%u", chunk->references);
    if (lease_holder(service_leases(service), chunk->handle, &version, &primary)) {
        why_fact(why, "lease", "version %u, its primary is %s", version,
                 registry_get(service_registry(service), primary)->addr);
    } else {
        why_fact(why, "lease", "%s",
                 lease_is_moving(service_leases(service), chunk->handle)
                     ? "a version change is in progress"
                     : "none");
    }
    if (service_settle_is_wanted(service, chunk->handle)) {
        why_planned(why, "its replicas will be compared and resynchronized");
    }
}

static void safety_fact(struct why *why, const char *name, struct safety safety)
{
    char text[SAFETY_TEXT_BYTES];
    why_fact(why, name, "%s", safety_format(safety, text));
}

/* Nothing for a file that is unknown or in the trash. */
static struct safety promised_by(const struct service *service, const struct inode *inode)
{
    return inode != NULL && !ns_is_removed(service_ns(service), inode)
               ? service_safety_plan(service, inode).promised
               : (struct safety){0};
}

static void why_chunk(struct why *why, const struct chunk *chunk)
{
    struct op *op = why->op;
    const struct inode *file = ns_chunk_owner(service_ns(op->service), chunk);
    char name[WHY_HANDLE_CHARS + 1];
    snprintf(name, sizeof(name), "%016" PRIx64, chunk->handle);
    why->handle = chunk->handle;
    why->chunk = chunk;
    why->reply->kind = (char *)(uintptr_t) "chunk";
    why->reply->name = op_copy(op, name, WHY_HANDLE_CHARS);
    if (chunk_released(chunk)) {
        why_verdict(why, "it no longer belongs to a file");
        why_planned(why, "deletion of its replicas, %" PRIu64 " s after the file's removal",
                    chunk->released_s != 0 ? service_options(op->service)->collect_delay_s : 0);
        return;
    }
    struct explain_health health;
    struct repair_view view;
    service_repair_view(op->service, &view);
    explain_health(&view, chunk, promised_by(op->service, file),
                   service_chunk_label(service_ns(op->service), chunk), &health);
    Gfs__CheckedChunk *checked = explain_chunk(op, file, 0, chunk, &health);
    if (checked != NULL) {
        why->reply->chunks[why->reply->n_chunks++] = checked;
    }
    chunk_verdict(why, chunk, &health);
    chunk_facts(why, chunk);
    (void)label_fact(why, &view, chunk, &health);
    if (chunk->length_bytes > 0 && !chunk_is_part(chunk)) {
        safety_fact(why, "survives", health.safety);
    }
    explain_repair(why->op->service, chunk, why);
    explain_chunk_coding(why, file, chunk);
}

/* ---- a path --------------------------------------------------------------------------------- */

/* Returns how many chunks it looked at. */
static uint32_t file_chunks(struct why *why, const struct inode *file, uint32_t count)
{
    struct op *op = why->op;
    uint32_t i = 0;
    bool has_label_fact = false;
    struct repair_view view;
    const struct safety promised = promised_by(op->service, file);
    uint64_t label = ns_label(service_ns(op->service), file);
    struct safety least = {UINT8_MAX, UINT8_MAX, UINT8_MAX};
    service_repair_view(op->service, &view);
    for (uint32_t cost = 0; i < count && cost < WHY_LOOKS_MAX; i++, cost++) {
        const struct chunk *chunk = ns_chunk_at(service_ns(op->service), file, i);
        struct explain_health health;
        if (chunk == NULL) {
            continue;
        }
        explain_health(&view, chunk, promised, label, &health);
        least = chunk->length_bytes > 0 ? safety_least(least, health.safety) : least;
        cost += health.code.data > 0 ? EXPLAIN_CODED_COST : 0;
        has_label_fact = has_label_fact || label_fact(why, &view, chunk, &health);
        if (health.found == 0) {
            continue;
        }
        why->reply->bad_chunks++;
        if (why->reply->n_chunks == WHY_CHUNKS_MAX) {
            continue;
        }
        Gfs__CheckedChunk *checked = explain_chunk(op, file, i, chunk, &health);
        if (checked == NULL) {
            break;
        }
        if (why->reply->n_chunks == 0) {
            chunk_verdict(why, chunk, &health);
            explain_repair(why->op->service, chunk, why);
        }
        why->reply->chunks[why->reply->n_chunks++] = checked;
    }
    if (least.servers != UINT8_MAX) {
        safety_fact(why, "survives", least);
    }
    return i;
}

static void why_path(struct why *why, const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(service_ns(why->op->service), inode, &attr);
    why->reply->name = op_copy_path(why->op, inode);
    why_fact(why, "inode", "%" PRIu64, attr.inode);
    why_fact(why, "goal", "%u", attr.goal);
    safety_fact(why, "must_survive", promised_by(why->op->service, inode));
    if (attr.type == INODE_DIR) {
        why->reply->kind = (char *)(uintptr_t) "directory";
        why_fact(why, "entries", "%u", attr.entry_count);
        why_verdict(why, "a directory: use gfsctl fsck to check its files");
        return;
    }
    why->reply->kind = (char *)(uintptr_t) "file";
    why->file = inode;
    why_fact(why, "size", "%" PRIu64, attr.length_bytes);
    why_fact(why, "chunks", "%u", attr.chunk_count);
    uint32_t looks = file_chunks(why, inode, attr.chunk_count);
    bool is_coded = explain_file_coding(why, inode, attr.chunk_count);
    if (why->reply->bad_chunks == 0 && looks < attr.chunk_count) {
        why_verdict(why, "its first %u chunks are healthy; gfsctl fsck checks all", looks);
    } else if (why->reply->bad_chunks == 0) {
        why_verdict(why, "healthy: every chunk has its %s",
                    is_coded ? "parts or replicas" : "replicas");
    } else if (why->reply->bad_chunks > 1) {
        why_verdict(why, "%" PRIu64 " of %u chunks are unhealthy", why->reply->bad_chunks,
                    attr.chunk_count);
    }
}

/* ---- a chunkserver -------------------------------------------------------------------------- */

static void server_facts(struct why *why, const struct registry_server *server)
{
    uint64_t now_ms = loop_now_ms();
    const struct registry_load *load = &server->load;
    why_fact(why, "addr", "%s", server->addr);
    why_fact(why, "host", "%s", server->machine);
    why_fact(why, "dir", "%s", server->dir[0] != '\0' ? server->dir : "unknown");
    why_fact(why, "rack", "%s", server->rack);
    why_fact(why, "labels", "%s", server->label_count > 0 ? server->label_text : "none");
    why_fact(why, "version", "%s", server->version);
    why_fact(why, "chunks", "%" PRIu64, load->chunk_count);
    why_fact(why, "used", "%" PRIu64, load->used_bytes);
    why_fact(why, "capacity", "%" PRIu64, load->capacity_bytes);
    why_fact(why, "requests", "%u", load->requests);
    if (server->heard_ms > 0 && now_ms >= server->heard_ms) {
        why_fact(why, "heard_s_ago", "%" PRIu64, (now_ms - server->heard_ms) / 1000);
    }
    why_fact(why, "reported", "%s", server->reported ? "yes" : "no");
    why_fact(why, "to_delete", "%zu",
             collect_due_count(service_collect(why->op->service), server->slot));
}

static void drain_reasons(struct why *why, const struct drain *drain)
{
    if (drain->drained) {
        why_planned(why, "nothing: it is drained and can be stopped; gfsctl undrain reverses this");
        return;
    }
    why_planned(why, "its replicas go to other chunkservers; gfsctl undrain reverses this");
    if (drain->left.blocked > 0) {
        char advice[SHORTAGE_TEXT_BYTES];
        shortage_describe(drain->left.shortage, service_registry(why->op->service), NULL, advice);
        why_blocked(why, "%" PRIu64 " of %" PRIu64 " chunk%s cannot be moved: %s",
                    drain->left.blocked, drain->left.chunks, drain->left.chunks == 1 ? "" : "s",
                    advice);
    } else if (drain->left.chunks > 0 && drain_eta_ms(drain) != DRAIN_ETA_UNKNOWN) {
        why_planned(why, "%" PRIu64 " chunk%s left, about %" PRIu64 " s", drain->left.chunks,
                    drain->left.chunks == 1 ? " is" : "s are", (drain_eta_ms(drain) + 999) / 1000);
    }
    if (drain->left.open > 0) {
        why_planned(why, "%" PRIu64 " lease%s of writes or repair copies will end or move",
                    drain->left.open, drain->left.open == 1 ? "" : "s");
    }
}

static void server_reasons(struct why *why, const struct registry_server *server)
{
    uint64_t now_ms = loop_now_ms();
    if (server->credential_fault[0] != '\0') {
        why_blocked(why, "%s", server->credential_fault);
    } else if (!server->up) {
        why_blocked(why,
                    "it is down: start it again, or gfsctl forget it if it will not come back");
    }
    if (server->keeper != 0 && (!server->up || registry_is_failing(server))) {
        why_blocked(
            why,
            "after gfsctl init or join, replace its disk with gfsctl join --install --replace DIR");
    }
    if (server->keeper != 0 && !server->up) {
        why_blocked(why,
                    "if the whole machine is lost, forget nothing, but run gfsctl token create "
                    "--replace %s",
                    server->machine);
    }
    if (server->up && !server->reported) {
        why_blocked(why, "its first chunk report is incomplete: its replicas are not known yet");
    }
    if (server->load.hangs) {
        why_blocked(why, "its disk does not respond: no new chunks, and no leases");
    } else if (server->up && registry_is_failing(server)) {
        why_blocked(why, "its disk fails: no new chunks, and no leases: %s", server->load.failing);
        why_planned(
            why,
            "its chunks are re-replicated, from other replicas where possible; replace the disk");
    }
    if (server->displaced) {
        why_blocked(why, "an empty server at its address was refused: is its disk not mounted? If "
                         "it is lost for good: gfsctl forget");
    }
    if (server->load.read_only && !registry_is_failing(server)) {
        why_blocked(why, "its disk is nearly full: no new chunks");
    }
    if (server->slow) {
        why_blocked(why, "it is persistently slow: no new chunks, and no leases");
    }
    if (server->duty == REGISTRY_DRAINING) {
        drain_reasons(why, &server->drain);
    }
    if (server->duty == REGISTRY_MAINTENANCE && server->maintenance_until_ms > now_ms) {
        why_planned(why, "maintenance for another %" PRIu64 " s: re-replication is deferred",
                    (server->maintenance_until_ms - now_ms) / 1000);
    }
}

static void why_server(struct why *why, const struct registry_server *server)
{
    why->server = server;
    why->reply->kind = (char *)(uintptr_t) "server";
    why->reply->name = op_copy(why->op, server->id, strlen(server->id));
    server_facts(why, server);
    server_reasons(why, server);
    if (!server->up) {
        why_verdict(why, "down for %" PRIu64 " s",
                    loop_now_ms() > server->down_since_ms
                        ? (loop_now_ms() - server->down_since_ms) / 1000
                        : 0);
    } else {
        why_verdict(why, "up%s%s%s%s", server->duty == REGISTRY_DRAINING ? ", draining" : "",
                    server->duty == REGISTRY_MAINTENANCE ? ", in maintenance" : "",
                    registry_is_failing(server) ? ", failing: disk" : "",
                    server->slow ? ", slow" : "");
    }
}

/* ---- a machine ------------------------------------------------------------------------------ */

static void why_machine(struct why *why, const struct registry_selection *selection)
{
    const struct registry *registry = service_registry(why->op->service);
    const char *name = registry_get(registry, selection->slot)->machine;
    uint32_t servers = 0, up = 0;
    why->reply->kind = (char *)(uintptr_t) "host";
    why->reply->name = op_copy(why->op, name, strlen(name));
    struct registry_server *server;
    for (size_t at = 0; (server = registry_next_selected(registry, selection, &at)) != NULL;) {
        servers++;
        up += server->up;
        const char *addr = op_copy_text(why->op, server->addr);
        why_fact(why, addr, "%s", service_states[service_state_of(server)]);
    }
    why_verdict(why, "%u of its %u chunkservers are up", up, servers);
}

/* ---- the request ---------------------------------------------------------------------------- */

static bool parse_handle(const char *text, uint64_t *ret_handle)
{
    if (strlen(text) != WHY_HANDLE_CHARS ||
        strspn(text, "0123456789abcdefABCDEF") != WHY_HANDLE_CHARS) {
        return false;
    }
    *ret_handle = strtoull(text, NULL, 16);
    return true;
}

/* A path begins with a slash; a handle is 16 hex digits; all else names a server. */
static enum gfs_err explain_what(struct why *why, const struct request *request)
{
    const Gfs__WhyRequest *msg = request->msg;
    struct op *op = why->op;
    struct service *service = op->service;
    char name[sizeof(MACHINE_PREFIX) + MACHINE_NAME_BYTES];
    uint64_t handle;
    snprintf(name, sizeof(name), "%.*s",
             (int)(msg->what.len < sizeof(name) ? msg->what.len : sizeof(name)),
             (const char *)msg->what.data);
    if (request->path_count > 0) {
        const struct ns_resolved *at = &request->paths[0].at;
        if (at->err == GFS_OK) {
            why_path(why, at->inode);
        }
        return at->err;
    }
    const struct chunk *chunk = parse_handle(name, &handle)
                                    ? chunkmap_find(ns_chunkmap(service_ns(service)), handle)
                                    : NULL;
    if (chunk != NULL) {
        why_chunk(why, chunk);
        return GFS_OK;
    }
    struct registry_selection selection;
    enum gfs_err err = registry_select(service_registry(service), name, &selection, op->detail);
    if (err == GFS_OK && selection.kind == REGISTRY_RACK) {
        return op_refuse(op, GFS_ERR_INVAL, "for a rack, use gfsctl whatif --down");
    }
    if (err == GFS_OK && selection.kind == REGISTRY_MACHINE) {
        why_machine(why, &selection);
    } else if (err == GFS_OK) {
        why_server(why, registry_get(service_registry(service), selection.slot));
    } else if (err == GFS_ERR_NO_SUCH_SERVER && machine_of_argument(name) == NULL) {
        op_set_detail(op, "no chunkserver, chunk handle or path matches \"%.40s\"", name);
    }
    return err;
}

static enum gfs_err apply_why(struct op *op, struct request *request)
{
    struct service *service = op->service;
    service_events_save(service);
    struct why why;
    if (!why_init(&why, op)) {
        return op->err;
    }
    enum gfs_err err = explain_is_early(service) ? GFS_ERR_STARTING : explain_what(&why, request);
    if (err != GFS_OK) {
        return err;
    }
    fill_history(&why);
    return GFS_OK;
}

/* Only administrators may ask about a server, or a chunk by its handle. */
static void parse_why(struct request *request)
{
    const Gfs__WhyRequest *msg = request->msg;
    if (msg->what.len > 0 && msg->what.data[0] == '/') {
        request_add_path(request, msg->what, NS_ACCESS_OWNER, REQUEST_READS);
    }
}

const struct request_type request_why = {
    .flags = REQUEST_STATUS | REQUEST_SHOWS_ATTR,
    .parse = parse_why,
    .apply = apply_why,
};
