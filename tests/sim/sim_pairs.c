/*
 * --replication: the protocol of pairs, between two models of a cluster. Their workers die at any
 * step, requests are lost, late and repeated, and the operator switches roles at any time.
 *
 * A tree is a few files with a number each. A worker copies only those that differ from the common
 * snapshot on either side, so a wrong one leaves a wrong tree.
 */
#include <string.h>

#include "master/cluster/replication/pair.h"
#include "sim.h"

#define FILES 4U
#define STEPS 4000U
#define IDS   (STEPS + 100U)
#define LATE  4U

struct files {
    uint32_t data[FILES];
};

struct side {
    Gfs__PairState state;
    struct files live, snapshots[IDS];
    /* Its worker. */
    enum { IDLE, OFFERED, COPYING } phase;
    Gfs__PairOffer offer;
    uint32_t copied;
    Gfs__PairState late[LATE]; /* requests that may still arrive */
};

static struct side sides[2], backup;
static uint32_t last_id, last_write;
static bool may_lack_common; /* since snapshots were dropped, or before the first copy */
static bool was_restored;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)sim_below(SIM_STREAM_WORK, limit);
}

static struct side *other(const struct side *side)
{
    return &sides[side == &sides[0]];
}

static bool are_equal(const struct files *a, const struct files *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

/* `side` is asked. False: it refuses. */
static bool pull(struct side *side, Gfs__PairState peer, uint64_t rejects,
                 Gfs__PairOffer *ret_offer)
{
    Gfs__PairState state = side->state;
    Gfs__ReplicationPullRequest msg = {.state = &peer, .rejects = rejects};
    pair_hear(&state, &peer);
    if (pair_check_offer(&state, &peer) != NULL) {
        return false;
    }
    side->snapshots[++last_id] = side->live;
    bool is_changed = !are_equal(&side->live, &side->snapshots[state.common]);
    *ret_offer = pair_offer(&state, &msg, is_changed, last_id, 1);
    side->state = state;
    return true;
}

static void ask(struct side *side)
{
    struct side *from = other(side);
    side->late[below(LATE)] = side->state;
    if (!pull(from, side->state, below(8) == 0 ? side->state.applying : 0, &side->offer)) {
        return;
    }
    if (side->offer.common == 0 && !may_lack_common) {
        sim_fail("the two sides have lost their common snapshot");
    }
    if (side->offer.snapshot == 0 && !are_equal(&side->live, &from->live)) {
        sim_fail("a standby that differs is called up to date");
    }
    side->phase = OFFERED;
}

static void commit(struct side *side)
{
    uint64_t id = side->offer.snapshot;
    const Gfs__PairState before = side->state;
    side->phase = IDLE;
    if (pair_commit(&side->state, &(Gfs__ReplicationStepRequest){.offer = &side->offer}) != NULL) {
        sim_fail("a commit is refused");
    }
    if (!are_equal(&side->live, &other(side)->snapshots[id])) {
        sim_fail("two snapshots with one id differ");
    }
    for (uint32_t i = 0; before.own == 0 && i < FILES; i++) {
        if (side->live.data[i] < side->snapshots[before.common].data[i]) {
            sim_fail("a standby has gone back in time");
        }
    }
    side->snapshots[id] = side->live;
    may_lack_common = !pair_holds(&other(side)->state, id);
}

static void work(struct side *side)
{
    const struct side *from = other(side);
    uint64_t id = side->offer.snapshot, common = side->offer.common;
    if (side->phase == IDLE) {
        ask(side);
    } else if (side->phase == OFFERED) {
        side->copied = 0;
        side->phase =
            pair_begin(&side->state, &side->offer, 0, 1) == NULL && id != 0 ? COPYING : IDLE;
    } else if (side->copied == FILES) {
        commit(side);
    } else if (!pair_holds(&from->state, id)) {
        side->phase = IDLE;
    } else {
        uint32_t i = side->copied++, wanted = from->snapshots[id].data[i];
        if (common != 0 && !pair_holds(&side->state, common)) {
            sim_fail("a standby has dropped the snapshot that its round needs");
        }
        if (common == 0 || wanted != from->snapshots[common].data[i] ||
            side->live.data[i] != side->snapshots[common].data[i]) {
            side->live.data[i] = wanted;
        }
    }
}

static void demote(struct side *side)
{
    side->snapshots[++last_id] = side->live;
    (void)pair_demote(&side->state, last_id);
}

static void promote(struct side *side, bool rolls_back)
{
    Gfs__PairState *state = &side->state;
    uint64_t newest = state->own != 0 ? state->own : state->common;
    const Gfs__PairOffer offer = {.snapshot = newest, .common = newest};
    side->phase = IDLE;
    if (rolls_back && state->applying != 0 && pair_begin(state, &offer, 0, 1) == NULL) {
        side->live = side->snapshots[newest];
    }
    if (pair_promote(state, 0) == NULL && !are_equal(&side->live, &side->snapshots[newest])) {
        sim_fail("a promoted standby equals no snapshot");
    }
}

static void step(struct side *side, bool switches)
{
    uint32_t dice = below(100);
    if (dice < 60) {
        work(side);
    } else if (dice < 80 && side->state.is_primary) {
        side->live.data[below(FILES)] = ++last_write;
    } else if (dice >= 80 && dice < 90) {
        const Gfs__PairState *late = &side->late[below(LATE)];
        pair_hear(&other(side)->state, dice < 85 ? late : &side->state);
        (void)pull(other(side), *late, 0, &(Gfs__PairOffer){0});
    } else if (dice >= 90 && dice < 94) {
        side->phase = IDLE;
    } else if (dice == 94 && side->state.is_primary && below(4) == 0) {
        pair_drop_snapshots(&side->state);
        may_lack_common = true;
    } else if (switches && (dice == 95 || dice == 96)) {
        demote(side);
    } else if (switches && dice > 96) {
        promote(side, dice > 97);
    }
}

static void settle(struct side *standby)
{
    for (uint32_t i = 0; i < 4 * (FILES + 3); i++) {
        work(standby);
    }
    if (!was_restored && !are_equal(&standby->live, &other(standby)->live)) {
        sim_fail("the standby has not caught up");
    }
}

void sim_pairs_run(void)
{
    struct side *a = &sides[0], *b = &sides[1];
    bool switches = below(4) != 0;
    a->state = (Gfs__PairState){.is_primary = true, .is_complete = true};
    b->state.own = ++last_id;
    for (uint32_t i = 0; i < LATE; i++) {
        a->late[i] = a->state;
        b->late[i] = b->state;
    }
    may_lack_common = true;
    for (uint32_t i = 0; i < STEPS; i++) {
        step(&sides[below(2)], switches);
        if (i == STEPS / 2) {
            backup = *a;
        }
    }
    promote(a, true);
    promote(b, true);
    demote(b);
    settle(b);
    a->live.data[0] = ++last_write;
    if (switches) { /* a planned switch loses nothing */
        demote(a);
    } else {
        *a = backup;
        was_restored = may_lack_common = true;
    }
    settle(b);
}
