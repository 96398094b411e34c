/* Repair's view of a chunk as text, for why and whatif. */
#include <inttypes.h>
#include <string.h>

#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_explain.h"
#include "service_why_lines.h"

static const char *addr_of(const struct service *service, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(service), slot);
    return server != NULL ? server->addr : "?";
}

static void say_copy(const struct service *service, const struct repair_copy *copy, struct why *why)
{
    unsigned percent = copy->blocks_total > 0
                           ? (unsigned)((uint64_t)copy->blocks_done * 100 / copy->blocks_total)
                           : 0;
    switch ((enum repair_state)copy->state) {
    case REPAIR_COPYING:
        why_planned(why, "a copy from %s to %s is under way: %u %%, for %" PRIu64 " s",
                    addr_of(service, copy->source), addr_of(service, copy->target), percent,
                    (loop_now_ms() - copy->began_ms) / 1000);
        break;
    case REPAIR_JOINING:
        why_planned(why, "the copy on %s is complete; it becomes valid at the next version change",
                    addr_of(service, copy->target));
        break;
    case REPAIR_TRIMMING:
        why_planned(why, "the replica on %s is surplus; a version change is removing it",
                    addr_of(service, copy->target));
        break;
    }
}

/* False: nothing blocks the missing replicas. */
static bool say_shortage(const struct repair_view *view, const struct chunk *chunk,
                         const struct repair_verdict *verdict, struct why *why)
{
    struct shortage_count count = {0};
    struct repair_outlook outlook =
        repair_outlook(view, chunk, &verdict->health, verdict->missing, &count);
    if (outlook.shortage == SHORTAGE_NONE) {
        return false;
    }
    char advice[SHORTAGE_TEXT_BYTES];
    shortage_describe(outlook.shortage, view->registry, NULL, advice);
    const char *what = outlook.has_target ? "its last replicas" : "it";
    why_blocked(why, "no chunkserver can take %s: %s", chunk_is_part(chunk) ? "the part" : what,
                advice);
    return true;
}

static void say_awaited(const struct service *service, const struct repair_view *view,
                        const struct chunk *chunk, struct why *why)
{
    if (view->now_ms < view->limits.others_from_ms) {
        why_blocked(why, "the master started recently: copies begin in %" PRIu64 " s",
                    (view->limits.others_from_ms - view->now_ms) / 1000 + 1);
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);
        uint64_t until_ms = server->down_since_ms + view->limits.grace_ms;
        if (server->up) {
            continue;
        }
        if (server->duty == REGISTRY_MAINTENANCE && view->now_ms < server->maintenance_until_ms) {
            why_blocked(why, "%s is in maintenance for another %" PRIu64 " s; repair is deferred",
                        server->addr, (server->maintenance_until_ms - view->now_ms) / 1000);
        } else if (view->now_ms < until_ms) {
            why_blocked(why, "%s went down recently; repair waits another %" PRIu64 " s",
                        server->addr, (until_ms - view->now_ms) / 1000 + 1);
        }
    }
}

static void say_class(const struct service *service, const struct repair_view *view,
                      const struct chunk *chunk, const struct repair_verdict *verdict,
                      struct why *why)
{
    switch (verdict->cls) {
    case REPAIR_WHOLE:
        break;
    case REPAIR_LOST:
        why_blocked(why,
                    "there is nothing to copy from until a server with a good replica is back");
        break;
    case REPAIR_AWAITED:
        if (repair_awaits_voter(view, chunk, &verdict->health)) {
            why_blocked(
                why,
                "it is not copied while its replicas differ and a chunkserver with another one is "
                "down: start that server, or gfsctl forget it if it will not come back");
            break;
        }
        why_planned(why, "another replica, if they do not come back");
        say_awaited(service, view, chunk, why);
        break;
    case REPAIR_SURPLUS:
        why_planned(why, "one replica will be deleted: class %s", repair_class_name(verdict->cls));
        break;
    default:
        why_planned(why, "another replica will be created: class %s",
                    repair_class_name(verdict->cls));
        if (!say_shortage(view, chunk, verdict, why) && view->now_ms < view->limits.last_from_ms) {
            why_blocked(why, "the master started recently: copies begin in %" PRIu64 " s",
                        (view->limits.last_from_ms - view->now_ms) / 1000 + 1);
        }
    }
}

static void say_part(const struct service *service, const struct repair_view *view,
                     const struct chunk *part, uint32_t index, struct why *why)
{
    const struct repair_copy *copy = service_repair_copy(service, part->handle);
    struct repair_verdict verdict;
    repair_judge(view, part, &verdict);
    if (copy != NULL) {
        why_planned(why, "part %u is being %s %s", index,
                    copy->state == REPAIR_TRIMMING ? "removed from"
                    : copy->rebuilds               ? "rebuilt on"
                                                   : "copied to",
                    addr_of(service, copy->target));
    } else if (verdict.cls == REPAIR_LOST) {
        why_blocked(why, "part %u cannot be rebuilt until enough parts are back", index);
    } else if (verdict.cls == REPAIR_AWAITED) {
        why_planned(why, "part %u will be rebuilt if it does not come back", index);
        say_awaited(service, view, part, why);
    } else if (verdict.cls == REPAIR_SURPLUS) {
        why_planned(why, "a surplus replica of part %u will be deleted", index);
    } else if (verdict.cls != REPAIR_WHOLE) {
        why_planned(why, "part %u will be %s: class %s", index,
                    verdict.health.good.count == 0 ? "rebuilt" : "copied",
                    repair_class_name(verdict.cls));
        (void)say_shortage(view, part, &verdict, why);
    }
}

void explain_repair(const struct service *service, const struct chunk *chunk, struct why *why)
{
    struct repair_view view;
    struct repair_verdict verdict;
    service_repair_view(service, &view);
    const struct stripe_set *set = chunk_stripe_set(view.map, chunk);
    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        say_part(service, &view, stripe_set_part(view.map, set, i), i, why);
    }
    if (chunk_is_part(chunk)) {
        return;
    }
    const struct repair_copy *copy = service_repair_copy(service, chunk->handle);
    if (copy != NULL) {
        say_copy(service, copy, why);
        return;
    }
    repair_judge(&view, chunk, &verdict);
    if (chunk->length_bytes > 0) {
        say_class(service, &view, chunk, &verdict, why);
    }
}
