/*
 * Random removals, moves and returns against a flat map of paths and a list of what was removed,
 * with loads in between; and the tree as it was at moments before. A second namespace follows by
 * the changes alone, and must be as one that is loaded. SEED=n replays one seed.
 */
#include "namespace_model.h"
#include "trash_fixture.h"

#include "follower.h"

#include "master/core/tables/index.h"

#define BINS_MAX 512u
#define KEEP_S   1000u

/* ---- the model ----------------------------------------------------------------------------- */
struct bin {
    char path[PATH_BYTES];
    int64_t removed_ms;
    size_t count;
    struct model_node *nodes; /* paths below it: "" is the top */
};

/* The tree at a moment. */
struct moment {
    int64_t at_ms;
    size_t count;
    struct {
        char path[PATH_BYTES];
        uint64_t inode;
    } * names;
};

#define MOMENTS 24u

struct world {
    struct fixture fx;
    struct follower follower;
    struct model model;
    struct moment moments[MOMENTS];
    size_t moment_count;
    uint64_t looked, differed;
    struct bin bins[BINS_MAX];
    size_t bin_count;
    uint64_t random;
    uint64_t undeleted, expired, purged, extracted;
};

static uint64_t draw(struct world *world, uint64_t below)
{
    world->random = index_mix(world->random + 0x9e3779b97f4a7c15u);
    return world->random % below;
}

static void draw_path(struct world *world, char *ret_path)
{
    static const char *names[] = {"a", "b", "cc"};
    uint64_t depth = 1 + draw(world, 3);
    ret_path[0] = '\0';
    for (uint64_t i = 0; i < depth; i++) {
        strcat(strcat(ret_path, "/"), names[draw(world, 3)]);
    }
}

/* Moves the tree out of the model into a new bin. */
static void bin_tree(struct world *world, const char *path)
{
    struct model *model = &world->model;
    assert_true(world->bin_count < BINS_MAX);
    struct bin *bin = &world->bins[world->bin_count++];
    *bin = (struct bin){.removed_ms = world->fx.now_ms};
    strcpy(bin->path, path);
    bin->nodes = calloc(model->count, sizeof(*bin->nodes));
    for (size_t i = 0; i < model->count; i++) {
        struct model_node *node = &model->nodes[i];
        if (strcmp(node->path, path) == 0 || model_below(node, path)) {
            struct model_node *copy = &bin->nodes[bin->count++];
            *copy = *node;
            strcpy(copy->path, node->path + strlen(path));
        }
    }
    model_remove(model, path);
}

static void bin_drop(struct world *world, size_t at)
{
    free(world->bins[at].nodes);
    world->bin_count--;
    memmove(&world->bins[at], &world->bins[at + 1],
            (world->bin_count - at) * sizeof(world->bins[0]));
}

static struct model_node *bin_find(struct bin *bin, const char *rest)
{
    for (size_t i = 0; i < bin->count; i++) {
        if (strcmp(bin->nodes[i].path, rest) == 0) {
            return &bin->nodes[i];
        }
    }
    return NULL;
}

static bool is_at_or_below(const char *path, const char *top)
{
    size_t len = strcmp(top, "/") == 0 ? 0 : strlen(top);
    return strncmp(path, top, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

static void forget_moments(struct world *world)
{
    while (world->moment_count > 0) {
        free(world->moments[--world->moment_count].names);
    }
}

/* ---- operations ---------------------------------------------------------------------------- */
static void do_make(struct world *world)
{
    char path[PATH_BYTES];
    draw_path(world, path);
    if (draw(world, 3) == 0) {
        char prefix[PATH_BYTES];
        if (fixture_mkdir(&world->fx, path, true) != GFS_OK) {
            return;
        }
        for (size_t i = 1; i <= strlen(path); i++) {
            if (path[i] == '/' || path[i] == '\0') {
                memcpy(prefix, path, i);
                prefix[i] = '\0';
                if (model_find(&world->model, prefix) == NULL) {
                    model_add(&world->model, prefix, true);
                }
            }
        }
    } else if (model_resolve(&world->model, path) == GFS_OK &&
               model_find(&world->model, path) == NULL) {
        uint64_t length = 1 + draw(world, 1000);
        make_file(&world->fx, path, length);
        model_add(&world->model, path, false);
        model_find(&world->model, path)->length_bytes = length;
    }
}

static void do_remove(struct world *world)
{
    char path[PATH_BYTES];
    draw_path(world, path);
    bool now = draw(world, 8) == 0;
    enum gfs_err want = model_lookup(&world->model, path);
    static const struct ns_bin no_trash = {.forgets = true};
    const struct ns_bin *bin = !now ? &BIN : world->fx.now_ms % 2 == 0 ? &no_trash : NULL;
    assert_int_equal(ns_remove(world->fx.ns, RESOLVED(world->fx.ns, path, strlen(path)), false,
                               true, bin, world->fx.now_ms, &world->fx.changes),
                     want);
    if (want == GFS_OK && now) {
        forget_moments(world); /* it is not told of any more */
        model_remove(&world->model, path);
    } else if (want == GFS_OK) {
        bin_tree(world, path);
    }
}

static void do_rename(struct world *world)
{
    struct model *model = &world->model;
    char from[PATH_BYTES], to[PATH_BYTES];
    draw_path(world, from);
    draw_path(world, to);
    enum gfs_err want = model_rename_check(model, from, to, false);
    assert_int_equal(ns_rename(world->fx.ns, RESOLVED(world->fx.ns, from, strlen(from)),
                               RESOLVED(world->fx.ns, to, strlen(to)), false, &BIN, &BIN,
                               world->fx.now_ms, &world->fx.changes),
                     want);
    if (want != GFS_OK || strcmp(from, to) == 0) {
        return;
    }
    if (model_find(model, to) != NULL) {
        bin_tree(world, to);
    }
    for (size_t i = 0; i < model->count; i++) {
        struct model_node *node = &model->nodes[i];
        if (strcmp(node->path, from) == 0 || model_below(node, from)) {
            char moved[2 * PATH_BYTES];
            snprintf(moved, sizeof(moved), "%s%s", to, node->path + strlen(from));
            assert_true(strlen(moved) < PATH_BYTES);
            strcpy(node->path, moved);
        }
    }
}

/* The newest bin that has the path; *ret_rest: below its top. */
static struct bin *find_bin(struct world *world, const char *path, const char **ret_rest)
{
    for (size_t i = world->bin_count; i > 0; i--) {
        struct bin *bin = &world->bins[i - 1];
        if (is_at_or_below(path, bin->path) && bin_find(bin, path + strlen(bin->path)) != NULL) {
            *ret_rest = path + strlen(bin->path);
            return bin;
        }
    }
    return NULL;
}

static void come_back(struct world *world, struct bin *bin, const char *rest, const char *to)
{
    char parent[PATH_BYTES];
    for (const char *slash = strchr(to + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        snprintf(parent, sizeof(parent), "%.*s", (int)(slash - to), to);
        if (model_find(&world->model, parent) == NULL) {
            model_add(&world->model, parent, true);
        }
    }
    size_t kept = 0;
    for (size_t i = 0; i < bin->count; i++) {
        struct model_node node = bin->nodes[i];
        if (!is_at_or_below(node.path, rest)) {
            bin->nodes[kept++] = node;
            continue;
        }
        char path[2 * PATH_BYTES];
        snprintf(path, sizeof(path), "%s%s", to, node.path + strlen(rest));
        assert_true(world->model.count < MODEL_MAX && strlen(path) < PATH_BYTES);
        strcpy(node.path, path);
        world->model.nodes[world->model.count++] = node;
    }
    bin->count = kept;
    world->undeleted++;
    world->extracted += rest[0] != '\0';
    if (rest[0] == '\0') {
        bin_drop(world, (size_t)(bin - world->bins));
    }
}

static void do_undelete(struct world *world)
{
    char path[PATH_BYTES], to[PATH_BYTES];
    const char *rest = NULL;
    draw_path(world, path);
    draw_path(world, to);
    bool elsewhere = draw(world, 2), recursive = draw(world, 4) > 0;
    if (!elsewhere) {
        strcpy(to, path);
    }
    struct bin *bin = find_bin(world, path, &rest);
    enum gfs_err want = GFS_ERR_NOT_FOUND;
    if (bin != NULL && bin_find(bin, rest)->is_dir && !recursive) {
        want = GFS_ERR_IS_DIR;
    } else if (bin != NULL) {
        want = model_resolve(&world->model, to);
        want = want == GFS_ERR_NOT_FOUND               ? GFS_OK
               : want != GFS_OK                        ? want
               : model_find(&world->model, to) != NULL ? GFS_ERR_EXISTS
                                                       : GFS_OK;
    }
    assert_int_equal(undelete(&world->fx, path, elsewhere ? to : NULL, recursive), want);
    if (want == GFS_OK) {
        come_back(world, bin, rest, to);
    }
}

static void do_purge(struct world *world)
{
    char path[PATH_BYTES];
    struct ns_purge purge;
    bool more = true;
    draw_path(world, path);
    ns_purge_init(world->fx.ns, &purge);
    while (more) {
        assert_int_equal(ns_trash_purge(world->fx.ns, &purge, path, strlen(path), 3,
                                        &world->fx.changes, &more),
                         GFS_OK);
    }
    for (size_t i = world->bin_count; i > 0; i--) {
        if (is_at_or_below(world->bins[i - 1].path, path)) {
            bin_drop(world, i - 1);
            world->purged++;
            purge.entries--;
        }
    }
    assert_int_equal(purge.entries, 0);
}

static void do_expire(struct world *world)
{
    pass_time(&world->fx, (int64_t)draw(world, KEEP_S * 400));
    for (int i = 0; i < 2; i++) { /* a round may be under way */
        ns_trash_expire(world->fx.ns, KEEP_S, 100000, world->fx.now_ms, &world->fx.changes);
    }
    while (world->bin_count > 0 &&
           world->fx.now_ms - world->bins[0].removed_ms >= (int64_t)KEEP_S * 1000) {
        bin_drop(world, 0);
        world->expired++;
    }
}

/* ---- comparing ----------------------------------------------------------------------------- */
static void check_listing(struct world *world)
{
    struct ns_trash_place place = {0};
    struct ns_trash_entry entry;
    size_t count = 0, at = 0;
    bool more = true;
    while (more) {
        assert_int_equal(ns_trash_list(world->fx.ns, "/", 1, &place, 5, &entry, 1, &count, &more),
                         GFS_OK);
        if (count == 0) {
            continue;
        }
        assert_true(at < world->bin_count);
        const struct bin *bin = &world->bins[at++];
        uint64_t files = 0, directories = 0, bytes = 0;
        for (size_t i = 0; i < bin->count; i++) {
            files += !bin->nodes[i].is_dir;
            directories += bin->nodes[i].is_dir;
            bytes += bin->nodes[i].length_bytes;
        }
        assert_int_equal(entry.path_bytes, strlen(bin->path));
        assert_memory_equal(entry.path, bin->path, entry.path_bytes);
        assert_int_equal(entry.removed_ms, bin->removed_ms);
        assert_int_equal(entry.files, files);
        assert_int_equal(entry.directories, directories);
        assert_int_equal(entry.bytes, bytes);
    }
    assert_int_equal(at, world->bin_count);
}

static void check(struct world *world)
{
    struct ns_counters counters;
    uint64_t nodes = world->model.count, kept = 0, lengths = 0;
    check_listing(world);
    for (size_t i = 0; i < world->bin_count; i++) {
        for (size_t k = 0; k < world->bins[i].count; k++) {
            kept++;
            lengths += world->bins[i].nodes[k].length_bytes;
        }
    }
    while (ns_reap(world->fx.ns, 100, world->fx.now_ms, &world->fx.changes)) {
    }
    ns_counters(world->fx.ns, &counters);
    assert_int_equal(counters.kept_entries, world->bin_count);
    assert_int_equal(counters.kept_files + counters.kept_directories, kept);
    assert_int_equal(counters.kept_bytes, lengths);
    assert_int_equal(counters.files + counters.directories, nodes + kept);
    for (size_t i = 0; i < world->model.count; i++) {
        const struct model_node *node = &world->model.nodes[i];
        assert_int_equal(length_of(&world->fx, node->path[0] != '\0' ? node->path : "/"),
                         node->length_bytes);
    }
}

/* ---- the past ------------------------------------------------------------------------------ */
static uint64_t inode_at_path(struct fixture *fx, const char *path)
{
    struct inode *inode;
    return fixture_lookup(fx, path[0] != '\0' ? path : "/", &inode) == GFS_OK ? inode_id(inode) : 0;
}

static void keep_moment(struct world *world)
{
    if (world->moment_count == MOMENTS) {
        return;
    }
    struct moment *moment = &world->moments[world->moment_count++];
    moment->at_ms = world->fx.now_ms;
    moment->count = world->model.count;
    moment->names = calloc(moment->count, sizeof(*moment->names));
    for (size_t i = 0; i < moment->count; i++) {
        strcpy(moment->names[i].path, world->model.nodes[i].path);
        moment->names[i].inode = inode_at_path(&world->fx, world->model.nodes[i].path);
    }
    pass_time(&world->fx, 1); /* what comes next is later */
}

/* Counts the names of the directory, as they were, and all below it. */
static size_t count_at(struct fixture *fx, struct inode *dir, int64_t at_ms)
{
    struct ns_entry entries[8];
    struct inode *below[256];
    char names[256][16];
    size_t found = 0, count = 0, total = 1;
    struct ns_trash_place place = {0};
    struct inode_attr attr;
    bool more = true;
    char after[16] = "";
    ns_attr(fx->ns, dir, &attr);
    while (attr.type == INODE_DIR && more) {
        assert_int_equal(ns_list(fx->ns, dir, after, strlen(after), entries, 8, &count, &more),
                         GFS_OK);
        if (count > 0) {
            snprintf(after, sizeof(after), "%.*s", (int)entries[count - 1].name.len_bytes,
                     (const char *)entries[count - 1].name.data);
        }
        count = ns_keep_at(fx->ns, at_ms, entries, count);
        for (size_t i = 0; i < count; i++) {
            snprintf(names[found], 16, "%.*s", (int)entries[i].name.len_bytes,
                     (const char *)entries[i].name.data);
            below[found++] = entries[i].inode;
        }
    }
    for (more = attr.type == INODE_DIR; more;) {
        ns_list_past(fx->ns, MAY_ALL, dir, at_ms, &place, 10, entries, 8, &count, &more);
        for (size_t i = 0; i < count; i++) {
            snprintf(names[found], 16, "%.*s", (int)entries[i].name.len_bytes,
                     (const char *)entries[i].name.data);
            for (size_t k = 0; k < found; k++) {
                assert_string_not_equal(names[k], names[found]);
            }
            below[found++] = entries[i].inode;
        }
    }
    for (size_t i = 0; i < found; i++) {
        total += count_at(fx, below[i], at_ms);
    }
    return total;
}

static void check_moments(struct world *world)
{
    for (size_t i = 0; i < world->moment_count; i++) {
        const struct moment *moment = &world->moments[i];
        struct inode *inode;
        for (size_t k = 0; k < moment->count; k++) {
            const char *path = moment->names[k].path[0] != '\0' ? moment->names[k].path : "/";
            assert_int_equal(ns_lookup_at(world->fx.ns, MAY_ALL, ADDRESS(path), moment->at_ms,
                                          &(struct ns_trace){0}, &inode),
                             GFS_OK);
            assert_int_equal(inode_id(inode), moment->names[k].inode);
            world->looked++;
            world->differed += inode_at_path(&world->fx, path) != moment->names[k].inode;
        }
        assert_int_equal(fixture_lookup(&world->fx, "/", &inode), GFS_OK);
        assert_int_equal(count_at(&world->fx, inode, moment->at_ms), moment->count);
    }
}

static void run(struct world *world)
{
    static void (*const ops[])(struct world * world) = {
        do_make,   do_make,   do_make,     do_make,     do_remove,
        do_rename, do_rename, do_undelete, do_undelete,
    };
    fixture_open(&world->fx);
    follower_open(&world->follower, &world->fx);
    assert_int_equal(ns_history_keep(world->fx.ns, true, world->fx.now_ms, &world->fx.changes),
                     GFS_OK);
    model_add(&world->model, "", true);
    for (int i = 0; i < 4000; i++) {
        ops[draw(world, sizeof(ops) / sizeof(ops[0]))](world);
        pass_time(&world->fx, (int64_t)draw(world, 1000));
        if (draw(world, 40) == 0) {
            keep_moment(world);
        }
        if (draw(world, 40) == 0) {
            check_moments(world);
        }
        if (draw(world, 200) == 0) {
            forget_moments(world);
            do_purge(world);
        }
        if (draw(world, 100) == 0) {
            forget_moments(world);
            do_expire(world);
        }
        if (draw(world, 50) == 0) {
            check(world);
        }
        if (draw(world, 3) == 0) {
            follower_feed(&world->follower, &world->fx, 1 + (int)draw(world, 2));
        }
        if (draw(world, 100) == 0) {
            follower_restart(&world->follower, &world->fx);
        }
    }
    follower_restart(&world->follower, &world->fx);
    check(world);
    check_moments(world);
    forget_moments(world);
    while (world->bin_count > 0) {
        bin_drop(world, 0);
    }
    follower_close(&world->follower);
    fixture_close(&world->fx);
}

static void test_random_removals_agree_with_the_model_and_the_load(void **state)
{
    const char *text = getenv("SEED");
    uint64_t first = text != NULL ? strtoull(text, NULL, 10) : 1;
    uint64_t last = text != NULL ? first : 8;
    struct world *world = calloc(1, sizeof(*world));
    uint64_t undeleted = 0, extracted = 0, expired = 0, purged = 0, looked = 0, differed = 0;
    for (uint64_t seed = first; seed <= last; seed++) {
        printf("SEED=%" PRIu64 "\n", seed);
        *world = (struct world){.random = seed};
        run(world);
        undeleted += world->undeleted;
        extracted += world->extracted;
        expired += world->expired;
        purged += world->purged;
        looked += world->looked;
        differed += world->differed;
    }
    free(world);
    printf("%" PRIu64 " undeleted, %" PRIu64 " of them out of trees, %" PRIu64 " expired, %" PRIu64
           " purged; %" PRIu64 " names as they were, %" PRIu64 " of them another's since\n",
           undeleted, extracted, expired, purged, looked, differed);
    assert_true(text != NULL || (undeleted > 500 && extracted > 100 && expired > 100 &&
                                 purged > 100 && differed > 1000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_removals_agree_with_the_model_and_the_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
