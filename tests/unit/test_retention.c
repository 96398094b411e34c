/* Retention in the namespace: its rules, its counts, wrong clocks, restarts and followers. */
#include "namespace_fixture.h"

#include "follower.h"

#include "master/fs/retention/retention.h"
#include "master/fs/tree/tree.h"

#define HOUR_MS 3600000LL
#define YEAR_MS (HOUR_MS * 24 * 365)
#define NAMES   12U

static struct fixture fx;
static struct follower follower;

static int set_up(void **state)
{
    fixture_open(&fx);
    fx.now_ms = 50 * YEAR_MS;
    follower_open(&follower, &fx);
    return 0;
}

static int tear_down(void **state)
{
    follower_save(&follower, &fx);
    follower_check(&follower, &fx);
    follower_close(&follower);
    fixture_close(&fx);
    return 0;
}

/* NULL: there is none. */
static struct inode *at(const char *path)
{
    struct inode *inode = NULL;
    return fixture_lookup(&fx, path, &inode) == GFS_OK ? inode : NULL;
}

static void write_file(const char *path)
{
    struct inode *file = NULL;
    assert_int_equal(fixture_create(&fx, path, false, false, &file), GFS_OK);
    assert_int_equal(ns_commit(fx.ns, file, file->length_bytes + 1, NULL, 0, fx.now_ms,
                               &fx.changes),
                     GFS_OK);
}

static void begin(struct ns_draft *draft, const char *path)
{
    ns_draft_init(draft, fx.ns, at(path), &(struct ns_setattr_args){0});
}

static void apply(struct ns_draft *draft, const char *path)
{
    assert_int_equal(ns_setattr(fx.ns, at(path), &draft->args, fx.now_ms, &fx.changes), GFS_OK);
    ns_draft_release(draft);
}

static enum gfs_err retain(const char *path, enum gfs_retention_mode mode, int64_t period_ms,
                           bool bypass)
{
    struct ns_draft draft;
    begin(&draft, path);
    enum gfs_err err = ns_draft_retention(&draft, mode, fx.now_ms + period_ms, fx.now_ms, bypass);
    if (err == GFS_OK) {
        apply(&draft, path);
    }
    return err;
}

static void hold(const char *path, bool is_on)
{
    struct ns_draft draft;
    begin(&draft, path);
    ns_draft_legal_hold(&draft, is_on);
    apply(&draft, path);
}

static void pass(int64_t real_ms)
{
    fx.now_ms += real_ms;
    ns_uptime_set(fx.ns, ns_uptime_ms(fx.ns) + real_ms);
}

static bool is_protected(const char *path, bool bypass)
{
    ns_retention_expire(fx.ns, fx.now_ms);
    return ns_retention_check(fx.ns, at(path), fx.now_ms, bypass) == GFS_ERR_RETAINED;
}

static void compliance_only_grows_and_governance_yields_to_a_bypass(void **state)
{
    write_file("/c");
    write_file("/g");
    assert_int_equal(retain("/c", GFS_RETENTION_COMPLIANCE, HOUR_MS, false), GFS_OK);
    assert_int_equal(retain("/g", GFS_RETENTION_GOVERNANCE, HOUR_MS, false), GFS_OK);
    const struct {
        enum gfs_retention_mode mode;
        int64_t period_ms;
    } weaker[] = {{GFS_RETENTION_COMPLIANCE, HOUR_MS - 1},
                  {GFS_RETENTION_NONE, 0},
                  {GFS_RETENTION_GOVERNANCE, HOUR_MS - 1}};
    for (size_t i = 0; i < sizeof(weaker) / sizeof(weaker[0]); i++) {
        assert_int_equal(retain("/c", weaker[i].mode, weaker[i].period_ms, true), GFS_ERR_RETAINED);
        assert_int_equal(retain("/g", weaker[i].mode, weaker[i].period_ms, false),
                         GFS_ERR_RETAINED);
    }
    assert_int_equal(retain("/c", GFS_RETENTION_GOVERNANCE, YEAR_MS, true), GFS_ERR_RETAINED);
    assert_int_equal(retain("/c", GFS_RETENTION_COMPLIANCE, 2 * HOUR_MS, false), GFS_OK);
    assert_true(is_protected("/c", true) && is_protected("/g", false) && !is_protected("/g", true));
    hold("/g", true);
    assert_int_equal(retain("/g", GFS_RETENTION_NONE, 0, true), GFS_OK);
    pass(2 * HOUR_MS - 1);
    assert_true(is_protected("/c", true) && is_protected("/g", true));
    pass(1);
    hold("/g", false);
    assert_false(is_protected("/", false));
    assert_null(ns_rare(fx.ns, at("/g"))->retention);
}

static void a_retention_ends_only_by_both_clocks(void **state)
{
    write_file("/f");
    pass(YEAR_MS);
    assert_int_equal(retain("/f", GFS_RETENTION_COMPLIANCE, HOUR_MS, false), GFS_OK);
    follower_restart(&follower, &fx); /* nothing has saved the uptime */
    fx.now_ms += YEAR_MS;
    assert_true(is_protected("/", false));
    assert_int_equal(retain("/f", GFS_RETENTION_NONE, 0, true), GFS_ERR_RETAINED);
    assert_int_equal(retain("/f", GFS_RETENTION_COMPLIANCE, 1, false), GFS_OK);
    pass(HOUR_MS - 1);
    assert_true(is_protected("/f", false));
    fx.now_ms -= YEAR_MS;
    pass(1);
    assert_true(is_protected("/f", false));
    fx.now_ms += YEAR_MS;
    assert_false(is_protected("/f", false));
}

static void set_policy(const char *path, enum policy_key key, uint64_t value)
{
    const struct policy_change change = {.key = key, .value = value};
    assert_int_equal(ns_policy_set(fx.ns, at(path), &change, 1, fx.now_ms, &fx.changes), GFS_OK);
}

/* As the service does, for files without a writer. */
static void retain_all_due(void)
{
    while (fx.ns->retention.due > 0) {
        uint32_t look = 1;
        struct inode *inode = ns_retention_next_due(fx.ns, &look);
        if (inode != NULL && inode->is_dir) {
            struct ns_walk walk;
            bool more = true;
            ns_walk_init(&walk, inode_id(inode));
            assert_int_equal(ns_retention_mark_tree(fx.ns, &walk, &fx.changes, &more), GFS_OK);
            assert_false(more);
            ns_walk_release(&walk);
        } else if (inode != NULL) {
            struct ns_draft draft;
            ns_draft_init(&draft, fx.ns, inode, &(struct ns_setattr_args){0});
            ns_draft_due(&draft, fx.now_ms);
            assert_int_equal(ns_setattr(fx.ns, inode, &draft.args, fx.now_ms, &fx.changes), GFS_OK);
        }
    }
}

static void only_a_name_that_stays_outside_exempts_a_file(void **state)
{
    assert_int_equal(fixture_mkdir(&fx, "/w", true), GFS_OK);
    set_policy("/w", POLICY_RETAIN_S, 3600);
    write_file("/a");
    write_file("/b");
    write_file("/w/new");
    assert_int_equal(fixture_link(&fx, "/a", "/a2"), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/b", "/b2"), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/w/new", "/new2"), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/a", "/w/a", true), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/b", "/w/b", true), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/b2", "/w/b2", true), GFS_OK);
    assert_int_equal(ns_commit(fx.ns, at("/w/a"), 2, NULL, 0, fx.now_ms, &fx.changes), GFS_OK);
    follower_restart(&follower, &fx);
    retain_all_due();
    assert_false(is_protected("/w/a", false));
    assert_true(is_protected("/w/b", false) && is_protected("/w/new", false));
}

static void exchange(const char *a, const char *b)
{
    assert_int_equal(ns_exchange(fx.ns, RESOLVED(fx.ns, a, strlen(a)),
                                 RESOLVED(fx.ns, b, strlen(b)), NULL, NULL, fx.now_ms, &fx.changes),
                     GFS_OK);
}

static void an_exchange_protects_as_a_move_does(void **state)
{
    assert_int_equal(fixture_mkdir(&fx, "/w", true), GFS_OK);
    const char *files[] = {"/a", "/b", "/c", "/w/a", "/w/b", "/w/c"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        write_file(files[i]);
    }
    assert_int_equal(fixture_link(&fx, "/a", "/a2"), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/b", "/w/b2"), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/c", "/w/c2"), GFS_OK);
    set_policy("/w", POLICY_RETAIN_S, 3600);
    exchange("/a", "/w/a");
    exchange("/b", "/w/b");
    exchange("/w/c", "/c");
    follower_restart(&follower, &fx);
    retain_all_due();
    assert_false(is_protected("/w/a", false) || is_protected("/b", false));
    assert_true(is_protected("/w/b", false) && is_protected("/w/c", false));
}

static void what_enters_a_directory_gets_its_default_and_copies_have_none(void **state)
{
    const char *dirs[] = {"/w/.s3/uploads", "/w/exempt", "/tree/deep"};
    for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++) {
        assert_int_equal(fixture_mkdir(&fx, dirs[i], true), GFS_OK);
    }
    write_file("/w/older");
    set_policy("/w", POLICY_RETAIN_S, 3600);
    set_policy("/w/exempt", POLICY_RETAIN_S, 0);
    const char *files[] = {"/w/new",      "/w/.s3/uploads/part", "/w/.s3/f",
                           "/w/exempt/f", "/tree/deep/f",        "/a",
                           "/b"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        write_file(files[i]);
    }
    assert_int_equal(fixture_snapshot(&fx, "/tree", "/w/copy"), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/tree", "/w/tree", true), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/a", "/w/a", true), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/b", "/w/b"), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/w/older", "/w/renamed", true), GFS_OK);
    follower_restart(&follower, &fx);
    retain_all_due();
    const char *kept[] = {"/w/new", "/w/copy/deep/f", "/w/tree/deep/f", "/w/a", "/w/.s3/f"};
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        assert_true(is_protected(kept[i], false) && ns_retention_in_grace(fx.ns, at(kept[i])));
    }
    assert_int_equal(inode_use(fx.ns, at("/w")).retained, 5);
    assert_false(is_protected("/b", false));
    pass(60000);
    assert_false(ns_retention_in_grace(fx.ns, at("/w/new")));

    assert_int_equal(fixture_snapshot(&fx, "/w", "/copy"), GFS_OK);
    write_file("/copy/new");
    retain_all_due();
    assert_false(is_protected("/copy", false));
    pass(HOUR_MS);
    assert_false(is_protected("/", false));
}

static uint64_t draw(uint64_t *inout_seed, uint64_t count)
{
    return index_mix(++*inout_seed) % count;
}

static void name_of(uint64_t number, char ret_path[16])
{
    static const char *const dirs[] = {"/a", "/a/b", "/c"};
    (void)snprintf(ret_path, 16, "%s/%u", dirs[number % 3], (unsigned)(number / 3));
}

/* Removals and renames ignore the protection, as a bypass does. */
static void change_something(uint64_t *inout_seed)
{
    char path[16];
    char other[16];
    name_of(draw(inout_seed, NAMES), path);
    name_of(draw(inout_seed, NAMES), other);
    enum gfs_err ignored = GFS_OK;
    switch (at(path) == NULL ? 0 : draw(inout_seed, 8)) {
    case 0:
        assert_int_equal(fixture_mkdir(&fx, "/a/b", true), GFS_OK);
        write_file(path);
        break;
    case 1:
    case 2:
        ignored = retain(path, (enum gfs_retention_mode)draw(inout_seed, 3),
                         (int64_t)draw(inout_seed, 50000), true);
        break;
    case 3:
        hold(path, draw(inout_seed, 4) == 0);
        break;
    case 4:
        ignored = fixture_link(&fx, path, other);
        break;
    case 5:
        ignored = fixture_rename(&fx, path, other, false);
        break;
    default:
        ignored = fixture_remove(&fx, draw(inout_seed, 10) == 0 ? "/a/b" : path, false, true);
        (void)ns_reap(fx.ns, 2, fx.now_ms, &fx.changes);
    }
    (void)ignored;
}

static void directories_count_exactly_the_protected_names(void **state)
{
    uint64_t seed = 0;
    assert_int_equal(fixture_mkdir(&fx, "/a", false), GFS_OK);
    assert_int_equal(fixture_mkdir(&fx, "/c", false), GFS_OK);
    for (unsigned step = 1; step <= 2000; step++) {
        change_something(&seed);
        follower_save(&follower, &fx);
        if (step % 100 == 0) {
            follower_restart(&follower, &fx);
        }
        pass((int64_t)draw(&seed, 2000));
        uint64_t counts[2] = {0};
        for (uint64_t i = 0; i < NAMES; i++) {
            char path[16];
            name_of(i, path);
            counts[path[1] == 'c'] += at(path) != NULL && is_protected(path, false);
        }
        assert_int_equal(inode_use(fx.ns, at("/a")).retained, counts[0]);
        assert_int_equal(inode_use(fx.ns, at("/c")).retained, counts[1]);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(compliance_only_grows_and_governance_yields_to_a_bypass),
        TEST(a_retention_ends_only_by_both_clocks),
        TEST(only_a_name_that_stays_outside_exempts_a_file),
        TEST(an_exchange_protects_as_a_move_does),
        TEST(what_enters_a_directory_gets_its_default_and_copies_have_none),
        TEST(directories_count_exactly_the_protected_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
