/* Counts the daemons of each role by state and version. Layer 5. */
#include <string.h>

#include "health.h"

/* A client chooses its version, and it becomes the label of a metric. */
static bool is_plain(const char *version)
{
    size_t len = strspn(version, "0123456789.-+~abcdefghijklmnopqrstuvwxyz");
    return len > 0 && len < HEALTH_VERSION_BYTES && version[len] == '\0';
}

static void count(struct health_daemons *daemons, bool is_up, const char *version)
{
    if (!is_up) {
        daemons->down++;
        return;
    }
    const char *name = is_plain(version) ? version : "unknown";
    size_t i = 0;
    while (i < HEALTH_VERSIONS - 1 && daemons->versions[i].count > 0 &&
           strcmp(daemons->versions[i].name, name) != 0) {
        i++;
    }
    daemons->versions[i].name = i < HEALTH_VERSIONS - 1 ? name : "other versions";
    daemons->versions[i].count++;
    daemons->up++;
}

static void count_frontends(const Gfs__StatusReply *status, bool wants_gateways,
                            struct health_daemons *daemons)
{
    for (size_t i = 0; i < status->n_frontends; i++) {
        const Gfs__Frontend *frontend = status->frontends[i];
        if ((frontend->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY) == wants_gateways) {
            count(daemons, frontend->down_since_s == 0, frontend->version);
        }
    }
    const Gfs__FrontendCounts *all = wants_gateways ? status->gateways : status->mounts;
    if (all != NULL) { /* the list may be cut short */
        daemons->up = all->up;
        daemons->down = all->down;
    }
}

struct health_daemons health_count(const struct health_input *input, enum health_role role)
{
    static const char *const NAMES[HEALTH_ROLES] = {"master", "chunkserver", "gateway", "mount"};
    struct health_daemons daemons = {.role = NAMES[role]};
    if (role == HEALTH_MASTERS) {
        for (size_t i = 0; input->masters != NULL && i < input->masters->n_masters; i++) {
            const Gfs__MasterInfo *master = input->masters->masters[i];
            count(&daemons, strcmp(master->state, "up") == 0, master->version);
        }
    } else if (role == HEALTH_CHUNKSERVERS) {
        for (size_t i = 0; input->servers != NULL && i < input->servers->n_servers; i++) {
            count(&daemons, input->servers->servers[i]->up, input->servers->servers[i]->version);
        }
    } else if (input->status != NULL) {
        count_frontends(input->status, role == HEALTH_GATEWAYS, &daemons);
    }
    return daemons;
}
