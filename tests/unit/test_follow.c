/* Memory that follows a database: operations, damage, what it takes over. The random tests of the
 * namespace and of the trash compare it with a load (follower.h). */
#include "namespace_fixture.h"

#include "follower.h"
#include "master/core/tables/index.h"

static void make_file(struct fixture *fx, const char *path, uint32_t chunks)
{
    struct inode *inode;
    struct chunk *chunk;
    assert_int_equal(fixture_create(fx, path, true, false, &inode), GFS_OK);
    for (uint32_t i = 0; i < chunks; i++) {
        assert_int_equal(ns_chunk_create(fx->ns, inode, i, &fx->changes, &chunk), GFS_OK);
    }
}

static void record_op(struct fixture *fx, uint32_t number)
{
    uint8_t id[OPWINDOW_ID_BYTES] = {0};
    struct opwindow_result result = {.kind = 103, .inode = number};
    memcpy(id, &number, sizeof(number));
    assert_int_equal(opwindow_reserve(&fx->changes), GFS_OK);
    opwindow_record(fx->window, id, sizeof(id), &result, &fx->changes);
}

static bool knows_op(const struct opwindow *window, uint32_t number)
{
    uint8_t id[OPWINDOW_ID_BYTES] = {0};
    struct opwindow_result result;
    memcpy(id, &number, sizeof(number));
    return opwindow_find(window, 0, id, sizeof(id), 103, &result) && result.inode == number;
}

static void test_operations_are_known_and_forgotten_as_by_the_leader(void **state)
{
    struct fixture fx;
    struct follower follower;
    fixture_open(&fx);
    follower_open(&follower, &fx);
    for (uint32_t i = 1; i <= OPWINDOW_SLOTS + 10; i++) {
        record_op(&fx, i);
        if (i % 1000 == 0) {
            follower_feed(&follower, &fx, 2);
        }
    }
    follower_save(&follower, &fx);
    for (uint32_t i = 1; i <= OPWINDOW_SLOTS + 10; i++) {
        assert_int_equal(knows_op(follower.window, i), i > 10);
        assert_int_equal(knows_op(fx.window, i), i > 10);
    }
    follower_close(&follower);
    fixture_close(&fx);
}

static void test_clients_of_anonymous_files_are_heard_of_anew(void **state)
{
    struct fixture fx;
    struct follower follower;
    struct inode *inode;
    int64_t seen_ms;
    fixture_open(&fx);
    follower_open(&follower, &fx);
    assert_int_equal(fixture_create(&fx, "/x", false, true, &inode), GFS_OK);
    follower_save(&follower, &fx);
    ns_anonymous_begin(follower.ns, 5000000);
    assert_non_null(ns_anonymous_oldest(follower.ns, &seen_ms));
    assert_int_equal(seen_ms, 5000000);
    follower_close(&follower);
    fixture_close(&fx);
}

/* Else the next leader would claim it again, and cut off what the copy's writer has written. */
static void test_a_copy_that_inherits_a_chunk_is_known_as_its_owner(void **state)
{
    struct fixture fx;
    struct follower follower;
    struct inode *original, *copy;
    struct chunk *own;
    uint64_t handle;
    fixture_open(&fx);
    make_file(&fx, "/a", 1);
    fixture_save(&fx);
    follower_open(&follower, &fx);
    assert_int_equal(fixture_snapshot(&fx, "/a", "/b"), GFS_OK);
    follower_save(&follower, &fx);
    assert_int_equal(fixture_lookup(&fx, "/a", &original), GFS_OK);
    assert_int_equal(fixture_lookup(&fx, "/b", &copy), GFS_OK);
    assert_int_equal(ns_take_handle(fx.ns, &fx.changes, &handle), GFS_OK);
    assert_int_equal(ns_chunk_replace(fx.ns, original, 0, handle, fx.now_ms, &fx.changes, &own),
                     GFS_OK);
    struct chunk *chunk = ns_chunk_at(fx.ns, copy, 0);
    assert_true(ns_chunk_claim(fx.ns, copy, chunk));
    assert_int_equal(ns_chunk_set_version(fx.ns, chunk, 2, 0, &fx.changes), GFS_OK);
    follower_save(&follower, &fx);

    copy = inode_find(follower.ns, copy->id);
    assert_false(ns_chunk_claim(follower.ns, copy, ns_chunk_at(follower.ns, copy, 0)));
    follower_close(&follower);
    fixture_close(&fx);
}

/* Changes that belong to another state: refused, or taken where they make sense, never a crash. */
static void test_damage_is_refused(void **state)
{
    struct fixture fx;
    struct follower follower;
    struct changes good;
    char detail[IMAGE_DETAIL_BYTES];
    uint64_t random = 7;
    uint32_t refused = 0;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/d", false), GFS_OK);
    fixture_save(&fx);
    make_file(&fx, "/d/a", 3);
    make_file(&fx, "/d/b", 1);
    assert_int_equal(fixture_snapshot(&fx, "/d", "/s"), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/d/a", "/s/c", false), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/d/b", false, false), GFS_OK);
    good = fx.changes;
    changes_init(&fx.changes);
    for (int round = 0; round < 3000; round++) {
        /* Some changes are left out, one byte of a value is another. */
        struct changes bad;
        struct change change;
        size_t at = 0;
        changes_init(&bad);
        assert_int_equal(changes_reserve(&bad, good.len_bytes), GFS_OK);
        while (changes_next(&good, &at, &change)) {
            random = index_mix(random + 1);
            if (random % 8 == 0) {
                continue;
            }
            if (!change.put) {
                changes_delete(&bad, change.key, change.key_bytes);
                continue;
            }
            uint8_t *value = changes_put(&bad, change.key, change.key_bytes, change.value_bytes);
            memcpy(value, change.value, change.value_bytes);
            if (random % 32 == 1 && change.value_bytes > 0) {
                value[(random >> 20) % change.value_bytes] = (uint8_t)(random >> 40);
            }
        }
        follower_open(&follower, &fx);
        enum gfs_err err = follow_changes(follower.ns, follower.window, &bad, fx.now_ms, detail);
        assert_true(err == GFS_OK || err == GFS_ERR_CORRUPT || err == GFS_ERR_BAD_FORMAT);
        refused += err != GFS_OK;
        follower_close(&follower);
        changes_release(&bad);
    }
    assert_true(refused > 1500);
    follower_open(&follower, &fx);
    assert_int_equal(follow_changes(follower.ns, follower.window, &good, fx.now_ms, detail),
                     GFS_OK);
    follower_close(&follower);
    changes_release(&good);
    fixture_close(&fx);
}

static void test_a_directory_has_no_segment_to_delete(void **state)
{
    struct fixture fx;
    struct follower follower;
    char detail[IMAGE_DETAIL_BYTES];
    uint8_t key[RECORD_SEGMENT_KEY_BYTES] = {0};
    fixture_open(&fx);
    make_file(&fx, "/a", 1);
    fixture_save(&fx);
    follower_open(&follower, &fx);
    record_set_key(key, RECORD_KIND_SEGMENT, NS_ROOT_INODE);
    assert_int_equal(changes_reserve(&fx.changes, CHANGES_HEAD_BYTES + sizeof(key)), GFS_OK);
    changes_delete(&fx.changes, key, sizeof(key));
    assert_int_equal(follow_changes(follower.ns, follower.window, &fx.changes, fx.now_ms, detail),
                     GFS_ERR_CORRUPT);
    follower_close(&follower);
    changes_clear(&fx.changes);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_operations_are_known_and_forgotten_as_by_the_leader),
        cmocka_unit_test(test_clients_of_anonymous_files_are_heard_of_anew),
        cmocka_unit_test(test_a_copy_that_inherits_a_chunk_is_known_as_its_owner),
        cmocka_unit_test(test_damage_is_refused),
        cmocka_unit_test(test_a_directory_has_no_segment_to_delete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
