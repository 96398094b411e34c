/* What modules may know of the core. */
#include "service_core.h"
#include "service_op.h"

const struct service_parts *service_parts(const struct service *service)
{
    return &service->parts;
}

struct namespace *service_ns(const struct service *service)
{
    return service->parts.ns;
}

struct chunk *service_live_chunk(const struct service *service, uint64_t handle)
{
    struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
    return chunk != NULL && !chunk_released(chunk) ? chunk : NULL;
}

const struct inode *service_chunk_owner(const struct service *service, uint64_t handle)
{
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
    return chunk != NULL ? ns_chunk_owner(service_ns(service), chunk) : NULL;
}

struct changes *service_changes(struct service *service)
{
    return &service->changes;
}

uint64_t *service_random(struct service *service)
{
    return &service->random_state;
}

const struct request *service_current_request(const struct service *service)
{
    return service->current;
}

struct service_load service_load(const struct service *service)
{
    return (struct service_load){service->op_count, service->request_us, service->tick_count};
}

bool service_is_stopping(const struct service *service)
{
    return service->stopping;
}

bool service_is_outdated(const struct service *service)
{
    return service->is_outdated;
}

bool service_may_flush(const struct service *service)
{
    return service->has_started && !service->is_outdated && !journal_failed(service->parts.journal);
}

void service_set_outdated(struct service *service, bool is_outdated)
{
    service->is_outdated = is_outdated;
}

void service_set_epoch(struct service *service, uint32_t epoch)
{
    service->parts.epoch = epoch;
}
