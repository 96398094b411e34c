#include "clocks.h"

#include <stdlib.h>

#define TOLERANCE_MS 60000 /* a heartbeat has whole seconds, and may be late */

struct vote {
    uint32_t machine_id;
    int64_t offset_ms;
};

static int by_offset(const void *a, const void *b)
{
    const struct vote *one = a, *other = b;
    return (one->offset_ms > other->offset_ms) - (one->offset_ms < other->offset_ms);
}

static int by_machine(const void *a, const void *b)
{
    const struct vote *one = a, *other = b;
    if (one->machine_id != other->machine_id) {
        return one->machine_id < other->machine_id ? -1 : 1;
    }
    return by_offset(b, a);
}

/* *ret_offset_ms: the latest that most machines have reached. Returns the number of machines. */
static size_t find_median(const struct registry *registry, bool awaits_servers,
                          int64_t *ret_offset_ms)
{
    struct vote *votes = need_memory((registry->count + 1) * sizeof(*votes));
    size_t count = 0, machines = 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        int64_t offset_ms = server->up ? server->load.clock_offset_ms : 0;
        if (offset_ms != 0 || (awaits_servers && !server->forgotten)) {
            votes[count++] = (struct vote){server->machine_id, offset_ms};
        }
    }
    qsort(votes, count, sizeof(*votes), by_machine);
    for (size_t i = 0; i < count; i++) {
        if (machines == 0 || votes[i].machine_id != votes[machines - 1].machine_id) {
            votes[machines++] = votes[i];
        }
    }
    qsort(votes, machines, sizeof(*votes), by_offset);
    *ret_offset_ms = machines > 0 ? votes[(machines - 1) / 2].offset_ms : 0;
    free(votes);
    return machines;
}

int64_t clocks_lead_ms(const struct registry *registry, int64_t own_offset_ms, bool awaits_servers)
{
    int64_t offset_ms;
    size_t machines = find_median(registry, awaits_servers, &offset_ms);
    return machines > 0 && own_offset_ms - offset_ms > TOLERANCE_MS ? own_offset_ms - offset_ms : 0;
}

int64_t clocks_agreed_offset_ms(const struct registry *registry)
{
    int64_t offset_ms;
    return find_median(registry, false, &offset_ms) > 1 ? offset_ms : 0;
}
