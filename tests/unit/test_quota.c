/*
 * Quotas: what is below each directory is as a count of the tree says, after any operations; and an
 * operation is refused when, and only when, it would make something pass a limit. SEED=n replays
 * one seed.
 */
#include "namespace_fixture.h"

#include <inttypes.h>

#include "master/core/tables/index.h"

#define DIRS_MAX   4096u
#define PATH_BYTES 256u
#define STEPS      2500u

static struct inode *find(struct fixture *fx, const char *path)
{
    struct inode *inode;
    assert_int_equal(fixture_lookup(fx, path, &inode), GFS_OK);
    return inode;
}

static enum gfs_err set(struct fixture *fx, const char *path, enum policy_key key, bool unset,
                        uint64_t value)
{
    struct policy_change change = {key, unset, value, NULL};
    return ns_policy_set(fx->ns, find(fx, path), &change, 1, fx->now_ms, &fx->changes);
}

static enum gfs_err extend(struct fixture *fx, const char *path, uint64_t length_bytes)
{
    struct chunk *cut;
    struct inode *inode;
    enum gfs_err err = fixture_lookup(fx, path, &inode);
    return err == GFS_OK ? ns_truncate(fx->ns, inode, length_bytes, fx->now_ms, &fx->changes, &cut)
                         : err;
}

static void assert_use(struct fixture *fx, const char *path, uint64_t bytes, uint64_t inodes)
{
    uint64_t used_bytes, used_inodes;
    ns_use(fx->ns, find(fx, path), &used_bytes, &used_inodes);
    assert_int_equal(used_bytes, bytes);
    assert_int_equal(used_inodes, inodes);
}

static void reload(struct fixture *fx)
{
    char detail[IMAGE_DETAIL_BYTES] = "";
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    if (image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL) != GFS_OK) {
        fail_msg("load: %s", detail);
    }
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
}

/* ---- single cases -------------------------------------------------------------------------- */
static void test_a_quota_on_what_is_there_holds_at_once(void **state)
{
    struct fixture fx;
    struct inode *inode;
    char text[160];
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/q/a/b", true), GFS_OK);
    assert_int_equal(fixture_create(&fx, "/q/a/b/f", true, false, &inode), GFS_OK);
    assert_int_equal(extend(&fx, "/q/a/b/f", 1000), GFS_OK);
    assert_int_equal(set(&fx, "/q", POLICY_QUOTA_BYTES, false, 1500), GFS_OK);
    assert_int_equal(set(&fx, "/q/a", POLICY_QUOTA_FILES, false, 2), GFS_OK);
    reload(&fx);
    assert_use(&fx, "/q", 1000, 3);
    assert_int_equal(extend(&fx, "/q/a/b/f", 1500), GFS_OK);
    assert_int_equal(extend(&fx, "/q/a/b/f", 1501), GFS_ERR_QUOTA);
    ns_refusal_text(fx.ns, text, sizeof(text));
    assert_string_equal(text, "/q has quota_bytes=1500, uses 1500, and 1 more are needed");
    assert_int_equal(fixture_mkdir(&fx, "/q/a/c", false), GFS_ERR_QUOTA);
    ns_refusal_text(fx.ns, text, sizeof(text));
    assert_string_equal(text, "/q/a has quota_files=2, uses 2, and 1 more are needed");
    assert_int_equal(fixture_mkdir(&fx, "/q/c", false), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/q/c", "/q/a/c", false), GFS_ERR_QUOTA);
    assert_int_equal(fixture_rename(&fx, "/q/a/b/f", "/q/a/f", false), GFS_OK);
    /* Below use: nothing grows, all else goes on. */
    assert_int_equal(set(&fx, "/q", POLICY_QUOTA_BYTES, false, 10), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/q/a/f", "/q/f", false), GFS_OK);
    assert_int_equal(extend(&fx, "/q/f", 1499), GFS_OK);
    assert_int_equal(fixture_create(&fx, "/q/g", true, false, &inode), GFS_OK);
    assert_int_equal(fixture_snapshot(&fx, "/q/f", "/q/s"), GFS_ERR_QUOTA);
    assert_int_equal(fixture_snapshot(&fx, "/q", "/s"), GFS_OK);
    assert_use(&fx, "/s", 1499, 5);
    assert_int_equal(extend(&fx, "/s/f", 5000), GFS_OK); /* a copy has no quota */
    fixture_close(&fx);
}

static void test_a_file_that_replaces_another_needs_the_difference(void **state)
{
    struct fixture fx;
    struct inode *inode;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/q", false), GFS_OK);
    assert_int_equal(fixture_create(&fx, "/q/f", true, false, &inode), GFS_OK);
    assert_int_equal(extend(&fx, "/q/f", 1000), GFS_OK);
    assert_int_equal(set(&fx, "/q", POLICY_QUOTA_BYTES, false, 1200), GFS_OK);
    assert_int_equal(set(&fx, "/q", POLICY_QUOTA_FILES, false, 1), GFS_OK);
    struct ns_create_args args = {.anonymous = true, .expected_bytes = 1201};
    bool created;
    size_t before = fx.changes.len_bytes;
    assert_int_equal(ns_create(fx.ns, RESOLVED(fx.ns, "/q/f", 4), &args, 0, &fx.changes, &inode,
                               &created),
                     GFS_ERR_QUOTA);
    assert_int_equal(fx.changes.len_bytes, before);
    args.expected_bytes = 1200;
    assert_int_equal(ns_create(fx.ns, RESOLVED(fx.ns, "/q/f", 4), &args, 0, &fx.changes, &inode,
                               &created),
                     GFS_OK);
    assert_int_equal(ns_commit(fx.ns, inode, 1201, NULL, 0, 0, &fx.changes), GFS_OK);
    assert_int_equal(ns_publish(fx.ns, inode, RESOLVED(fx.ns, "/q/f", 4), true, NULL, 0,
                                &fx.changes),
                     GFS_ERR_QUOTA);
    assert_use(&fx, "/q", 1000, 1);
    assert_int_equal(extend(&fx, "/q/f", 0), GFS_OK);
    assert_int_equal(set(&fx, "/q", POLICY_QUOTA_BYTES, false, 1201), GFS_OK);
    assert_int_equal(ns_publish(fx.ns, inode, RESOLVED(fx.ns, "/q/g", 4), true, NULL, 0,
                                &fx.changes),
                     GFS_ERR_QUOTA);
    assert_int_equal(ns_publish(fx.ns, inode, RESOLVED(fx.ns, "/q/f", 4), true, NULL, 0,
                                &fx.changes),
                     GFS_OK);
    assert_use(&fx, "/q", 1201, 1);
    uint64_t room;
    assert_true(ns_room(fx.ns, find(&fx, "/q/f"), POLICY_QUOTA_BYTES, &room));
    assert_int_equal(room, 0);
    assert_false(ns_room(fx.ns, find(&fx, "/"), POLICY_QUOTA_BYTES, &room));
    fixture_close(&fx);
}

/* ---- any operations ------------------------------------------------------------------------ */
struct drawn_limit {
    uint64_t dir;
    enum policy_key key;
    uint64_t limit, used;
};

struct world {
    struct fixture fx;
    uint64_t random;
    struct drawn_limit limits[2 * DIRS_MAX];
    size_t limit_count;
    uint32_t done, refused;
};

static uint64_t draw(struct world *world, uint64_t below)
{
    world->random = index_mix(world->random + 0x9e3779b97f4a7c15u);
    return world->random % below;
}

static void draw_path(struct world *world, char *ret_path)
{
    uint64_t depth = 1 + draw(world, 4);
    for (uint64_t i = 0; i < depth; i++) {
        ret_path[2 * i] = '/';
        ret_path[2 * i + 1] = (char)('a' + (char)draw(world, 4));
    }
    ret_path[2 * depth] = '\0';
}

/* Counts the tree, and holds every directory's own word against it. Notes all limits. */
static void count(struct world *world, struct inode *dir, uint64_t *ret_bytes, uint64_t *ret_inodes)
{
    struct ns_entry entries[64];
    size_t found;
    bool more;
    uint64_t bytes = 0, inodes = 0, used_bytes, used_inodes;
    assert_int_equal(ns_list(world->fx.ns, dir, NULL, 0, entries, 64, &found, &more), GFS_OK);
    assert_false(more);
    for (size_t i = 0; i < found; i++) {
        struct inode_attr attr;
        ns_attr(world->fx.ns, entries[i].inode, &attr);
        if (attr.type == INODE_DIR) {
            count(world, entries[i].inode, &used_bytes, &used_inodes);
            bytes += used_bytes;
            inodes += used_inodes;
        }
        bytes += attr.length_bytes;
        inodes++;
    }
    ns_use(world->fx.ns, dir, &used_bytes, &used_inodes);
    assert_int_equal(used_bytes, bytes);
    assert_int_equal(used_inodes, inodes);
    for (uint32_t i = 0; i < 2; i++) {
        enum policy_key key = i == 0 ? POLICY_QUOTA_BYTES : POLICY_QUOTA_FILES;
        struct policy_value said;
        if (ns_policy(world->fx.ns, dir, key, &said) && said.from == dir) {
            world->limits[world->limit_count++] =
                (struct drawn_limit){inode_id(dir), key, said.value, i == 0 ? bytes : inodes};
        }
    }
    *ret_bytes = bytes;
    *ret_inodes = inodes;
}

static void count_all(struct world *world)
{
    uint64_t bytes, inodes;
    world->limit_count = 0;
    count(world, find(&world->fx, "/"), &bytes, &inodes);
}

static enum gfs_err make_published(struct fixture *fx, const char *path, uint64_t length_bytes,
                                   bool replace)
{
    struct inode *inode;
    enum gfs_err err = fixture_create(fx, path, false, true, &inode);
    if (err == GFS_OK) {
        err = ns_commit(fx->ns, inode, length_bytes, NULL, 0, fx->now_ms, &fx->changes);
    }
    if (err == GFS_OK) {
        err = ns_publish(fx->ns, inode, RESOLVED(fx->ns, path, strlen(path)), replace, NULL,
                         fx->now_ms, &fx->changes);
        if (err != GFS_OK) {
            assert_int_equal(ns_abandon(fx->ns, inode, fx->now_ms, &fx->changes), GFS_OK);
        }
    }
    return err;
}

static enum gfs_err write_to(struct fixture *fx, const char *path, uint64_t length_bytes)
{
    struct inode *inode;
    enum gfs_err err = fixture_lookup(fx, path, &inode);
    return err == GFS_OK ? ns_commit(fx->ns, inode, length_bytes, NULL, 0, fx->now_ms, &fx->changes)
                         : err;
}

static enum gfs_err operate(struct fixture *fx, uint64_t what, const char *a, const char *b,
                            uint64_t bytes)
{
    struct inode *inode;
    switch (what) {
    case 0:
        return fixture_create(fx, a, true, false, &inode);
    case 1:
        return make_published(fx, a, bytes, bytes % 2);
    case 2:
        return fixture_mkdir(fx, a, true);
    case 3:
        return fixture_mkdir(fx, a, false);
    case 4:
    case 5:
        return fixture_rename(fx, a, b, false);
    case 6:
        return extend(fx, a, bytes);
    case 7:
        return write_to(fx, a, bytes);
    case 8:
        return fixture_snapshot(fx, a, b);
    default:
        return fixture_remove(fx, a, false, bytes % 16 == 0);
    }
}

static void set_limit(struct world *world, const struct drawn_limit *limit, bool unset)
{
    struct fixture *fx = &world->fx;
    struct policy_change change = {limit->key, unset, limit->limit, NULL};
    struct inode *dir;
    if (ns_inode(fx->ns, limit->dir, &dir) == GFS_OK) {
        assert_int_equal(ns_policy_set(fx->ns, dir, &change, 1, fx->now_ms, &fx->changes), GFS_OK);
    }
}

static void drop_limits(struct world *world)
{
    for (size_t i = 0; i < world->limit_count; i++) {
        set_limit(world, &world->limits[i], true);
    }
}

/* How many of the limits noted before does something pass now that it did not need to pass then? */
static size_t count_passed(struct world *world, const struct drawn_limit *before,
                           size_t before_count)
{
    size_t passed = 0;
    for (size_t i = 0; i < before_count; i++) {
        uint64_t bytes, inodes;
        struct inode *dir;
        if (ns_inode(world->fx.ns, before[i].dir, &dir) != GFS_OK) {
            continue;
        }
        ns_use(world->fx.ns, dir, &bytes, &inodes);
        uint64_t used = before[i].key == POLICY_QUOTA_BYTES ? bytes : inodes;
        passed += used > before[i].limit && used > before[i].used;
    }
    return passed;
}

static void step(struct world *world)
{
    struct fixture *fx = &world->fx;
    static struct drawn_limit before[2 * DIRS_MAX];
    char a[PATH_BYTES], b[PATH_BYTES];
    draw_path(world, a);
    draw_path(world, b);
    uint64_t bytes = draw(world, 1000);
    uint64_t what = draw(world, 11);
    struct inode *dir;
    if (what == 10) {
        if (fixture_lookup(fx, a, &dir) == GFS_OK) {
            enum policy_key key = draw(world, 2) ? POLICY_QUOTA_BYTES : POLICY_QUOTA_FILES;
            (void)set(fx, a, key, draw(world, 4) == 0, draw(world, 3000) / (bytes % 3 ? 1 : 200));
        }
        return;
    }
    count_all(world);
    size_t before_count = world->limit_count;
    memcpy(before, world->limits, before_count * sizeof(before[0]));
    enum gfs_err err = operate(fx, what, a, b, bytes);
    world->done += err == GFS_OK;
    if (err != GFS_ERR_QUOTA) {
        assert_int_equal(count_passed(world, before, before_count), 0);
        return;
    }
    world->refused++;
    count_all(world);
    drop_limits(world);
    assert_int_equal(operate(fx, what, a, b, bytes), GFS_OK);
    assert_true(count_passed(world, before, before_count) > 0);
    for (size_t i = 0; i < before_count; i++) {
        set_limit(world, &before[i], false);
    }
}

static void test_random_operations_keep_every_count_and_limit(void **state)
{
    const char *text = getenv("SEED");
    uint64_t first = text != NULL ? strtoull(text, NULL, 10) : 1;
    uint64_t last = text != NULL ? first : 10;
    struct world *world = calloc(1, sizeof(*world));
    for (uint64_t seed = first; seed <= last; seed++) {
        printf("SEED=%" PRIu64 "\n", seed);
        *world = (struct world){.random = seed};
        fixture_open(&world->fx);
        for (uint32_t i = 0; i < STEPS; i++) {
            step(world);
            ns_reap(world->fx.ns, 3, world->fx.now_ms, &world->fx.changes);
            if (i % 200 == 199) {
                reload(&world->fx);
            }
        }
        count_all(world);
        printf("%u done, %u refused, %zu limits\n", world->done, world->refused,
               world->limit_count);
        assert_true(world->refused > 20 && world->done > 200);
        fixture_close(&world->fx);
    }
    free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_quota_on_what_is_there_holds_at_once),
        cmocka_unit_test(test_a_file_that_replaces_another_needs_the_difference),
        cmocka_unit_test(test_random_operations_keep_every_count_and_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
