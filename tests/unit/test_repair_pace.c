/* How much of the allowed rate copies reach where calls and rounds take their time: one of five
 * servers is gone, and the others make up for it. */
#include <stdlib.h>

#include "repair_rig.h"

#define CHUNKS    1500u
#define SERVERS   5u
#define RATE      (32u * MIB)
#define CALLS_MAX 256u
#define LIMIT_MS  600000u

/* What chunkservers take for it. */
struct pace {
    uint64_t chunk_bytes;
    uint64_t chunks;
    uint64_t call_ms; /* of a slice, beside its bytes */
    uint64_t disk_rate;
    uint64_t round_ms;
};

struct call {
    struct repair_effect effect;
    uint64_t ends_ms;
};

static void fill(struct rig *rig, const struct pace *pace)
{
    for (uint64_t i = 1; i <= pace->chunks; i++) {
        uint16_t first = (uint16_t)(rand() % SERVERS);
        uint16_t second = (uint16_t)((first + 1 + (uint16_t)rand() % (SERVERS - 1)) % SERVERS);
        struct chunk *chunk = add_chunk(rig, i, 0, 0);
        chunkmap_set_length(&rig->map, chunk, (uint32_t)pace->chunk_bytes);
        for (uint16_t slot = 0, left = 3; slot < SERVERS && left > 0; slot++) {
            if (slot == first || slot == second || left + slot >= SERVERS) {
                has(rig, chunk, slot, CHUNK_LOCATION_OK);
                left--;
            }
        }
    }
}

static void begin(struct rig *rig, const struct pace *pace, struct call *call,
                  const struct repair_effect *effect)
{
    call->effect = *effect;
    call->ends_ms =
        rig->now_ms + (effect->kind == REPAIR_EFFECT_SLICE
                           ? pace->call_ms + effect->max_bytes * 1000ull / pace->disk_rate
                           : pace->round_ms);
}

/* The bytes of a slice that are left of the chunk; `copied` by handle. */
static void end(struct rig *rig, const struct call *call, uint64_t *copied)
{
    struct repair_view view = view_of(rig);
    uint64_t handle = call->effect.handle;
    struct chunk *chunk = chunkmap_find(&rig->map, handle);
    if (call->effect.kind != REPAIR_EFFECT_SLICE) {
        carry_out(rig, &call->effect);
        return;
    }
    uint64_t left = chunk->length_bytes - copied[handle];
    uint64_t bytes = left < call->effect.max_bytes ? left : call->effect.max_bytes;
    copied[handle] += bytes;
    const struct repair_slice slice = {.bytes = bytes, .done = bytes == left};
    repair_sliced(rig->repair, &view, handle, &slice);
}

/* Percent of the allowed rate. */
static uint64_t share(const struct pace *pace)
{
    struct rig rig;
    struct call calls[CALLS_MAX];
    uint64_t copied[CHUNKS + 1] = {0}, all = 0;
    size_t count = 0;
    srand(1);
    rig_begin(&rig, SERVERS);
    rig.limits.copies_server = 4;
    rig.limits.source_rate = rig.limits.target_rate = RATE;
    fill(&rig, pace);
    go_down(&rig, SERVERS - 1);
    rig.now_ms += GRACE_MS;
    look_at_all(&rig);
    uint64_t began_ms = rig.now_ms;
    do {
        for (size_t i = count; i-- > 0;) {
            if (calls[i].ends_ms <= rig.now_ms) {
                struct call ended = calls[i];
                calls[i] = calls[--count];
                end(&rig, &ended, copied);
            }
        }
        while (count < CALLS_MAX && next(&rig, &calls[count].effect)) {
            struct repair_effect effect = calls[count].effect;
            begin(&rig, pace, &calls[count++], &effect);
        }
        rig.now_ms++;
        assert_true(rig.now_ms < began_ms + LIMIT_MS);
    } while (count > 0 || rig.repair->copy_count > 0);
    for (size_t i = 1; i <= CHUNKS; i++) {
        all += copied[i];
    }
    rig_end(&rig);
    return all * 1000 / (rig.now_ms - began_ms) * 100 / (RATE * (SERVERS - 1));
}

static void the_allowed_rate_is_reached(void **state)
{
    static const struct pace PACES[] = {
        {.chunk_bytes = 4 * MIB,
         .chunks = 1500,
         .call_ms = 5,
         .disk_rate = 500 * MIB,
         .round_ms = 10},
        {.chunk_bytes = 4 * MIB,
         .chunks = 1500,
         .call_ms = 20,
         .disk_rate = 100 * MIB,
         .round_ms = 100},
        {.chunk_bytes = 4 * MIB,
         .chunks = 1500,
         .call_ms = 50,
         .disk_rate = 50 * MIB,
         .round_ms = 300},
        {.chunk_bytes = 64 * MIB,
         .chunks = 600,
         .call_ms = 20,
         .disk_rate = 100 * MIB,
         .round_ms = 300},
    };
    for (size_t i = 0; i < sizeof(PACES) / sizeof(PACES[0]); i++) {
        uint64_t percent = share(&PACES[i]);
        print_message("%zu: %llu %%\n", i, (unsigned long long)percent);
        assert_in_range(percent, 85, 101);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_allowed_rate_is_reached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
