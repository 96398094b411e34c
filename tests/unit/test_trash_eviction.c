/* What a full trash gives up first. */
#include "trash_fixture.h"

#include "master/fs/inodes/inode.h"
#include "master/fs/tree/access.h"

#define LIMIT     160U /* so each lifetime keeps 10 */
#define MINUTE_MS 60000LL
#define DAY_MS    (1440 * MINUTE_MS)

static void open_small(struct fixture *fx)
{
    fixture_open(fx);
    fx->ns->trash.past.limit = LIMIT;
    pass_time(fx, 1000);
    assert_int_equal(ns_history_keep(fx->ns, true, fx->now_ms, &fx->changes), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/home", false), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/build", false), GFS_OK);
}

static const char *numbered(const char *prefix, unsigned number)
{
    static char path[64];
    snprintf(path, sizeof(path), "%s%u", prefix, number);
    return path;
}

/* So many files live for so long, and are removed. */
static void churn(struct fixture *fx, const char *prefix, unsigned count, int64_t life_ms)
{
    for (unsigned i = 0; i < count; i++) {
        make_file(fx, numbered(prefix, i), 1);
    }
    pass_time(fx, life_ms);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(discard(fx, numbered(prefix, i)), GFS_OK);
    }
}

static void trim_all(struct fixture *fx)
{
    fx->ns->trash.past.limit = LIMIT;
    for (unsigned turn = 0; ns_trash_is_over_limit(fx->ns); turn++) {
        assert_true(turn < 10000 && ns_trash_trim(fx->ns, 2, fx->now_ms, &fx->changes) <= 2);
    }
}

static bool in_trash(struct fixture *fx, const char *path)
{
    struct ns_trash_entry entry;
    struct inode *inode;
    return ns_trash_find(fx->ns, path, strlen(path), &entry, &inode) == GFS_OK;
}

static int64_t known_ms(struct fixture *fx, const char *path)
{
    struct inode *dir;
    int64_t since_ms;
    assert_int_equal(fixture_lookup(fx, path, &dir), GFS_OK);
    assert_true(ns_history_begin(fx->ns, &since_ms));
    return since_ms > ns_dir_known_ms(fx->ns, dir) ? since_ms : ns_dir_known_ms(fx->ns, dir);
}

static void a_build_does_not_push_out_what_a_person_removed(void **state)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct fixture fx;
        open_small(&fx);
        int64_t begun_ms = fx.now_ms;
        make_file(&fx, "/home/renamed", 1);
        churn(&fx, "/home/thesis", 100, 2 * DAY_MS);
        assert_int_equal(ns_rename(fx.ns, RESOLVED(fx.ns, "/home/renamed", 13),
                                   RESOLVED(fx.ns, "/home/junk", 10), true, &BIN, &BIN, fx.now_ms,
                                   &fx.changes),
                         GFS_OK);
        assert_int_equal(discard(&fx, "/home/junk"), GFS_OK);
        assert_int_equal(fixture_mkdir(&fx, "/home/tree/below", true), GFS_OK);
        assert_int_equal(discard(&fx, "/home/tree"), GFS_OK);
        churn(&fx, "/home/note", 20, 5 * MINUTE_MS);
        churn(&fx, "/build/tmp", 1000, 2000);
        if (restarts > 0) {
            load_anew(&fx);
        }
        trim_all(&fx);
        assert_true(in_trash(&fx, "/home/thesis0") && in_trash(&fx, "/home/note0"));
        assert_true(in_trash(&fx, "/home/junk") && in_trash(&fx, "/home/tree"));
        assert_true(in_trash(&fx, "/build/tmp963") && !in_trash(&fx, "/build/tmp962"));
        load_anew(&fx);
        assert_int_equal(known_ms(&fx, "/home"), begun_ms);
        assert_int_equal(known_ms(&fx, "/build"), fx.now_ms);
        fixture_close(&fx);
    }
}

static void a_trash_full_of_old_files_takes_a_new_one(void **state)
{
    struct fixture fx;
    open_small(&fx);
    churn(&fx, "/home/old", LIMIT, 2 * DAY_MS);
    int64_t removed_ms = fx.now_ms;
    churn(&fx, "/home/new", 12, 1000);
    trim_all(&fx);
    assert_true(in_trash(&fx, "/home/new2") && !in_trash(&fx, "/home/new1"));
    assert_true(in_trash(&fx, "/home/old10") && !in_trash(&fx, "/home/old9"));
    assert_int_equal(known_ms(&fx, "/build"), removed_ms);
    fixture_close(&fx);
}

static void a_lack_of_space_takes_the_shortest_lifetime_first(void **state)
{
    static const char *const order[] = {"/s0", "/s1", "/m0", "/h0", "/d0", "/long0"};
    struct fixture fx;
    open_small(&fx);
    churn(&fx, "/long", 1, DAY_MS);
    churn(&fx, "/h", 1, 10 * MINUTE_MS);
    churn(&fx, "/d", 1, 60 * MINUTE_MS);
    churn(&fx, "/s", 2, MINUTE_MS - 1);
    churn(&fx, "/m", 1, MINUTE_MS);
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        assert_true(in_trash(&fx, order[i]));
        assert_int_equal(ns_trash_give_back(fx.ns, 1, 10, fx.now_ms, &fx.changes), 3);
        assert_false(in_trash(&fx, order[i]));
    }
    fixture_close(&fx);
}

/* The next short-lived file is behind many others. */
static void the_search_for_a_victim_is_bounded_and_goes_on(void **state)
{
    struct fixture fx;
    open_small(&fx);
    churn(&fx, "/first", 1, 1000);
    churn(&fx, "/home/old", 40, 2 * DAY_MS);
    churn(&fx, "/second", 1, 1000);
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 1, fx.now_ms, &fx.changes), 3);
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 1, fx.now_ms, &fx.changes), 0);
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 1, fx.now_ms, &fx.changes), 0);
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 1, fx.now_ms, &fx.changes), 3);
    assert_true(in_trash(&fx, "/home/old0") && !in_trash(&fx, "/second0"));
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_build_does_not_push_out_what_a_person_removed),
        cmocka_unit_test(a_trash_full_of_old_files_takes_a_new_one),
        cmocka_unit_test(a_lack_of_space_takes_the_shortest_lifetime_first),
        cmocka_unit_test(the_search_for_a_victim_is_bounded_and_goes_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
