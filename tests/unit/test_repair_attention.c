/* Which chunks repair examines again: those that changed, and none of the healthy others. */
#include "repair_rig.h"

static struct rig rig;
static struct chunk_worklists lists;

static bool waits(const struct chunk *chunk)
{
    const struct repair_view view = view_of(&rig);
    struct repair_verdict verdict;
    repair_judge(&view, chunk, &verdict);
    return repair_has_work(&view, chunk, &verdict) || repair_may_get_work(&view, chunk, &verdict);
}

static struct repair_digest digest(void)
{
    const struct repair_view view = view_of(&rig);
    return repair_digest(&view);
}

static int setup(void **state)
{
    rig_begin(&rig, 8);
    for (uint64_t handle = 10; handle <= 1000; handle += 10) {
        (void)add_chunk(&rig, handle, 0, 3);
    }
    worklist_init(&lists.chunks, &rig.map.chunks);
    worklist_init(&lists.inodes, NULL);
    rig.map.worklists = &lists;
    return 0;
}

static int teardown(void **state)
{
    rig.map.worklists = NULL;
    worklist_release(&lists.chunks);
    worklist_release(&lists.degraded);
    worklist_release(&lists.inodes);
    rig_end(&rig);
    return 0;
}

static void only_a_real_change_marks_a_chunk(void **state)
{
    struct chunk *chunk = chunkmap_find(&rig.map, 500);
    has(&rig, chunk, 1, CHUNK_LOCATION_OK); /* as a rolling report does */
    chunkmap_set_length(&rig.map, chunk, MIB);
    assert_false(waits(chunk));
    assert_int_equal(lists.chunks.changed.count + lists.inodes.changed.count, 0);

    has(&rig, chunk, 1, CHUNK_LOCATION_CORRUPT);
    assert_true(waits(chunk));
    assert_int_equal(lists.inodes.changed.count, 1);
    assert_int_equal(lists.degraded.changed.count, 1);
    assert_ptr_equal(chunkmap_at(&rig.map, worklist_next(&lists.chunks, WORKLIST_CHANGED)), chunk);
    assert_int_equal(worklist_next(&lists.chunks, WORKLIST_CHANGED), 0);
    assert_int_equal(chunkmap_usage(&rig.map, 0).bytes, 100 * MIB);
    assert_int_equal(chunkmap_usage(&rig.map, 1).bytes, 99 * MIB);
}

static void a_chunk_waits_while_a_server_of_it_is_awaited(void **state)
{
    struct chunk *chunk = chunkmap_find(&rig.map, 500);
    has(&rig, chunk, 3, CHUNK_LOCATION_OK);
    go_down(&rig, 3);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    assert_true(waits(chunk));
    rig.now_ms += GRACE_MS;
    assert_false(waits(chunk));
}

static void a_loss_changes_the_digest_and_ordinary_writes_do_not(void **state)
{
    struct repair_digest before = digest();
    registry_get(&rig.registry, 2)->load.used_bytes += 1ULL << 30;
    rig.now_ms += GRACE_MS;
    struct repair_digest after = digest();
    assert_memory_equal(&after, &before, sizeof(before));

    go_down(&rig, 2);
    after = digest();
    assert_int_not_equal(after.health, before.health);
    assert_int_equal(after.members, before.members);

    before = after;
    rig.now_ms += GRACE_MS;
    after = digest();
    assert_int_not_equal(after.waits, before.waits);
    assert_int_equal(after.health, before.health); /* no second walk */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_real_change_marks_a_chunk),
        TEST(a_chunk_waits_while_a_server_of_it_is_awaited),
        TEST(a_loss_changes_the_digest_and_ordinary_writes_do_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
