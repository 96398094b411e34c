/* store: a database that is emptied and truncated in steps loses nothing, wherever a crash falls.
 */
#include "store_rig.h"

#include <stdatomic.h>
#include <sys/syscall.h>

#include "chunkserver/store/store_impl.h"

#define CHUNKS       24u
#define HANDLES      (2 * CHUNKS) /* a copy has its source's handle + CHUNKS */
#define BYTES        150000u
#define STEP_BYTES   (300u << 10)
#define CRASH_POINTS 12u
#define CRASHED      42

/* ---- crashes: the process ends at the nth call that changes the files of a truncation -------- */

static _Atomic int calls_left = -1;

static void crash_point(bool counts)
{
    if (counts && calls_left > 0 && --calls_left == 0) {
        _exit(CRASHED);
    }
}

#define OVERRIDE __attribute__((visibility("default")))

OVERRIDE int open(const char *name, int flags, ...)
{
    bool counts = strstr(name, "/end-") != NULL || (flags & O_DIRECTORY) ||
                  ((flags & O_CREAT) && strstr(name, "/data-0000000000000001/") != NULL);
    crash_point(counts);
    return openat(AT_FDCWD, name, flags, 0644);
}

OVERRIDE int rename(const char *from, const char *to)
{
    crash_point(true);
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

OVERRIDE int unlink(const char *name)
{
    crash_point(strstr(name, ".ldb") != NULL || strstr(name, "/end-") != NULL);
    return unlinkat(AT_FDCWD, name, 0);
}

OVERRIDE int ftruncate(int fd, off_t bytes)
{
    crash_point(true);
    return (int)syscall(SYS_ftruncate, fd, bytes);
}

/* ---- what is stored -------------------------------------------------------------------------- */

static struct {
    bool exists;
    uint8_t bytes[BYTES];
} model[HANDLES + 1];

static void change(struct rig *rig, uint64_t handle, uint32_t offset, uint32_t length)
{
    uint8_t *bytes = model[handle].bytes + offset;
    rig_fill(bytes, length, rig->serial);
    assert_int_equal(rig_write(rig, handle, offset, bytes, length), GFS_OK);
    model[handle].exists = true;
}

static void drop(struct rig *rig, uint64_t handle)
{
    assert_int_equal(rig_delete(rig, handle), GFS_OK);
    model[handle].exists = false;
}

static void options(struct rig *rig)
{
    rig->opts = (struct store_options){.sync = true,
                                       .free_min_bytes = 1,
                                       .write_buffer_bytes = 128 << 10,
                                       .compact_step_bytes = STEP_BYTES,
                                       .data_log = rig_medium};
}

/* One large sealed database. Its tail has the copies, overwrites, truncations and deletions of
 * chunks whose data is at its start. */
static int setup(void **state)
{
    assert_int_equal(rig_setup(state), 0);
    struct rig *rig = *state;
    options(rig);
    rig_reopen(rig);
    memset(model, 0, sizeof(model));
    for (uint64_t handle = 1; handle <= CHUNKS; handle++) {
        change(rig, handle, 0, BYTES);
    }
    for (uint64_t handle = 1; handle <= CHUNKS; handle += 3) {
        assert_int_equal(rig_copy(rig, handle, handle + CHUNKS, 1), GFS_OK);
        model[handle + CHUNKS] = model[handle];
        change(rig, handle + CHUNKS * (handle % 2), 60000, 9000);
        change(rig, handle + 1, 100, 50);
        change(rig, handle + 1, 30000, 50);
    }
    assert_int_equal(rig_truncate(rig, 2, 1, 1000), GFS_OK);
    assert_int_equal(rig_truncate(rig, 2, 1, BYTES), GFS_OK);
    memset(model[2].bytes + 1000, 0, BYTES - 1000);
    drop(rig, 1);
    drop(rig, 3);
    /* Dead bytes at the very end make it worth compacting only until they are gone. */
    for (int i = 0; i < 4; i++) {
        change(rig, CHUNKS, 0, BYTES);
    }
    rig->opts.data_db_max_bytes = 1;
    rig_reopen(rig);
    change(rig, CHUNKS, 0, 1);
    options(rig);
    rig_reopen(rig);
    return 0;
}

static void expect_model(struct rig *rig)
{
    for (uint64_t handle = 1; handle <= HANDLES; handle++) {
        struct store_chunk chunk;
        if (model[handle].exists) {
            rig_expect(rig, handle, 0, BYTES, model[handle].bytes);
        } else {
            assert_int_equal(store_chunk_get(rig->store, handle, &chunk), GFS_ERR_NO_CHUNK);
        }
    }
}

static void expect_model_with_and_without_index(struct rig *rig)
{
    rig_reopen(rig);
    expect_model(rig);
    store_close(rig->store);
    rig_run("rm -rf %s/index", rig->path, NULL);
    rig_open(rig);
    expect_model(rig);
}

/* Of the files in the store, or in its first database, whose names contain the text. */
static uint64_t files_sum(const struct rig *rig, const char *below, const char *text, bool sizes)
{
    char path[128];
    uint64_t sum = 0;
    snprintf(path, sizeof(path), "%s/%s", rig->path, below);
    DIR *dir = opendir(path);
    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        struct stat info;
        if (strstr(entry->d_name, text) != NULL &&
            fstatat(dirfd(dir), entry->d_name, &info, 0) == 0) {
            sum += sizes ? (uint64_t)info.st_size : 1;
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return sum;
}

static uint64_t first_bytes(const struct rig *rig)
{
    const char *files = strcmp(rig_medium, "segment") == 0 ? "segment" : ".l";
    return files_sum(rig, "data-0000000000000001", files, true);
}

static uint64_t markers(const struct rig *rig)
{
    return files_sum(rig, ".", "end-", false);
}

/* The chunks behind the first few, with their copies. */
static void drop_most(struct rig *rig, uint64_t kept)
{
    for (uint64_t handle = CHUNKS; handle > kept; handle--) {
        drop(rig, handle);
        drop(rig, handle + CHUNKS);
    }
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void a_truncated_database_is_no_damage_and_goes_with_its_marker(void **state)
{
    struct rig *rig = *state;
    drop_most(rig, 10);
    RIG_UNTIL(first_bytes(rig) < 20 * BYTES);
    expect_model_with_and_without_index(rig);
    assert_int_equal(markers(rig), 1);
    assert_true(first_bytes(rig) > 4 * BYTES);
    drop_most(rig, 2);
    RIG_UNTIL(first_bytes(rig) < 4 * BYTES);
    expect_model_with_and_without_index(rig);
    drop_most(rig, 0);
    RIG_UNTIL(first_bytes(rig) == 0 && markers(rig) == 0);
    expect_model_with_and_without_index(rig);
}

static void a_reader_keeps_the_tail(void **state)
{
    struct rig *rig = *state;
    struct store_read *read;
    uint64_t before = first_bytes(rig);
    assert_int_equal(store_read(rig->store, CHUNKS, 0, 0, BYTES, &read), GFS_OK);
    drop_most(rig, 8);
    RIG_UNTIL(markers(rig) == 1);
    /* The keeper has given up waiting when it looks at the log again. */
    change(rig, 2, 0, 1);
    RIG_UNTIL(rig->store->looked_logged == rig->store->bytes_logged);
    assert_true(first_bytes(rig) >= before - before / 16);
    const struct store_piece *last = &store_read_info(read)->pieces[2];
    assert_memory_equal(last->data, model[CHUNKS].bytes + BYTES - last->length_bytes,
                        last->length_bytes);
    store_read_release(read);
    RIG_UNTIL(first_bytes(rig) < 16 * BYTES);
    expect_model_with_and_without_index(rig);
}

/* Deletes, and crashes during the compaction that follows. */
static int child_main(const char *path, const char *medium, const char *calls)
{
    struct rig rig = {0};
    rig_medium = medium;
    snprintf(rig.path, sizeof(rig.path), "%s", path);
    options(&rig);
    rig_open(&rig);
    /* However slow the deletions are, a reader keeps the compaction at its first step. */
    struct store_read *read;
    assert_int_equal(store_read(rig.store, CHUNKS, 0, 0, BYTES, &read), GFS_OK);
    for (uint64_t handle = CHUNKS; handle > 5; handle--) {
        drop(&rig, handle);
        drop(&rig, handle + CHUNKS);
    }
    calls_left = (int)strtol(calls, NULL, 10);
    store_read_release(read);
    RIG_UNTIL(calls_left == 0);
    pause();
    return 1;
}

static void a_crash_at_any_step_loses_nothing(void **state)
{
    struct rig *rig = *state;
    struct rig *copies[CRASH_POINTS];
    pid_t children[CRASH_POINTS];
    /* Enough to reach the second step. */
    unsigned points = strcmp(rig_medium, "segment") == 0 ? CRASH_POINTS / 2 : CRASH_POINTS;
    store_close(rig->store);
    rig->store = NULL;
    for (unsigned i = 0; i < points; i++) {
        char calls[16];
        copies[i] = malloc(sizeof(*rig));
        *copies[i] = *rig;
        snprintf(calls, sizeof(calls), "%u", i + 1);
        snprintf(copies[i]->path, sizeof(copies[i]->path), "%.40s-%u", rig->path, i);
        rig_run("cp -a %s %s", rig->path, copies[i]->path);
        children[i] = fork();
        if (children[i] == 0) {
            execl("/proc/self/exe", "test", copies[i]->path, rig_medium, calls, (char *)NULL);
            _exit(127);
        }
    }
    for (uint64_t handle = 6; handle <= CHUNKS; handle++) {
        model[handle].exists = model[handle + CHUNKS].exists = false;
    }
    for (unsigned i = 0; i < points; i++) {
        int status;
        assert_int_equal(waitpid(children[i], &status, 0), children[i]);
        assert_true(WIFEXITED(status) && WEXITSTATUS(status) == CRASHED);
        if (i % 2 == 1) {
            rig_run("rm -rf %s/index", copies[i]->path, NULL);
        }
        rig_open(copies[i]);
        expect_model(copies[i]);
    }
    for (unsigned i = 0; i < points; i++) {
        RIG_UNTIL(first_bytes(copies[i]) < 12 * BYTES);
        expect_model_with_and_without_index(copies[i]);
        rig_release(copies[i]);
        free(copies[i]);
    }
}

int main(int argc, char **argv)
{
    if (argc == 4) {
        return child_main(argv[1], argv[2], argv[3]);
    }
#define TAIL_TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TAIL_TEST(a_truncated_database_is_no_damage_and_goes_with_its_marker),
        TAIL_TEST(a_reader_keeps_the_tail),
        TAIL_TEST(a_crash_at_any_step_loses_nothing),
    };
    const struct CMUnitTest encrypted[] = {TAIL_TEST(a_reader_keeps_the_tail)};
    int failed = rig_run_tests(tests);
    rig_encrypt();
    return failed + rig_run_tests(encrypted);
}
