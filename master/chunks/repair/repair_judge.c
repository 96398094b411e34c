#include "master/chunks/compare/compare.h"
#include "repair_impl.h"

const char *repair_class_name(enum repair_class cls)
{
    static const char *const NAMES[] = {
        [REPAIR_LAST] = "last_copy",  [REPAIR_FEW] = "two_copies",  [REPAIR_LOW] = "below_goal",
        [REPAIR_DRAIN] = "drain",     [REPAIR_SPREAD] = "spread",   [REPAIR_HOT] = "hot",
        [REPAIR_BALANCE] = "balance", [REPAIR_SURPLUS] = "surplus", [REPAIR_WHOLE] = "whole",
        [REPAIR_LOST] = "lost",       [REPAIR_AWAITED] = "awaited",
    };
    return NAMES[cls];
}

const char *repair_state_name(enum repair_state state)
{
    static const char *const NAMES[] = {
        [REPAIR_COPYING] = "copying",
        [REPAIR_JOINING] = "joining",
        [REPAIR_TRIMMING] = "trimming",
    };
    return NAMES[state];
}

bool repair_awaits_voter(const struct repair_view *view, const struct chunk *chunk,
                         const struct repair_health *health)
{
    return voters_differ(view->voters, chunk->handle) &&
           chunk_count_locations(view->map, chunk, CHUNK_LOCATION_OK) > health->good.count;
}

static enum repair_class class_of(const struct repair_view *view, const struct chunk *chunk,
                                  const struct repair_verdict *verdict)
{
    const struct repair_health *health = &verdict->health;
    uint32_t copies = health->staying.count + health->draining;
    if (copies == 0 && health->failing == 0) {
        return health->awaited > 0 ? REPAIR_AWAITED : REPAIR_LOST;
    }
    if (copies < verdict->wanted) {
        if (view->now_ms < view->limits.last_from_ms) {
            return REPAIR_AWAITED;
        }
        if (copies <= 1) {
            return REPAIR_LAST;
        }
        if (view->now_ms < view->limits.others_from_ms ||
            copies + health->awaited >= verdict->wanted ||
            repair_awaits_voter(view, chunk, health)) {
            return REPAIR_AWAITED;
        }
        return copies == 2 ? REPAIR_FEW : REPAIR_LOW;
    }
    if (health->staying.count < verdict->wanted) {
        return REPAIR_DRAIN;
    }
    if (copies > verdict->wanted) {
        return REPAIR_SURPLUS;
    }
    if (health->awaited == 0 && view->now_ms >= view->limits.others_from_ms &&
        repair_misplaced(view, chunk, health) != REPAIR_WELL_PLACED) {
        return REPAIR_SPREAD;
    }
    return REPAIR_WHOLE;
}

/* A part that has no sound replica is in as much danger as a chunk with one replica more than there
 * are spare parts. */
static enum repair_class class_of_part(const struct repair_view *view, const struct chunk *part,
                                       const struct repair_verdict *verdict)
{
    const struct repair_health *health = &verdict->health;
    const struct repair_parts *parts = &health->parts;
    if (health->staying.count + health->draining > 0) {
        enum repair_class cls = class_of(view, part, verdict);
        if (cls == REPAIR_DRAIN && repair_lacks_parts(parts) && parts->good >= parts->code.data) {
            return REPAIR_AWAITED;
        }
        if (cls != REPAIR_SPREAD) {
            return cls;
        }
        if (repair_lacks_parts(parts)) {
            return REPAIR_WHOLE;
        }
        /* One machine has more than m parts, so its loss would destroy the chunk. */
        bool is_crowded =
            spread_machine_uses(&parts->single, health->staying.servers[0]) > parts->code.parity;
        return is_crowded ? REPAIR_LAST : cls;
    }
    if (health->failing == 0 && parts->good + parts->corrupt < parts->code.data) {
        return parts->awaited > 0 ? REPAIR_AWAITED : REPAIR_LOST;
    }
    if (view->now_ms < view->limits.last_from_ms) {
        return REPAIR_AWAITED;
    }
    if (parts->sound <= parts->code.data) {
        return REPAIR_LAST;
    }
    if (view->now_ms < view->limits.others_from_ms || health->awaited > 0) {
        return REPAIR_AWAITED;
    }
    return parts->sound == parts->code.data + 1U ? REPAIR_FEW : REPAIR_LOW;
}

/* A hot chunk that is otherwise whole wants extra replicas; those are not surplus. */
static enum repair_class class_of_hot(const struct repair_view *view, const struct chunk *chunk,
                                      struct repair_verdict *verdict, enum repair_class cls)
{
    uint32_t extra = heat_extra(view->heat, chunk->handle);
    if (extra == 0 || (cls != REPAIR_WHOLE && cls != REPAIR_SURPLUS)) {
        return cls;
    }
    const struct repair_health *health = &verdict->health;
    uint32_t servers = repair_pool_of(view, chunk->encrypted ? LABEL_ENCRYPTED : 0)->writable;
    uint32_t most = servers < LAYOUT_SERVERS_MAX - 1 ? servers : LAYOUT_SERVERS_MAX - 1;
    uint32_t wanted = verdict->wanted + extra < most ? verdict->wanted + extra : most;
    if (wanted <= verdict->wanted) {
        return cls;
    }
    verdict->wanted = wanted;
    if (health->staying.count < wanted) {
        return health->awaited > 0 ? REPAIR_WHOLE : REPAIR_HOT;
    }
    return health->staying.count + health->draining > wanted ? REPAIR_SURPLUS : REPAIR_WHOLE;
}

void repair_judge(const struct repair_view *view, const struct chunk *chunk,
                  struct repair_verdict *ret_verdict)
{
    const struct repair_health *health = &ret_verdict->health;
    repair_health(view, chunk, &ret_verdict->health);
    ret_verdict->cls = REPAIR_WHOLE;
    ret_verdict->wanted = ret_verdict->missing = 0;
    ret_verdict->leftovers = false;
    if (chunk_released(chunk)) {
        return;
    }
    uint32_t replicas =
        chunk->extended ? chunk_layout(view->map, chunk).replicas : chunk_copies(chunk);
    ret_verdict->wanted = replicas < LAYOUT_SERVERS_MAX ? replicas : LAYOUT_SERVERS_MAX;
    uint32_t useless = health->replicas[CHUNK_LOCATION_STALE] +
                       health->replicas[CHUNK_LOCATION_CORRUPT] +
                       health->replicas[CHUNK_LOCATION_INCOMING];
    bool is_empty_part =
        chunk_is_part(chunk) && chunk->length_bytes == 0 && health->parts.code.data > 0;
    ret_verdict->leftovers =
        useless > 0 && (is_empty_part || health->staying.count >= ret_verdict->wanted);
    if (chunk->length_bytes == 0 || replicas == 0) {
        return; /* nobody has committed anything to it, or its parts are judged instead */
    }
    if (chunk_is_part(chunk)) {
        ret_verdict->cls = class_of_part(view, chunk, ret_verdict);
    } else {
        ret_verdict->cls = class_of(view, chunk, ret_verdict);
        ret_verdict->cls = class_of_hot(view, chunk, ret_verdict, ret_verdict->cls);
    }
    /* These classes end by deleting a replica, which may be the only right one. */
    if (ret_verdict->cls >= REPAIR_SPREAD && ret_verdict->cls < REPAIR_CLASSES &&
        voters_differ(view->voters, chunk->handle)) {
        ret_verdict->cls = REPAIR_WHOLE;
    }
    if (ret_verdict->cls < REPAIR_CLASSES && health->staying.count < ret_verdict->wanted) {
        ret_verdict->missing = ret_verdict->wanted - health->staying.count;
    }
}
