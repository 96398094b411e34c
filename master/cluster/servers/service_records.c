/*
 * Chunkserver records in the journal's database, one per server. A record is written when the
 * server first registers or moves, when its duty changes, and when it goes down or comes back. So a
 * server that has not returned since the master's restart is still known, as down.
 */
#include <string.h>

#include "common/process/process.h"
#include "foreign.h"
#include "servers_module.h"
#include "store.pb-c.h"

#define RECORDS_KEY_BYTES (1u + GFS_UUID_BYTES)
#define RECORDS_MAX_BYTES                                                            \
    (120u + REGISTRY_DIR_BYTES + REGISTRY_HOST_MAX_BYTES + REGISTRY_ADDR_MAX_BYTES + \
     REGISTRY_RACK_MAX_BYTES + LABEL_LIST_BYTES + MACHINE_NAME_BYTES)

static void fill_key(const struct registry_server *server, uint8_t ret_key[RECORDS_KEY_BYTES])
{
    ret_key[0] = RECORD_KIND_SERVER;
    memcpy(ret_key + 1, server->uuid, GFS_UUID_BYTES);
}

enum gfs_err service_records_reserve(struct service *service)
{
    return changes_reserve(service_changes(service), RECORDS_MAX_BYTES);
}

void service_records_put(struct service *service, struct registry_server *server)
{
    uint8_t key[RECORDS_KEY_BYTES];
    Gfs__ServerRecord record = GFS__SERVER_RECORD__INIT;
    fill_key(server, key);
    record.host = server->host;
    record.addr = server->addr;
    record.rack = server->rack;
    record.machine = server->machine;
    record.labels = server->label_text;
    record.dir = server->dir;
    record.duty = server->duty;
    record.drained = server->duty == REGISTRY_DRAINING && drain_is_finished(&server->drain);
    record.behind = server->behind;
    record.missed_deletions = server->missed_deletions;
    record.credential_until_s = server->credential_until_s;
    if (server->duty == REGISTRY_MAINTENANCE) {
        int64_t left_ms = (int64_t)(server->maintenance_until_ms - loop_now_ms());
        record.maintenance_until_ms = service_wall_ms() + left_ms;
        record.maintenance_left_ms = left_ms > 0 ? left_ms : 1;
    }
    record.forgotten = server->forgotten;
    if (!server->up && !server->forgotten) {
        uint64_t for_ms = loop_now_ms() - server->down_since_ms;
        record.down_since_ms = service_wall_ms() - (int64_t)for_ms;
    }
    server->down_saved = !server->up;
    record_put(service_changes(service), key, RECORDS_KEY_BYTES, &record.base);
    server->unsaved = false;
}

void service_records_delete(struct service *service, const struct registry_server *server)
{
    uint8_t key[RECORDS_KEY_BYTES];
    fill_key(server, key);
    changes_delete(service_changes(service), key, RECORDS_KEY_BYTES);
}

static void save(struct service *service, size_t first, size_t end)
{
    if (journal_full(service_journal(service))) {
        return;
    }
    for (size_t i = first; i < end; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (registry_is_to_save(server) && service_records_reserve(service) == GFS_OK) {
            service_records_put(service, server);
        }
    }
    service_save_if_changed(service);
}

void service_records_save(struct service *service)
{
    save(service, 0, service_registry(service)->count);
}

void service_records_save_one(struct service *service, struct registry_server *server)
{
    save(service, server->slot, server->slot + 1U);
}

/* ---- start --------------------------------------------------------------------------------- */

static bool is_sane(const Gfs__ServerRecord *record, size_t key_bytes)
{
    return record != NULL && key_bytes == RECORDS_KEY_BYTES &&
           strlen(record->addr) < REGISTRY_ADDR_MAX_BYTES &&
           strlen(record->rack) < REGISTRY_RACK_MAX_BYTES && record->duty <= REGISTRY_MAINTENANCE;
}

/* Converts a wall time before the master's start to the clock of loop_now_ms. */
static uint64_t from_wall(const struct service *service, int64_t wall_ms)
{
    int64_t ago_ms = service_wall_ms() - wall_ms;
    if (ago_ms <= 0) {
        return module_servers(service)->started_ms;
    }
    return (uint64_t)ago_ms < module_servers(service)->started_ms
               ? module_servers(service)->started_ms - (uint64_t)ago_ms
               : 0;
}

static enum gfs_err restore(struct service *service, const struct change *change)
{
    const uint8_t *key = change->key;
    size_t key_bytes = change->key_bytes;
    Gfs__ServerRecord *stored =
        gfs__server_record__unpack(NULL, change->value_bytes, change->value);
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (is_sane(stored, key_bytes)) {
        int64_t left_ms = stored->maintenance_until_ms - service_wall_ms();
        if (stored->maintenance_left_ms > 0 && left_ms > stored->maintenance_left_ms) {
            left_ms = stored->maintenance_left_ms; /* the clock went back: repair must not wait */
        }
        struct registry_record record = {
            .uuid = key + 1,
            .host = stored->host,
            .addr = stored->addr,
            .rack = stored->rack,
            .machine = stored->machine,
            .labels = stored->labels,
            .dir = stored->dir,
            .drained = stored->drained,
            .behind = stored->behind,
            .missed_deletions = stored->missed_deletions,
            .credential_until_s = stored->credential_until_s,
            .duty = (enum registry_duty)stored->duty,
            .forgotten = stored->forgotten,
        };
        if (record.duty == REGISTRY_MAINTENANCE) {
            record.maintenance_until_ms =
                module_servers(service)->started_ms + (left_ms > 0 ? (uint64_t)left_ms : 0);
        }
        if (stored->down_since_ms > 0) {
            record.down = true;
            record.down_since_ms = from_wall(service, stored->down_since_ms);
        }
        err = registry_restore(service_registry(service), &record,
                               module_servers(service)->started_ms);
        module_servers(service)->known_at_start += err == GFS_OK && !record.forgotten;
    }
    if (err != GFS_OK) {
        char text[37] = "?";
        if (key_bytes == RECORDS_KEY_BYTES) {
            uuid_format(key + 1, text);
        }
        log_event(LOG_ERROR, "server_record", "server=%s err=%s", text, gfs_err_name(err));
    }
    gfs__server_record__free_unpacked(stored, NULL);
    return err;
}

/* ---- the module ---------------------------------------------------------------------------- */

static enum gfs_err init(struct service *service)
{
    const struct master_options *options = service_options(service);
    struct service_servers *state = module_servers(service);
    struct registry *known = service_parts(service)->registry;
    state->started_ms = loop_now_ms();
    registry_init(&state->registry, options->heartbeat_ms * options->dead_missed);
    if (known != NULL) {
        state->registry = *known;
        registry_lead(&state->registry);
        memset(known, 0, sizeof(*known));
        /* The shadow knew where replicas were, but not their current state or unfinished writes:
         * that needs a new report. */
        for (size_t i = 0; i < state->registry.count; i++) {
            state->unheard[state->registry.servers[i]->slot] = true;
        }
    }
    enum gfs_err err = collect_new(options->collect_quarantine_s * 1000, &state->collect);
    if (err == GFS_OK) {
        collect_hold(state->collect, ns_origin(service_ns(service))->keeps_unknown);
    }
    return err;
}

static void configure(struct service *service)
{
    const struct master_options *options = service_options(service);
    service_registry(service)->dead_after_ms = options->heartbeat_ms * options->dead_missed;
    collect_set_quarantine(service_collect(service), options->collect_quarantine_s * 1000);
}

static void each_second(struct service *service)
{
    registry_decay(service_registry(service));
    service_agree_on_time(clocks_agreed_offset_ms(service_registry(service)));
    service_start_count_reports(service);
    if (service_parts(service)->foreign != NULL) {
        foreign_expire(service_parts(service)->foreign, service_registry(service), loop_now_ms());
    }
    collect_tick(service_collect(service), loop_now_ms());
}

static void release(struct service *service)
{
    collect_free(service_collect(service));
    if (service_parts(service)->registry != NULL) {
        *service_parts(service)->registry = *service_registry(service);
    } else {
        registry_release(service_registry(service));
    }
}

const struct master_module servers_module = {
    .state_bytes = sizeof(struct service_servers),
    .init = init,
    .load = restore,
    .configure = configure,
    .each_second = each_second,
    .release = release,
};
