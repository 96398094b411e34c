/* Shortly after a start, chunkservers that have not reported yet are waited for. */
#include "servers_module.h"

#define MANY_SERVERS 100U /* these take long to connect, even if each has few chunks */

uint64_t service_start_ends_ms(const struct service *service)
{
    const struct service_servers *state = module_servers(service);
    return max_u64(state->started_ms + service_options(service)->startup_wait_ms,
                   state->reporting_until_ms);
}

bool service_is_starting(const struct service *service)
{
    return loop_now_ms() < service_start_ends_ms(service);
}

bool service_has_just_started(const struct service *service)
{
    uint64_t age_ms = loop_now_ms() - module_servers(service)->started_ms;
    return age_ms < service_options(service)->startup_wait_ms;
}

static void prolong(struct service *service, uint32_t pause_ms)
{
    struct service_servers *state = module_servers(service);
    if (service_is_starting(service) || !state->most_have_reported) {
        uint64_t until_ms = loop_now_ms() + pause_ms + service_options(service)->startup_wait_ms;
        state->reporting_until_ms = max_u64(state->reporting_until_ms, until_ms);
    }
}

void service_start_note_report(struct service *service, struct registry_server *server,
                               uint64_t last, uint32_t pause_ms)
{
    /* A server that keeps starting over must not hold up repair for ever. */
    if (server->known || last <= server->reported_handle) {
        return;
    }
    server->reported_handle = last;
    if (last != UINT64_MAX) {
        prolong(service, pause_ms);
    } else {
        service_start_note_arrival(service);
    }
}

void service_start_note_arrival(struct service *service)
{
    if (module_servers(service)->known_at_start >= MANY_SERVERS) {
        prolong(service, 0);
    }
}

void service_start_count_reports(struct service *service)
{
    struct service_servers *state = module_servers(service);
    size_t reported = 0;
    for (size_t i = 0; i < state->registry.count && !state->most_have_reported; i++) {
        reported += state->registry.servers[i]->known;
        state->most_have_reported =
            reported > 0 && 2 * reported >= registry_known_count(&state->registry);
    }
}

uint64_t service_late_until_ms(const struct service *service, const struct registry_server *server,
                               uint64_t patience_ms)
{
    if (server->forgotten) {
        return 0;
    }
    if (server->up) {
        return UINT64_MAX;
    }
    bool is_announced = server->duty == REGISTRY_MAINTENANCE;
    return (is_announced ? service_start_ends_ms(service) : server->down_since_ms) + patience_ms;
}

uint64_t service_reports_until_ms(const struct service *service, uint64_t patience_ms)
{
    uint64_t until_ms = 0;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (!server->known) {
            until_ms = max_u64(until_ms, service_late_until_ms(service, server, patience_ms));
        }
    }
    return until_ms;
}

bool service_expects_strangers(const struct service *service)
{
    return module_servers(service)->known_at_start == 0 &&
           service_registry(service)->forgotten_count == 0;
}

bool service_awaits_reports(const struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    return now_ms < service_reports_until_ms(service, SERVICE_COMES_BACK_MS) ||
           (service_expects_strangers(service) &&
            now_ms - module_servers(service)->started_ms < SERVICE_STRANGERS_MS);
}

bool service_has_late_replica(const struct service *service, const struct chunk *chunk,
                              uint64_t patience_ms)
{
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);
        if (location.state == CHUNK_LOCATION_OK && !server->met &&
            loop_now_ms() < service_late_until_ms(service, server, patience_ms)) {
            return true;
        }
    }
    return false;
}

bool service_is_somebody_unheard(const struct service *service)
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (!server->known || module_servers(service)->unheard[server->slot]) {
            return true;
        }
    }
    return false;
}

bool service_is_young(const struct service *service)
{
    return loop_now_ms() - module_servers(service)->started_ms < service_options(service)->lease_ms;
}
