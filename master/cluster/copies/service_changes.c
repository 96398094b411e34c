#include "service_changes.h"

#include <stdlib.h>
#include <string.h>

#include "common/kv/kv.h"

/* A server that is down this long loses its share of the records to other servers. */
#define AWAY_MS    600000U
#define LOOK_MS    500U
#define NOTE_SLICE 2000U
#define NOTE_RANKS 500000U /* keys of a slice, times servers */
#define TRIM_SLICE 2000U
/* With many servers, the gap grows. */
#define GAP_MS          200U
#define GAP_MAX_MS      5000U
#define CALLS_PER_S     400U
#define CHECKPOINT_GAPS 5U

static struct export_log *log_of(const struct service_tell *tell)
{
    return service_parts(tell->service)->export_log;
}

uint64_t service_tell_gap_ms(const struct service_tell *tell)
{
    uint64_t wanted_ms = service_registry(tell->service)->count * 1000 / CALLS_PER_S;
    return min_u64(max_u64(wanted_ms, GAP_MS), GAP_MAX_MS);
}

/* ---- servers ------------------------------------------------------------------------------- */

static bool set_server(struct service_tell *tell, const struct registry_server *server, bool leaves)
{
    uint64_t hash = leaves ? 0 : max_u64(export_hash(server->uuid, GFS_UUID_BYTES), 1);
    return export_set_server(tell->export, server->slot, hash,
                             (uint32_t)export_hash(server->machine, strlen(server->machine)));
}

static void set_behind(struct registry_server *server, bool behind)
{
    server->unsaved = server->unsaved || server->behind != behind;
    server->behind = behind;
}

/* Only a server that has its share, and is expected back, remains an owner while it is down. */
static bool is_gone(const struct service_tell *tell, const struct registry_server *server,
                    uint64_t now_ms)
{
    if (server->up) {
        return !takes_copies(tell, server->slot);
    }
    return server->forgotten || registry_is_first_release(server) ||
           server->duty == REGISTRY_DRAINING || !export_tracks(tell->export, server->slot) ||
           now_ms - server->down_since_ms >= AWAY_MS;
}

static void look_at_servers(struct service_tell *tell, uint64_t now_ms)
{
    const struct registry *registry = service_registry(tell->service);
    size_t writable = 0;
    tell->look_ms = now_ms + LOOK_MS;
    for (size_t slot = 0; slot < registry->count; slot++) {
        writable += registry->servers[slot]->up && !registry->servers[slot]->load.read_only;
    }
    for (size_t slot = 0; slot < registry->count; slot++) {
        const struct registry_server *server = registry->servers[slot];
        tell->is_full[slot] =
            server->load.read_only && writable >= EXPORT_COPIES &&
            (export_has_failed(tell->export, slot) || !export_tracks(tell->export, slot));
        if (set_server(tell, server, is_gone(tell, server, now_ms))) {
            tell->quiet_since_ms = now_ms;
        }
    }
}

void service_tell_mark_behind(struct service_tell *tell)
{
    bool drops = export_pass_has_mode(tell->export, EXPORT_ALL);
    for (size_t slot = 0; slot < service_registry(tell->service)->count; slot++) {
        struct registry_server *server = registry_get(service_registry(tell->service), slot);
        if (!server->forgotten && (!export_tracks(tell->export, slot) || (drops && !server->up))) {
            set_behind(server, true);
            tell->behind_until = tell->entries.position;
        }
    }
    service_records_save(tell->service);
}

/* Deletions wait for the server that lags most. */
static void watch_servers(struct service_tell *tell)
{
    struct service *service = tell->service;
    uint32_t stage = export_next_stage(tell->export);
    uint32_t lag = 0;
    for (size_t slot = 0; slot < service_registry(service)->count; slot++) {
        struct registry_server *server = registry_get(service_registry(service), slot);
        tell->up[slot] = takes_copies(tell, slot);
        if (!tell->up[slot]) {
            continue;
        }
        lag = max_u64(lag, export_lag(tell->export, slot));
        if (server->behind && export_is_current(tell->export, slot, tell->behind_until)) {
            set_behind(server, false);
        }
    }
    bool may_convert = ns_format_number(service_ns(service)) >= RECORD_FORMAT_CODING;
    collect_set_stages(service_collect(service), stage, may_convert ? stage - lag : stage);
}

/* ---- keys ---------------------------------------------------------------------------------- */

bool tell_outlives_record(const struct chunkmap *map, const uint8_t *key, size_t key_bytes)
{
    if (key_bytes != RECORD_NAME_KEY_BYTES || key[0] != RECORD_KIND_CHUNK) {
        return false;
    }
    const struct chunk *chunk = chunkmap_find(map, be64_get(key + 1));
    return chunk != NULL && chunk_released(chunk) && chunk_codings(map, chunk) > 0;
}

void service_tell_note(struct service_tell *tell)
{
    struct export_entries *entries = &tell->entries;
    const struct chunkmap *map = ns_chunkmap(service_ns(tell->service));
    const uint8_t *key = NULL;
    size_t key_bytes = 0;
    size_t slice = min_u64(NOTE_SLICE, NOTE_RANKS / (service_registry(tell->service)->count + 1));
    for (size_t i = 0; i < slice && export_entries_next(entries, &key, &key_bytes); i++) {
        if (tell_outlives_record(map, key, key_bytes)) {
            export_hold(tell->export, key, key_bytes, entries->position + 1);
        } else {
            export_note(tell->export, key, key_bytes, entries->position + 1);
        }
    }
    if (!has_unnoted_entries(tell)) {
        free(entries->data);
        *entries = (struct export_entries){.position = entries->position, .last = entries->last};
    }
    if (tell->is_in_stage && entries->position == entries->last) {
        tell->is_in_stage = false;
        export_end_stage(tell->export, entries->position);
    }
}

/* ---- checkpoints --------------------------------------------------------------------------- */

/* After a recovery, chunkservers may have records that this master lacks. They stay until the
 * operator gives up their chunks, and from then on a rebuild must not bring those files back. */
static uint64_t identity_of(const struct service_tell *tell)
{
    const struct ns_origin *origin = ns_origin(service_ns(tell->service));
    uint64_t kinds = 0;
    for (int kind = 'A'; kind <= 'Z'; kind++) {
        kinds = kinds << 1U | record_kind_lacks(kind, RECORD_NOT_COPIED);
    }
    const uint64_t parts[] = {origin->epoch, origin->keeps_unknown, kinds,
                              export_reader_seal_id(tell->reader)};
    return export_hash(parts, sizeof(parts));
}

bool service_tell_save_checkpoint(struct service_tell *tell)
{
    struct service *service = tell->service;
    struct export_checkpoint checkpoint = tell->checkpoint;
    checkpoint.epoch = service_parts(service)->epoch;
    if (journal_full(service_journal(service)) ||
        export_checkpoint_put(tell->export, &checkpoint, service_changes(service)) != GFS_OK) {
        return false;
    }
    tell->checkpoint = checkpoint;
    service_save_as(service, service_changes(service), SAVE_ASIDE, NULL);
    tell->checkpoint_ms = loop_now_ms() + CHECKPOINT_GAPS * service_tell_gap_ms(tell);
    return true;
}

/* The entry at the checkpoint's position stays, because it may be the head. */
static void trim_log(struct service_tell *tell)
{
    struct service *service = tell->service;
    struct export_checkpoint *checkpoint = &tell->checkpoint;
    if (checkpoint->trimmed + 1 >= checkpoint->position || journal_full(service_journal(service))) {
        return;
    }
    uint64_t to = min_u64(checkpoint->position - 1, checkpoint->trimmed + TRIM_SLICE);
    if (export_log_trim(checkpoint->trimmed, to, service_changes(service)) == GFS_OK) {
        service_save_as(service, service_changes(service), SAVE_ASIDE, NULL);
        checkpoint->trimmed = to;
    }
}

enum gfs_err service_tell_resume(struct service_tell *tell)
{
    struct service *service = tell->service;
    static const uint8_t KEY[] = {RECORD_PREFIX(EXPORT_CHECKPOINT)};
    struct kv_value value = {0};
    enum gfs_err err = kv_get(service_parts(service)->kv, KEY, sizeof(KEY), &value);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return err;
    }
    for (size_t slot = 0; slot < service_registry(service)->count; slot++) {
        set_server(tell, registry_get(service_registry(service), slot), false);
    }
    tell->first_head = tell->behind_until = export_log_head(log_of(tell));
    tell->checkpoint = (struct export_checkpoint){
        .epoch = service_parts(service)->epoch,
        .identity = identity_of(tell),
        .position = tell->first_head,
    };
    export_checkpoint_load(tell->export, (const uint8_t *)value.data, value.len_bytes,
                           &tell->checkpoint);
    kv_value_release(&value);
    tell->entries.position = tell->entries.last = tell->checkpoint.position;
    /* A start writes this record before there is a log. */
    export_note(tell->export, (const uint8_t[]){RECORD_KIND_SUPER}, 1, UINT64_MAX);
    service_tell_save_checkpoint(tell);
    return GFS_OK;
}

void service_tell_take_changes(struct service_tell *tell)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t identity = identity_of(tell);
    if (identity != tell->checkpoint.identity) {
        tell->checkpoint.identity = identity;
        export_doubt_all(tell->export);
    }
    if (now_ms >= tell->look_ms) {
        look_at_servers(tell, now_ms);
    }
    if (!tell->is_in_stage) {
        tell->is_in_stage = true;
        tell->entries.last = export_log_head(log_of(tell));
    }
    service_tell_note(tell);
    watch_servers(tell);
    if ((now_ms >= tell->checkpoint_ms && export_checkpoint_is_due(tell->export)) ||
        tell->checkpoint.epoch != service_parts(tell->service)->epoch) {
        service_tell_save_checkpoint(tell);
    }
    trim_log(tell);
}
