#include "foreign.h"

#include <assert.h>
#include <string.h>

bool foreign_note(struct foreign *foreign, const struct foreign_server *server)
{
    assert(foreign->count <= REGISTRY_SERVERS_MAX);
    for (size_t i = 0; i < foreign->count; i++) {
        if (memcmp(foreign->servers[i].id, server->id, GFS_UUID_BYTES) == 0) {
            foreign->servers[i] = *server;
            return false;
        }
    }
    if (foreign->count == REGISTRY_SERVERS_MAX) {
        return false;
    }
    foreign->servers[foreign->count++] = *server;
    return true;
}

void foreign_expire(struct foreign *foreign, const struct registry *registry, uint64_t now_ms)
{
    if (registry_known_count(registry) == 0) {
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < foreign->count; i++) {
        if (now_ms < foreign->servers[i].heard_ms + FOREIGN_KEEP_MS) {
            foreign->servers[kept++] = foreign->servers[i];
        }
    }
    foreign->count = kept;
}

bool foreign_master_looks_empty(const struct foreign *foreign, const struct registry *registry,
                                uint64_t chunk_count)
{
    return chunk_count == 0 && foreign->count > registry_known_count(registry);
}
