#include "speed.h"

#include <string.h>

#define SPEED_MEAN_PART 4u  /* a new time counts a fourth */
#define SPEED_MOST_UP   4u  /* a slower sample raises the estimate by 1/4 */
#define SPEED_MOST_DOWN 76u /* a faster one lowers it by 1/76: balanced at 5 to 95 */

static uint32_t units_of(uint32_t bytes)
{
    return 1 + bytes / SPEED_UNIT_BYTES;
}

static const struct speed_server *find(const struct speed *speed, const uint8_t id[GFS_UUID_BYTES])
{
    for (size_t i = 0; i < SPEED_SERVERS_MAX && speed->servers[i].in_use; i++)
        if (memcmp(speed->servers[i].id, id, GFS_UUID_BYTES) == 0)
            return &speed->servers[i];
    return NULL;
}

static struct speed_server *find_or_add(struct speed *speed, const uint8_t id[GFS_UUID_BYTES])
{
    struct speed_server *found = (struct speed_server *)find(speed, id);
    struct speed_server *oldest = NULL;
    if (found != NULL)
        return found;
    for (size_t i = 0; i < SPEED_SERVERS_MAX; i++) {
        struct speed_server *server = &speed->servers[i];
        if (!server->in_use) {
            oldest = server;
            break;
        }
        if (server->requests == 0 &&
            (oldest == NULL || server->times.told_ms < oldest->times.told_ms))
            oldest = server;
    }
    if (oldest != NULL) {
        *oldest = (struct speed_server){.in_use = true};
        memcpy(oldest->id, id, GFS_UUID_BYTES);
    }
    return oldest;
}

static bool times_hold(const struct speed_times *times, uint64_t now_ms)
{
    return times->mean_us != 0 && now_ms < times->told_ms + SPEED_BELIEVED_MS;
}

static void times_add(struct speed_times *times, const struct speed_request *request, uint32_t us,
                      uint64_t now_ms)
{
    if (!times_hold(times, now_ms)) {
        times->mean_us = us;
    }
    times->told_ms = now_ms;
    times->mean_us += us / SPEED_MEAN_PART - times->mean_us / SPEED_MEAN_PART;
    if (request->may_connect) {
        return;
    }
    if (times->most_us == 0) {
        times->most_us = 2 * us;
    } else if (us > times->most_us) {
        times->most_us += times->most_us / SPEED_MOST_UP;
    } else {
        times->most_us -= times->most_us / SPEED_MOST_DOWN;
    }
}

static uint32_t unit_us(const struct speed_request *request, uint64_t now_ms)
{
    uint64_t took_ms = now_ms > request->began_ms ? now_ms - request->began_ms : 0;
    if (took_ms > SPEED_REPLY_MAX_MS)
        took_ms = SPEED_REPLY_MAX_MS;
    uint64_t us = took_ms * 1000 / request->units;
    if (us > UINT32_MAX / 4)
        us = UINT32_MAX / 4;
    return us > SPEED_FLOOR_US ? (uint32_t)us : SPEED_FLOOR_US;
}

void speed_begin(struct speed *speed, const uint8_t server[GFS_UUID_BYTES], uint32_t bytes,
                 uint64_t now_ms, struct speed_request *ret_request)
{
    struct speed_server *found = find_or_add(speed, server);
    uint32_t own_units = units_of(bytes);
    *ret_request = (struct speed_request){now_ms, own_units, own_units, false};
    if (found == NULL)
        return;
    if (found->requests++ == 0) {
        found->owing_ms = now_ms;
    }
    found->units += own_units;
    ret_request->units = found->units;
    ret_request->may_connect = !found->has_answered;
}

void speed_end(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
               const struct speed_request *request, bool answered, uint64_t now_ms)
{
    struct speed_server *found = (struct speed_server *)find(speed, server);
    uint32_t us = unit_us(request, now_ms);
    if (answered)
        times_add(&speed->all, request, us, now_ms);
    if (found == NULL || found->requests == 0)
        return;
    found->requests--;
    found->units -= request->own_units < found->units ? request->own_units : found->units;
    found->has_answered |= answered;
    if (answered)
        times_add(&found->times, request, us, now_ms);
}

void speed_keep_report(struct speed *speed, const uint8_t server[GFS_UUID_BYTES], uint32_t bytes,
                       uint64_t took_us)
{
    struct speed_server *found = (struct speed_server *)find(speed, server);
    if (found != NULL && took_us <= UINT32_MAX) {
        found->report = (struct speed_report){.took_us = (uint32_t)took_us, .bytes = bytes};
    }
}

struct speed_report speed_take_report(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                                      uint64_t now_ms)
{
    struct speed_server *found = (struct speed_server *)find(speed, server);
    if (found == NULL || now_ms >= found->times.told_ms + SPEED_REPORT_MS) {
        return (struct speed_report){0};
    }
    struct speed_report report = found->report;
    found->report.took_us = 0;
    return report;
}

void speed_is_late(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                   const struct speed_request *request, uint64_t now_ms)
{
    struct speed_server *found = (struct speed_server *)find(speed, server);
    uint32_t us = unit_us(request, now_ms);
    if (found == NULL || (times_hold(&found->times, now_ms) && us <= found->times.mean_us))
        return;
    found->times.mean_us = us;
    found->times.told_ms = now_ms;
    if (!request->may_connect && found->times.most_us < us)
        found->times.most_us = us;
}

bool speed_is_silent(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                     uint64_t now_ms)
{
    const struct speed_server *found = find(speed, server);
    return found != NULL && !found->has_answered && found->requests > 0 &&
           now_ms >= found->owing_ms + SPEED_SILENT_MS && times_hold(&speed->all, now_ms);
}

uint32_t speed_mean_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                       uint64_t now_ms)
{
    const struct speed_server *found = find(speed, server);
    bool known = found != NULL && times_hold(&found->times, now_ms);
    return known && found->times.mean_us > SPEED_FLOOR_US ? found->times.mean_us : SPEED_FLOOR_US;
}

uint32_t speed_recent_mean_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                              uint64_t now_ms)
{
    const struct speed_server *found = find(speed, server);
    uint32_t mean_us = speed_mean_us(speed, server, now_ms);
    uint64_t recent_ms = (uint64_t)mean_us * SPEED_RECENT_TIMES / 1000;
    if (found == NULL || found->requests > 0) {
        return mean_us; /* each further read of a server that hangs would use up a hedge */
    }
    return now_ms < found->times.told_ms + recent_ms ? mean_us : SPEED_FLOOR_US;
}

uint32_t speed_units(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES])
{
    const struct speed_server *found = find(speed, server);
    return found != NULL ? found->units : 0;
}

uint64_t speed_most_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                       uint32_t bytes, uint64_t now_ms)
{
    const struct speed_server *found = find(speed, server);
    const struct speed_times *times = &speed->all;
    if (found != NULL && found->times.most_us != 0 && times_hold(&found->times, now_ms))
        times = &found->times;
    else if (!times_hold(times, now_ms))
        return 0;
    return ((found != NULL ? found->units : 0) + (uint64_t)units_of(bytes)) * times->most_us;
}
