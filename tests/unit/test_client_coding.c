/* Coded chunks in the client: client/lib/read/part_plan, and the write window. Layer 8. */
#include "client/lib/read/part_plan.h"
#include "client/lib/read/read_plan.h"
#include "window_rig.h"

#define BLOCK     GFS_BLOCK_SIZE_BYTES
#define UNTOUCHED 0xee

static uint8_t chunk_bytes[MIB];
static uint8_t parts[CODE_PARTS_MAX][MIB / 2 + BLOCK];
static uint8_t dest[MIB + 1];
static uint8_t scratch[CODE_PARITY_MAX * BLOCK];

static uint32_t below(uint32_t limit)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(state >> 33) % limit;
}

/* From 1 to `most`, and mostly at or beside a block boundary. */
static uint32_t some_length(uint32_t most)
{
    uint32_t length = below(4) == 0 ? below(most) : below(most / BLOCK + 2) * BLOCK + below(3) - 1;
    return length == 0 || length > most ? most : length;
}

static void encode(struct code code, uint32_t length_bytes)
{
    struct stripe_coder coder;
    uint32_t all = (1U << code_parts(code)) - 1;
    stripe_coder_init(&coder, code, length_bytes, code_data_parts(code),
                      all & ~code_data_parts(code));
    for (uint32_t stripe = 0; stripe * code_stripe_bytes(code) < length_bytes; stripe++) {
        uint8_t *cells[CODE_PARTS_MAX] = {0};
        for (uint32_t part = 0; part < code_parts(code); part++) {
            cells[part] = parts[part] + code_cell_offset(code, part, stripe);
        }
        for (uint32_t part = 0; part < code.data; part++) {
            uint32_t block = stripe * code.data + part;
            uint32_t bytes = code_cell_bytes(code, length_bytes, part, stripe);
            memcpy(parts[part] + (size_t)stripe * BLOCK, chunk_bytes + (size_t)block * BLOCK,
                   bytes);
            code_crc_put(parts[code.data], block,
                         crc32c(0, chunk_bytes + (size_t)block * BLOCK, bytes));
        }
        stripe_compute(&coder, stripe, (const uint8_t *const *)cells, cells);
    }
}

static struct part_range fetched(const struct striping *striping, uint32_t part,
                                 struct part_range range)
{
    assert_true(range.length_bytes == 0 ||
                range.offset + range.length_bytes <=
                    code_part_bytes(striping->code, striping->length_bytes, part));
    if (range.data == NULL) {
        range.data = parts[part] + range.offset;
    } else {
        const struct scatter scatter = {range.offset % BLOCK, range.gap_bytes};
        scatter_copy(scatter, range.data, 0, parts[part] + range.offset, range.length_bytes);
    }
    return range;
}

/* Reads into `dest` without the parts `lost`. */
static bool read_range(const struct striping *striping, uint32_t offset, uint32_t length_bytes,
                       uint32_t lost)
{
    struct part_plan plan;
    struct part_range have[CODE_PARTS_MAX] = {0};
    memset(dest, UNTOUCHED, length_bytes + 1);
    part_plan_init(&plan, striping, offset, length_bytes, dest);
    uint32_t wanted = part_plan_wanted(&plan);
    uint32_t sources =
        part_plan_sources(&plan, ((1U << code_parts(striping->code)) - 1) & ~lost, 0, 0);
    for (uint32_t part = 0; part < code_parts(striping->code); part++) {
        if ((wanted & ~lost) >> part & 1) {
            const struct part_range share = fetched(striping, part, part_plan_share(&plan, part));
            if (part_plan_share(&plan, part).data == NULL) {
                part_plan_copy(&plan, part, &share);
            }
        }
        if (sources >> part & 1) {
            have[part] = fetched(striping, part, part_plan_cells(&plan, part));
        }
    }
    return (wanted & lost) == 0 || part_plan_decode(&plan, sources, wanted & lost, have,
                                                    parts[striping->code.data], scratch);
}

static void expect_coded_bytes(const struct striping *striping, uint32_t offset,
                               uint32_t length_bytes)
{
    static uint8_t expected[MIB + 1];
    uint32_t coded_bytes = 0;
    memset(expected, UNTOUCHED, length_bytes + 1);
    for (uint32_t from = offset, end = 0; from < offset + length_bytes; from = end) {
        bool is_coded = striping_is_coded(striping, from, &end);
        end = end < offset + length_bytes ? end : offset + length_bytes;
        if (is_coded) {
            memcpy(expected + (from - offset), chunk_bytes + from, end - from);
            coded_bytes += end - from;
        }
    }
    assert_int_equal(memcmp(dest, expected, length_bytes + 1), 0);
    assert_int_equal(read_plan_source(striping, offset, length_bytes),
                     coded_bytes == length_bytes ? READ_FROM_PARTS : READ_FROM_BOTH);
}

static int make_chunk(void **state)
{
    for (size_t i = 0; i < sizeof(chunk_bytes); i++) {
        chunk_bytes[i] = (uint8_t)below(256);
    }
    return 0;
}

static void any_range_is_read_with_any_parts_lost_and_the_overlay_is_left_alone(void **state)
{
    for (uint32_t round = 0; round < 120; round++) {
        struct striping striping = {.code = {(uint8_t)(2U << round % 3), (uint8_t)(1 + below(4))},
                                    .length_bytes = some_length(MIB),
                                    .segment_bytes = BLOCK << below(2),
                                    .filled = below(2) == 0 ? below(1U << 16) : 0};
        striping.coded_bytes =
            below(2) == 0 ? some_length(striping.length_bytes) : striping.length_bytes;
        encode(striping.code, striping.length_bytes);
        for (uint32_t read = 0; read < 20; read++) {
            uint32_t offset = some_length(striping.length_bytes) - 1;
            uint32_t length_bytes = some_length(MIB - offset);
            uint32_t lost = 0;
            for (uint32_t i = 0; i < striping.code.parity; i++) {
                lost |= 1U << below(code_parts(striping.code));
            }
            if (read_plan_source(&striping, offset, length_bytes) != READ_FROM_REPLICAS) {
                assert_true(read_range(&striping, offset, length_bytes, lost));
                expect_coded_bytes(&striping, offset, length_bytes);
            }
        }
    }
}

static struct striping whole_chunk(void)
{
    return (struct striping){.code = {4, 2},
                             .length_bytes = MIB,
                             .coded_bytes = MIB,
                             .segment_bytes = BLOCK};
}

static void a_small_read_asks_one_part_for_its_bytes_alone(void **state)
{
    const struct striping striping = whole_chunk();
    struct part_plan plan;
    part_plan_init(&plan, &striping, 6 * BLOCK + 10, 4096, dest);
    assert_int_equal(part_plan_wanted(&plan), 1U << 2);
    assert_int_equal(part_plan_share(&plan, 2).offset, BLOCK + 10);
    assert_int_equal(part_plan_share(&plan, 2).length_bytes, 4096);
    assert_ptr_equal(part_plan_share(&plan, 2).data, dest);
}

static void a_slow_part_is_read_before_a_suspected_one(void **state)
{
    const struct striping striping = whole_chunk();
    struct part_plan plan;
    part_plan_init(&plan, &striping, 0, MIB, dest);
    assert_int_equal(part_plan_sources(&plan, 0x3f, 0x08, 0x01), 0x36);
    assert_int_equal(part_plan_sources(&plan, 0x3f, 0x08, 0x03), 0x3c);
    assert_int_equal(part_plan_sources(&plan, 0x3e, 0x08, 0x06), 0x3a);
    assert_int_equal(part_plan_sources(&plan, 0x38, 0, 0), 0);
}

static void pieces_are_widened_while_two_stay_in_flight(void **state)
{
    assert_int_equal(read_plan_widening(0, 8, MIB), 1);
    assert_int_equal(read_plan_widening(2, 8, MIB), 2);
    assert_int_equal(read_plan_widening(4, 8, MIB), 4);
    assert_int_equal(read_plan_widening(4, 4, MIB), 2);
    assert_int_equal(read_plan_widening(4, 1, MIB), 1);
    assert_int_equal(read_plan_widening(8, 64, 2 * MIB), 2);
}

static void a_wrong_source_fails_the_decoding_even_outside_the_range(void **state)
{
    const struct striping striping = whole_chunk();
    encode(striping.code, MIB);
    parts[4][BLOCK + 5000] ^= 1;
    assert_false(read_range(&striping, 0, 10, 1U << 0));
    assert_true(read_range(&striping, 0, 10, 1U << 0 | 1U << 4));
    expect_coded_bytes(&striping, 0, 10);
}

static void grant(struct write_window *window, uint32_t version, uint64_t filled, uint64_t now_ms)
{
    struct write_lease lease = lease_of(9, version, 1, 3);
    lease.striping = whole_chunk();
    lease.striping.has_overlay = true;
    lease.striping.filled = filled;
    write_window_leased(window, expect(window, now_ms, WRITE_EFFECT_LEASE).chunk, &lease,
                        at(now_ms));
}

static void finish(struct write_window *window, struct write_mutation *mutation)
{
    write_window_pushed(window, mutation, mutation->attempt, &ok, at(1));
    assert_ptr_equal(expect(window, 1, WRITE_EFFECT_WRITE).mutation, mutation);
    assert_true(write_window_written(window, mutation, mutation->attempt, &ok, at(1)));
}

static void a_mutation_waits_until_its_segments_are_filled(void **state)
{
    struct write_window window;
    struct write_mutation filled = mutation_of(0, 10);
    struct write_mutation across = mutation_of(BLOCK - 1, 2);
    struct write_mutation beyond = mutation_of(MIB, 10);
    write_window_init(&window, 8, TIMEOUT_MS);
    assert_int_equal(write_window_add(&window, &filled, 0), GFS_OK);
    assert_int_equal(write_window_add(&window, &across, 0), GFS_OK);
    assert_int_equal(write_window_add(&window, &beyond, 0), GFS_OK);
    grant(&window, 1, 0x1, 1);
    assert_ptr_equal(expect(&window, 1, WRITE_EFFECT_PUSH).mutation, &filled);
    assert_ptr_equal(expect(&window, 1, WRITE_EFFECT_PUSH).mutation, &beyond);
    expect_nothing(&window, 1);
    finish(&window, &beyond);
    finish(&window, &filled);
    assert_ptr_equal(write_window_oldest(&window, across.chunk), &across);

    grant(&window, 1, 0x1, 1); /* a lease without the range is not asked for again at once */
    expect_nothing(&window, 1);
    assert_in_range(window.wake_ms, 2, 100);
    grant(&window, 2, 0x3, 100);
    assert_ptr_equal(expect(&window, 100, WRITE_EFFECT_PUSH).mutation, &across);
    write_window_release(&window);
}

static void acknowledged_bytes_survive_coding_and_new_replicas_on_other_servers(void **state)
{
    struct write_window window;
    struct write_mutation mutation = mutation_of(0, MIB);
    struct write_commit commit;
    leased(&window, &mutation, 1);
    finish(&window, &mutation);
    struct write_lease there = lease_of(9, 2, 0, 0);
    there.codings = 1;
    there.striping = whole_chunk();
    assert_int_equal(write_window_relocated(&window, 0, &there), GFS_OK);
    there = lease_of(9, 3, 4, 3);
    there.codings = 1;
    assert_int_equal(write_window_relocated(&window, 0, &there), GFS_OK);
    assert_int_equal(write_window_commit_list(&window, &commit, 1), 1);
    assert_int_equal(commit.version, 3);
    assert_int_equal(commit.length_bytes, MIB);

    there = lease_of(9, 4, 1, 3); /* without coding, other servers mean that it was placed anew */
    there.codings = 1;
    assert_int_equal(write_window_relocated(&window, 0, &there), GFS_ERR_NO_REPLICA);
    write_window_release(&window);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_range_is_read_with_any_parts_lost_and_the_overlay_is_left_alone),
        cmocka_unit_test(a_small_read_asks_one_part_for_its_bytes_alone),
        cmocka_unit_test(a_slow_part_is_read_before_a_suspected_one),
        cmocka_unit_test(pieces_are_widened_while_two_stay_in_flight),
        cmocka_unit_test(a_wrong_source_fails_the_decoding_even_outside_the_range),
        cmocka_unit_test(a_mutation_waits_until_its_segments_are_filled),
        cmocka_unit_test(acknowledged_bytes_survive_coding_and_new_replicas_on_other_servers),
    };
    return cmocka_run_group_tests(tests, make_chunk, NULL);
}
