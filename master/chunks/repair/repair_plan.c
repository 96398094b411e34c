/* Chooses sources and targets of copies, and replicas to drop. */

#include "repair_impl.h"

/* What is computed once for a chunk, before its candidates are compared. */
struct subject {
    const struct chunk *chunk;
    struct spread_policy policy;
    struct repair_verdict verdict;
    enum repair_drain drain;
};

static void subject_init(struct subject *subject, const struct repair_view *view,
                         const struct chunk *chunk)
{
    subject->chunk = chunk;
    subject->policy = repair_policy_of(view, chunk);
    repair_judge(view, chunk, &subject->verdict);
    subject->drain = repair_drain_rule(view, chunk, &subject->verdict.health);
}

/* The cost of a server for the subject, if that is a part. */
static uint32_t cost_of_part(const struct subject *subject, const struct registry_server *server)
{
    const struct repair_parts *parts = &subject->verdict.health.parts;
    return part_cost(&parts->servers, parts->code, subject->policy, server);
}

static uint64_t share_of(const struct registry_server *server, uint64_t bytes)
{
    return bytes / ((server->load.capacity_bytes >> 20) + 1);
}

uint64_t repair_fill(const struct repair_slot *slot, const struct repair_view *view,
                     const struct registry_server *server)
{
    uint64_t bytes = chunkmap_usage(view->map, server->slot).bytes + slot->in_bytes;
    return share_of(server, bytes > slot->out_bytes ? bytes - slot->out_bytes : 0);
}

/* What speaks against a target; the first that differs decides. */
struct rank {
    uint32_t part_flags; /* of part_cost */
    uint32_t bad;        /* slow, or a copy failed there */
    uint32_t spread_cost;
    uint32_t fresh;   /* has nothing of the chunk yet */
    bool full;        /* has as many copies as may be */
    uint32_t writes;  /* copies to it */
    uint64_t debt_ms; /* until it may be written to */
    uint32_t reads;   /* copies from it */
    uint64_t fill;
};

static bool is_below(const struct rank *one, const struct rank *other)
{
    if (one->part_flags != other->part_flags) {
        return one->part_flags < other->part_flags;
    }
    if (one->bad != other->bad) {
        return one->bad < other->bad;
    }
    if (one->spread_cost != other->spread_cost) {
        return one->spread_cost < other->spread_cost;
    }
    if (one->fresh != other->fresh) {
        return one->fresh < other->fresh;
    }
    if (one->full != other->full) {
        return other->full;
    }
    if (one->writes != other->writes) {
        return one->writes < other->writes;
    }
    if (one->debt_ms != other->debt_ms) {
        return one->debt_ms < other->debt_ms;
    }
    if (one->reads != other->reads) {
        return one->reads < other->reads;
    }
    return one->fill < other->fill;
}

static bool gives_enough(const struct repair_slot *slot, const struct repair_view *view)
{
    return slot->reads >= view->limits.copies_server;
}

/* Finished copies that wait to join count too, so slow rounds hold back new copies. */
static bool takes_enough(const struct repair_slot *slot, const struct repair_view *view)
{
    return slot->writes >= view->limits.copies_server || slot->joins >= view->limits.copies_server;
}

/* False: it is out of the question. */
static bool rank_target(const struct repair_slot *slot, const struct repair_view *view,
                        const struct subject *subject, const struct registry_server *server,
                        struct rank *ret_rank)
{
    enum chunk_location_state state = CHUNK_LOCATION_OK;
    const struct chunk *chunk = subject->chunk;
    bool has = chunk_find_location(view->map, chunk, server->slot, &state);
    if (!registry_takes_chunks(server) || (has && state == CHUNK_LOCATION_OK) ||
        !repair_has_room(server, chunk) || !registry_may_hold(server, subject->policy.label)) {
        return false;
    }
    uint64_t rate = repair_target_rate(view, server, subject->verdict.cls).bytes;
    *ret_rank = (struct rank){
        .bad = (uint32_t)server->slow + (view->now_ms < slot->avoid_until_ms),
        .spread_cost = spread_cost(&subject->verdict.health.staying, subject->policy, server),
        .fresh = !has,
        .full = takes_enough(slot, view),
        .writes = slot->writes,
        .debt_ms = repair_bucket_debt_ms(&slot->target, rate, view->now_ms),
        .reads = slot->reads,
        .fill = repair_fill(slot, view, server),
    };
    if (!chunk_is_part(chunk)) {
        return true;
    }
    ret_rank->spread_cost = cost_of_part(subject, server);
    ret_rank->part_flags = ret_rank->spread_cost / PART_RACK_LIMIT;
    /* Until a server has reported, it may have a sibling that the master does not know of. */
    return ret_rank->spread_cost < PART_BARRED && server->knows_coding && server->reported;
}

/* A misplaced chunk has enough replicas: a copy that improves nothing would be trimmed again. */
static bool helps(const struct subject *subject, const struct registry_server *target)
{
    const struct spread *staying = &subject->verdict.health.staying;
    if (subject->drain != REPAIR_DRAIN_ANYWHERE) {
        return repair_keeps_spread(subject->chunk, &subject->verdict.health, subject->policy,
                                   target);
    }
    if (subject->verdict.cls != REPAIR_SPREAD) {
        return true;
    }
    if (chunk_is_part(subject->chunk)) {
        return !target->slow &&
               cost_of_part(subject, target) < cost_of_part(subject, staying->servers[0]);
    }
    return !target->slow && spread_improves(staying, subject->policy, target);
}

/* The best target, and whether it has a free place; among otherwise equal ones a free one wins. */
static enum repair_plan choose_target(const struct repair_slot *slots,
                                      const struct repair_view *view, const struct chunk *chunk,
                                      uint16_t *ret_target)
{
    struct subject subject;
    subject_init(&subject, view, chunk);
    struct rank best = {0};
    const struct registry_server *chosen = NULL;
    struct topology_search search =
        repair_search(view, chunk, &subject.verdict.health, subject.policy);
    /* A sample would miss the servers that have some of the chunk already. */
    uint32_t holders = view->topology != NULL ? chunk->location_count : 0;
    for (uint32_t i = 0;; i++) {
        const struct registry_server *server =
            i < holders ? registry_get(view->registry, chunk_location(view->map, chunk, i).server)
                        : topology_search_next(&search);
        struct rank rank;
        if (server == NULL) {
            break;
        }
        if (!rank_target(&slots[server->slot], view, &subject, server, &rank) ||
            !helps(&subject, server)) {
            continue;
        }
        if (rank.bad == 0) {
            topology_search_accept(&search, rank.spread_cost);
        }
        if (chosen == NULL || is_below(&rank, &best)) {
            chosen = server;
            best = rank;
        }
    }
    if (chosen == NULL) {
        return REPAIR_PLAN_NONE;
    }
    *ret_target = chosen->slot;
    return best.full ? REPAIR_PLAN_BUSY : REPAIR_PLAN_OK;
}

/* What speaks against a source, the gravest highest. */
static uint64_t rank_source(const struct repair_slot *slot, const struct repair_view *view,
                            const struct registry_server *server)
{
    uint64_t bad =
        server->slow || registry_is_failing(server) || view->now_ms < slot->avoid_until_ms;
    uint64_t full = gives_enough(slot, view);
    uint64_t rate = repair_source_rate(view, server, REPAIR_FEW).bytes;
    uint64_t debt_ms = repair_bucket_debt_ms(&slot->source, rate, view->now_ms);
    debt_ms = debt_ms < UINT32_MAX ? debt_ms : UINT32_MAX;
    return bad << 63 | full << 62 | (uint64_t)slot->reads << 48 | debt_ms << 16 | slot->writes;
}

static enum repair_plan choose_source(const struct repair_slot *slots,
                                      const struct repair_view *view, const struct chunk *chunk,
                                      uint16_t *ret_source)
{
    const struct registry_server *chosen = NULL;
    uint64_t best = UINT64_MAX;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        const struct registry_server *server = registry_get(view->registry, location.server);
        if (location.state != CHUNK_LOCATION_OK || !repair_server_works(server)) {
            continue;
        }
        uint64_t rank = rank_source(&slots[server->slot], view, server);
        if (rank < best) {
            chosen = server;
            best = rank;
        }
    }
    if (chosen == NULL) {
        return REPAIR_PLAN_NONE;
    }
    *ret_source = chosen->slot;
    return gives_enough(&slots[chosen->slot], view) ? REPAIR_PLAN_BUSY : REPAIR_PLAN_OK;
}

/* A small cluster looks for a target even if the sources are busy: a chunk that has none is parked,
 * and so does not hold up the queue. */
static enum repair_plan add_target(const struct repair_slot *slots, const struct repair_view *view,
                                   const struct chunk *chunk, enum repair_plan sources,
                                   uint16_t *ret_target)
{
    if (sources == REPAIR_PLAN_NONE || (sources == REPAIR_PLAN_BUSY && view->topology != NULL)) {
        return sources;
    }
    enum repair_plan target = choose_target(slots, view, chunk, ret_target);
    return target == REPAIR_PLAN_OK ? sources : target;
}

enum repair_plan repair_plan(const struct repair_slot *slots, const struct repair_view *view,
                             const struct chunk *chunk, uint16_t *ret_source, uint16_t *ret_target)
{
    enum repair_plan source = choose_source(slots, view, chunk, ret_source);
    return add_target(slots, view, chunk, source, ret_target);
}

/* A server that has the part in this state and answers; NULL: none. */
static const struct registry_server *find_holder(const struct repair_view *view,
                                                 const struct chunk *part,
                                                 enum chunk_location_state state)
{
    for (uint32_t i = 0; i < part->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, part, i);
        const struct registry_server *server = registry_get(view->registry, location.server);
        if (location.state == state && repair_server_works(server)) {
            return server;
        }
    }
    return NULL;
}

enum repair_plan repair_plan_rebuild(const struct repair_slot *slots,
                                     const struct repair_view *view, const struct chunk *part,
                                     struct repair_copy *copy)
{
    const struct stripe_set *set = chunk_stripe_set(view->map, part);
    enum repair_plan plan = REPAIR_PLAN_OK;
    uint32_t count = code_parts(set->code);
    uint32_t needed = set->code.data;
    /* In the order in which the target reads them: good ones first. */
    for (uint32_t i = 0; i < 2 * count && needed > 0; i++) {
        const struct chunk *sibling = stripe_set_part(view->map, set, i % count);
        const struct registry_server *server = find_holder(view, sibling, CHUNK_LOCATION_OK);
        if (i >= count) {
            server = server == NULL ? find_holder(view, sibling, CHUNK_LOCATION_CORRUPT) : NULL;
        }
        needed -= server != NULL || (i < count && sibling->length_bytes == 0);
        if (server != NULL) {
            copy->sources[copy->source_count++] = server->slot;
            plan = gives_enough(&slots[server->slot], view) ? REPAIR_PLAN_BUSY : plan;
        }
    }
    copy->source = copy->sources[0];
    return needed == 0 && copy->source_count > 0
               ? add_target(slots, view, part, plan, &copy->target)
               : REPAIR_PLAN_NONE;
}

/* ---- balance ------------------------------------------------------------------------------- */

static uint64_t margin(const struct repair_view *view)
{
    return ((uint64_t)view->limits.balance_percent << 20) / 100;
}

static bool survives_move(const struct subject *subject, const struct registry_server *from,
                          const struct registry_server *to)
{
    if (chunk_is_part(subject->chunk)) {
        return !repair_lacks_parts(&subject->verdict.health.parts) &&
               cost_of_part(subject, to) <= cost_of_part(subject, from);
    }
    return spread_survives_move(&subject->verdict.health.staying, subject->policy.label, from, to);
}

/* The server with a good replica that is fuller than the target by most, where the spread allows
 * the move. */
static const struct registry_server *
find_relieved(const struct repair_slot *slots, const struct repair_view *view,
              const struct subject *subject, const struct registry_server *to, uint64_t *inout_most)
{
    const struct spread *staying = &subject->verdict.health.staying;
    const struct registry_server *from = NULL;
    struct rank rank;
    if (!rank_target(&slots[to->slot], view, subject, to, &rank) || rank.bad > 0) {
        return NULL;
    }
    /* With the chunk the target must be clearly less full than the other was, or it moves back. */
    uint64_t after = rank.fill + share_of(to, (uint64_t)subject->chunk->length_bytes * 3 / 2);
    for (uint32_t i = 0; i < staying->count; i++) {
        const struct registry_server *server = staying->servers[i];
        uint64_t fill = repair_fill(&slots[server->slot], view, server);
        /* Else a server looks too full between a move and its trim, and a chunk too many leaves. */
        uint64_t surplus = share_of(server, slots[server->slot].surplus_bytes);
        fill -= surplus < fill ? surplus : fill;
        if (fill > rank.fill + *inout_most && fill > after && survives_move(subject, server, to)) {
            *inout_most = fill - rank.fill;
            from = server;
        }
    }
    return from;
}

bool repair_may_move(const struct repair_slot *slots, const struct repair_view *view,
                     const struct chunk *chunk, uint16_t target)
{
    uint64_t most = margin(view);
    struct subject subject;
    subject_init(&subject, view, chunk);
    return find_relieved(slots, view, &subject, registry_get(view->registry, target), &most) !=
           NULL;
}

bool repair_is_light(const struct repair_slot *slot, const struct repair_view *view,
                     const struct registry_server *server, uint64_t fullest)
{
    return view->limits.balance_percent < 100 && registry_takes_chunks(server) && !server->slow &&
           !slow_is_being_probed(server) &&
           repair_fill(slot, view, server) + margin(view) < fullest;
}

enum repair_plan repair_plan_move(const struct repair_slot *slots, const struct repair_view *view,
                                  const struct chunk *chunk, struct repair_move *ret_move)
{
    struct subject subject;
    subject_init(&subject, view, chunk);
    bool found = false;
    uint64_t most = margin(view);
    /* It accepts none, so that it sees all servers: the emptiest may be the only light one. */
    struct topology_search search =
        repair_search(view, chunk, &subject.verdict.health, subject.policy);
    const struct registry_server *to;
    while ((to = topology_search_next(&search)) != NULL) {
        const struct registry_server *from = find_relieved(slots, view, &subject, to, &most);
        if (from != NULL) {
            found = true;
            ret_move->target = to->slot;
            ret_move->relieved = from->slot;
        }
    }
    if (!found) {
        return REPAIR_PLAN_NONE;
    }
    /* One at a time: a new server is filled slowly. */
    const struct repair_slot *target = &slots[ret_move->target];
    return target->reads + target->writes + target->joins > 0
               ? REPAIR_PLAN_BUSY
               : choose_source(slots, view, chunk, &ret_move->source);
}

/* ---- one too many -------------------------------------------------------------------------- */

/* Should the replica on `one` be dropped before that on `other`? */
static bool goes_first(const struct repair_slot *slots, const struct repair_view *view,
                       const struct subject *subject, const struct registry_server *one,
                       const struct registry_server *other)
{
    const struct spread *staying = &subject->verdict.health.staying;
    if (spread_has(staying, one) != spread_has(staying, other)) {
        return spread_has(staying, other);
    }
    int order = chunk_is_part(subject->chunk)
                    ? (int)cost_of_part(subject, one) - (int)cost_of_part(subject, other)
                    : spread_compare(subject->policy,
                                     spread_score(staying, subject->policy.label, one, NULL),
                                     spread_score(staying, subject->policy.label, other, NULL));
    if (order != 0) {
        return order > 0;
    }
    if ((one->duty == REGISTRY_MAINTENANCE) != (other->duty == REGISTRY_MAINTENANCE)) {
        return one->duty == REGISTRY_MAINTENANCE; /* it is about to be stopped */
    }
    if (one->slow != other->slow) {
        return one->slow;
    }
    return repair_fill(&slots[one->slot], view, one) >
           repair_fill(&slots[other->slot], view, other);
}

uint16_t repair_victim(const struct repair_slot *slots, const struct repair_view *view,
                       const struct chunk *chunk)
{
    struct subject subject;
    subject_init(&subject, view, chunk);
    const struct spread *good = &subject.verdict.health.good;
    const struct registry_server *victim = NULL;
    for (uint32_t i = 0; i < good->count; i++) {
        const struct registry_server *server = good->servers[i];
        if (repair_server_works(server) &&
            (victim == NULL || goes_first(slots, view, &subject, server, victim))) {
            victim = server;
        }
    }
    return victim != NULL ? victim->slot : CHUNK_SERVER_MAX;
}
