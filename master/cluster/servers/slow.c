#include "slow.h"

#include <stdlib.h>

#define SLOW_IDLE_TIMES 3u
#define SLOW_SAMPLE_MAX 128U /* servers from which the median is taken */

/* The worst of its own figures and of what others find, 0: no figures. */
static uint64_t took_us(const struct registry_server *server, uint64_t now_ms)
{
    uint64_t read_us = server->load.read_us, commit_us = server->load.commit_us;
    uint64_t answer_us = 1000ull * registry_answer_ms(server, now_ms);
    uint64_t own_us = read_us > commit_us ? read_us : commit_us;
    return own_us > answer_us ? own_us : answer_us;
}

static int compare_us(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return a < b ? -1 : a > b;
}

/* Of the other servers that are up; 0: none has figures. */
static uint64_t median_of_others_us(const struct registry *registry,
                                    const struct registry_server *server, uint64_t now_ms)
{
    uint64_t figures[SLOW_SAMPLE_MAX];
    size_t count = 0;
    size_t stride = registry->count / SLOW_SAMPLE_MAX + 1;
    for (size_t i = 0; i < registry->count; i += stride) {
        const struct registry_server *other = registry->servers[i];
        uint64_t us = other != server && other->up && !other->slow ? took_us(other, now_ms) : 0;
        if (us > 0) {
            figures[count++] = us;
        }
    }
    if (count == 0) {
        return 0;
    }
    qsort(figures, count, sizeof(figures[0]), compare_us);
    return figures[count / 2];
}

static bool may_be_slow(const struct registry *registry)
{
    size_t slow = 0;
    for (size_t i = 0; i < registry->count; i++) {
        slow += registry->servers[i]->up && registry->servers[i]->slow;
    }
    return 2 * (slow + 1) <= registry->up_count;
}

static bool is_any_reached(const struct registry *registry)
{
    for (size_t i = 0; i < registry->count; i++) {
        if (registry->servers[i]->up && registry->servers[i]->is_reached) {
            return true;
        }
    }
    return false;
}

static bool change(struct registry_server *server, bool slow)
{
    server->slow = slow;
    server->slow_since_ms = 0;
    return true;
}

/* It has been on the other side of the bound since slow_since_ms. */
static bool has_been_for(struct registry_server *server, uint64_t for_ms, uint64_t now_ms)
{
    if (server->slow_since_ms == 0) {
        server->slow_since_ms = now_ms;
    }
    return now_ms - server->slow_since_ms >= for_ms;
}

bool slow_look(struct registry *registry, struct registry_server *server,
               const struct slow_limits *limits, uint64_t now_ms)
{
    if (slow_is_unreachable(server) && is_any_reached(registry)) {
        return !server->slow && change(server, true);
    }
    uint64_t bound_us = (uint64_t)limits->slow_ms * 1000;
    uint64_t us = took_us(server, now_ms);
    if (!server->slow && us < bound_us) {
        server->slow_since_ms = 0; /* most are, and need not be compared with the others */
        return false;
    }
    uint64_t others_us = SLOW_FACTOR * median_of_others_us(registry, server, now_ms);
    bound_us = others_us > bound_us ? others_us : bound_us;
    if (!server->slow) {
        if (us == 0 || us < bound_us || !may_be_slow(registry)) {
            server->slow_since_ms = 0;
            return false;
        }
        return has_been_for(server, limits->slow_after_ms, now_ms) && change(server, true);
    }
    if (us > bound_us / 2) {
        server->slow_since_ms = 0;
        return false;
    }
    uint64_t for_ms = us > 0 ? limits->slow_after_ms : SLOW_IDLE_TIMES * limits->slow_after_ms;
    return has_been_for(server, for_ms, now_ms) && change(server, false);
}
