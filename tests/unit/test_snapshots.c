/* Read-only snapshots in the namespace. After random changes, each must equal a full copy from its
 * moment: on the leader, on a follower and after a load. */
#include "snapshot_rollbacks.h"

/* ---- random changes ---- */

static void draw_path(char ret_path[PATH_BYTES])
{
    struct inode *inode = NULL;
    size_t bytes = 0;
    do {
        bytes += (size_t)sprintf(ret_path + bytes, "/%c", (char)('a' + draw(3)));
    } while (bytes < 8 && draw(5) != 0 && fixture_lookup(fx, ret_path, &inode) == GFS_OK &&
             inode->is_dir);
}

static enum gfs_err change_names(const char *path, const char *other)
{
    const struct ns_resolved *from = RESOLVED(fx->ns, path, strlen(path));
    const struct ns_resolved *to = RESOLVED(fx->ns, other, strlen(other));
    const struct ns_bin *bin = draw(3) != 0 ? &BIN : NULL;
    uint64_t what = draw(24);
    if (what < 6) {
        return strlen(path) < 8 ? fixture_mkdir(fx, path, false) : GFS_OK;
    }
    if (what < 11) {
        return strlen(path) > 2 && create(path) == NULL ? GFS_ERR_EXISTS : GFS_OK;
    }
    if (what < 13) {
        (void)snprintf(world.removed, PATH_BYTES, "%s", path);
        return ns_remove(fx->ns, from, false, true, bin, fx->now_ms, &fx->changes);
    }
    if (what < 17) {
        return ns_rename(fx->ns, from, to, false, bin, bin, fx->now_ms, &fx->changes);
    }
    if (what < 18) {
        return ns_exchange(fx->ns, from, to, bin, bin, fx->now_ms, &fx->changes);
    }
    if (what < 21) {
        return undelete(fx, draw(2) ? world.removed : path, draw(2) ? other : NULL, true);
    }
    bool is_small = from->inode != NULL && inode_use(fx->ns, from->inode).inodes < 5;
    return what == 21 && is_small ? fixture_snapshot(fx, path, other)
                                  : fixture_link(fx, path, other);
}

static void change_inode(struct inode *inode)
{
    const struct ns_setattr_args args = {.set_uid = true, .uid = (uint32_t)draw(4)};
    struct chunk *cut = NULL;
    if (draw(3) == 0) {
        assert_int_equal(ns_setattr(fx->ns, inode, &args, fx->now_ms, &fx->changes), GFS_OK);
    } else if (inode->is_dir) {
        set_policy(inode, POLICY_TRASH_S, draw(2));
    } else if (draw(4) == 0) {
        assert_int_equal(ns_truncate(fx->ns, inode, draw(3) * CHUNK, fx->now_ms, &fx->changes,
                                     &cut),
                         GFS_OK);
    } else if (draw(6) == 0) {
        assert_int_equal(ns_punch(fx->ns, inode, 0, 1, fx->now_ms, &fx->changes), GFS_OK);
    } else {
        append(inode, (uint32_t)draw(3) * 40, 1);
    }
}

static void use_descriptor(struct inode *inode)
{
    struct inode *file = inode_find(fx->ns, world.open);
    if (file != NULL && draw(6) != 0) {
        change_inode(file);
    } else if (file != NULL) {
        ns_unhold(fx->ns, file);
        world.open = 0;
    } else if (inode != NULL && !inode->is_dir) {
        ns_hold(fx->ns, inode);
        world.open = inode->id;
    }
}

static void change_snapshots(const struct inode *inode)
{
    uint64_t slot = draw(SNAPSHOTS);
    struct taken *taken = &world.taken[slot];
    uint64_t dir = draw(8) == 0 ? NS_ROOT_INODE : world.taken[draw(SNAPSHOTS)].dir;
    dir = inode != NULL && ns_is_populated(inode) ? inode->id : dir;
    forget(taken);
    if (dir != 0) {
        *taken = (struct taken){dir, {(char)('0' + slot)}, tree_dump(fx->ns, dir, NULL)};
        take(inode_find(fx->ns, dir), taken->name, 0);
    }
}

static void step(void)
{
    char path[PATH_BYTES], other[PATH_BYTES];
    struct inode *inode = NULL;
    draw_path(path);
    draw_path(other);
    (void)fixture_lookup(fx, path, &inode);
    pass_time(fx, 10);
    uint64_t what = draw(100);
    if (what < 55) {
        (void)change_names(path, other);
    } else if (what < 72 && inode != NULL) {
        change_inode(inode);
    } else if (what < 80) {
        use_descriptor(inode);
    } else if (what < 85) {
        change_snapshots(inode);
    } else if (what < 87) {
        uint64_t slot = draw(SNAPSHOTS);
        if (world.taken[slot].dir != 0) {
            roll_back(&world.taken[slot],
                      &world.taken[(slot + 1 + draw(SNAPSHOTS - 1)) % SNAPSHOTS]);
        }
    } else if (what < 92) {
        (void)history_merge(fx->ns, (uint32_t)draw(40), fx->now_ms, &fx->changes);
    } else if (what < 96) {
        (void)history_sweep_run(&world.sweep, fx->ns, 30, fx->now_ms, &fx->changes);
    } else {
        ns_trash_expire(fx->ns, 1, 20, fx->now_ms, &fx->changes);
        (void)ns_reap(fx->ns, 1 + (uint32_t)draw(40), fx->now_ms, &fx->changes);
    }
    world.moved_out += saved_next_child(fx->ns, saved_section(fx->ns, SAVED_MOVED), NULL) != NULL;
}

static char *dump_entry(const struct inode *dir, const char *name)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    struct ns_resolved found;
    ns_resolve_at(fx->ns, &(struct ns_address){inode_id(dir), name, 1, .enters_snapshots = true},
                  &found);
    if (found.inode != NULL) {
        tree_dump_below(fx->ns, found.inode, 0, out);
    }
    (void)fclose(out);
    return text;
}

/* Whatever a comparison leaves out must be equal. NOLINTNEXTLINE(misc-no-recursion) */
static void check_comparison(const struct inode *from, const struct inode *to)
{
    struct ns_view_page page;
    const struct inode *dirs[] = {from, to};
    assert_int_equal(ns_view_compare(fx->ns, dirs, name_of(""), &page), GFS_OK);
    const struct ns_entry *pair = page.entries;
    for (char name[] = "a"; name[0] <= 'c'; name[0]++) {
        if (pair < page.entries + page.count && pair->name.data[0] == (uint8_t)name[0]) {
            if (pair[0].inode && pair[1].inode && pair[0].inode->is_dir &&
                pair[0].inode->id == pair[1].inode->id) {
                check_comparison(pair[0].inode, pair[1].inode);
            }
            pair += 2;
            continue;
        }
        char *was = dump_entry(from, name), *is = dump_entry(to, name);
        assert_string_equal(was, is);
        world.compared += was[0] != '\0';
        free(was);
        free(is);
    }
}

static void check_snapshot(const struct taken *taken, const struct taken *other)
{
    struct namespace *both[] = {fx->ns, world.follower.ns};
    for (size_t i = 0; i < 2; i++) {
        char *shown = tree_dump(both[i], taken->dir, taken->name);
        assert_string_equal(shown, taken->copy);
        free(shown);
    }
    const struct inode *top = tree_dump_top(fx->ns, taken->dir, taken->name);
    check_comparison(top, tree_dump_top(fx->ns, taken->dir,
                                        other->dir == taken->dir ? other->name : NULL));
    /* A made-up number opens nothing that the snapshot lacks. */
    for (uint32_t ref = 0; (ref = slab_next_used(&fx->ns->inodes, ref + 1)) != 0;) {
        char word[32];
        uint32_t views = ns_views_mark(fx->ns);
        uint64_t id = inode_at(fx->ns, ref)->id;
        (void)snprintf(word, sizeof(word), " inode=%" PRIu64 " ", id);
        id = ns_view_id(ns_view_number(inode_id(top)), id);
        assert_int_equal(ns_view_open(fx->ns, id, NULL, NULL) == GFS_OK,
                         strstr(taken->copy, word) != NULL);
        ns_views_release(fx->ns, views);
    }
    ns_views_release(fx->ns, 0);
}

static void check_nothing_leaks(void)
{
    for (uint32_t i = 0; i < SNAPSHOTS; i++) {
        forget(&world.taken[i]);
    }
    for (char path[] = "/a"; path[1] <= 'c'; path[1]++) {
        (void)discard(fx, path);
    }
    follower_restart(&world.follower, fx);
    pass_time(fx, 2000);
    while (past_first(&fx->ns->trash.past) != NULL) {
        ns_trash_expire(fx->ns, 1, 100, fx->now_ms, &fx->changes);
    }
    tidy();
    assert_int_equal(fx->ns->inodes.used_count, 2 + inode_at(fx->ns, fx->ns->saved.top)->count);
    assert_int_equal(fx->ns->chunkmap.live_count + fx->ns->files + fx->ns->length_bytes, 0);
    assert_int_equal(fx->ns->directories, 1);
}

static int open_world(void **state)
{
    memset(&world, 0, sizeof(world));
    fixture_open(fx);
    follower_open(&world.follower, fx);
    return 0;
}

static int close_world(void **state)
{
    follower_close(&world.follower);
    fixture_close(fx);
    return 0;
}

static void test_snapshots_equal_full_copies(void **state)
{
    const char *text = getenv("ROUNDS");
    uint64_t rounds = text != NULL ? strtoul(text, NULL, 10) : ROUNDS;
    uint64_t moved_out = 0, compared = 0, rolled_back = 0;
    for (uint64_t round = 0; round < rounds; round++) {
        open_world(NULL);
        world.random = round << 32;
        for (uint32_t i = 0; i < STEPS; i++) {
            step();
            const struct taken *taken = &world.taken[draw(SNAPSHOTS)];
            if (taken->dir != 0 && draw(4) == 0) {
                follower_feed(&world.follower, fx, 1 + (int)draw(2));
                check_snapshot(taken, &world.taken[draw(SNAPSHOTS)]);
            }
            /* A longer journal entry would make a file pause while it is saved. */
            if (draw(300) == 0 || fx->changes.count > 3000) {
                world.open = 0;
                follower_restart(&world.follower, fx);
            }
        }
        check_nothing_leaks();
        moved_out += world.moved_out;
        compared += world.compared;
        rolled_back += world.rolled_back;
        close_world(NULL);
    }
    assert_true(moved_out > rounds && compared > rounds && rolled_back > rounds);
}

/* ---- single cases ---- */

static void test_a_long_file_is_saved_in_slices_across_a_restart(void **state)
{
    struct inode *file = create("/f");
    for (uint32_t i = 0; i < 10000; i++) {
        append(file, i, 1);
    }
    char *copy = tree_dump(fx->ns, NS_ROOT_INODE, NULL);
    take(at("/"), "s", 0);
    enum gfs_err err = GFS_ERR_BUSY;
    int slices = 0;
    for (; err == GFS_ERR_BUSY; slices++) {
        follower_restart(&world.follower, fx);
        err = ns_truncate(fx->ns, at("/f"), 0, fx->now_ms, &fx->changes, &(struct chunk *){NULL});
        assert_true(fx->changes.count < 5000);
        char *shown = tree_dump(fx->ns, NS_ROOT_INODE, "s");
        assert_string_equal(shown, copy);
        free(shown);
    }
    assert_int_equal(err, GFS_OK);
    assert_int_equal(slices, 3);
    free(copy);
}

static void test_memory_follows_the_changes(void **state)
{
    char path[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(path, sizeof(path), "/file-number-%d", i);
        make_file(fx, path, 10);
    }
    uint64_t before = ns_limit_use(fx->ns, LIMIT_METADATA_MEMORY).used;
    take(at("/"), "s", 0);
    for (int i = 0; i < 100; i++) {
        (void)snprintf(path, sizeof(path), "/temporary-%d", i);
        make_file(fx, path, 10);
        assert_int_equal(ns_remove(fx->ns, RESOLVED(fx->ns, path, strlen(path)), false, false, NULL,
                                   fx->now_ms, &fx->changes),
                         GFS_OK);
    }
    tidy();
    assert_in_range(ns_limit_use(fx->ns, LIMIT_METADATA_MEMORY).used - before, 1, 2000);
    for (int i = 0; i < 500; i++) {
        (void)snprintf(path, sizeof(path), "/file-number-%d", i);
        assert_int_equal(ns_touch(fx->ns, at(path), true, fx->now_ms, &fx->changes), GFS_OK);
    }
    assert_in_range(ns_limit_use(fx->ns, LIMIT_METADATA_MEMORY).used - before, 500, 500 * 300);
}

static void test_each_replaced_chunk_is_held_once(void **state)
{
    struct inode *file = create("/f");
    append(file, 0, 1000);
    append(file, 1, 10);
    take(at("/"), "first", 0);
    append(file, 1, 10);
    take(at("/"), "second", 0);
    take(at("/"), "third", 0);
    append(file, 1, 10);
    tidy();
    assert_int_equal(world.sweep.total_bytes, 10 + 20);
    drop(NS_ROOT_INODE, name_of("third"));
    drop(NS_ROOT_INODE, name_of("first"));
    tidy();
    assert_int_equal(world.sweep.total_bytes, 20);
}

static void move(const char *from, const char *to)
{
    assert_int_equal(ns_rename(fx->ns, RESOLVED(fx->ns, from, strlen(from)),
                               RESOLVED(fx->ns, to, strlen(to)), false, NULL, NULL, fx->now_ms,
                               &fx->changes),
                     GFS_OK);
}

/* Their leases have not ended, and a shared chunk must have none. */
static void test_files_that_arrive_later_share_no_chunks(void **state)
{
    assert_int_equal(fixture_mkdir(fx, "/d/back", true), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/old/sub", true), GFS_OK);
    struct inode *files[] = {create("/old/sub/f"), create("/f"), create("/d/back/f")};
    take(at("/d"), "first", 0);
    move("/d/back", "/back");
    take(at("/d"), "second", 0);
    assert_int_equal(fixture_mkdir(fx, "/new", true), GFS_OK);
    move("/f", "/new/f");
    for (size_t i = 0; i < 3; i++) {
        append(files[i], 0, 10);
    }
    move("/old", "/d/old");
    move("/d/old/sub", "/d/sub");
    move("/new", "/d/new");
    move("/back", "/d/back");
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(ns_touch(fx->ns, files[i], true, fx->now_ms, &fx->changes), GFS_OK);
        assert_int_equal(ns_chunk_at(fx->ns, files[i], 0)->references, 1);
    }
}

static void test_an_empty_directory_that_has_left_stays_empty(void **state)
{
    assert_int_equal(fixture_mkdir(fx, "/d/moved", true), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/d/removed", true), GFS_OK);
    struct taken taken = {at("/d")->id, "s", tree_dump(fx->ns, at("/d")->id, NULL)};
    assert_true(create("/f") != NULL && create("/g") != NULL);
    take(at("/d"), "s", 0);
    move("/d/moved", "/moved");
    assert_int_equal(discard(fx, "/d/removed"), GFS_OK);
    assert_int_equal(undelete(fx, "/d/removed", "/removed", true), GFS_OK);
    move("/f", "/moved/f");
    move("/g", "/removed/g");
    follower_feed(&world.follower, fx, 1);
    check_snapshot(&taken, &taken);
    forget(&taken);
}

/* It returns under its old number, which the snapshot of another directory has too. */
static void test_a_directory_that_returns_is_unchanged_in_other_snapshots(void **state)
{
    assert_int_equal(fixture_mkdir(fx, "/a/a", true), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/b", true), GFS_OK);
    assert_non_null(create("/older"));
    uint64_t id = at("/a/a")->id, tops[] = {at("/a")->id, at("/b")->id};
    world.taken[0] = (struct taken){tops[0], "0", tree_dump(fx->ns, tops[0], NULL)};
    take(at("/a"), "0", 0);
    move("/a/a", "/b/a");
    char *copy = tree_dump(fx->ns, tops[1], NULL);
    take(at("/b"), "other", 0);
    assert_int_equal(ns_remove(fx->ns, RESOLVED(fx->ns, "/b/a", 4), false, true, NULL, fx->now_ms,
                               &fx->changes),
                     GFS_OK);
    tidy();
    assert_null(inode_find(fx->ns, id));
    while (inode_find(fx->ns, id) == NULL) { /* it may draw another name to roll back */
        roll_back(&world.taken[0], &world.taken[1]);
    }
    move("/older", "/a/a/older");
    char *shown = tree_dump(fx->ns, tops[1], "other");
    assert_string_equal(shown, copy);
    free(shown);
    free(copy);
    forget(&world.taken[0]);
    forget(&world.taken[1]);
}

static void test_a_directory_with_snapshots_stays(void **state)
{
    assert_int_equal(fixture_mkdir(fx, "/a/b", true), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/c", true), GFS_OK);
    take(at("/a/b"), "s", 0);
    assert_int_equal(discard(fx, "/a/b"), GFS_ERR_NOT_EMPTY);
    assert_int_equal(discard(fx, "/a"), GFS_ERR_NOT_EMPTY);
    assert_int_equal(ns_rename(fx->ns, RESOLVED(fx->ns, "/c", 2), RESOLVED(fx->ns, "/a/b", 4),
                               false, NULL, NULL, fx->now_ms, &fx->changes),
                     GFS_ERR_NOT_EMPTY);
    assert_int_equal(discard(fx, "/c"), GFS_OK);
    assert_int_equal(undelete(fx, "/c", "/a/b/.snapshots", true), GFS_ERR_IN_SNAPSHOT);
    assert_int_equal(undelete(fx, "/c", "/a/b/.snapshots/s/c", true), GFS_ERR_IN_SNAPSHOT);
    drop(at("/a/b")->id, name_of("s"));
    assert_int_equal(discard(fx, "/a"), GFS_OK);
}

static void follow_schedule(const struct inode *dir)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "%" PRId64, ns_uptime_ms(fx->ns));
    if (history_due(fx->ns, dir) != 0) {
        take(dir, name, history_due(fx->ns, dir));
    }
    for (const Gfs__SnapshotRecord *old; (old = history_expired(fx->ns, dir)) != NULL;) {
        drop(dir->id, (struct path_name){old->name.data, (uint32_t)old->name.len});
    }
    (void)history_merge(fx->ns, 100, fx->now_ms, &fx->changes);
}

static void test_a_schedule_goes_by_the_uptime(void **state)
{
    const Gfs__SnapshotRecord *kept[GFS_SNAPSHOTS_MAX];
    uint64_t schedule = 0;
    assert_true(schedule_parse("3h, 2D,2w", &schedule));
    take(at("/"), "named", 0);
    set_policy(at("/"), POLICY_SNAPSHOTS, schedule);
    for (int half = 0; half <= 2 * 400; half++) {
        follow_schedule(at("/"));
        pass_time(fx, HOUR_MS / 2);
        fx->now_ms += half % 3 == 0 ? 9000 * HOUR_MS : -4000 * HOUR_MS;
    }
    const uint64_t hours[] = {400, 399, 398, 384, 360, 336, 168, 0};
    assert_int_equal(ns_snapshots_of(fx->ns, NS_ROOT_INODE, kept), 8);
    for (size_t i = 0; i < 8; i++) {
        assert_int_equal(kept[i]->uptime_ms / HOUR_MS, hours[i]);
    }
    set_policy(at("/"), POLICY_SNAPSHOTS, 0);
    pass_time(fx, 1000 * HOUR_MS);
    follow_schedule(at("/"));
    assert_int_equal(ns_snapshots_of(fx->ns, NS_ROOT_INODE, kept), 8);
}

static void test_schedules_as_text(void **state)
{
    static const char *const WRONG[] = {"", "24", "h", "0h", "-1h", "1h,2h", "12m", "150h,51d"};
    char text[SCHEDULE_TEXT_BYTES];
    uint64_t schedule = 0;
    for (size_t i = 0; i < sizeof(WRONG) / sizeof(WRONG[0]); i++) {
        assert_false(schedule_parse(WRONG[i], &schedule));
    }
    assert_true(schedule_parse(" 4w 0d,24H,", &schedule));
    assert_string_equal(schedule_format(schedule, text), "24h,4w");
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_snapshots_equal_full_copies),
        CASE(test_a_long_file_is_saved_in_slices_across_a_restart),
        CASE(test_memory_follows_the_changes),
        CASE(test_each_replaced_chunk_is_held_once),
        CASE(test_files_that_arrive_later_share_no_chunks),
        CASE(test_an_empty_directory_that_has_left_stays_empty),
        CASE(test_a_directory_that_returns_is_unchanged_in_other_snapshots),
        CASE(test_a_directory_with_snapshots_stays),
        CASE(test_a_schedule_goes_by_the_uptime),
        cmocka_unit_test(test_schedules_as_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
