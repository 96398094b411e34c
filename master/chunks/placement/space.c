#include "space.h"

#include <assert.h>
#include <stdlib.h>

static uint64_t above(uint64_t bytes, uint64_t limit)
{
    return bytes > limit ? bytes - limit : 0;
}

static int by_file_system(const void *a, const void *b)
{
    const struct registry_server *one = *(const struct registry_server *const *)a;
    const struct registry_server *other = *(const struct registry_server *const *)b;
    if (one->machine_id != other->machine_id) {
        return one->machine_id < other->machine_id ? -1 : 1;
    }
    return (one->load.device > other->load.device) - (one->load.device < other->load.device);
}

bool space_is_shared(const struct registry_server *one, const struct registry_server *other)
{
    return one->load.device != 0 && by_file_system((const void *)&one, (const void *)&other) == 0;
}

bool space_is_writable(const struct registry_server *server)
{
    return !registry_is_failing(server) && !server->load.read_only && registry_takes_chunks(server);
}

uint64_t space_writable_bytes(const struct registry_server *server)
{
    const struct registry_load *load = &server->load;
    return above(above(load->capacity_bytes, load->used_bytes), load->free_min_bytes);
}

const struct registry_server **space_list_servers(const struct registry *registry,
                                                  const bool *assumed_down, size_t *ret_count)
{
    const struct registry_server **servers = (const struct registry_server **)need_memory(
        (registry->count + 1) * sizeof(struct registry_server *));
    size_t count = 0;
    for (size_t i = 0; i < registry->count; i++) {
        if (registry->servers[i]->up && (assumed_down == NULL || !assumed_down[i])) {
            servers[count++] = registry->servers[i];
        }
    }
    qsort((void *)servers, count, sizeof(struct registry_server *), by_file_system);
    *ret_count = count;
    return servers;
}

struct space space_count(const struct registry *registry, const bool *assumed_down)
{
    size_t count = 0;
    const struct registry_server **servers = space_list_servers(registry, assumed_down, &count);
    struct space space = {0};
    uint64_t free_bytes = 0; /* both: the most that a server of this file system reports */
    uint64_t writable_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        const struct registry_load *load = &servers[i]->load;
        uint64_t own_bytes = above(load->capacity_bytes, load->used_bytes);
        space.used_bytes += load->used_bytes;
        free_bytes = max_u64(free_bytes, own_bytes);
        if (registry_is_failing(servers[i])) {
            space.failing_servers++;
        } else if (load->read_only) {
            space.full_servers++;
        } else if (space_is_writable(servers[i])) {
            space.writable_servers++;
            writable_bytes = max_u64(writable_bytes, space_writable_bytes(servers[i]));
        }
        if (i + 1 == count || !space_is_shared(servers[i], servers[i + 1])) {
            assert(writable_bytes <= free_bytes);
            space.capacity_bytes += free_bytes;
            space.writable_bytes += writable_bytes;
            free_bytes = writable_bytes = 0;
        }
    }
    space.capacity_bytes += space.used_bytes;
    free((void *)servers);
    return space;
}
