/* store: a hole in the index's log costs a replay from the watermark, not a rebuild. */
#include "store_rig.h"

#include <glob.h>

#include "chunkserver/store/store_impl.h"

#define CHUNKS      60u
#define CHUNK_BYTES 3000u
#define PAGE_BYTES  4096
#define FIRST_DB    "data-0000000000000001"

static uint8_t data[CHUNKS + 1][CHUNK_BYTES];

static void chunks_write(struct rig *rig, uint64_t first, uint64_t last)
{
    for (uint64_t handle = first; handle <= last; handle++) {
        rig_fill(data[handle], CHUNK_BYTES, handle);
        assert_int_equal(rig_write(rig, handle, 0, data[handle], CHUNK_BYTES), GFS_OK);
    }
}

/* Restarts the store, runs `work`, and leaves the directory as a kill would. */
static void crash_after(struct rig *rig, void (*work)(struct rig *rig))
{
    store_close(rig->store);
    rig->store = NULL;
    char image[80];
    snprintf(image, sizeof(image), "%s.image", rig->path);
    rig_open(rig);
    work(rig);
    rig_run("cp -r %s %s", rig->path, image);
    store_close(rig->store);
    rig->store = NULL;
    rig_run("rm -r %s", rig->path, NULL);
    rig_run("mv %s %s", image, rig->path);
}

/* False: the newest log of the index has no such page. */
static bool page_spoil(const struct rig *rig, off_t page, int filler)
{
    char pattern[128];
    uint8_t bytes[PAGE_BYTES];
    glob_t logs;
    snprintf(pattern, sizeof(pattern), "%s/index/*.log", rig->path);
    assert_int_equal(glob(pattern, 0, NULL, &logs), 0);
    int fd = open(logs.gl_pathv[logs.gl_pathc - 1], O_WRONLY);
    globfree(&logs);
    off_t left = lseek(fd, 0, SEEK_END) - page * PAGE_BYTES;
    memset(bytes, filler, sizeof(bytes));
    if (left > 0) {
        size_t len = left < PAGE_BYTES ? (size_t)left : PAGE_BYTES;
        assert_int_equal(pwrite(fd, bytes, len, page * PAGE_BYTES), len);
    }
    close(fd);
    return left > 0;
}

/* Spoils each page in a copy of its own; returns their number. */
static off_t each_page_lost(const struct rig *rig, void (*check)(struct rig *rig))
{
    bool has_page = true;
    off_t page = 0;
    for (; has_page; page++) {
        struct rig copy = *rig;
        snprintf(copy.path, sizeof(copy.path), "%.50s.copy", rig->path);
        rig_run("cp -r %s %s", rig->path, copy.path);
        has_page = page_spoil(&copy, page, page % 2 == 0 ? 0 : 0x5a);
        rig_open(&copy);
        assert_false(store_damage(copy.store).index_rebuilt);
        assert_int_equal(store_damage(copy.store).chunks, 0);
        check(&copy);
        rig_release(&copy);
    }
    return page - 1;
}

static void change(struct rig *rig)
{
    chunks_write(rig, 4, CHUNKS / 2);
    assert_int_equal(rig_delete(rig, 1), GFS_OK);
    assert_int_equal(rig_set_version(rig, 2, 1, 7), GFS_OK);
    assert_int_equal(rig_truncate(rig, 3, 1, 100), GFS_OK);
    chunks_write(rig, CHUNKS / 2 + 1, CHUNKS);
}

static void expect_changed(struct rig *rig)
{
    struct store_chunk chunk;
    assert_int_equal(store_chunk_get(rig->store, 1, &chunk), GFS_ERR_NO_CHUNK);
    assert_int_equal(store_chunk_get(rig->store, 2, &chunk), GFS_OK);
    assert_int_equal(chunk.version, 7);
    assert_int_equal(store_chunk_get(rig->store, 3, &chunk), GFS_OK);
    assert_int_equal(chunk.length_bytes, 100);
    for (uint64_t handle = 4; handle <= CHUNKS; handle++) {
        rig_expect(rig, handle, 0, CHUNK_BYTES, data[handle]);
    }
}

/* The first page has the synced watermark. */
static void any_page_may_be_lost(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig, 1, 3);
    crash_after(rig, change);
    assert_true(each_page_lost(rig, expect_changed) >= 3);
}

static void change_and_compact(struct rig *rig)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/" FIRST_DB, rig->path);
    change(rig);
    assert_int_equal(store_compact_roll(rig->store), GFS_OK);
    for (int i = 0; i < 2; i++) {
        chunks_write(rig, 4, CHUNKS);
    }
    assert_int_equal(store_compact_roll(rig->store), GFS_OK);
    chunks_write(rig, 4, CHUNKS);
    RIG_UNTIL(rig_databases(rig, NULL) == 1 && access(path, F_OK) != 0);
}

/* The watermark before it would need the databases that are gone. */
static void the_watermark_of_a_compaction_cannot_be_lost(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig, 1, 3);
    crash_after(rig, change_and_compact);
    assert_true(each_page_lost(rig, expect_changed) >= 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_page_may_be_lost, rig_setup, rig_teardown),
        cmocka_unit_test_setup_teardown(the_watermark_of_a_compaction_cannot_be_lost, rig_setup,
                                        rig_teardown),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rig_encrypt();
    return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
