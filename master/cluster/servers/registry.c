#include "registry.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define REGISTRY_RIVAL_GONE_MS    10000u /* after its last try */
#define REGISTRY_HEARTBEATS_PER_S 400U

void registry_init(struct registry *registry, uint64_t dead_after_ms)
{
    memset(registry, 0, sizeof(*registry));
    registry->dead_after_ms = dead_after_ms;
    registry->first_registered_ms = UINT64_MAX;
}

void registry_release(struct registry *registry)
{
    HASH_CLEAR(by_uuid, registry->by_uuid);
    HASH_CLEAR(by_link, registry->by_link);
    HASH_CLEAR(by_addr, registry->by_addr);
    for (size_t i = 0; i < registry->count; i++) {
        free(registry->servers[i]);
    }
    free(registry->servers);
    memset(registry, 0, sizeof(*registry));
}

struct registry_server *registry_find(const struct registry *registry, const uint8_t *uuid)
{
    struct registry_server *server = NULL;
    HASH_FIND(by_uuid, registry->by_uuid, uuid, GFS_UUID_BYTES, server);
    return server;
}

struct registry_server *registry_get(const struct registry *registry, uint16_t slot)
{
    return slot < registry->count ? registry->servers[slot] : NULL;
}

bool registry_is_up(const struct registry *registry, uint16_t slot)
{
    return slot < registry->count && registry->servers[slot]->up;
}

bool registry_is_first_release(const struct registry_server *server)
{
    return server->up && server->data_log[0] == '\0'; /* all later ones name their backend */
}

static enum gfs_err add_server(struct registry *registry, const uint8_t *uuid,
                               struct registry_server **ret_server)
{
    if (registry->count == REGISTRY_SERVERS_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    if (!ARRAY_RESERVE(registry->servers, registry->cap, registry->count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    struct registry_server *server = calloc(1, sizeof(*server));
    if (server == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    server->slot = (uint16_t)registry->count;
    memcpy(server->uuid, uuid, GFS_UUID_BYTES);
    uuid_format(uuid, server->id);
    HASH_ADD(by_uuid, registry->by_uuid, uuid, GFS_UUID_BYTES, server);
    registry->servers[registry->count++] = server;
    *ret_server = server;
    return GFS_OK;
}

static uint16_t rack_id(struct registry *registry, const struct registry_server *of)
{
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (server != of && strcmp(server->rack, of->rack) == 0) {
            return server->rack_id;
        }
    }
    return registry->next_rack_id++;
}

/* REQUIRES: for a new server, set_machine comes later. */
static void set_rack(struct registry *registry, struct registry_server *server, const char *name)
{
    if (server->machine_id == 0 || strcmp(server->rack, name) != 0) {
        snprintf(server->rack, sizeof(server->rack), "%s", name);
        server->rack_id = rack_id(registry, server);
    }
}

/* True: the name has changed. */
static bool set_machine(struct registry *registry, struct registry_server *server, const char *name)
{
    char machine[MACHINE_NAME_BYTES];
    machine_name(name, server->addr, machine);
    if (server->machine_id != 0 && strcmp(server->machine, machine) == 0) {
        return false;
    }
    memcpy(server->machine, machine, strlen(machine) + 1);
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *other = registry->servers[i];
        if (other != server && other->machine_id != 0 && strcmp(other->machine, machine) == 0) {
            server->machine_id = other->machine_id;
            return true;
        }
    }
    server->machine_id = ++registry->last_machine_id;
    return true;
}

static bool is_silent(const struct registry *registry, const struct registry_server *server,
                      uint64_t now_ms)
{
    return now_ms > server->heard_ms && now_ms - server->heard_ms > registry->dead_after_ms;
}

/* A server not met since the master started may have any number of chunks, and recent placements
 * are not in its last heartbeat yet. One that was only heard has none: a leader journals a server's
 * record before placing a chunk on it. */
bool registry_may_have_chunks(const struct registry_server *server)
{
    bool drained = server->duty == REGISTRY_DRAINING && server->drain.drained;
    return !server->forgotten && !server->only_heard && !drained &&
           (!server->met || server->load.chunk_count > 0 || server->recent > 0);
}

struct registry_server *registry_holder(const struct registry *registry,
                                        const struct registry_claim *claim)
{
    const struct registry_server *known = registry_find(registry, claim->uuid);
    if ((known != NULL && !known->forgotten && !known->only_heard) || claim->load.chunk_count > 0) {
        return NULL;
    }
    for (size_t i = 0; i < registry->count; i++) {
        struct registry_server *server = registry->servers[i];
        if (registry_may_have_chunks(server) && strcmp(server->addr, claim->addr) == 0) {
            return server;
        }
    }
    return NULL;
}

static void set_labels(struct registry_server *server, const char *text)
{
    size_t count = 0;
    text = text != NULL && label_parse_list(text, server->labels, &count) ? text : "";
    server->label_count = (uint32_t)count;
    snprintf(server->label_text, sizeof(server->label_text), "%s", text);
}

/* For display only: accept names from later releases, but only letters and digits. */
static void set_data_log(struct registry_server *server, const char *name)
{
    snprintf(server->data_log, sizeof(server->data_log), "%.*s",
             (int)strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789"), name);
}

static void set_dir(struct registry_server *server, const char *dir)
{
    server->unsaved |= strncmp(server->dir, dir, sizeof(server->dir) - 1) != 0;
    COPY_TEXT(server->dir, dir);
}

/* A host cannot pick a name that collides with another's number: the authority issues the names. */
static void set_host(struct registry_server *server, const char *host)
{
    snprintf(server->host, sizeof(server->host), "%s", host != NULL ? host : "");
    uint32_t number = crc32c(0, server->host, strlen(server->host));
    server->keeper = server->host[0] == '\0' ? 0 : number != 0 ? number : 1;
}

bool registry_has_label(const struct registry_server *server, uint64_t label)
{
    for (uint32_t i = 0; i < server->label_count; i++) {
        if (server->labels[i] == label) {
            return true;
        }
    }
    return label == 0;
}

bool registry_may_hold(const struct registry_server *server, uint64_t label)
{
    return label != LABEL_ENCRYPTED || registry_has_label(server, label);
}

static void mark_up(struct registry *registry, struct registry_server *server)
{
    assert(!server->up);
    server->up = true;
    registry->up_count++;
    registry->unbound_count += !server->binds_producers;
    HASH_ADD(by_link, registry->by_link, link, sizeof(server->link), server);
    HASH_ADD(by_addr, registry->by_addr, addr, strlen(server->addr), server);
}

static void mark_down(struct registry *registry, struct registry_server *server)
{
    assert(server->up && registry->up_count > 0);
    server->up = false;
    registry->up_count--;
    registry->unbound_count -= !server->binds_producers;
    HASH_DELETE(by_link, registry->by_link, server);
    HASH_DELETE(by_addr, registry->by_addr, server);
}

static void set_release(struct registry_server *server, const struct registry_claim *claim)
{
    COPY_TEXT(server->version, claim->version);
    server->binds_producers = claim->binds_producers;
    server->newest_format = claim->newest_format;
    server->knows_coding = claim->knows_coding;
}

enum gfs_err registry_register(struct registry *registry, const struct registry_claim *claim,
                               uint64_t now_ms, struct registry_server **ret_server, void **ret_old)
{
    struct registry_server *server = registry_find(registry, claim->uuid);
    const char *host = claim->host != NULL ? claim->host : "";
    if (server != NULL && server->forgotten && !claim->rejoin) {
        return GFS_ERR_FORGOTTEN;
    }
    if (server != NULL && !server->forgotten && !server->only_heard && server->keeper != 0 &&
        host[0] != '\0' && strcmp(server->host, host) != 0) {
        return GFS_ERR_CREDENTIAL;
    }
    if (server != NULL && server->up && server->link != claim->link &&
        strcmp(server->addr, claim->addr) != 0 && !is_silent(registry, server, now_ms)) {
        snprintf(server->rival, sizeof(server->rival), "%s", claim->addr);
        server->rival_ms = now_ms;
        return GFS_ERR_DUPLICATE_SERVER;
    }
    struct registry_server *holder = registry_holder(registry, claim);
    if (holder != NULL) {
        holder->displaced = true;
        return GFS_ERR_ADDRESS_HELD;
    }
    if (server == NULL) {
        enum gfs_err err = add_server(registry, claim->uuid, &server);
        if (err != GFS_OK) {
            return err;
        }
    }
    if (server->forgotten) {
        server->forgotten = false;
        registry->forgotten_count--;
    }
    server->unsaved = server->unsaved || server->only_heard || strcmp(server->host, host) != 0 ||
                      strcmp(server->addr, claim->addr) != 0 ||
                      strcmp(server->rack, claim->rack) != 0 ||
                      strcmp(server->label_text, claim->labels != NULL ? claim->labels : "") != 0;
    *ret_old = server->up && server->link != claim->link ? server->link : NULL;
    server->unsaved = server->unsaved || server->down_saved;
    if (server->up) {
        mark_down(registry, server);
    }
    server->met = true;
    server->only_heard = false;
    server->reported = server->is_reached = false;
    server->doubts = 0;
    server->probes = 0;
    server->impossible_handle = 0;
    server->displaced = false;
    server->credential_fault[0] = '\0';
    /* It may have a new credential, whose date comes with the first heartbeat. */
    server->unsaved |= server->credential_until_s != 0;
    server->credential_until_s = 0;
    server->link = claim->link;
    server->load = claim->load;
    server->heard_ms = now_ms;
    snprintf(server->addr, sizeof(server->addr), "%s", claim->addr);
    set_rack(registry, server, claim->rack);
    set_data_log(server, claim->data_log != NULL ? claim->data_log : "");
    set_dir(server, claim->dir != NULL ? claim->dir : "");
    set_host(server, host);
    set_labels(server, claim->labels);
    set_release(server, claim);
    server->mark = claim->mark;
    registry->first_registered_ms = min_u64(registry->first_registered_ms, now_ms);
    mark_up(registry, server);
    server->unsaved |= set_machine(registry, server, claim->machine);
    *ret_server = server;
    return GFS_OK;
}

enum gfs_err registry_restore(struct registry *registry, const struct registry_record *record,
                              uint64_t now_ms)
{
    struct registry_server *server = registry_find(registry, record->uuid);
    enum gfs_err err = server != NULL ? GFS_OK : add_server(registry, record->uuid, &server);
    if (err != GFS_OK) {
        return err;
    }
    server->unsaved = false;
    server->only_heard = false;
    snprintf(server->addr, sizeof(server->addr), "%s", record->addr);
    set_rack(registry, server, record->rack);
    COPY_TEXT(server->dir, record->dir != NULL ? record->dir : "");
    set_host(server, record->host);
    set_labels(server, record->labels);
    (void)set_machine(registry, server, record->machine);
    server->duty = record->duty;
    server->drain.was_drained = record->drained;
    server->behind = record->behind;
    server->missed_deletions = record->missed_deletions;
    server->credential_until_s = record->credential_until_s;
    server->maintenance_until_ms = record->maintenance_until_ms;
    registry->forgotten_count += record->forgotten - server->forgotten;
    server->forgotten = record->forgotten;
    server->down_saved = record->down;
    server->down_since_ms = record->down ? record->down_since_ms : now_ms;
    server->heard_ms = now_ms;
    return GFS_OK;
}

void registry_lead(struct registry *registry)
{
    for (size_t i = 0; i < registry->count; i++) {
        registry->servers[i]->only_heard = true; /* unless the records have it */
        registry->servers[i]->unsaved = false;
        registry->servers[i]->met = false;
    }
}

void registry_follow(struct registry *registry, uint64_t dead_after_ms)
{
    assert(registry->up_count == 0);
    registry->dead_after_ms = dead_after_ms;
    for (size_t i = 0; i < registry->count; i++) {
        struct registry_server *server = registry->servers[i];
        const struct registry_server was = *server;
        *server = (struct registry_server){.slot = was.slot,
                                           .rack_id = was.rack_id,
                                           .machine_id = was.machine_id,
                                           .forgotten = was.forgotten,
                                           .known = was.known,
                                           .mark = was.mark,
                                           .down_since_ms = was.down_since_ms,
                                           .by_uuid = was.by_uuid};
        memcpy(server->uuid, was.uuid, GFS_UUID_BYTES);
        COPY_TEXT(server->id, was.id);
        COPY_TEXT(server->addr, was.addr);
        COPY_TEXT(server->rack, was.rack);
        COPY_TEXT(server->machine, was.machine);
        set_host(server, was.host);
    }
}

bool registry_is_to_save(const struct registry_server *server)
{
    return server->unsaved && !server->only_heard;
}

void registry_forget(struct registry *registry, struct registry_server *server)
{
    assert(!server->up && !server->forgotten);
    server->forgotten = true;
    server->unsaved = false;
    server->known = false;
    server->reported_handle = 0;
    server->slow = false;
    server->displaced = false;
    server->duty = REGISTRY_IN_SERVICE;
    server->maintenance_until_ms = 0;
    server->addr[0] = '\0';
    registry->forgotten_count++;
}

size_t registry_known_count(const struct registry *registry)
{
    return registry->count - registry->forgotten_count;
}

bool registry_has_unreported(const struct registry *registry)
{
    for (size_t i = 0; i < registry->count; i++) {
        if (!registry->servers[i]->known && !registry->servers[i]->forgotten) {
            return true;
        }
    }
    return false;
}

static int by_value(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

void registry_count_machines(const struct registry *registry, uint32_t *ret_up, uint32_t *ret_down)
{
    /* Sorted by machine, and within a machine the servers that are up come first. */
    uint64_t keys[REGISTRY_SERVERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (!server->forgotten) {
            keys[count++] = (uint64_t)server->machine_id << 1 | !server->up;
        }
    }
    if (count > 0) {
        qsort(keys, count, sizeof(keys[0]), by_value);
    }
    *ret_up = *ret_down = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || keys[i] >> 1 != keys[i - 1] >> 1) {
            *ret_down += (keys[i] & 1) != 0;
            *ret_up += (keys[i] & 1) == 0;
        }
    }
}

enum gfs_err registry_heartbeat(struct registry *registry, const uint8_t *uuid, const void *link,
                                const struct registry_load *load, uint64_t now_ms,
                                struct registry_server **ret_server)
{
    struct registry_server *server = registry_find(registry, uuid);
    if (server == NULL || !server->up || server->link != link) {
        return GFS_ERR_UNKNOWN_SERVER;
    }
    server->load = *load;
    server->heard_ms = now_ms;
    server->doubts -= server->doubts > 0;
    *ret_server = server;
    return GFS_OK;
}

bool registry_may_come_back(const struct registry_server *server, uint64_t now_ms,
                            uint64_t within_ms)
{
    return !server->up && !server->forgotten && now_ms < server->down_since_ms + within_ms;
}

void registry_view(struct registry *registry, const struct registry_server *by, const char *addr,
                   uint32_t answer_ms, uint64_t now_ms)
{
    struct registry_server *server = NULL;
    HASH_FIND(by_addr, registry->by_addr, addr, strlen(addr), server);
    if (server != NULL && server != by) {
        struct registry_view *place = &server->views[0];
        for (size_t j = 0; j < REGISTRY_VIEWS_MAX; j++) {
            struct registry_view *view = &server->views[j];
            if (view->at_ms != 0 && view->by == by->slot) {
                place = view;
                break;
            }
            place = view->at_ms < place->at_ms ? view : place;
        }
        *place = (struct registry_view){.at_ms = now_ms, .answer_ms = answer_ms, .by = by->slot};
    }
}

uint32_t registry_answer_ms(const struct registry_server *server, uint64_t now_ms)
{
    uint32_t best_ms = UINT32_MAX, count = 0;
    for (size_t i = 0; i < REGISTRY_VIEWS_MAX; i++) {
        const struct registry_view *view = &server->views[i];
        if (view->at_ms != 0 && now_ms < view->at_ms + REGISTRY_VIEW_MS) {
            best_ms = view->answer_ms < best_ms ? view->answer_ms : best_ms;
            count++;
        }
    }
    return count >= 2 ? best_ms : 0;
}

bool registry_is_failing(const struct registry_server *server)
{
    return server->load.hangs || server->load.failing[0] != '\0';
}

bool registry_has_rival(const struct registry_server *server, uint64_t now_ms)
{
    return server->rival[0] != '\0' && now_ms - server->rival_ms < REGISTRY_RIVAL_GONE_MS;
}

bool registry_takes_chunks(const struct registry_server *server)
{
    return server->up && server->duty == REGISTRY_IN_SERVICE && !server->load.read_only &&
           !registry_is_failing(server);
}

struct registry_server *registry_disconnect(struct registry *registry, const void *link,
                                            uint64_t now_ms)
{
    struct registry_server *server = NULL;
    HASH_FIND(by_link, registry->by_link, &link, sizeof(link), server);
    if (server != NULL) {
        mark_down(registry, server);
        server->down_since_ms = now_ms;
        server->unsaved = true;
        server->link = NULL;
        server->reported = false;
        server->load.requests = server->load.read_us = server->load.commit_us = 0;
    }
    return server;
}

struct registry_server *registry_next_silent(struct registry *registry, uint64_t now_ms,
                                             size_t *cursor)
{
    for (; *cursor < registry->count; (*cursor)++) {
        struct registry_server *server = registry->servers[*cursor];
        if (server->up && is_silent(registry, server, now_ms)) {
            (*cursor)++;
            return server;
        }
    }
    return NULL;
}

void registry_decay(struct registry *registry)
{
    for (size_t i = 0; i < registry->count; i++) {
        registry->servers[i]->recent -= (registry->servers[i]->recent + 7) / 8;
    }
}

void registry_miss_deletions(struct registry *registry, uint16_t slot, uint64_t count)
{
    struct registry_server *server = registry_get(registry, slot);
    if (count > 0 && !server->forgotten) {
        server->missed_deletions += count;
        server->unsaved = true;
    }
}

void registry_doubt(struct registry *registry, uint16_t slot)
{
    if (slot < registry->count) {
        registry->servers[slot]->doubts = REGISTRY_DOUBTS;
    }
}

bool registry_all_bind(const struct registry *registry)
{
    return registry->unbound_count == 0;
}

uint32_t registry_heartbeat_ms(const struct registry *registry, uint64_t least_ms,
                               uint64_t lease_ms)
{
    uint64_t wanted_ms = registry->count * 1000 / REGISTRY_HEARTBEATS_PER_S;
    uint64_t most_ms = min_u64(lease_ms / 4, registry->dead_after_ms / 3);
    return (uint32_t)max_u64(least_ms, min_u64(wanted_ms, most_ms));
}
