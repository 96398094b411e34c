/*
 * A snapshot is made slice by slice while random operations go on in its source: it must show the
 * tree as it was at the beginning, and what is in the database must load at any moment.
 */
#include "namespace_fixture.h"

#define ROUNDS     200u
#define NAMES      4u
#define DEPTH_MAX  3u
#define PATH_BYTES 64u
#define DUMP_BYTES (64u << 10)

struct world {
    struct fixture fx;
    uint64_t random;
    struct ns_snapshot snapshot;
    uint32_t done, waited;
};

static uint64_t draw(struct world *world, uint64_t below)
{
    world->random ^= world->random << 13;
    world->random ^= world->random >> 7;
    world->random ^= world->random << 17;
    return (world->random >> 11) % below;
}

/* Mostly below /d; few names, so that operations meet. */
static void draw_path(struct world *world, char *ret_path)
{
    bool is_outside = draw(world, 6) == 0;
    strcpy(ret_path, is_outside ? "/o" : "/d");
    uint64_t depth = is_outside ? 1 : 1 + draw(world, DEPTH_MAX);
    for (uint64_t i = 0; i < depth; i++) {
        char name[] = {'/', (char)('a' + draw(world, NAMES)), '\0'};
        strcat(ret_path, name);
    }
}

/* ---- what others do ------------------------------------------------------------------------- */
/* As the service does it. */
static bool may_change(struct world *world, const char *path)
{
    struct fixture *fx = &world->fx;
    struct ns_resolved way;
    ns_resolve(fx->ns, path, strlen(path), &way);
    if (!ns_resolved_has_name(&way)) {
        return true;
    }
    bool is_populated = way.inode != NULL && ns_is_populated(way.inode);
    enum gfs_err err = GFS_OK;
    if (way.inode != NULL && !is_populated) {
        err = ns_snapshot_touch(fx->ns, &world->snapshot, way.inode, fx->now_ms, &fx->changes);
    }
    if (err == GFS_OK) {
        err =
            ns_snapshot_admits(fx->ns, &world->snapshot, way.dir, is_populated ? way.inode : NULL);
    }
    assert_true(err == GFS_OK || err == GFS_ERR_BUSY);
    world->waited += err != GFS_OK;
    return err == GFS_OK;
}

static void entered(struct world *world, const char *path)
{
    struct inode *inode;
    assert_int_equal(fixture_lookup(&world->fx, path, &inode), GFS_OK);
    ns_snapshot_enters(world->fx.ns, &world->snapshot, inode);
}

static void grow(struct world *world, struct inode *inode)
{
    struct fixture *fx = &world->fx;
    struct inode_attr attr;
    struct chunk *chunk;
    ns_attr(fx->ns, inode, &attr);
    if (attr.type == INODE_FILE && attr.chunk_count < 4) {
        assert_int_equal(ns_chunk_create(fx->ns, inode, attr.chunk_count, &fx->changes, &chunk),
                         GFS_OK);
        struct ns_commit_chunk commit = {attr.chunk_count, chunk->handle, 1, 100};
        assert_int_equal(ns_commit(fx->ns, inode, 0, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
    }
}

static bool inode_is_dir(const struct fixture *fx, const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(fx->ns, inode, &attr);
    return attr.type == INODE_DIR;
}

static void change_file(struct world *world, const char *path)
{
    struct fixture *fx = &world->fx;
    struct inode *inode;
    struct chunk *cut;
    if (fixture_lookup(fx, path, &inode) != GFS_OK ||
        ns_snapshot_touch(fx->ns, &world->snapshot, inode, fx->now_ms, &fx->changes) != GFS_OK) {
        return;
    }
    struct ns_setattr_args args = {.set_mode = true,
                                   .mode = (uint32_t)draw(world, 07777),
                                   .set_uid = true,
                                   .uid = (uint32_t)draw(world, 5)};
    switch (draw(world, 3)) {
    case 0:
        assert_int_equal(ns_setattr(fx->ns, inode, &args, fx->now_ms, &fx->changes), GFS_OK);
        break;
    case 1:
        grow(world, inode);
        break;
    default:
        assert_int_equal(ns_truncate(fx->ns, inode, 0, fx->now_ms, &fx->changes, &cut),
                         inode_is_dir(fx, inode) ? GFS_ERR_IS_DIR : GFS_OK);
    }
}

static void make(struct world *world, const char *path, bool is_dir)
{
    struct inode *inode;
    enum gfs_err err = is_dir ? fixture_mkdir(&world->fx, path, false)
                              : fixture_create(&world->fx, path, true, false, &inode);
    if (err == GFS_OK) {
        entered(world, path);
        world->done++;
    }
}

static void rename_to(struct world *world, const char *from, const char *to)
{
    size_t before = world->fx.changes.len_bytes;
    if (may_change(world, to) && fixture_rename(&world->fx, from, to, false) == GFS_OK &&
        world->fx.changes.len_bytes > before && strcmp(from, to) != 0) {
        entered(world, to);
        world->done++;
    }
}

/* Either name may be outside the tree. */
static void link_to(struct world *world, const char *from, const char *to)
{
    if (may_change(world, from) && may_change(world, to) &&
        fixture_link(&world->fx, from, to) == GFS_OK) {
        entered(world, to);
        world->done++;
    }
}

static void change(struct world *world)
{
    char path[PATH_BYTES], other[PATH_BYTES];
    draw_path(world, path);
    draw_path(world, other);
    uint64_t what = draw(world, 7);
    if (what == 6) {
        link_to(world, path, other);
    } else if (what >= 4) {
        change_file(world, path);
    } else if (!may_change(world, path)) {
        return;
    } else if (what < 2) {
        make(world, path, what == 0);
    } else if (what == 2) {
        rename_to(world, path, other);
    } else {
        world->done += fixture_remove(&world->fx, path, false, true) == GFS_OK;
    }
}

/* ---- comparing ------------------------------------------------------------------------------ */
/* The inodes of a dump in the order met, so that it shows which names are of one file. */
struct met {
    const struct inode *inodes[128];
    size_t count;
};

static size_t number_of(struct met *met, const struct inode *inode)
{
    size_t i = 0;
    while (i < met->count && met->inodes[i] != inode) {
        i++;
    }
    assert_true(i < sizeof(met->inodes) / sizeof(met->inodes[0]));
    met->inodes[i] = inode;
    met->count += i == met->count;
    return i;
}

static void dump(struct fixture *fx, struct inode *inode, const char *path, struct met *met,
                 char *text)
{
    struct inode_attr attr;
    size_t len = strlen(text);
    ns_attr(fx->ns, inode, &attr);
    len += (size_t)snprintf(text + len, DUMP_BYTES - len, "%s #%zu %d %o %llu", path,
                            number_of(met, inode), attr.type, attr.mode,
                            (unsigned long long)attr.length_bytes);
    for (uint32_t i = 0; i < attr.chunk_count; i++) {
        const struct chunk *chunk = ns_chunk_at(fx->ns, inode, i);
        len += (size_t)snprintf(text + len, DUMP_BYTES - len, " %llu",
                                chunk != NULL ? (unsigned long long)chunk->handle : 0);
    }
    snprintf(text + len, DUMP_BYTES - len, "\n");
    struct ns_entry entries[NAMES];
    size_t count = 0;
    bool more = false;
    if (attr.type == INODE_DIR) {
        assert_int_equal(ns_list(fx->ns, inode, NULL, 0, entries, NAMES, &count, &more), GFS_OK);
    }
    for (size_t i = 0; i < count; i++) {
        char below[2 * PATH_BYTES];
        snprintf(below, sizeof(below), "%s/%.*s", path, (int)entries[i].name.len_bytes,
                 (const char *)entries[i].name.data);
        dump(fx, entries[i].inode, below, met, text);
    }
}

static char *dump_of(struct fixture *fx, const char *top)
{
    struct inode *inode;
    char *text = calloc(1, DUMP_BYTES);
    assert_int_equal(fixture_lookup(fx, top, &inode), GFS_OK);
    dump(fx, inode, "", &(struct met){0}, text);
    assert_true(strlen(text) < DUMP_BYTES - 1);
    return text;
}

static void reload(struct fixture *fx)
{
    char detail[IMAGE_DETAIL_BYTES] = "";
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    enum gfs_err err = image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL);
    assert_string_equal(detail, "");
    assert_int_equal(err, GFS_OK);
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
}

/* ---- rounds --------------------------------------------------------------------------------- */
static void begin_round(struct world *world)
{
    struct fixture *fx = &world->fx;
    fixture_open(fx);
    assert_int_equal(fixture_mkdir(fx, "/d", false), GFS_OK);
    assert_int_equal(fixture_mkdir(fx, "/o", false), GFS_OK);
    world->snapshot = (struct ns_snapshot){.built = true}; /* none */
    for (int i = 0; i < 100; i++) {
        char path[PATH_BYTES], other[PATH_BYTES];
        draw_path(world, path);
        draw_path(world, other);
        make(world, path, draw(world, 2) == 0);
        link_to(world, path, other);
        change_file(world, path);
    }
    assert_int_equal(ns_snapshot_begin(fx->ns, RESOLVED(fx->ns, "/d", 2), RESOLVED(fx->ns, "/s", 2),
                                       &world->snapshot),
                     GFS_OK);
    world->done = 0;
}

static void play_round(struct world *world, bool stops)
{
    struct fixture *fx = &world->fx;
    begin_round(world);
    char *want = dump_of(fx, "/d");
    uint64_t stop_at = stops ? 1 + draw(world, 20) : UINT64_MAX;
    bool more = true;
    for (uint64_t i = 0; more && i < stop_at; i++) {
        for (uint64_t left = draw(world, 8); left > 0; left--) {
            change(world);
        }
        assert_int_equal(ns_snapshot_run(fx->ns, &world->snapshot, 1 + (uint32_t)draw(world, 2),
                                         fx->now_ms, &fx->changes, &more),
                         GFS_OK);
    }
    if (!more) {
        assert_int_equal(ns_snapshot_finish(fx->ns, &world->snapshot, RESOLVED(fx->ns, "/s", 2),
                                            fx->now_ms, &fx->changes),
                         GFS_OK);
    }
    ns_snapshot_release(fx->ns, &world->snapshot);
    for (int pass = 0; !more && pass < 2; pass++) {
        char *got = dump_of(fx, "/s");
        assert_string_equal(got, want);
        free(got);
        reload(fx);
    }
    reload(fx); /* of half a snapshot, too */
    struct inode *none;
    assert_int_equal(fixture_lookup(fx, "/s", &none), more ? GFS_ERR_NOT_FOUND : GFS_OK);
    free(want);
    fixture_close(fx);
}

static void test_random_changes_do_not_show_in_a_snapshot(void **state)
{
    struct world world = {.random = 88172645463325252u};
    uint64_t done = 0;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        play_round(&world, round % 4 == 3);
        done += world.done;
    }
    printf("%llu changes of names meanwhile, %u waited\n", (unsigned long long)done, world.waited);
    assert_true(done > ROUNDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_changes_do_not_show_in_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
