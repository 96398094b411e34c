/*
 * Random operations on files with several names, in and out of the trash, open and closed. After
 * each, link counts, usage and the contents of open files are compared with a count from the root.
 * A follower, the leader and a fresh load must agree.
 */
#include "trash_fixture.h"

#include "follower.h"
#include "master/core/tables/index.h"
#include "master/fs/files/orphans.h"
#include "master/fs/files/recount.h"

#define ROUNDS     12U
#define STEPS      1500U
#define NAMES      4U
#define DEPTH_MAX  3U
#define PATH_BYTES 16U
#define OPEN_MAX   4U
#define FILES_MAX  512U

struct world {
    struct fixture fx;
    struct follower follower;
    uint64_t random;
    uint64_t open[OPEN_MAX];     /* inode ids; 0: free */
    char removed[4][PATH_BYTES]; /* some recent paths */
    uint64_t links, exchanges, restored, orphan_writes;
};

static uint64_t draw(struct world *world, uint64_t below)
{
    world->random = index_mix(world->random + 1);
    return world->random % below;
}

/* Mostly goes down as far as there are directories, so that operations succeed. */
static void draw_path(struct world *world, char ret_path[PATH_BYTES])
{
    struct inode *inode = NULL;
    size_t bytes = 0;
    do {
        bytes += (size_t)sprintf(ret_path + bytes, "/%c", (char)('a' + draw(world, NAMES)));
    } while (bytes < 2 * (size_t)DEPTH_MAX && draw(world, 6) != 0 &&
             fixture_lookup(&world->fx, ret_path, &inode) == GFS_OK && inode->is_dir);
}

static const struct ns_bin *draw_bin(struct world *world)
{
    static const struct ns_bin forgets = {.forgets = true};
    const struct ns_bin *bins[] = {&BIN, &BIN, &BIN, &forgets, NULL};
    return bins[draw(world, 5)];
}

/* ---- operations ---------------------------------------------------------------------------- */

static void resize(struct world *world, struct inode *file)
{
    struct fixture *fx = &world->fx;
    struct chunk *chunk;
    uint64_t chunks = draw(world, 4);
    enum gfs_err err = ns_truncate(fx->ns, file, chunks * GFS_CHUNK_SIZE_MIN_BYTES, fx->now_ms,
                                   &fx->changes, &chunk);
    assert_true(err == GFS_OK || err == GFS_ERR_QUOTA);
    if (err == GFS_OK && chunks > 0) {
        err = ns_chunk_create(fx->ns, file, (uint32_t)chunks - 1, &fx->changes, &chunk);
        assert_true(err == GFS_OK || err == GFS_ERR_EXISTS);
    }
}

static void use_descriptor(struct world *world, struct inode *at_path)
{
    struct namespace *ns = world->fx.ns;
    uint64_t *slot = &world->open[draw(world, OPEN_MAX)];
    struct inode *file;
    if (*slot == 0) {
        if (at_path != NULL && !at_path->is_dir && !ns_is_held(at_path)) {
            ns_hold(ns, at_path);
            *slot = inode_id(at_path);
        }
        return;
    }
    assert_int_equal(ns_inode_live(ns, *slot, &file), GFS_OK);
    if (draw(world, 8) == 0) {
        ns_unhold(ns, file);
        *slot = 0;
    } else {
        world->orphan_writes += file->orphan;
        resize(world, file);
    }
}

static void set_quota(struct world *world, struct inode *dir)
{
    struct policy_change change = {.key = POLICY_QUOTA_BYTES,
                                   .value = 8 * (uint64_t)GFS_CHUNK_SIZE_MIN_BYTES,
                                   .unset = draw(world, 2) == 0};
    assert_int_equal(ns_policy_set(world->fx.ns, dir, &change, 1, world->fx.now_ms,
                                   &world->fx.changes),
                     GFS_OK);
}

static enum gfs_err change_names(struct world *world, const char *path, const char *other)
{
    struct fixture *fx = &world->fx;
    const struct ns_resolved *from = RESOLVED(fx->ns, path, strlen(path));
    const struct ns_resolved *to = RESOLVED(fx->ns, other, strlen(other));
    const struct ns_bin *bin = draw_bin(world);
    struct inode *inode;
    enum gfs_err err;
    switch (draw(world, 20)) {
    case 0:
    case 1:
        return strlen(path) < 6 ? fixture_mkdir(fx, path, false) : GFS_OK;
    case 2:
    case 3:
        return strlen(path) > 2 ? fixture_create(fx, path, true, false, &inode) : GFS_OK;
    case 4:
    case 5:
    case 6:
        snprintf(world->removed[draw(world, 4)], PATH_BYTES, "%s", path);
        return ns_remove(fx->ns, from, false, true, bin, fx->now_ms, &fx->changes);
    case 7:
        return ns_rename(fx->ns, from, to, false, bin, bin, fx->now_ms, &fx->changes);
    case 8:
        err = ns_exchange(fx->ns, from, to, bin, bin, fx->now_ms, &fx->changes);
        world->exchanges += err == GFS_OK;
        return err;
    case 9:
    case 10:
        path = draw(world, 3) != 0 ? world->removed[draw(world, 4)] : path;
        world->restored += undelete(fx, path, draw(world, 2) ? other : NULL, true) == GFS_OK;
        return GFS_OK; /* it may fail after a change */
    default:
        err = fixture_link(fx, path, other);
        world->links += err == GFS_OK;
        return err;
    }
}

static void step(struct world *world)
{
    struct fixture *fx = &world->fx;
    char path[PATH_BYTES], other[PATH_BYTES];
    struct inode *inode = NULL;
    draw_path(world, path);
    draw_path(world, other);
    (void)fixture_lookup(fx, path, &inode);
    pass_time(fx, 10);
    size_t before = fx->changes.len_bytes;
    uint64_t what = draw(world, 100);
    if (what < 70) {
        assert_true(change_names(world, path, other) == GFS_OK || fx->changes.len_bytes == before);
    } else if (what < 85) {
        use_descriptor(world, inode);
    } else if (what < 92 && inode != NULL) {
        (inode->is_dir ? set_quota : resize)(world, inode);
    } else if (what == 92 && strlen(other) >= strlen(path)) {
        (void)fixture_snapshot(fx, path, other);
    } else if (what < 96) {
        ns_trash_expire(fx->ns, 1, 20, fx->now_ms, &fx->changes);
    } else {
        (void)ns_reap(fx->ns, 1 + (uint32_t)draw(world, 6), fx->now_ms, &fx->changes);
    }
}

/* ---- checks -------------------------------------------------------------------------------- */

struct census {
    const struct inode *files[FILES_MAX];
    uint32_t names[FILES_MAX];
    size_t count;
    uint64_t entries;
};

static size_t census_find(const struct census *census, const struct inode *file)
{
    size_t i = 0;
    while (i < census->count && census->files[i] != file) {
        i++;
    }
    assert_true(i < FILES_MAX);
    return i;
}

static enum ns_visit count_name(void *arg, struct inode *inode)
{
    struct census *census = arg;
    census->entries++;
    if (!inode->is_dir) {
        size_t i = census_find(census, inode);
        census->files[i] = inode;
        census->names[i]++;
        census->count += i == census->count;
    }
    return NS_VISIT_ON;
}

static void check_counts(const struct world *world)
{
    const struct namespace *ns = world->fx.ns;
    struct census census = {0};
    struct ns_walk walk;
    bool more;
    ns_walk_init(&walk, NS_ROOT_INODE);
    assert_int_equal(ns_walk_run(ns, &walk, UINT32_MAX, count_name, &census, &more), GFS_OK);
    ns_walk_release(&walk);
    uint64_t bytes = 0;
    for (uint32_t ref = slab_next_used(&ns->inodes, 1); ref != 0;
         ref = slab_next_used(&ns->inodes, ref + 1)) {
        const struct inode *inode = inode_at(ns, ref);
        uint32_t names = inode->is_dir ? 0 : census.names[census_find(&census, inode)];
        if (names > 0 || inode->held) {
            assert_int_equal(inode_nlink(ns, inode), names);
        }
        assert_true(inode->is_dir || ns_is_removed(ns, inode) == (names == 0 && !inode->held));
        const struct inode *dir = inode->orphan ? orphan_quota_dir(ns, inode) : NULL;
        bytes += names > 0 || (dir != NULL && !ns_is_removed(ns, dir)) ? inode->length_bytes : 0;
    }
    const struct dir_use *root = dir_use_at(ns, inode_at(ns, ns->root));
    assert_int_equal(root->bytes, bytes);
    assert_int_equal(root->inodes, census.entries - 1);
}

static void check_recount(struct namespace *ns)
{
    struct recount *recount;
    const struct recount_found *found;
    size_t count;
    assert_int_equal(recount_new(ns, &recount), GFS_OK);
    while (recount_run(recount, 7)) {
    }
    assert_int_equal(recount_found(recount, &found, &count), 0);
    recount_free(recount);
}

/* The new master knows of no open file until they are reclaimed. */
static void restart(struct world *world)
{
    struct fixture *fx = &world->fx;
    struct ns_counters before, after;
    ns_counters(fx->ns, &before);
    check_recount(fx->ns);
    follower_restart(&world->follower, fx);
    ns_counters(fx->ns, &after);
    assert_int_equal(after.kept_files, before.kept_files);
    assert_int_equal(after.kept_bytes, before.kept_bytes);
    ns_hold_all(fx->ns, true);
    (void)ns_reap(fx->ns, 20, fx->now_ms, &fx->changes);
    ns_trash_expire(fx->ns, 1, 20, fx->now_ms, &fx->changes);
    for (uint32_t i = 0; i < OPEN_MAX; i++) {
        struct inode *file;
        if (world->open[i] != 0) {
            assert_int_equal(ns_inode(fx->ns, world->open[i], &file), GFS_OK);
            ns_hold(fx->ns, file);
        }
    }
    ns_hold_all(fx->ns, false);
}

static void check_nothing_leaks(struct world *world)
{
    struct fixture *fx = &world->fx;
    for (uint32_t i = 0; i < OPEN_MAX; i++) {
        if (world->open[i] != 0) {
            ns_unhold(fx->ns, inode_find(fx->ns, world->open[i]));
            world->open[i] = 0;
        }
    }
    for (char path[] = "/a"; path[1] < (char)('a' + NAMES); path[1]++) {
        (void)discard(fx, path);
    }
    pass_time(fx, 2000);
    while (past_first(&fx->ns->trash.past) != NULL) {
        ns_trash_expire(fx->ns, 1, 100, fx->now_ms, &fx->changes);
    }
    while (ns_reap(fx->ns, 100, fx->now_ms, &fx->changes)) {
    }
    follower_save(&world->follower, fx);
    const struct namespace *both[] = {fx->ns, world->follower.ns};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(both[i]->inodes.used_count, 1);
        assert_int_equal(both[i]->dentries.used_count, 1);
        assert_int_equal(both[i]->links.tables.used_count + both[i]->links.bytes, 0);
        assert_int_equal(both[i]->chunkmap.live_count, 0);
        assert_int_equal(both[i]->trash.past.totals.bytes + both[i]->trash.past.totals.files, 0);
    }
}

static void test_counts_are_exact_on_leader_follower_and_after_a_load(void **state)
{
    const char *text = getenv("ROUNDS");
    uint64_t rounds = text != NULL ? strtoul(text, NULL, 10) : ROUNDS;
    struct world world = {0};
    for (uint64_t round = 0; round < rounds; round++) {
        world.random = round << 32;
        fixture_open(&world.fx);
        follower_open(&world.follower, &world.fx);
        for (uint32_t i = 0; i < STEPS; i++) {
            step(&world);
            check_counts(&world);
            if (draw(&world, 1 + round % 4 * 20) == 0) {
                follower_feed(&world.follower, &world.fx, 1 + (int)draw(&world, 2));
            }
            if (draw(&world, 100) == 0) {
                restart(&world);
            }
        }
        check_nothing_leaks(&world);
        follower_close(&world.follower);
        fixture_close(&world.fx);
    }
    printf("%" PRIu64 " links, %" PRIu64 " exchanges, %" PRIu64 " restored, %" PRIu64
           " writes to orphans\n",
           world.links, world.exchanges, world.restored, world.orphan_writes);
    assert_true(world.links > rounds && world.exchanges > rounds && world.restored > rounds &&
                world.orphan_writes > rounds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_counts_are_exact_on_leader_follower_and_after_a_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
