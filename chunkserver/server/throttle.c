/* The rate of repair that clients tolerate. See the header. */
#include "throttle.h"

#include <assert.h>
#include <string.h>

#define WINDOW_MS           200u
#define IDLE_AFTER_MS       2000u
#define FORGET_AFTER_MS     30000u /* clients that come after this time may do other work */
#define PAUSE_MS            2200u
#define OWN_PAUSES_APART_MS 10000u /* or short bursts of requests could starve repair */
#define SETTLE_MS           800u   /* of a pause: the master learns of it, and running slices end */
/* More in a pause is from slices that are late. Chunks with one replica left get 16 MiB/s. */
#define SETTLED_RATE (24u << 20)

#define LARGE_BYTES        (256u << 10)
#define BASELINE_MIN       20u /* requests */
#define UNJUDGED_MAX       5u
#define GENERATION_MIN     256u /* requests */
#define GENERATION_WINDOWS 10u
#define SLACK_US           100u /* clients would not notice it */

#define SLOW_SHARE    0.008
#define SAVED_WINDOWS 5.0
#define OWED_WINDOWS  50.0
#define RISE          1.07
#define FALL          0.75
#define FALL_STEEPLY  0.5 /* if a tenth of the requests are slow */

/* ---- histograms ---- */

static uint32_t bucket_of(uint64_t us)
{
    if (us < 8) {
        return (uint32_t)us;
    }
    uint32_t shift = 60 - (uint32_t)__builtin_clzll(us);
    uint32_t bucket = 8 * shift + (uint32_t)(us >> shift);
    return bucket < THROTTLE_BUCKETS ? bucket : THROTTLE_BUCKETS - 1;
}

static uint64_t bucket_start_us(uint32_t bucket)
{
    return bucket < 8 ? bucket : (uint64_t)(8 + bucket % 8) << (bucket / 8 - 1);
}

/* 0: too few requests. */
static uint64_t baseline_p99_us(const struct throttle_class *cls)
{
    uint32_t total = cls->newer.total + cls->older.total;
    uint32_t bucket = THROTTLE_BUCKETS;
    if (total < BASELINE_MIN) {
        return 0;
    }
    for (uint32_t above = 0; above <= total / 100;) {
        assert(bucket > 0);
        bucket--;
        above += cls->newer.counts[bucket] + cls->older.counts[bucket];
    }
    return bucket_start_us(bucket + 1);
}

/* ---- one class in one window ---- */

static void learn(struct throttle_class *cls)
{
    if (cls->newer.total >= GENERATION_MIN && cls->newer_windows >= GENERATION_WINDOWS) {
        cls->older = cls->newer;
        memset(&cls->newer, 0, sizeof cls->newer);
        cls->newer_windows = 0;
    }
    for (uint32_t i = 0; i < THROTTLE_BUCKETS; i++) {
        cls->newer.counts[i] += cls->window.counts[i];
    }
    cls->newer.total += cls->window.total;
    cls->newer_windows++;
    cls->is_learning = true;
}

static void end_learning(struct throttle_class *cls)
{
    uint64_t p99_us = baseline_p99_us(cls);
    cls->slow_us = p99_us > 0 ? p99_us * 3 / 2 + SLACK_US : 0;
    cls->is_learning = false;
    cls->allowance = 0;
    cls->unjudged = 0;
}

static double clamp(double value, double low, double high)
{
    if (value < low) {
        return low;
    }
    return value > high ? high : value;
}

/* The factor by which the class wants the rate changed. A burst of slow requests keeps the rate
 * from rising until enough others have made up for it. */
static double judge(struct throttle_class *cls)
{
    double earned = SLOW_SHARE * cls->window.total;
    if (cls->slow_us == 0) {
        cls->unjudged += cls->window.total;
        return cls->window.total > 0 ? 1 : RISE;
    }
    if (cls->window.total > 0) {
        cls->allowance = clamp(cls->allowance + earned - cls->slow, -1 - OWED_WINDOWS * earned,
                               1 + SAVED_WINDOWS * earned);
    }
    if (cls->allowance >= 0) {
        return RISE;
    }
    if (cls->slow <= earned) {
        return 1;
    }
    return cls->slow > 1 && cls->slow > cls->window.total / 10 ? FALL_STEEPLY : FALL;
}

/* ---- the server ---- */

static bool has_clients(const struct throttle *throttle)
{
    return throttle->window_ms < throttle->busy_until_ms;
}

static bool is_copying(const struct throttle *throttle)
{
    return throttle->window_ms < throttle->copying_until_ms;
}

static bool in_common_pause(const struct throttle *throttle)
{
    return throttle->cluster_copies &&
           (throttle->window_ms + throttle->clock_offset_ms) % THROTTLE_PERIOD_MS < PAUSE_MS;
}

static uint64_t rate_with_clients(const struct throttle *throttle)
{
    return throttle->rate != 0 ? throttle->rate : THROTTLE_START_RATE;
}

static bool may_learn(const struct throttle *throttle, const struct throttle_class *cls)
{
    if (!throttle->cluster_copies && !is_copying(throttle)) {
        return true;
    }
    if (throttle->paused_since_ms == 0 || throttle->copy_rate > SETTLED_RATE ||
        throttle->window_ms < throttle->paused_since_ms + SETTLE_MS) {
        return false;
    }
    return in_common_pause(throttle) || cls->slow_us == 0;
}

/* Returns the class's factor for the rate. is_judged: the rate was in force in the window. */
static double end_window(struct throttle *throttle, struct throttle_class *cls, bool is_judged)
{
    uint64_t now_ms = throttle->window_ms;
    double factor = RISE;
    if (cls->window.total > 0) {
        cls->used_until_ms = now_ms + FORGET_AFTER_MS;
        throttle->busy_until_ms = now_ms + IDLE_AFTER_MS;
    }
    if (cls->used_until_ms == 0) {
        return factor;
    }
    if (now_ms >= cls->used_until_ms) {
        memset(cls, 0, sizeof *cls);
        return factor;
    }
    if (may_learn(throttle, cls)) {
        if (cls->window.total > 0) {
            learn(cls);
        }
    } else if (cls->is_learning) {
        end_learning(cls);
    } else if (is_judged || (cls->slow_us == 0 && throttle->paused_since_ms == 0)) {
        factor = judge(cls);
    }
    if (cls->unjudged >= UNJUDGED_MAX &&
        now_ms >= throttle->own_pause_until_ms + OWN_PAUSES_APART_MS) {
        cls->unjudged = 0;
        throttle->own_pause_until_ms = now_ms + PAUSE_MS;
    }
    memset(&cls->window, 0, sizeof cls->window);
    cls->slow = 0;
    return factor;
}

static void adjust(struct throttle *throttle, double factor)
{
    uint64_t rate = rate_with_clients(throttle);
    if (factor > 1 && throttle->copy_rate < rate / 2) {
        return; /* clients have not felt this rate yet */
    }
    rate = (uint64_t)((double)rate * factor);
    throttle->rate = rate > THROTTLE_MIN_RATE ? rate : THROTTLE_MIN_RATE;
}

void throttle_tick(struct throttle *throttle, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - throttle->window_ms;
    if (passed_ms < WINDOW_MS) {
        return;
    }
    uint64_t copied = throttle->sent > throttle->received ? throttle->sent : throttle->received;
    throttle->copy_rate = (throttle->copy_rate + copied * 1000 / passed_ms) / 2;
    throttle->sent = throttle->received = 0;
    if (copied > 0) {
        throttle->copying_until_ms = now_ms + IDLE_AFTER_MS;
    }
    bool is_judged =
        has_clients(throttle) && is_copying(throttle) && throttle->paused_since_ms == 0;
    throttle->window_ms = now_ms;
    double factor = RISE;
    for (uint32_t i = 0; i < THROTTLE_CLASSES; i++) {
        double wanted = end_window(throttle, &throttle->classes[i], is_judged);
        factor = wanted < factor ? wanted : factor;
    }
    if (is_judged) {
        adjust(throttle, factor);
    }
    if (!has_clients(throttle) ||
        (!in_common_pause(throttle) && now_ms >= throttle->own_pause_until_ms)) {
        throttle->paused_since_ms = 0;
    } else if (throttle->paused_since_ms == 0) {
        throttle->paused_since_ms = now_ms;
    }
}

void throttle_note(struct throttle *throttle, enum throttle_kind kind, uint64_t bytes,
                   uint64_t took_us)
{
    assert(kind < THROTTLE_KINDS);
    struct throttle_class *cls = &throttle->classes[2 * kind + (bytes >= LARGE_BYTES)];
    cls->window.counts[bucket_of(took_us)]++;
    cls->window.total++;
    cls->slow += took_us > cls->slow_us;
}

void throttle_note_copy(struct throttle *throttle, uint64_t sent_bytes, uint64_t received_bytes)
{
    throttle->sent += sent_bytes;
    throttle->received += received_bytes;
}

void throttle_note_master(struct throttle *throttle, bool cluster_copies, uint32_t master_ms,
                          uint64_t now_ms)
{
    throttle->cluster_copies = cluster_copies;
    throttle->clock_offset_ms = master_ms - (uint32_t)now_ms;
}

uint64_t throttle_rate(const struct throttle *throttle)
{
    if (!has_clients(throttle)) {
        return THROTTLE_UNLIMITED;
    }
    return throttle->paused_since_ms != 0 ? THROTTLE_PAUSE_RATE : rate_with_clients(throttle);
}

bool throttle_is_urgent(const struct throttle *throttle, uint64_t reported)
{
    uint64_t rate = throttle_rate(throttle);
    bool matters = is_copying(throttle) || reported == THROTTLE_PAUSE_RATE;
    return matters && (rate <= reported / 5 * 3 || rate / 2 >= reported);
}
