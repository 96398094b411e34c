/* rebuild: what becomes of facts that do not fit together. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "chunkserver/facts/facts_db.h"
#include "master/cluster/rebuild/rebuild_chunks.h"
#include "master/cluster/rebuild/rebuild_tree.h"

/* ---- the tree ------------------------------------------------------------------------------ */

static struct rebuild_tree *tree_of(void)
{
    struct rebuild_tree *tree;
    struct rebuild_inode *inode;
    assert_int_equal(rebuild_tree_new(&tree), GFS_OK);
    assert_int_equal(rebuild_tree_add(tree, REBUILD_ROOT, true, false, 1, &inode), GFS_OK);
    return tree;
}

static void add(struct rebuild_tree *tree, uint64_t id, bool is_dir, bool hidden, uint64_t stamp)
{
    struct rebuild_inode *inode;
    assert_int_equal(rebuild_tree_add(tree, id, is_dir, hidden, stamp, &inode), GFS_OK);
}

static void name(struct rebuild_tree *tree, uint64_t parent, uint64_t child, uint64_t stamp,
                 uint64_t number)
{
    assert_int_equal(rebuild_tree_name(tree, parent, child, stamp, number), GFS_OK);
}

static uint64_t parent_of(const struct rebuild_tree *tree, uint64_t id)
{
    return rebuild_tree_find(tree, id)->parent;
}

static void of_two_names_the_newer_one_stays(void **state)
{
    for (int order = 0; order < 2; order++) {
        struct rebuild_tree *tree = tree_of();
        struct rebuild_tree_stat stat;
        add(tree, 2, true, false, 1);
        add(tree, 3, false, false, 1);
        name(tree, 1, 2, 1, 10);
        name(tree, order == 0 ? 1 : 2, 3, order == 0 ? 5 : 6, 11);
        name(tree, order == 0 ? 2 : 1, 3, order == 0 ? 6 : 5, 12);
        assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
        assert_int_equal(parent_of(tree, 3), 2);
        assert_int_equal(rebuild_tree_keeps(tree, 3, 11), order == 1);
        assert_int_equal(rebuild_tree_keeps(tree, 3, 12), order == 0);
        rebuild_tree_stat(tree, &stat);
        assert_int_equal(stat.older_names, 1);
        assert_int_equal(stat.nameless, 0);
        rebuild_tree_free(tree);
    }
}

static void what_was_removed_or_published_since_is_so(void **state)
{
    struct rebuild_tree *tree = tree_of();
    add(tree, 2, false, true, 7); /* removed after its name was told */
    add(tree, 3, false, true, 4); /* published after it was told as anonymous */
    add(tree, 4, false, true, 4); /* not published yet */
    name(tree, 1, 2, 6, 1);
    name(tree, 1, 3, 6, 2);
    assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
    assert_true(rebuild_tree_find(tree, 2)->hidden);
    assert_false(rebuild_tree_keeps(tree, 2, 1));
    assert_false(rebuild_tree_find(tree, 3)->hidden);
    assert_true(rebuild_tree_keeps(tree, 3, 2));
    assert_true(rebuild_tree_find(tree, 4)->hidden);
    assert_false(rebuild_tree_is_nameless(rebuild_tree_find(tree, 4)));
    rebuild_tree_free(tree);
}

static void hold(struct rebuild_tree *tree, uint64_t id, uint64_t stamp, uint64_t number)
{
    assert_int_equal(rebuild_tree_hold(tree, id, stamp, number), GFS_OK);
}

static void what_is_in_the_trash_stays_there_unless_it_was_taken_out_since(void **state)
{
    struct rebuild_tree *tree = tree_of();
    add(tree, 2, false, false, 1); /* removed */
    add(tree, 3, true, false, 1);  /* taken out again */
    add(tree, 4, false, true, 9);  /* its time is over */
    add(tree, 5, false, false, 1);
    name(tree, 1, 2, 5, 1);
    name(tree, 1, 3, 7, 2);
    name(tree, 3, 5, 1, 3);
    hold(tree, 2, 6, 10);
    hold(tree, 3, 6, 11);
    hold(tree, 4, 8, 12);
    hold(tree, 99, 8, 13);
    assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
    assert_true(rebuild_tree_find(tree, 2)->held);
    assert_true(rebuild_tree_keeps(tree, 2, 10));
    assert_false(rebuild_tree_keeps(tree, 2, 1));
    assert_false(rebuild_tree_is_nameless(rebuild_tree_find(tree, 2)));
    assert_true(rebuild_tree_keeps(tree, 3, 2));
    assert_false(rebuild_tree_keeps(tree, 3, 11));
    assert_true(rebuild_tree_find(tree, 4)->hidden);
    assert_false(rebuild_tree_keeps(tree, 4, 12));
    rebuild_tree_free(tree);
}

static void entries_of_a_lost_directory_stay_together(void **state)
{
    struct rebuild_tree *tree = tree_of();
    struct rebuild_tree_stat stat;
    add(tree, 5, false, false, 1);
    add(tree, 6, false, false, 1);
    add(tree, 7, false, false, 1); /* without a name */
    name(tree, 4, 5, 1, 1);
    name(tree, 4, 6, 1, 2);
    name(tree, 1, 9, 1, 3); /* of nothing */
    name(tree, 5, 7, 1, 4); /* in a file */
    assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
    assert_true(rebuild_tree_find(tree, 4)->made);
    assert_true(rebuild_tree_is_nameless(rebuild_tree_find(tree, 4)));
    assert_true(rebuild_tree_is_nameless(rebuild_tree_find(tree, 7)));
    assert_int_equal(parent_of(tree, 5), 4);
    assert_int_equal(parent_of(tree, 6), 4);
    rebuild_tree_stat(tree, &stat);
    assert_int_equal(stat.made, 1);
    assert_int_equal(stat.nameless, 2);
    assert_int_equal(stat.names_of_nothing, 1);
    rebuild_tree_free(tree);
}

static void a_circle_is_broken_at_its_oldest_name(void **state)
{
    struct rebuild_tree *tree = tree_of();
    struct rebuild_tree_stat stat;
    for (uint64_t id = 2; id < 8; id++) {
        add(tree, id, true, false, 1);
    }
    name(tree, 3, 2, 9, 1); /* 2 in 3 in 4 in 2, and 5 in 2 */
    name(tree, 4, 3, 8, 2);
    name(tree, 2, 4, 10, 3);
    name(tree, 2, 5, 1, 4);
    name(tree, 1, 6, 1, 5);
    name(tree, 6, 7, 1, 6);
    assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
    assert_true(rebuild_tree_is_nameless(rebuild_tree_find(tree, 3)));
    assert_int_equal(parent_of(tree, 2), 3);
    assert_int_equal(parent_of(tree, 4), 2);
    assert_int_equal(parent_of(tree, 5), 2);
    rebuild_tree_stat(tree, &stat);
    assert_int_equal(stat.circles, 1);
    assert_int_equal(stat.nameless, 1);
    rebuild_tree_free(tree);
}

/* Whatever was told: each inode that is to be seen hangs below the root, or is nameless itself. */
static void any_facts_make_a_tree(void **state)
{
    for (unsigned seed = 1; seed <= 300; seed++) {
        struct rebuild_tree *tree = tree_of();
        srand(seed);
        uint64_t count = 2 + (uint64_t)rand() % 30;
        for (uint64_t id = 2; id < count; id++) {
            if (rand() % 5 != 0) {
                add(tree, id, rand() % 3 != 0, rand() % 6 == 0, (uint64_t)rand() % 9);
            }
        }
        for (uint64_t i = 0; i < 2 * count; i++) {
            name(tree, 1 + (uint64_t)rand() % count, 1 + (uint64_t)rand() % count,
                 (uint64_t)rand() % 9, i);
        }
        for (uint64_t i = 0; i < count / 4; i++) {
            hold(tree, 1 + (uint64_t)rand() % count, (uint64_t)rand() % 9, 1000 + i);
        }
        assert_int_equal(rebuild_tree_resolve(tree), GFS_OK);
        struct rebuild_inode *inode = NULL;
        while ((inode = rebuild_tree_next(tree, inode)) != NULL) {
            const struct rebuild_inode *at = inode;
            unsigned steps = 0;
            while (at->parent != 0) {
                at = rebuild_tree_find(tree, at->parent);
                assert_non_null(at);
                assert_true(at->is_dir);
                assert_true(++steps < 100);
            }
            assert_true(at->id == REBUILD_ROOT || at->hidden || at->held ||
                        rebuild_tree_is_nameless(at));
        }
        rebuild_tree_free(tree);
    }
}

/* ---- chunks -------------------------------------------------------------------------------- */

#define SIZE (1u << 20)

static void report(struct rebuild_chunks *chunks, uint64_t handle, uint32_t version,
                   uint32_t length_bytes, bool corrupt)
{
    struct rebuild_report one = {handle, version, length_bytes, corrupt, 0};
    assert_int_equal(rebuild_chunks_report(chunks, &one), GFS_OK);
}

static void told(struct rebuild_chunks *chunks, uint64_t handle, uint32_t version,
                 uint32_t length_bytes)
{
    struct rebuild_chunk one = {.handle = handle,
                                .version = version,
                                .length_bytes = length_bytes,
                                .goal = 3};
    assert_int_equal(rebuild_chunks_told(chunks, &one), GFS_OK);
}

static void placed(struct rebuild_chunks *chunks, uint64_t handle, uint64_t most_bytes)
{
    struct rebuild_place one = {handle, most_bytes, SIZE, 2, 0, handle, 0};
    assert_int_equal(rebuild_chunks_place(chunks, &one), GFS_OK);
}

static void versions_and_lengths_are_the_best_that_is_known(void **state)
{
    struct rebuild_chunks *chunks;
    struct rebuild_chunks_stat stat;
    assert_int_equal(rebuild_chunks_new(&chunks), GFS_OK);
    report(chunks, 1, 5, 300, false); /* a later version than was told, an older replica too */
    report(chunks, 1, 4, 900, false);
    told(chunks, 1, 4, 200);
    placed(chunks, 1, 200);
    report(chunks, 2, 4, 100, false); /* cut since */
    told(chunks, 2, 4, 200);
    placed(chunks, 2, 100);
    report(chunks, 3, 3, 500, false); /* never told */
    placed(chunks, 3, 400);
    placed(chunks, 3, 450);
    told(chunks, 4, 6, 70); /* nobody holds it */
    placed(chunks, 4, 70);
    placed(chunks, 5, 80);           /* only a file tells of it */
    report(chunks, 6, 2, 10, false); /* no file tells of it */
    told(chunks, 7, 9, 50);          /* only an old replica is there, and a bad one */
    report(chunks, 7, 8, 50, false);
    placed(chunks, 7, 50);
    report(chunks, 8, 8, 50, true);
    told(chunks, 8, 8, 40);
    placed(chunks, 8, 50);
    rebuild_chunks_resolve(chunks);
    static const struct {
        uint32_t version, length_bytes, references, replicas, goal;
    } wanted[] = {{5, 300, 1, 1, 3}, {4, 100, 1, 1, 3}, {3, 450, 2, 1, 2}, {6, 70, 1, 0, 3},
                  {1, 80, 1, 0, 2},  {0, 0, 0, 1, 0},   {9, 50, 1, 0, 3},  {8, 40, 1, 0, 3}};
    for (uint64_t handle = 1; handle <= 8; handle++) {
        const struct rebuild_chunk *chunk = rebuild_chunks_find(chunks, handle);
        assert_int_equal(chunk->version, wanted[handle - 1].version);
        assert_int_equal(chunk->length_bytes, wanted[handle - 1].length_bytes);
        assert_int_equal(chunk->references, wanted[handle - 1].references);
        assert_int_equal(chunk->replicas, wanted[handle - 1].replicas);
        assert_int_equal(chunk->goal, wanted[handle - 1].goal);
    }
    rebuild_chunks_stat(chunks, &stat);
    assert_int_equal(stat.chunks, 7);
    assert_int_equal(stat.lost, 4);
    assert_int_equal(stat.unnamed, 1);
    assert_int_equal(stat.untold, 2);
    assert_int_equal(stat.shorter, 1);
    rebuild_chunks_free(chunks);
}

struct length_case {
    const char *what;
    uint32_t told_bytes, replicas[3]; /* 0: none */
    uint32_t version, most_bytes, references;
    uint64_t chunk_stamp, file_stamp;
    bool truncating;
    uint32_t wanted_bytes;
    bool wanted_truncating;
};

static struct rebuild_chunk length_of(const struct length_case *test)
{
    struct rebuild_chunks *chunks;
    assert_int_equal(rebuild_chunks_new(&chunks), GFS_OK);
    struct rebuild_chunk one = {.handle = 1,
                                .version = test->version,
                                .length_bytes = test->told_bytes,
                                .goal = 3,
                                .cuts = 7,
                                .truncating = test->truncating,
                                .stamp = test->chunk_stamp};
    assert_int_equal(rebuild_chunks_told(chunks, &one), GFS_OK);
    for (unsigned i = 0; i < 3; i++) {
        if (test->replicas[i] > 0) {
            report(chunks, 1, 4, test->replicas[i], false);
        }
    }
    report(chunks, 1, 4, 3, true); /* a bad one, and a stale one: they say nothing */
    report(chunks, 1, 3, 1, false);
    for (uint32_t i = 0; i < test->references; i++) {
        struct rebuild_place place = {1, test->most_bytes, SIZE, 2, test->file_stamp, 9, 0};
        assert_int_equal(rebuild_chunks_place(chunks, &place), GFS_OK);
    }
    rebuild_chunks_resolve(chunks);
    struct rebuild_chunk found = *rebuild_chunks_find(chunks, 1);
    rebuild_chunks_free(chunks);
    return found;
}

static void no_committed_byte_is_dropped_and_none_that_was_cut_comes_back(void **state)
{
    static const struct length_case cases[] = {
        {"all have more", 100, {300, 280, 290}, 4, 100, 1, 5, 5, false, 280, false},
        {"one came", 100, {300}, 4, 100, 1, 5, 5, false, 300, false},
        {"told all", 300, {300, 300, 310}, 4, 300, 1, 5, 5, false, 300, false},
        {"one has less than was told", 300, {300, 200, 300}, 4, 300, 1, 5, 5, false, 300, false},
        {"all have less than was told", 300, {250, 200}, 4, 300, 1, 5, 5, false, 250, false},
        {"of two files", 100, {300, 280, 290}, 4, 100, 2, 5, 5, false, 100, false},
        {"being cut", 100, {300, 280, 290}, 4, 100, 1, 5, 5, true, 100, true},
        {"cut since", 100, {300, 280, 290}, 4, 50, 1, 5, 6, false, 50, true},
        {"grown since the file was told", 100, {100, 100}, 4, 50, 1, 6, 5, false, 100, false},
        {"told of a later version", 100, {300, 300}, 5, 100, 1, 5, 5, false, 100, false},
        {"more than a chunk", 100, {SIZE + 5, SIZE + 5}, 4, 100, 1, 5, 5, false, SIZE, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rebuild_chunk chunk = length_of(&cases[i]);
        if (chunk.length_bytes != cases[i].wanted_bytes ||
            chunk.truncating != cases[i].wanted_truncating) {
            fail_msg("%s: %u bytes%s", cases[i].what, chunk.length_bytes,
                     chunk.truncating ? ", to be cut" : "");
        }
        assert_int_equal(chunk.cuts != 7, chunk.truncating && !cases[i].truncating);
    }
}

/* ---- on a chunkserver ---------------------------------------------------------------------- */

static void put_fact(struct facts_db *db, const char *key, const char *value, uint64_t stamp)
{
    Gfs__Fact fact = GFS__FACT__INIT;
    Gfs__Fact *list[1] = {&fact};
    fact.key.data = (uint8_t *)(uintptr_t)key;
    fact.key.len = strlen(key);
    fact.value.data = (uint8_t *)(uintptr_t)(value != NULL ? value : "");
    fact.value.len = value != NULL ? strlen(value) : 0;
    fact.gone = value == NULL;
    fact.stamp = stamp;
    assert_int_equal(facts_db_apply(db, &(Gfs__TellRequest){.facts = list, .n_facts = 1}), GFS_OK);
}

static void older_facts_do_not_replace_newer_ones(void **state)
{
    char path[] = "/tmp/gfs-facts-XXXXXX", command[96];
    struct facts_db *db;
    struct facts_page page;
    assert_non_null(mkdtemp(path));
    assert_int_equal(facts_db_open(path, &db), GFS_OK);
    put_fact(db, "Ia", "new", 5);
    put_fact(db, "Ia", "old", 4);
    put_fact(db, "Ib", "b", 3);
    put_fact(db, "Ib", NULL, 6);
    put_fact(db, "Ic", "c", 2);
    assert_int_equal(facts_db_page(db, NULL, 0, &page), GFS_OK);
    assert_int_equal(page.count, 3);
    assert_memory_equal(page.facts[0]->value.data, "new", 3);
    assert_true(page.facts[1]->gone);
    facts_page_release(&page);
    assert_int_equal(facts_db_page(db, (const uint8_t *)"Ia", 2, &page), GFS_OK);
    assert_int_equal(page.count, 2);
    facts_page_release(&page);
    struct facts_key at = {.len_bytes = 0};
    assert_int_equal(facts_db_drop(db, 5, &at), GFS_OK);
    assert_int_equal(at.len_bytes, 0);
    assert_int_equal(facts_db_end_pass(db, 5), GFS_OK);
    facts_db_close(db);
    assert_int_equal(facts_db_open(path, &db), GFS_OK);
    assert_int_equal(facts_db_pass(db), 5);
    assert_int_equal(facts_db_page(db, NULL, 0, &page), GFS_OK);
    assert_int_equal(page.count, 2);
    facts_page_release(&page);
    facts_db_close(db);
    snprintf(command, sizeof(command), "rm -rf %s", path);
    assert_int_equal(system(command), 0);
}

static void a_torn_write_costs_no_other_facts(void **state)
{
    char path[] = "/tmp/gfs-facts-XXXXXX", command[160];
    struct facts_db *db;
    struct facts_page page;
    assert_non_null(mkdtemp(path));
    assert_int_equal(facts_db_open(path, &db), GFS_OK);
    put_fact(db, "Ia", "a", 5);
    facts_db_close(db);
    /* A complete record of two bytes, with a wrong checksum. */
    snprintf(command, sizeof(command), "for f in %s/*.log; do printf 'torn\\2\\0\\1xy' >>$f; done",
             path);
    assert_int_equal(system(command), 0);
    assert_int_equal(facts_db_open(path, &db), GFS_OK);
    assert_int_equal(facts_db_page(db, NULL, 0, &page), GFS_OK);
    assert_int_equal(page.count, 1);
    facts_page_release(&page);
    facts_db_close(db);
    snprintf(command, sizeof(command), "rm -rf %s", path);
    assert_int_equal(system(command), 0);
}

static void facts_are_taken_again_when_a_full_disk_has_space(void **state)
{
    char path[] = "/tmp/gfs-facts-XXXXXX", command[64];
    struct facts_db *db;
    Gfs__Fact fact = GFS__FACT__INIT, *facts[] = {&fact};
    struct rlimit usual, none;
    fact.key = (ProtobufCBinaryData){2, (uint8_t *)"Ia"};
    assert_non_null(mkdtemp(path));
    assert_int_equal(facts_db_open(path, &db), GFS_OK);
    signal(SIGXFSZ, SIG_IGN); /* no file may grow: writes fail */
    getrlimit(RLIMIT_FSIZE, &usual);
    none = (struct rlimit){0, usual.rlim_max};
    setrlimit(RLIMIT_FSIZE, &none);
    assert_int_not_equal(facts_db_apply(db, &(Gfs__TellRequest){.facts = facts, .n_facts = 1}),
                         GFS_OK);
    assert_int_not_equal(facts_db_mend(db), GFS_OK);
    assert_int_not_equal(facts_db_mend(db), GFS_OK);
    setrlimit(RLIMIT_FSIZE, &usual);
    assert_int_equal(facts_db_mend(db), GFS_OK);
    assert_int_equal(facts_db_apply(db, &(Gfs__TellRequest){.facts = facts, .n_facts = 1}), GFS_OK);
    facts_db_close(db);
    snprintf(command, sizeof(command), "rm -rf %s", path);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(of_two_names_the_newer_one_stays),
        cmocka_unit_test(what_was_removed_or_published_since_is_so),
        cmocka_unit_test(what_is_in_the_trash_stays_there_unless_it_was_taken_out_since),
        cmocka_unit_test(entries_of_a_lost_directory_stay_together),
        cmocka_unit_test(a_circle_is_broken_at_its_oldest_name),
        cmocka_unit_test(any_facts_make_a_tree),
        cmocka_unit_test(versions_and_lengths_are_the_best_that_is_known),
        cmocka_unit_test(no_committed_byte_is_dropped_and_none_that_was_cut_comes_back),
        cmocka_unit_test(older_facts_do_not_replace_newer_ones),
        cmocka_unit_test(a_torn_write_costs_no_other_facts),
        cmocka_unit_test(facts_are_taken_again_when_a_full_disk_has_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
