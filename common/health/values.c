/* The names and figures that gfsctl, the status page and the metrics show alike. Layer 5. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "health.h"

#define MINUTE_S   INT64_C(60)
#define HOUR_S     (60 * MINUTE_S)
#define DAY_S      (24 * HOUR_S)
#define EXPIRING_S (30 * DAY_S)

const char *health_level_name(enum health_level level)
{
    static const char *const NAMES[] = {"hint", "warning", "critical"};
    return NAMES[level];
}

const char *health_verdict(const struct health *health)
{
    return health->level == HEALTH_HINT ? "healthy" : health_level_name(health->level);
}

const char *health_backup_name(const Gfs__BackupInfo *backup)
{
    return backup->kind == GFS__BACKUP_KIND__BACKUP_ARCHIVE ? "archive" : "metadata";
}

const char *health_span(char buffer[HEALTH_SPAN_BYTES], int64_t span_s)
{
    static const struct {
        int64_t s;
        const char *name;
    } UNITS[] = {{DAY_S, "days"}, {HOUR_S, "h"}, {MINUTE_S, "min"}, {1, "s"}};
    size_t i = 0;
    while (UNITS[i].s > 1 && span_s < 2 * UNITS[i].s) {
        i++;
    }
    snprintf(buffer, HEALTH_SPAN_BYTES, "%" PRId64 " %s", span_s > 0 ? span_s / UNITS[i].s : 0,
             UNITS[i].name);
    return buffer;
}

const char *health_frontend_machine(const Gfs__Frontend *frontend)
{
    return frontend->machine[0] != '\0' ? frontend->machine : frontend->host;
}

size_t health_ip_of(const char *addr, bool has_port, const char **ret_ip)
{
    const char *port = has_port ? strrchr(addr, ':') : NULL;
    size_t len = port != NULL ? (size_t)(port - addr) : strlen(addr);
    bool has_brackets = len >= 2 && addr[0] == '[';
    *ret_ip = addr + has_brackets;
    return has_brackets ? len - 2 : len;
}

const char *health_machine_at(const struct health_input *input, const char *addr)
{
    for (size_t i = 0; input->servers != NULL && i < input->servers->n_servers; i++) {
        if (addr_is_same_host(addr, input->servers->servers[i]->addr)) {
            return input->servers->servers[i]->host;
        }
    }
    return "";
}

const char *health_daemon(char buffer[HEALTH_PLACE_BYTES], const char *addr, const char *machine)
{
    bool is_named = machine_is_word(machine);
    snprintf(buffer, HEALTH_PLACE_BYTES, "%s%s%s", addr, is_named ? " on " : "",
             is_named ? machine : "");
    return buffer;
}

void health_place(const Gfs__Frontend *frontend, char ret_place[HEALTH_PLACE_BYTES])
{
    const char *name = frontend->name, *ip = frontend->ip;
    const char *machine = health_frontend_machine(frontend), *on = name[0] != '\0' ? " on " : "";
    if (strstr(name, "0.0.0.0:") == name || strstr(name, "[::]:") == name ||
        (strncmp(name, ip, strlen(ip)) == 0 && name[strlen(ip)] == ':')) {
        bool is_named = strcmp(machine, ip) != 0;
        snprintf(ret_place, HEALTH_PLACE_BYTES, "%s%s%s%s", ip, strrchr(name, ':'),
                 is_named ? on : "", is_named ? machine : "");
    } else if (frontend->machine[0] != '\0') {
        snprintf(ret_place, HEALTH_PLACE_BYTES, "%s%s%s", name, on, machine);
    } else {
        snprintf(ret_place, HEALTH_PLACE_BYTES, "%s%s%s (%s)", name, on, machine, ip);
    }
}

bool health_is_expiring(int64_t until_s, bool renews, int64_t now_s)
{
    return until_s > 0 && !renews && until_s - EXPIRING_S < now_s;
}

const char *health_server_state(const Gfs__ServerInfo *server)
{
    if (server->state[0] != '\0') {
        return server->state;
    }
    if (!server->up) {
        return "down";
    }
    return server->read_only ? "full" : "up";
}

uint64_t health_writable_bytes(const struct health_input *input)
{
    const Gfs__StatfsReply *fs = input->statfs;
    if (fs->status == NULL) {
        return fs->capacity_bytes > fs->used_bytes ? fs->capacity_bytes - fs->used_bytes : 0;
    }
    if (fs->status->write_blocker[0] != '\0') {
        return 0;
    }
    bool knows_replicas = input->status != NULL && input->status->replicas > 0;
    return fs->status->writable_bytes / (knows_replicas ? input->status->replicas : 1);
}
