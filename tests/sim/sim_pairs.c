/*
 * --replication: the protocol of pairs, between two models of a cluster. Their workers die at any
 * step, requests are lost, late and repeated, and the operator switches roles at any time.
 *
 * A tree is a few files with a number each. A worker copies only those that differ from the common
 * snapshot on either side, so a wrong one leaves a wrong tree.
 *
 * A second part tries the operator's commands in every order. Its files are bits of the first
 * number, and none that was acknowledged may be missing from both trees unless it was given up.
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
    struct files live, *snapshots;
    /* Its worker. */
    enum { IDLE, OFFERED, COPYING } phase;
    Gfs__PairOffer offer;
    uint32_t copied;
    uint32_t kept;             /* the files of its snapshots from before a recovery */
    Gfs__PairState late[LATE]; /* requests that may still arrive */
};

static struct files all_snapshots[2][IDS];
static struct side sides[2], backup;
static uint32_t last_id, last_write;
static bool may_lack_common; /* since snapshots were dropped, or before the first copy */
static bool was_restored;
static bool may_go_back; /* the operator may give files up */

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
    for (uint32_t i = 0; before.own == 0 && !may_go_back && i < FILES; i++) {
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
        side->kept |= pair_must_keep(&side->state, &side->offer) ? side->live.data[0] : 0;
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

static void demote(struct side *side, bool is_forced)
{
    uint64_t common = side->state.common;
    side->snapshots[++last_id] = side->live;
    (void)pair_demote(&side->state, last_id,
                      common == 0 || !are_equal(&side->live, &side->snapshots[common]), is_forced);
}

static void promote(struct side *side, bool rolls_back, bool is_forced)
{
    Gfs__PairState *state = &side->state;
    uint64_t newest = state->own != 0 ? state->own : state->common;
    const Gfs__PairOffer offer = {.snapshot = newest, .common = newest};
    side->phase = IDLE;
    if (rolls_back && state->applying != 0 && pair_begin(state, &offer, 0, 1) == NULL) {
        side->live = side->snapshots[newest];
    }
    if (pair_promote(state, 0, is_forced, ++last_id) == NULL &&
        !are_equal(&side->live, &side->snapshots[newest])) {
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
        demote(side, true);
    } else if (switches && dice > 96) {
        promote(side, dice > 97, true);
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

static void pair_up(void)
{
    for (size_t i = 0; i < 2; i++) {
        sides[i] = (struct side){.snapshots = all_snapshots[i]};
    }
    sides[0].state = (Gfs__PairState){.is_primary = true, .is_complete = true};
    sides[1].state.own = last_id = 1;
    may_lack_common = true;
    was_restored = false;
}

static void run_with_faults(void)
{
    struct side *a = &sides[0], *b = &sides[1];
    bool switches = below(4) != 0;
    pair_up();
    for (uint32_t i = 0; i < LATE; i++) {
        a->late[i] = a->state;
        b->late[i] = b->state;
    }
    for (uint32_t i = 0; i < STEPS; i++) {
        step(&sides[below(2)], switches);
        if (i == STEPS / 2) {
            backup = *a;
        }
    }
    promote(a, true, true);
    promote(b, true, true);
    demote(b, true);
    settle(b);
    a->live.data[0] = ++last_write;
    if (switches) { /* a planned switch loses nothing */
        demote(a, false);
    } else {
        *a = backup;
        was_restored = may_lack_common = true;
    }
    settle(b);
}

/* ---- the operator's commands in every order ---- */

#define DEPTH       4U /* after a random beginning */
#define FIRST_DEPTH 7U /* from the start, for the first seed */
#define PREFIX_MAX  16U

enum command {
    WRITE,
    ROUND,
    HALF_ROUND,
    DEMOTE,
    PROMOTE,
    FAIL_OVER, /* promote, while the other side does not answer */
    FORCE_PROMOTE,
    FORCE_DEMOTE,
    RESTORE, /* from a backup of the start */
    FINISH,
    COMMANDS,
};

static const char *const NAMES[COMMANDS] = {
    "write",     "round",           "half a round",   "demote",  "promote",
    "fail over", "promote --force", "demote --force", "restore", "finish",
};

static struct expected {
    uint32_t files;    /* acknowledged, and not given up */
    uint32_t finished; /* given up by FINISH, so a snapshot must keep them */
    uint32_t file_count;
    struct {
        bool is_doomed; /* its writes may be lost: it was replaced, restored or forced */
        uint64_t recovery;
        bool is_unfinished;
    } sides[2];
} expected;
static struct side backups[2];
static uint32_t history[PREFIX_MAX + FIRST_DEPTH];

static void report(struct side *side)
{
    pair_hear(&other(side)->state, &side->state);
    pair_hear(&side->state, &other(side)->state);
}

static void run_round(struct side *side, uint32_t steps)
{
    side->phase = IDLE;
    for (uint32_t i = 0; i < steps && (i == 0 || side->phase != IDLE); i++) {
        work(side);
    }
    side->phase = IDLE;
}

/* As ask_other_side in gfsctl. */
static bool may_promote(struct side *side)
{
    const Gfs__PairState *own = &side->state, *peer = &other(side)->state;
    for (uint32_t i = 0; i < 3; i++) {
        pair_hear(&other(side)->state, own);
        if (peer->is_primary) {
            return false;
        }
        if (peer->own == 0 || peer->applying != 0 || own->own != 0) {
            return pair_check_promotion(peer, own) == NULL;
        }
        run_round(side, FILES + 3);
        report(side);
    }
    return false;
}

/* What it has in a complete round, or as its own. */
static uint32_t safe_files(const struct side *side)
{
    const Gfs__PairState *state = &side->state;
    uint64_t newest = state->own != 0 ? state->own : state->common;
    return (state->is_primary ? side->live : side->snapshots[newest]).data[0];
}

static void take_over(struct side *side, enum command command)
{
    const Gfs__PairState *state = &side->state;
    if (state->is_primary || (command == PROMOTE && !may_promote(side)) ||
        (command == FAIL_OVER && (state->peer_term > state->term || state->lost_history))) {
        return;
    }
    promote(side, true, command == FORCE_PROMOTE);
    expected.sides[side - sides].is_doomed = command == FORCE_PROMOTE;
    expected.sides[other(side) - sides].is_doomed = true;
    if (command != PROMOTE) {
        expected.files &= side->live.data[0];
    }
    if (command == FORCE_PROMOTE) { /* so that a rehearsal can end with demote */
        expected.files &= safe_files(other(side));
    }
}

static void run_command(struct side *side, enum command command)
{
    size_t at = (size_t)(side - sides);
    bool is_primary = side->state.is_primary;
    if (command >= DEMOTE && command <= RESTORE) {
        expected.finished = 0;
    }
    if (command == WRITE && is_primary) {
        uint32_t file = 1U << expected.file_count++;
        side->live.data[0] |= file;
        expected.files |= expected.sides[at].is_doomed ? 0 : file;
    } else if (command == ROUND || command == HALF_ROUND) {
        run_round(side, command == ROUND ? FILES + 3 : 3);
        report(side);
    } else if (command == DEMOTE || command == FORCE_DEMOTE) {
        demote(side, command == FORCE_DEMOTE);
        expected.files &= command == DEMOTE ? UINT32_MAX : safe_files(other(side));
    } else if (command == PROMOTE || command == FAIL_OVER || command == FORCE_PROMOTE) {
        take_over(side, command);
    } else if (command == RESTORE && expected.sides[at].recovery == 0) {
        *side = backups[at];
        expected.files &= safe_files(other(side));
        expected.sides[at].recovery = ++last_id;
        expected.sides[at].is_doomed = expected.sides[at].is_unfinished = true;
    } else if (command == FINISH && expected.sides[at].is_unfinished) {
        expected.sides[at].is_unfinished = false;
        const Gfs__PairState *peer = &other(side)->state;
        bool is_followed = is_primary && !peer->is_primary && peer->own == 0;
        expected.finished |= is_followed ? expected.files & ~safe_files(side) : 0;
        expected.files &= safe_files(side);
    }
    pair_note_recovery(&side->state, expected.sides[at].recovery, expected.sides[at].is_unfinished,
                       last_id);
}

static void try_command(uint32_t done, uint32_t choice)
{
    history[done] = choice;
    may_lack_common = true;
    run_command(&sides[choice / COMMANDS], choice % COMMANDS);
    uint32_t lacking = ~sides[0].live.data[0] & ~sides[1].live.data[0];
    if ((lacking & (expected.files | (expected.finished & ~sides[0].kept & ~sides[1].kept))) == 0) {
        return;
    }
    char text[sizeof(history) / sizeof(*history) * 24] = "", *end = text;
    for (uint32_t i = 0; i <= done; i++) {
        end = stpcpy(stpcpy(end, history[i] < COMMANDS ? "; a: " : "; b: "),
                     NAMES[history[i] % COMMANDS]);
    }
    sim_fail("an acknowledged file is in neither tree%s", text);
}

static bool is_unchanged(const struct side before[2], const struct expected *expected_before)
{
    for (size_t i = 0; i < 2; i++) {
        const uint8_t *a = (const void *)&sides[i].state, *b = (const void *)&before[i].state;
        if (memcmp(a, b, sizeof(sides[i].state)) != 0 ||
            !are_equal(&sides[i].live, &before[i].live) ||
            expected.sides[i].is_unfinished != expected_before->sides[i].is_unfinished) {
            return false;
        }
    }
    return true;
}

static void explore(uint32_t done, uint32_t limit)
{
    const struct side before[2] = {sides[0], sides[1]};
    const struct expected expected_before = expected;
    uint32_t id = last_id;
    for (uint32_t choice = 0; choice < 2 * COMMANDS; choice++) {
        try_command(done, choice);
        if (done + 1 < limit && !is_unchanged(before, &expected_before)) {
            explore(done + 1, limit);
        }
        memcpy(sides, before, sizeof(sides));
        expected = expected_before;
        last_id = id;
    }
}

static void run_in_every_order(void)
{
    bool is_from_start = sim->options.seed == 1;
    uint32_t prefix = is_from_start ? 0 : below(PREFIX_MAX);
    pair_up();
    expected = (struct expected){0};
    run_command(&sides[1], ROUND);
    memcpy(backups, sides, sizeof(backups));
    may_go_back = true;
    for (uint32_t i = 0; i < prefix; i++) {
        try_command(i, below(2) * COMMANDS + below(below(4) == 0 ? COMMANDS : FORCE_PROMOTE));
    }
    explore(prefix, prefix + (is_from_start ? FIRST_DEPTH : DEPTH));
    may_go_back = false;
}

void sim_pairs_run(void)
{
    run_with_faults();
    run_in_every_order();
}
