/* Layouts: their changes, their records in a follower and after a load, and their memory. */
#include "namespace_fixture.h"

#include "follower.h"
#include "master/fs/inodes/record.h"
#include "master/fs/tree/tree.h"

#define SIZE GFS_CHUNK_SIZE_MIN_BYTES

static const struct code CODES[] = {{4, 2}, {2, 2}, {8, 3}};

struct rig {
    struct fixture fx;
    struct follower follower;
};

static int setup(void **state)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    fixture_open(&rig->fx);
    fixture_save(&rig->fx);
    follower_open(&rig->follower, &rig->fx);
    *state = rig;
    return 0;
}

static int teardown(void **state)
{
    struct rig *rig = *state;
    follower_close(&rig->follower);
    fixture_close(&rig->fx);
    free(rig);
    return 0;
}

static struct inode *file_at(struct fixture *fx, const char *path)
{
    struct inode *file = NULL;
    return fixture_lookup(fx, path, &file) == GFS_OK ? file : NULL;
}

static struct chunk *chunk_at(struct fixture *fx, const char *path)
{
    return ns_chunk_at(fx->ns, file_at(fx, path), 0);
}

static struct layout layout_at(struct fixture *fx, const char *path)
{
    return chunk_layout(ns_chunkmap(fx->ns), chunk_at(fx, path));
}

static struct chunk *add_chunk(struct fixture *fx, struct inode *file, uint32_t index)
{
    struct chunk *chunk;
    assert_int_equal(ns_chunk_create(fx->ns, file, index, &fx->changes, &chunk), GFS_OK);
    const struct ns_commit_chunk commit = {index, chunk->handle, chunk->version, SIZE};
    assert_int_equal(ns_commit(fx->ns, file, (index + 1ULL) * SIZE, &commit, 1, 1, &fx->changes),
                     GFS_OK);
    return chunk;
}

static struct chunk *make(struct fixture *fx, const char *path)
{
    struct inode *file;
    assert_int_equal(fixture_create(fx, path, true, false, &file), GFS_OK);
    return add_chunk(fx, file, 0);
}

static uint64_t take_parts(struct fixture *fx, struct code code)
{
    uint64_t first;
    assert_int_equal(ns_take_part_handles(fx->ns, code, &fx->changes, &first), GFS_OK);
    return first;
}

static uint64_t encode(struct fixture *fx, struct chunk *chunk, struct code code)
{
    const struct ns_parts parts = {.first = take_parts(fx, code),
                                   .code = code,
                                   .length_bytes = chunk->length_bytes};
    assert_int_equal(ns_chunk_encode(fx->ns, chunk, &parts, &fx->changes), GFS_OK);
    return parts.first;
}

static struct chunk *make_coded(struct fixture *fx, const char *path)
{
    struct inode *file;
    const struct ns_parts parts = {.first = take_parts(fx, CODES[0]),
                                   .code = CODES[0],
                                   .length_bytes = SIZE};
    assert_int_equal(fixture_create(fx, path, true, false, &file), GFS_OK);
    assert_int_equal(ns_chunk_create_coded(fx->ns, file, 0, &parts, 0, 1, &fx->changes), GFS_OK);
    assert_int_equal(chunk_codings(ns_chunkmap(fx->ns), chunk_at(fx, path)), 1);
    return chunk_at(fx, path);
}

static struct chunk *replace(struct fixture *fx, const char *path)
{
    uint64_t handle;
    struct chunk *chunk;
    assert_int_equal(ns_take_handle(fx->ns, &fx->changes, &handle), GFS_OK);
    assert_int_equal(ns_chunk_replace(fx->ns, file_at(fx, path), 0, handle, 1, &fx->changes,
                                      &chunk),
                     GFS_OK);
    return chunk;
}

static void remove_file(struct fixture *fx, const char *path)
{
    assert_int_equal(fixture_remove(fx, path, false, false), GFS_OK);
    while (ns_reap(fx->ns, 100, fx->now_ms, &fx->changes)) {
    }
}

static bool is_live(struct fixture *fx, uint64_t handle)
{
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(fx->ns), handle);
    return chunk != NULL && !chunk_released(chunk);
}

/* The leader, its follower and a load of the database agree. */
static void check(struct rig *rig, const char *const *paths, size_t count)
{
    follower_save(&rig->follower, &rig->fx);
    follower_check(&rig->follower, &rig->fx);
    struct namespace *const spaces[] = {rig->fx.ns, rig->follower.ns};
    char texts[2][16384] = {"", ""};
    for (size_t side = 0; side < 2; side++) {
        struct follower_text text = {.data = malloc(FOLLOWER_TEXT_BYTES)};
        follower_say(&text, "%" PRIu64, ns_chunkmap(spaces[side])->part_count);
        for (size_t i = 0; i < count; i++) {
            struct inode *file;
            if (ns_lookup(spaces[side], paths[i], strlen(paths[i]), &file) == GFS_OK) {
                follower_dump_chunk(spaces[side], file, 0, &text);
            }
        }
        assert_true(text.len < sizeof(texts[side]));
        memcpy(texts[side], text.data, text.len);
        free(text.data);
    }
    assert_string_equal(texts[0], texts[1]);
}

static const char *const PATHS[] = {"/a", "/b", "/c", "/d", "/e", "/f"};
#define PATH_COUNT (sizeof(PATHS) / sizeof(PATHS[0]))

static void parts_live_as_long_as_a_chunk_needs_them(void **state)
{
    struct rig *rig = *state;
    struct fixture *fx = &rig->fx;
    uint64_t first = encode(fx, make(fx, "/a"), CODES[0]);
    const struct chunk *part = chunkmap_find(ns_chunkmap(fx->ns), first + 5);
    assert_int_equal(layout_at(fx, "/a").replicas, 0);
    assert_int_equal(part->length_bytes, SIZE / 4 + GFS_BLOCK_SIZE_BYTES);
    assert_ptr_equal(ns_chunk_owner(fx->ns, part), file_at(fx, "/a"));

    assert_int_equal(fixture_snapshot(fx, "/a", "/b"), GFS_OK);
    assert_int_equal(ns_chunk_fill(fx->ns, replace(fx, "/a"), segments_join(5, 3), &fx->changes),
                     GFS_OK);
    assert_int_equal(layout_at(fx, "/a").first_part, first);
    assert_true(layout_at(fx, "/a").striping.filled == segments_join(5, 3));
    assert_int_not_equal(layout_at(fx, "/a").replicas, 0);
    assert_int_equal(layout_at(fx, "/b").replicas, 0);
    check(rig, PATHS, PATH_COUNT);

    uint64_t second = encode(fx, chunk_at(fx, "/a"), CODES[1]);
    assert_int_equal(chunk_codings(ns_chunkmap(fx->ns), chunk_at(fx, "/a")), 2);
    assert_true(is_live(fx, first));
    remove_file(fx, "/b");
    assert_false(is_live(fx, first));
    assert_int_equal(ns_chunk_decode(fx->ns, chunk_at(fx, "/a"), &fx->changes), GFS_OK);
    assert_false(is_live(fx, second));
    check(rig, PATHS, PATH_COUNT);
    fixture_drop_released(fx);
    assert_int_equal(ns_chunkmap(fx->ns)->chunks.used_count, 1);
    assert_int_equal(ns_chunkmap(fx->ns)->stripe_sets.used_count, 0);
}

static void a_truncation_needs_an_overlay_and_lowers_the_coded_bytes(void **state)
{
    struct rig *rig = *state;
    struct fixture *fx = &rig->fx;
    struct chunk *cut;
    encode(fx, make(fx, "/a"), CODES[0]);
    assert_int_equal(ns_truncate(fx->ns, file_at(fx, "/a"), 100, 1, &fx->changes, &cut),
                     GFS_ERR_BUSY);
    replace(fx, "/a");
    assert_int_equal(ns_truncate(fx->ns, file_at(fx, "/a"), 100, 1, &fx->changes, &cut), GFS_OK);
    follower_restart(&rig->follower, fx);
    assert_int_equal(layout_at(fx, "/a").striping.coded_bytes, 100);
    assert_int_equal(layout_at(fx, "/a").striping.length_bytes, SIZE);
}

static void change_at_random(struct fixture *fx, unsigned *seed)
{
    const char *path = PATHS[rand_r(seed) % PATH_COUNT], *other = PATHS[rand_r(seed) % PATH_COUNT];
    if (file_at(fx, path) == NULL) {
        (rand_r(seed) % 2 == 0 ? make : make_coded)(fx, path);
        return;
    }
    struct chunk *chunk = chunk_at(fx, path), *cut;
    const struct layout layout = layout_at(fx, path);
    int choice = rand_r(seed) % 10;
    if (choice < 2) {
        encode(fx, chunk, CODES[rand_r(seed) % 3]);
    } else if (choice == 2) {
        assert_int_equal(ns_chunk_decode(fx->ns, chunk, &fx->changes), GFS_OK);
    } else if (choice == 3) {
        remove_file(fx, other[1] < 'd' && file_at(fx, other) != NULL ? other : path);
    } else if (choice < 7 && file_at(fx, other) == NULL) {
        assert_int_equal(fixture_snapshot(fx, path, other), GFS_OK);
    } else if (chunk->references > 1 || layout.replicas == 0) {
        replace(fx, path);
    } else if (choice == 7 && chunk->length_bytes > 1) {
        assert_int_equal(ns_truncate(fx->ns, file_at(fx, path), chunk->length_bytes / 2, 1,
                                     &fx->changes, &cut),
                         GFS_OK);
    } else if (layout.first_part != 0) {
        assert_int_equal(ns_chunk_fill(fx->ns, chunk, 1U << rand_r(seed) % 16, &fx->changes),
                         GFS_OK);
    }
}

static void random_changes_reach_followers_and_the_database(void **state)
{
    struct rig *rig = *state;
    unsigned seed = 1;
    for (int step = 1; step <= 6000; step++) {
        change_at_random(&rig->fx, &seed);
        if (rand_r(&seed) % 4 == 0) {
            follower_feed(&rig->follower, &rig->fx, 1 + rand_r(&seed) % 2);
        }
        if (step % 100 == 0) {
            check(rig, PATHS, PATH_COUNT);
            fixture_drop_released(&rig->fx);
        }
        if (step % 500 == 0) {
            follower_restart(&rig->follower, &rig->fx);
        }
    }
}

/* ---- damage -------------------------------------------------------------------------------- */

static Gfs__ChunkRecord record_of(uint64_t first_part, struct code code, uint32_t codings)
{
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record.version = record.refcount = 1;
    record.goal = 3;
    record.length = SIZE;
    record.codings = codings;
    record.first_part = first_part;
    if (first_part != 0) {
        record.code = code_number(code);
        record.parts_length = record.coded_bytes = SIZE;
    }
    return record;
}

/* record: NULL deletes it. The database is as before afterwards. */
static void expect_damage(struct fixture *fx, uint64_t handle, const Gfs__ChunkRecord *record,
                          const char *words)
{
    uint8_t key[RECORD_NAME_KEY_BYTES] = {RECORD_KIND_CHUNK}, value[RECORD_CHUNK_MAX_BYTES];
    char detail[IMAGE_DETAIL_BYTES] = "";
    struct fixture loaded;
    struct kv_batch *batch = kv_batch_new();
    be64_put(key + 1, handle);
    if (record != NULL) {
        kv_batch_put(batch, key, sizeof(key), value, gfs__chunk_record__pack(record, value));
    } else {
        kv_batch_delete(batch, key, sizeof(key));
    }
    assert_int_equal(kv_write(fx->kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    fixture_new_state(&loaded);
    assert_int_equal(image_load(fx->kv, loaded.ns, loaded.window, 0, detail, NULL),
                     GFS_ERR_CORRUPT);
    if (strstr(detail, words) == NULL) {
        fail_msg("%s", detail);
    }
    fixture_drop_state(&loaded);
    assert_int_equal(changes_reserve(&fx->changes, RECORD_CHUNK_MAX_BYTES), GFS_OK);
    record_put_chunk(fx->ns, chunkmap_find(ns_chunkmap(fx->ns), handle), &fx->changes);
    fixture_save(fx);
}

static void a_load_refuses_layouts_that_do_not_fit(void **state)
{
    struct fixture *fx = &((struct rig *)*state)->fx;
    uint64_t first = encode(fx, make(fx, "/a"), CODES[0]);
    uint64_t other = make(fx, "/b")->handle;
    fixture_save(fx);
    expect_damage(fx, first + 2, NULL, "is held by 1 files, not by 0");
    Gfs__ChunkRecord record = record_of(first + 1, CODES[1], 1);
    expect_damage(fx, other, &record, "belong to another");
    record = record_of(first, (struct code){3, 2}, 1);
    expect_damage(fx, other, &record, "impossible values");
    record = record_of(UINT64_MAX - 2, CODES[0], 1);
    expect_damage(fx, other, &record, "impossible values");
    record = record_of(0, CODES[0], 0);
    expect_damage(fx, first, &record, "both a chunk and a part");
}

/* ---- after a restore ----------------------------------------------------------------------- */

static void layouts_of_a_chunk_have_an_order(void **state)
{
    Gfs__ChunkRecord life[] = {record_of(0, CODES[0], UINT16_MAX), record_of(10, CODES[0], 0),
                               record_of(20, CODES[1], 0),         record_of(20, CODES[1], 0),
                               record_of(20, CODES[1], 0),         record_of(0, CODES[0], 0),
                               record_of(30, CODES[0], 1)};
    life[3].filled = life[4].filled = 3;
    life[4].coded_bytes = 5;
    for (size_t i = 0; i < sizeof(life) / sizeof(life[0]); i++) {
        for (size_t j = 0; j < sizeof(life) / sizeof(life[0]); j++) {
            assert_int_equal(ns_layout_is_later(&life[i], &life[j]), i > j);
        }
    }
}

static void a_chunk_adopts_later_layouts_and_nothing_is_released(void **state)
{
    struct rig *rig = *state;
    struct fixture *fx = &rig->fx;
    const struct chunkmap *map = ns_chunkmap(fx->ns);
    struct chunk *chunk = make(fx, "/a");
    assert_int_equal(fixture_snapshot(fx, "/a", "/b"), GFS_OK);
    Gfs__ChunkRecord later = record_of(take_parts(fx, CODES[0]), CODES[0], 1), copy = later;
    later.version = 7;
    assert_true(ns_chunk_is_outdated(fx->ns, chunk, &later));
    assert_int_equal(ns_layout_adopt(fx->ns, chunk, &later, &fx->changes), GFS_OK);
    assert_false(ns_chunk_is_outdated(fx->ns, chunk, &later));
    assert_int_equal(chunk->version, 7);
    check(rig, PATHS, PATH_COUNT);

    later = record_of(take_parts(fx, CODES[2]), CODES[2], 1);
    later.length = later.parts_length = later.coded_bytes = 100; /* truncated since */
    assert_int_equal(ns_layout_adopt(fx->ns, chunk, &later, &fx->changes), GFS_OK);
    assert_true(layout_at(fx, "/a").striping.has_overlay);
    assert_null(chunkmap_find(map, copy.first_part));

    copy.has_overlay = true;
    for (size_t i = 0; i < 2; i++) {
        uint64_t handle = take_parts(fx, CODES[0]);
        struct inode *file = file_at(fx, PATHS[i]);
        copy.family = handle - 1;
        assert_int_equal(ns_layout_adopt_copy(fx->ns, file, 0, handle, &copy, &fx->changes),
                         GFS_ERR_INVAL);
        copy.family = chunk->handle;
        assert_int_equal(ns_layout_adopt_copy(fx->ns, file, 0, handle, &copy, &fx->changes),
                         GFS_OK);
        assert_int_equal(layout_at(fx, PATHS[i]).first_part, copy.first_part);
        check(rig, PATHS, PATH_COUNT);
    }
    assert_int_equal(map->chunks.used_count, 2 + code_parts(CODES[0]));
    assert_int_equal(map->released[CHUNK_QUEUE_AT_ONCE].count, 0);
    assert_int_equal(map->released[CHUNK_QUEUE_LATER].count, 0);
}

/* ---- memory -------------------------------------------------------------------------------- */

static void a_coded_chunk_takes_at_most_400_bytes(void **state)
{
    enum { CHUNKS = 100000 };
    struct fixture *fx = &((struct rig *)*state)->fx;
    struct chunkmap *map = ns_chunkmap(fx->ns);
    struct inode *file;
    assert_int_equal(fixture_create(fx, "/a", true, false, &file), GFS_OK);
    uint64_t before = chunkmap_memory_bytes(map);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        uint64_t first = encode(fx, add_chunk(fx, file, i), CODES[0]);
        for (uint16_t server = 0; server < 6; server++) {
            assert_int_equal(chunk_add_location(map, chunkmap_find(map, first + server), server,
                                                CHUNK_LOCATION_OK),
                             GFS_OK);
        }
        changes_clear(&fx->changes);
    }
    uint64_t bytes = (chunkmap_memory_bytes(map) - before) / CHUNKS + sizeof(uint32_t);
    print_message("%" PRIu64 " bytes for a 4+2 chunk, with its place in the file\n", bytes);
    assert_true(bytes <= 400);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(parts_live_as_long_as_a_chunk_needs_them),
        TEST(a_truncation_needs_an_overlay_and_lowers_the_coded_bytes),
        TEST(random_changes_reach_followers_and_the_database),
        TEST(a_load_refuses_layouts_that_do_not_fit),
        cmocka_unit_test(layouts_of_a_chunk_have_an_order),
        TEST(a_chunk_adopts_later_layouts_and_nothing_is_released),
        TEST(a_coded_chunk_takes_at_most_400_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
