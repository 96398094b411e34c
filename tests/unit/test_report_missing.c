/* A report takes away just those locations that are in its range and not in its list. */
#include "master_calls.h"

#define CHUNKS 300u
#define ROUNDS 200u

static struct chunk *chunks[CHUNKS];
static bool located[CHUNKS]; /* on the first server, as the master has it */

static void make_chunks(void)
{
    struct inode *file;
    assert_int_equal(fixture_create(&rig.fx, "/f", true, false, &file), GFS_OK);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        assert_int_equal(ns_chunk_create(rig.fx.ns, file, i, &rig.fx.changes, &chunks[i]), GFS_OK);
    }
}

static void look(void)
{
    enum chunk_location_state state;
    uint16_t slot = registry_find(service_registry(rig.service), rig.servers[0].id)->slot;
    for (uint32_t i = 0; i < CHUNKS; i++) {
        located[i] = chunk_find_location(ns_chunkmap(rig.fx.ns), chunks[i], slot, &state);
    }
}

/* Returns ReportTurn.first. */
static uint64_t report(const bool *has, uint32_t first, uint32_t last, Gfs__ReportKind kind)
{
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    Gfs__ChunkState states[CHUNKS], *list[CHUNKS];
    struct rig_answer answer;
    msg.first = chunks[first]->handle;
    msg.last = chunks[last]->handle;
    msg.chunks = list;
    msg.kind = kind;
    if (kind != GFS__REPORT_KIND__REPORT_KIND_UNPACED && last == CHUNKS - 1) {
        msg.last = UINT64_MAX;
    }
    for (uint32_t i = first; i <= last; i++) {
        gfs__chunk_state__init(&states[i]);
        states[i].handle = chunks[i]->handle;
        states[i].version = chunks[i]->version;
        if (has[i]) {
            list[msg.n_chunks++] = &states[i];
        }
    }
    rig_begin(rig.servers[0].rpc, GFS_MSG_CHUNK_REPORT, &msg, &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    uint64_t next = ((const Gfs__ChunkReportReply *)answer.msg)->turn->first;
    rig_free_msg(&answer);
    return next;
}

static void the_master_follows_reports_of_any_range(void **state)
{
    bool has[CHUNKS] = {false};
    unsigned seed = 1;
    rig_on_loop(make_chunks);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t first = (uint32_t)rand_r(&seed) % CHUNKS;
        uint32_t last = first + (uint32_t)rand_r(&seed) % (CHUNKS - first);
        for (uint32_t i = first; i <= last; i++) {
            has[i] ^= rand_r(&seed) % 8 == 0;
        }
        report(has, first, last, GFS__REPORT_KIND__REPORT_KIND_UNPACED);
        rig_on_loop(look);
        assert_memory_equal(located, has, sizeof(has));
    }
}

static void a_pass_that_resumes_where_it_is_told_misses_nothing(void **state)
{
    bool has[CHUNKS] = {false};
    unsigned seed = 1, repeats = 0;
    rig_on_loop(make_chunks);
    for (uint32_t round = 0; round < ROUNDS / 4; round++) {
        for (uint32_t i = 0; i < CHUNKS; i++) {
            has[i] ^= rand_r(&seed) % 8 == 0;
        }
        for (uint32_t first = 0; first < CHUNKS;) {
            uint32_t last = (uint32_t)min_u64(first + (uint32_t)rand_r(&seed) % 60, CHUNKS - 1);
            uint64_t next = report(has, first, last, GFS__REPORT_KIND__REPORT_KIND_ROLLING);
            assert_true(next == 0 ||
                        (next > chunks[first]->handle && next <= chunks[last]->handle));
            first = next != 0 ? (uint32_t)(next - chunks[0]->handle) : last + 1;
            repeats += next != 0;
        }
        rig_on_loop(look);
        assert_memory_equal(located, has, sizeof(has));
    }
    assert_true(repeats > ROUNDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_master_follows_reports_of_any_range, rig_setup,
                                        rig_teardown),
        cmocka_unit_test_setup_teardown(a_pass_that_resumes_where_it_is_told_misses_nothing,
                                        rig_setup, rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
