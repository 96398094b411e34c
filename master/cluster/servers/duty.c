#include "duty.h"

static void set_duty(struct registry_server *server, enum registry_duty duty, uint64_t until_ms)
{
    server->unsaved =
        server->unsaved || server->duty != duty || server->maintenance_until_ms != until_ms;
    server->duty = duty;
    server->maintenance_until_ms = until_ms;
}

void duty_drain(struct registry_server *server)
{
    if (server->duty != REGISTRY_DRAINING) {
        drain_begin(&server->drain);
    }
    set_duty(server, REGISTRY_DRAINING, 0);
}

enum gfs_err duty_undrain(struct registry_server *server, const char **ret_why)
{
    if (server->duty == REGISTRY_MAINTENANCE) {
        *ret_why = "it is in maintenance, not being drained; end that with maintenance --end";
        return GFS_ERR_INVAL;
    }
    set_duty(server, REGISTRY_IN_SERVICE, 0);
    return GFS_OK;
}

static enum gfs_err refuse_draining(const struct registry_server *server, const char **ret_why)
{
    if (server->duty != REGISTRY_DRAINING) {
        return GFS_OK;
    }
    *ret_why = "it is being drained; undrain it first";
    return GFS_ERR_INVAL;
}

enum gfs_err duty_maintain(struct registry_server *server, uint64_t until_ms, const char **ret_why)
{
    enum gfs_err err = refuse_draining(server, ret_why);
    if (err == GFS_OK) {
        set_duty(server, REGISTRY_MAINTENANCE, until_ms);
    }
    return err;
}

enum gfs_err duty_end_maintenance(struct registry_server *server, const char **ret_why)
{
    enum gfs_err err = refuse_draining(server, ret_why);
    if (err == GFS_OK) {
        set_duty(server, REGISTRY_IN_SERVICE, 0);
    }
    return err;
}

enum gfs_err duty_forget(const struct registry_server *server, const char **ret_why)
{
    if (server->up) {
        *ret_why = "drain it, stop it, then forget it";
        return GFS_ERR_SERVER_UP;
    }
    return GFS_OK;
}

bool duty_tick(struct registry_server *server, uint64_t now_ms)
{
    if (server->duty != REGISTRY_MAINTENANCE || now_ms < server->maintenance_until_ms) {
        return false;
    }
    set_duty(server, REGISTRY_IN_SERVICE, 0);
    return true;
}

bool duty_may_stop(const struct registry *registry, const struct registry_server *server)
{
    bool may_stop = server->duty == REGISTRY_MAINTENANCE;
    for (size_t i = 0; server->duty == REGISTRY_DRAINING && i < registry->count; i++) {
        const struct registry_server *other = registry->servers[i];
        if (other->machine_id != server->machine_id || other->forgotten) {
            continue;
        }
        if (other->duty == REGISTRY_IN_SERVICE) {
            return false;
        }
        may_stop |= other->duty == REGISTRY_MAINTENANCE;
    }
    return may_stop;
}

const char *duty_text(enum registry_duty duty)
{
    switch (duty) {
    case REGISTRY_DRAINING:
        return "draining";
    case REGISTRY_MAINTENANCE:
        return "maintenance";
    default:
        return "in service";
    }
}
