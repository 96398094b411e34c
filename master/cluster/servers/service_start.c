/* Shortly after a start, chunkservers that have not reported yet are waited for. */
#include "servers_module.h"

bool service_is_starting(const struct service *service)
{
    uint64_t age_ms = loop_now_ms() - module_servers(service)->started_ms;
    return age_ms < service_options(service)->startup_wait_ms;
}

/* True shortly after a start without server records: unknown servers may still register. */
static bool knows_nobody(const struct service *service)
{
    return module_servers(service)->known_at_start == 0 &&
           loop_now_ms() - module_servers(service)->started_ms < SERVICE_STRANGERS_MS;
}

bool service_awaits_reports(const struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (!server->known &&
            (server->up || registry_may_come_back(server, now_ms, SERVICE_COMES_BACK_MS))) {
            return true;
        }
    }
    return knows_nobody(service);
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
