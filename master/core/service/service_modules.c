/* Runs the modules' life: their start, their ticks and their end. */
#include <stdlib.h>
#include <string.h>

#include "service_core.h"
#include "service_op.h"

static const struct master_module *const MODULES[] = {
#define MODULE(name, state) &name##_module,
#include "modules.tbl"
#undef MODULE
};

static const enum module_id RECORD_OWNERS[] = {
#define RECORD(name, first, second, least, most, message, owner, ...) MODULE_##owner,
#include "master/core/tables/records.tbl"
#undef RECORD
};

const struct master_module *modules_by_hook[MODULE_HOOKS][MODULE_COUNT + 1];

/* A request passes a dozen hooks, and should not look at every module for each of them. */
__attribute__((constructor)) static void index_hooks(void)
{
    size_t counts[MODULE_HOOKS] = {0};
    for (size_t id = 0; id < MODULE_COUNT; id++) {
        void (*hooks[MODULE_HOOKS])(void);
        memcpy(hooks, MODULES[id], sizeof(hooks));
        for (size_t hook = 1; hook < MODULE_HOOKS; hook++) { /* the first member is no hook */
            if (hooks[hook] != NULL) {
                modules_by_hook[hook][counts[hook]++] = MODULES[id];
            }
        }
    }
}

void *service_module_state(const struct service *service, enum module_id id)
{
    return service->states[id];
}

/* ---- start ---- */

struct loading {
    struct service *service;
    const struct master_module *module;
};

static enum gfs_err load_record(void *arg, const struct change *record)
{
    const struct loading *loading = arg;
    return loading->module->load(loading->service, record);
}

static enum gfs_err start_module(struct service *service, enum module_id id)
{
    const struct master_module *module = MODULES[id];
    struct loading loading = {service, module};
    bool loads = module->load != NULL && service->parts.kv != NULL;
    enum gfs_err err = module->init != NULL ? module->init(service) : GFS_OK;
    for (enum record_type type = 0; loads && err == GFS_OK && type < RECORD_TYPES; type++) {
        if (RECORD_OWNERS[type] == id) {
            err = journal_load(service->parts.kv, type, load_record, &loading);
        }
    }
    if (err == GFS_OK && module->start != NULL) {
        module->start(service);
    }
    return err;
}

enum gfs_err modules_start(struct service *service)
{
    for (size_t id = 0; id < MODULE_COUNT; id++) {
        size_t bytes = MODULES[id]->state_bytes;
        if (bytes > 0 && (service->states[id] = calloc(1, bytes)) == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
    }
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && service->module_count < MODULE_COUNT) {
        err = start_module(service, service->module_count++);
    }
    return err;
}

void modules_configure(struct service *service)
{
    FOR_MODULES_WITH (configure) {
        module->configure(service);
    }
}

void modules_tick(struct service *service)
{
    FOR_MODULES_WITH (tick) {
        module->tick(service);
    }
    FOR_MODULES_WITH (maintain) {
        if (!service->is_outdated) {
            module->maintain(service);
        }
    }
    if (++service->tick_count % (1000 / SERVICE_TICK_MS) == 0) {
        FOR_MODULES_WITH (each_second) {
            module->each_second(service);
        }
    }
    FOR_MODULES_WITH (end_tick) {
        module->end_tick(service);
    }
}

/* ---- end ---- */

void modules_stop(struct service *service)
{
    for (size_t id = service->module_count; id-- > 0;) {
        if (MODULES[id]->stop != NULL) {
            MODULES[id]->stop(service);
        }
    }
}

void modules_join(struct service *service)
{
    for (size_t id = service->module_count; id-- > 0;) {
        if (MODULES[id]->join != NULL) {
            MODULES[id]->join(service);
        }
    }
}

void modules_release(struct service *service)
{
    for (size_t id = service->module_count; id-- > 0;) {
        if (MODULES[id]->release != NULL) {
            MODULES[id]->release(service);
        }
    }
    for (size_t id = 0; id < MODULE_COUNT; id++) {
        free(service->states[id]);
    }
}
