#include "service_changes.h"

/* A server that is down this long loses its share of the records to other servers. */
#define TELL_AWAY_MS    600000U
#define TELL_NOTE_SLICE 2000U
#define TELL_NOTE_RANKS 500000U /* keys of a slice, times servers */

static void note(struct service_tell *tell)
{
    const uint8_t *key;
    size_t key_bytes;
    if (!tell->has_mail) {
        tell->has_mail = tell_inbox_take(service_parts(tell->service)->inbox, &tell->mail);
    }
    size_t slice =
        min_u64(TELL_NOTE_SLICE, TELL_NOTE_RANKS / (service_registry(tell->service)->count + 1));
    for (size_t i = 0; tell->has_mail && i < slice; i++) {
        if (!tell_mail_next(&tell->mail, &key, &key_bytes)) {
            if (tell->mail.lost) {
                tell_lost(tell->tell);
            }
            tell_mail_release(&tell->mail);
            tell->has_mail = false;
        } else if (!tell_outlives_record(ns_chunkmap(service_ns(tell->service)), key, key_bytes)) {
            tell_note(tell->tell, key, key_bytes);
        }
    }
    if (!tell->has_mail) {
        tell_end_stage(tell->tell);
    }
}

static void pace_deletions(struct service_tell *tell)
{
    struct service *service = tell->service;
    bool may_convert = ns_format_number(service_ns(service)) >= RECORD_FORMAT_CODING;
    uint32_t stage = tell_next_stage(tell->tell), lag = 0;
    for (uint16_t slot = 0; may_convert && slot < service_registry(service)->count; slot++) {
        if (takes_copies(tell, slot) && tell_lag(tell->tell, slot) > lag) {
            lag = tell_lag(tell->tell, slot);
        }
    }
    collect_set_stages(service_collect(service), stage, stage - lag);
}

static void look_at_servers(struct service_tell *tell, uint64_t now_ms)
{
    for (size_t slot = 0; slot < service_registry(tell->service)->count; slot++) {
        const struct registry_server *server = registry_get(service_registry(tell->service), slot);
        bool known = tell_knows_server(tell->tell, slot);
        bool gone = server->forgotten || registry_is_first_release(server) ||
                    (!server->up && now_ms - server->down_since_ms >= TELL_AWAY_MS);
        if (known && gone) {
            tell_remove_server(tell->tell, slot);
        } else if (!known && !gone) {
            tell_add_server(tell->tell, slot, server->uuid);
            tell->quiet_since_ms = now_ms;
        }
        tell_set_machine(tell->tell, slot, server->machine_id);
    }
}

void service_tell_take_changes(struct service_tell *tell)
{
    look_at_servers(tell, loop_now_ms());
    note(tell);
    pace_deletions(tell);
}
