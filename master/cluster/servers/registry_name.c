#include "registry_name.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Those that fit so far. */
struct name_hits {
    struct registry_server *first;
    size_t count;
};

static bool is_id_start(const struct registry_server *server, const char *name)
{
    size_t len = strlen(name);
    return len > 0 && len < sizeof(server->id) && strncasecmp(server->id, name, len) == 0;
}

static bool is_at(const struct registry_server *server, const char *name)
{
    return server->addr[0] != '\0' && strcmp(server->addr, name) == 0;
}

static void add_hit(struct name_hits *hits, struct registry_server *server)
{
    if (hits->count++ == 0) {
        hits->first = server;
    }
}

/* Ids as short as they still say which; as many as fit. */
static void list_hits(const struct registry *registry, const char *name, bool by_addr,
                      char ret_detail[REGISTRY_NAME_DETAIL_BYTES])
{
    size_t used = 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (server->forgotten || !(by_addr ? is_at(server, name) : is_id_start(server, name))) {
            continue;
        }
        size_t left = REGISTRY_NAME_DETAIL_BYTES - used;
        int made = snprintf(ret_detail + used, left, "%s%s (%s, %s)", used > 0 ? ", " : "",
                            server->id, server->addr, server->up ? "up" : "down");
        if (made < 0 || (size_t)made + 5 >= left) { /* room for what says that there are more */
            snprintf(ret_detail + used, left, "%s", used > 0 ? ", ..." : "...");
            return;
        }
        used += (size_t)made;
    }
}

enum gfs_err registry_by_name(const struct registry *registry, const char *name,
                              struct registry_server **ret_server,
                              char ret_detail[REGISTRY_NAME_DETAIL_BYTES])
{
    struct name_hits up_at = {0}, at = {0}, ids = {0};
    for (size_t i = 0; i < registry->count; i++) {
        struct registry_server *server = registry->servers[i];
        if (server->forgotten) {
            continue;
        }
        if (is_at(server, name)) {
            add_hit(&at, server);
            if (server->up) {
                add_hit(&up_at, server);
            }
        } else if (is_id_start(server, name)) {
            add_hit(&ids, server);
        }
    }
    const struct name_hits *hits = up_at.count == 1 ? &up_at : at.count > 0 ? &at : &ids;
    if (hits->count == 1) {
        *ret_server = hits->first;
        return GFS_OK;
    }
    if (hits->count == 0) {
        snprintf(ret_detail, REGISTRY_NAME_DETAIL_BYTES, "no id or address matches");
        return GFS_ERR_NO_SUCH_SERVER;
    }
    list_hits(registry, name, hits == &at, ret_detail);
    return GFS_ERR_AMBIGUOUS;
}

enum gfs_err registry_select(const struct registry *registry, const char *name,
                             struct registry_selection *ret_selection,
                             char ret_detail[REGISTRY_NAME_DETAIL_BYTES])
{
    const char *machine = machine_of_argument(name);
    const char *rack = rack_of_argument(name);
    struct registry_server *server;
    if (machine == NULL && rack == NULL) {
        enum gfs_err err = registry_by_name(registry, name, &server, ret_detail);
        if (err == GFS_OK) {
            *ret_selection = (struct registry_selection){.slot = server->slot};
        }
        return err;
    }
    for (size_t i = 0; i < registry->count; i++) {
        server = registry->servers[i];
        if (!server->forgotten && machine != NULL &&
            machine_is_called(server->machine, server->addr, machine)) {
            *ret_selection =
                (struct registry_selection){server->slot, REGISTRY_MACHINE, server->machine_id};
            return GFS_OK;
        }
        if (!server->forgotten && rack != NULL && strcmp(server->rack, rack) == 0) {
            *ret_selection =
                (struct registry_selection){server->slot, REGISTRY_RACK, server->rack_id};
            return GFS_OK;
        }
    }
    snprintf(ret_detail, REGISTRY_NAME_DETAIL_BYTES, "no chunkserver %s \"%.100s\"",
             rack != NULL ? "is in a rack" : "runs on a host", rack != NULL ? rack : machine);
    return GFS_ERR_NO_SUCH_SERVER;
}

bool registry_is_selected(const struct registry_selection *selection,
                          const struct registry_server *server)
{
    return !server->forgotten &&
           (selection->kind == REGISTRY_MACHINE ? server->machine_id == selection->id
            : selection->kind == REGISTRY_RACK  ? server->rack_id == selection->id
                                                : server->slot == selection->slot);
}

struct registry_server *registry_next_selected(const struct registry *registry,
                                               const struct registry_selection *selection,
                                               size_t *inout_at)
{
    while (*inout_at < registry->count) {
        struct registry_server *server = registry->servers[(*inout_at)++];
        if (registry_is_selected(selection, server)) {
            return server;
        }
    }
    return NULL;
}
