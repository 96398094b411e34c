/* Keeps the walks over all chunks from using the loop of a healthy master all the time. */
#include <sys/param.h>

#include "master/cluster/servers/servers_module.h"
#include "repair_module.h"

#define CHUNKS_PER_MS 10U
#define PAUSE_MAX_MS  2000U

struct walk_pause service_walk_pause(const struct service *service)
{
    uint64_t chunks = ns_chunkmap(service_ns(service))->live_count;
    return (struct walk_pause){loop_now_ms() + MIN(chunks / CHUNKS_PER_MS, PAUSE_MAX_MS),
                               service_registry(service)->up_count};
}

bool service_walk_is_paused(const struct service *service, struct walk_pause pause)
{
    return loop_now_ms() < pause.until_ms && !service_is_starting(service) &&
           pause.up_count == service_registry(service)->up_count;
}
