/*
 * Nothing that is asked about a file of very many chunks, or about all chunks, holds the master's
 * loop for long. CHUNKS=1000000 for the figures in the documentation.
 */
#include "loop_watch.h"
#include "master_calls.h"
#include "master_explain.h"

#include "master/chunks/lease/lease_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/explain/service_explain.h"
#include "master/core/service/service_core.h"

#define CHUNKS_DEFAULT 200000u
#define CHUNK_BYTES    ((uint64_t)GFS_CHUNK_SIZE_MIN_BYTES)

static uint32_t chunk_count(void)
{
    const char *text = getenv("CHUNKS");
    return text != NULL ? (uint32_t)strtoul(text, NULL, 10) : CHUNKS_DEFAULT;
}

static struct inode *file; /* with so many chunks of 4 KiB, each on all servers */

static void add_file(void)
{
    assert_int_equal(fixture_mkdir(&rig.fx, "/d", true), GFS_OK);
    assert_int_equal(fixture_create(&rig.fx, "/d/f", true, false, &file), GFS_OK);
}

static void add_chunk(uint32_t i)
{
    struct fixture *fx = &rig.fx;
    struct chunk *chunk;
    assert_int_equal(ns_chunk_create(fx->ns, file, i, &fx->changes, &chunk), GFS_OK);
    for (uint16_t slot = 0; slot < RIG_SERVERS; slot++) {
        assert_int_equal(chunk_add_location(ns_chunkmap(fx->ns), chunk, slot, CHUNK_LOCATION_OK),
                         GFS_OK);
    }
    struct ns_commit_chunk commit = {i, chunk->handle, 1, 4096};
    assert_int_equal(ns_commit(fx->ns, file, 0, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
    changes_clear(&fx->changes);
}

static int setup(void **state)
{
    rig_setup(state);
    watch_only_the_loop();
    rig_on_loop(add_file);
    fill_on_loop(chunk_count(), add_chunk);
    return 0;
}

static uint64_t live_chunks;
static bool cuts;

static void look(void)
{
    struct ns_counters counters;
    ns_counters(rig.fx.ns, &counters);
    live_chunks = counters.chunks;
    cuts = ns_is_cutting(rig.fx.ns);
}

static void wait_for_chunks(uint64_t count)
{
    WATCH_UNTIL(look, live_chunks <= count && !cuts, "%llu chunks, truncating: %d\n",
                (unsigned long long)live_chunks, cuts);
}

static enum gfs_err truncate_to(const char *path, uint64_t length)
{
    Gfs__TruncateRequest msg = GFS__TRUNCATE_REQUEST__INIT;
    uint64_t had;
    assert_int_equal(lookup(path, &msg.inode, &had), GFS_OK);
    msg.length = length;
    return rig_do(GFS_MSG_TRUNCATE, &msg);
}

static void set_goal(const char *path, uint32_t goal)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.set_goal = true;
    msg.goal = goal;
    msg.recursive = true;
    assert_int_equal(rig_do(GFS_MSG_SETATTR, &msg), GFS_OK);
}

static void snapshot(const char *from, const char *to)
{
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = rig_bytes(from);
    msg.to = rig_bytes(to);
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &msg), GFS_OK);
}

/* Only a master that gives out tokens ends leases when permissions change. */
static void change_rights(void)
{
    struct token_mint *mint;
    assert_int_equal(token_mint_new(0, 60000, 1000, &mint), GFS_OK);
    rig.service->parts.mint = mint;
    service_rights_changed(rig.service, file);
    rig.service->parts.mint = NULL;
    token_mint_free(mint);
}

/* ---- what operators ask --------------------------------------------------------------------- */

static void top(void)
{
    Gfs__TopRequest msg = GFS__TOP_REQUEST__INIT;
    assert_int_equal(rig_do(GFS_MSG_TOP, &msg), GFS_OK);
}

static void test_nothing_about_many_chunks_holds_the_loop(void **state)
{
    watch_begin();
    assert_int_equal(check_all(), chunk_count());
    watch_end("fsck");

    watch_begin();
    why("/d/f");
    why("/d");
    why("127.0.0.1:1001");
    watch_end("why");

    watch_begin();
    what_if();
    watch_end("whatif");

    watch_begin();
    top();
    watch_end("top");

    watch_begin();
    rig_on_loop(change_rights);
    watch_end("chmod");

    watch_begin();
    set_goal("/d/f", RIG_SERVERS + 1);
    watch_end("setgoal");

    watch_begin();
    snapshot("/d/f", "/s");
    watch_end("snapshot");

    watch_begin();
    assert_int_equal(delete ("/s"), GFS_OK);
    wait_for_chunks(chunk_count());
    watch_end("rm of the snapshot");

    watch_begin();
    assert_int_equal(truncate_to("/d/f", chunk_count() / 2 * CHUNK_BYTES), GFS_OK);
    wait_for_chunks(chunk_count() / 2);
    watch_end("truncate");

    /* Last: a snapshot would settle what is trimmed, and the rig's servers have no such chunks. */
    watch_begin();
    set_goal("/d/f", RIG_SERVERS - 1);
    watch_end("a lower goal");

    watch_begin();
    assert_int_equal(delete ("/d"), GFS_OK);
    wait_for_chunks(0);
    watch_end("rm");
}

/* ---- a server that dies --------------------------------------------------------------------- */

#define QUEUED_BYTES_MAX 32u /* of a chunk */

static struct repair_status repairs;
static struct rig_server empty;

static void let_copy(void)
{
    rig.options.repair_copies = 64;
    rig.options.repair_copies_server = 4;
}

static void look_at_repairs(void)
{
    struct repair_view view;
    service_repair_view(rig.service, &view);
    repair_status(service_repair_core(rig.service), &view, &repairs);
}

/* Its copies go to one more server, and never end there. */
static void test_what_a_dead_server_had_is_planned_in_short_turns(void **state)
{
    empty = (struct rig_server){0};
    rig_on_loop(let_copy);
    rig_register(&empty, RIG_SERVERS + 1);

    watch_begin();
    rpc_client_free(rig.servers[0].rpc);
    rig.servers[0].rpc = NULL;
    WATCH_UNTIL(look_at_repairs,
                repairs.queued[REPAIR_FEW] + repairs.copy_count >= chunk_count() &&
                    repairs.copy_count > 0,
                "%llu queued, %llu awaited, %u copies\n",
                (unsigned long long)repairs.queued[REPAIR_FEW], (unsigned long long)repairs.awaited,
                repairs.copy_count);
    watch_end("death of a server");

    printf("%u chunks to copy: %.1f bytes of memory for each\n", chunk_count(),
           (double)repairs.memory_bytes / chunk_count());
    assert_in_range(repairs.memory_bytes, 1, QUEUED_BYTES_MAX * (uint64_t)chunk_count());
}

static void damage_three_chunks(void)
{
    struct chunkmap *map = ns_chunkmap(rig.fx.ns);
    struct chunk *first = ns_chunk_at(rig.fx.ns, file, 0);
    struct chunk *middle = ns_chunk_at(rig.fx.ns, file, chunk_count() / 2);
    assert_int_equal(chunk_add_location(map, first, 0, CHUNK_LOCATION_CORRUPT), GFS_OK);
    assert_int_equal(chunk_add_location(map, middle, 1, CHUNK_LOCATION_STALE), GFS_OK);
    assert_true(chunk_remove_location(map, ns_chunk_at(rig.fx.ns, file, chunk_count() - 1), 2));
}

static bool may_repair;

static void look_at_start(void)
{
    struct repair_view view;
    service_repair_view(rig.service, &view);
    may_repair = view.now_ms >= view.limits.others_from_ms;
}

/* The walk would find them one by one, many turns apart. */
static void test_damaged_chunks_do_not_wait_for_the_walk(void **state)
{
    empty = (struct rig_server){0};
    rig_register(&empty, RIG_SERVERS + 1);
    WATCH_UNTIL(look_at_start, may_repair, "the master still waits for servers\n");
    rig_on_loop(damage_three_chunks);
    WATCH_UNTIL(look_at_repairs, repairs.queued[REPAIR_FEW] > 0, "nothing is queued\n");
    assert_int_equal(repairs.queued[REPAIR_FEW], 3);
}

/* Also after a failure: the connection must not outlive its loop. */
static int teardown_with_empty(void **state)
{
    rpc_client_free(empty.rpc);
    return watch_teardown(state);
}

/* ---- many chunks in doubt ------------------------------------------------------------------- */

static void doubt_chunk(uint32_t i)
{
    service_settle_want(rig.service, ns_chunk_at(rig.fx.ns, file, i)->handle);
}

static uint64_t ticks;

static void look_at_ticks(void)
{
    ticks = service_load(rig.service).tick_count;
}

static void wait_ticks(uint64_t count)
{
    rig_on_loop(look_at_ticks);
    uint64_t until = ticks + count;
    WATCH_UNTIL(look_at_ticks, ticks >= until, "%llu ticks missing\n",
                (unsigned long long)(until - ticks));
}

/* No round begins, since the server may come back; every chunk is tried again and again. */
static void test_chunks_that_wait_for_a_server_are_tried_in_short_turns(void **state)
{
    rpc_client_free(rig.servers[0].rpc);
    rig.servers[0].rpc = NULL;
    wait_ticks(1);
    fill_on_loop(chunk_count(), doubt_chunk);
    watch_begin();
    wait_ticks(10);
    watch_end("chunks in doubt");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_nothing_about_many_chunks_holds_the_loop, setup,
                                        watch_teardown),
        cmocka_unit_test_setup_teardown(test_what_a_dead_server_had_is_planned_in_short_turns,
                                        setup, teardown_with_empty),
        cmocka_unit_test_setup_teardown(test_damaged_chunks_do_not_wait_for_the_walk, setup,
                                        teardown_with_empty),
        cmocka_unit_test_setup_teardown(test_chunks_that_wait_for_a_server_are_tried_in_short_turns,
                                        setup, watch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
