/* The life of the lease table. */
#include "lease_module.h"

static enum gfs_err init(struct service *service)
{
    const struct master_options *options = service_options(service);
    struct lease_options lease_options = {
        .lease_ms = (uint32_t)options->lease_ms,
        .min_replicas = (uint32_t)options->min_replicas,
        .waiters_max = (uint32_t)options->ops_max,
        .epoch = service_parts(service)->epoch,
        .version_offset = service_parts(service)->version_offset,
    };
    return lease_table_new(&lease_options, &module_leases(service)->table);
}

static void configure(struct service *service)
{
    lease_set_min_replicas(service_leases(service),
                           (uint32_t)service_options(service)->min_replicas);
}

static void tick(struct service *service)
{
    lease_tick(service_leases(service), loop_now_ms());
}

static void stop(struct service *service)
{
    if (service_leases(service) != NULL) {
        lease_table_close(service_leases(service));
        service_run_effects(service);
    }
}

static void release(struct service *service)
{
    lease_table_free(service_leases(service));
}

const struct master_module leases_module = {
    .state_bytes = sizeof(struct service_leases),
    .init = init,
    .configure = configure,
    .tick = tick,
    .end_tick = service_run_effects,
    .stop = stop,
    .release = release,
};
