#include <assert.h>
#include <string.h>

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

static struct repair_label *label_in(struct repair_view *view, uint64_t label)
{
    for (uint32_t i = 0; i < view->label_count; i++) {
        if (view->labels[i].label == label) {
            return &view->labels[i];
        }
    }
    if (view->label_count == REPAIR_LABELS_MAX) {
        return NULL;
    }
    view->labels[view->label_count].label = label;
    return &view->labels[view->label_count++];
}

static bool takes_chunks(const struct registry_server *server)
{
    return registry_takes_chunks(server) && !server->slow;
}

/* Is an earlier usable server with this label (0: any) in the same rack as server i? */
static bool is_rack_seen(const struct registry *registry, size_t i, uint64_t label)
{
    for (size_t before = 0; before < i; before++) {
        const struct registry_server *server = registry->servers[before];
        if (takes_chunks(server) && server->rack_id == registry->servers[i]->rack_id &&
            registry_has_label(server, label)) {
            return true;
        }
    }
    return false;
}

static void count_labels(struct repair_view *view, size_t i)
{
    const struct registry_server *server = view->registry->servers[i];
    for (uint32_t j = 0; j < server->label_count; j++) {
        struct repair_label *label = label_in(view, server->labels[j]);
        if (label != NULL) {
            label->servers++;
            label->racks +=
                label->racks < GFS_GOAL_MAX && !is_rack_seen(view->registry, i, server->labels[j]);
        }
    }
}

void repair_view_init(struct repair_view *ret_view, const struct chunkmap *map,
                      const struct registry *registry, const struct repair_limits *limits,
                      uint64_t now_ms)
{
    *ret_view = (struct repair_view){
        .map = map,
        .registry = registry,
        .limits = *limits,
        .now_ms = now_ms,
    };
    for (size_t i = 0; i < registry->count; i++) {
        ret_view->servers += registry_takes_chunks(registry->servers[i]);
        if (!takes_chunks(registry->servers[i])) {
            continue;
        }
        ret_view->racks += ret_view->racks < GFS_GOAL_MAX && !is_rack_seen(registry, i, 0);
        count_labels(ret_view, i);
    }
}

uint64_t repair_label_asked(const struct repair_view *view, const struct chunk *chunk)
{
    if (chunk->encrypted) {
        return LABEL_ENCRYPTED;
    }
    return view->label_of != NULL ? view->label_of(view->label_arg, chunk) : 0;
}

const struct repair_label *repair_label_of(const struct repair_view *view,
                                           const struct chunk *chunk)
{
    uint64_t label = repair_label_asked(view, chunk);
    for (uint32_t i = 0; label != 0 && i < view->label_count; i++) {
        if (view->labels[i].label == label) {
            return &view->labels[i];
        }
    }
    return NULL;
}

bool repair_server_works(const struct registry_server *server)
{
    return server != NULL && server->up && !server->load.hangs;
}

/* May it come back with what it has? */
static bool is_awaited(const struct repair_view *view, const struct registry_server *server)
{
    if (server->duty == REGISTRY_MAINTENANCE && view->now_ms < server->maintenance_until_ms) {
        return true;
    }
    /* A server that is up here has a hanging disk, and is not waited for. */
    return !server->up && view->now_ms < server->down_since_ms + view->limits.grace_ms;
}

static void count_location(const struct repair_view *view, const struct chunk_location *location,
                           struct repair_verdict *verdict, uint32_t *inout_useless)
{
    const struct registry_server *server = registry_get(view->registry, location->server);
    if (location->state != CHUNK_LOCATION_OK) {
        *inout_useless += server->up;
    } else if (!repair_server_works(server)) {
        verdict->awaited += is_awaited(view, server);
    } else if (registry_is_failing(server)) {
        verdict->failing++;
    } else if (server->duty == REGISTRY_DRAINING) {
        verdict->draining++;
    } else {
        verdict->good++;
    }
}

uint32_t repair_racks_used(const struct repair_view *view, const struct chunk *chunk,
                           uint16_t without)
{
    uint16_t racks[CHUNK_LOCATIONS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        const struct registry_server *server = registry_get(view->registry, location.server);
        bool known = location.state != CHUNK_LOCATION_OK || location.server == without ||
                     !repair_server_works(server) || server->duty == REGISTRY_DRAINING ||
                     registry_is_failing(server);
        for (uint32_t j = 0; j < count && !known; j++) {
            known = racks[j] == server->rack_id;
        }
        if (!known) {
            racks[count++] = server->rack_id;
        }
    }
    return count;
}

uint32_t repair_labelled(const struct repair_view *view, const struct chunk *chunk, uint64_t label)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        const struct registry_server *server = registry_get(view->registry, location.server);
        count += location.state == CHUNK_LOCATION_OK && repair_server_works(server) &&
                 server->duty != REGISTRY_DRAINING && !registry_is_failing(server) &&
                 registry_has_label(server, label);
    }
    return count;
}

bool repair_is_off_label(const struct repair_view *view, const struct chunk *chunk, uint32_t wanted)
{
    const struct repair_label *label = repair_label_of(view, chunk);
    return label != NULL && repair_labelled(view, chunk, label->label) <
                                (label->servers < wanted ? label->servers : wanted);
}

uint32_t repair_racks_possible(const struct repair_view *view, const struct chunk *chunk,
                               uint32_t wanted)
{
    const struct repair_label *label = repair_label_of(view, chunk);
    uint32_t racks = view->racks < wanted ? view->racks : wanted;
    if (label != NULL) {
        uint32_t on_label = label->servers < wanted ? label->servers : wanted;
        uint32_t most = (label->racks < on_label ? label->racks : on_label) + wanted - on_label;
        racks = most < racks ? most : racks;
    }
    return racks;
}

static enum repair_class class_of(const struct repair_view *view, const struct chunk *chunk,
                                  const struct repair_verdict *verdict)
{
    uint32_t copies = verdict->good + verdict->draining;
    if (copies == 0 && verdict->failing == 0) {
        return verdict->awaited > 0 ? REPAIR_AWAITED : REPAIR_LOST;
    }
    if (copies < verdict->wanted) {
        if (view->now_ms < view->limits.last_from_ms) {
            return REPAIR_AWAITED;
        }
        if (copies <= 1) {
            return REPAIR_LAST;
        }
        if (view->now_ms < view->limits.others_from_ms ||
            copies + verdict->awaited >= verdict->wanted) {
            return REPAIR_AWAITED;
        }
        return copies == 2 ? REPAIR_FEW : REPAIR_LOW;
    }
    if (verdict->good < verdict->wanted) {
        return REPAIR_DRAIN;
    }
    if (copies > verdict->wanted) {
        return REPAIR_SURPLUS;
    }
    if (verdict->awaited == 0 && view->now_ms >= view->limits.others_from_ms &&
        (repair_is_off_label(view, chunk, verdict->wanted) ||
         repair_racks_used(view, chunk, CHUNK_SERVER_MAX) <
             repair_racks_possible(view, chunk, verdict->wanted))) {
        return REPAIR_SPREAD;
    }
    return REPAIR_WHOLE;
}

/* A hot chunk that is otherwise whole wants extra replicas; those are not surplus. */
static enum repair_class class_of_hot(const struct repair_view *view, const struct chunk *chunk,
                                      struct repair_verdict *verdict, enum repair_class cls)
{
    uint32_t extra = heat_extra(view->heat, chunk->handle);
    if (extra == 0 || (cls != REPAIR_WHOLE && cls != REPAIR_SURPLUS)) {
        return cls;
    }
    uint32_t most = view->servers < GFS_GOAL_MAX - 1 ? view->servers : GFS_GOAL_MAX - 1;
    uint32_t wanted = verdict->wanted + extra < most ? verdict->wanted + extra : most;
    if (wanted <= verdict->wanted) {
        return cls;
    }
    verdict->wanted = wanted;
    if (verdict->good < wanted) {
        return verdict->awaited > 0 ? REPAIR_WHOLE : REPAIR_HOT;
    }
    return verdict->good + verdict->draining > wanted ? REPAIR_SURPLUS : REPAIR_WHOLE;
}

void repair_judge(const struct repair_view *view, const struct chunk *chunk,
                  struct repair_verdict *ret_verdict)
{
    uint32_t useless = 0;
    memset(ret_verdict, 0, sizeof(*ret_verdict));
    ret_verdict->cls = REPAIR_WHOLE;
    if (chunk_released(chunk)) {
        return;
    }
    ret_verdict->wanted = chunk->goal < GFS_GOAL_MAX ? chunk->goal : GFS_GOAL_MAX;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        count_location(view, &location, ret_verdict, &useless);
    }
    ret_verdict->leftovers = useless > 0 && ret_verdict->good >= ret_verdict->wanted;
    if (chunk->length_bytes > 0) { /* else nobody has committed anything to it */
        ret_verdict->cls = class_of(view, chunk, ret_verdict);
        ret_verdict->cls = class_of_hot(view, chunk, ret_verdict, ret_verdict->cls);
    }
}
