/* store: all data moves from one medium to the other, and nothing that can be seen changes. */
#include "store_rig.h"

#include <signal.h>
#include <sys/mount.h>

#include "chunkserver/store/store_impl.h"

#define BYTES      300000u
#define FILLERS    24u /* chunks of BYTES, for several databases */
#define FILLER     1000u
#define DB_BYTES   (1u << 20)
#define PRODUCER   77u
#define CONVERT_MS 60000

static uint8_t data[BYTES + 4096];

static const char *other_medium(void)
{
    return strcmp(rig_medium, "leveldb") == 0 ? "segment" : "leveldb";
}

static int setup(void **state)
{
    struct rig *rig = malloc(sizeof(*rig));
    rig_init(rig);
    store_close(rig->store);
    rig->opts.data_db_max_bytes = DB_BYTES;
    rig_open(rig);
    *state = rig;
    return 0;
}

/* ---- content --------------------------------------------------------------------------------- */

static enum gfs_err appended(struct rig *rig, uint64_t handle, uint64_t sequence, bool once)
{
    struct store_piece pieces[2];
    uint32_t offset = (uint32_t)(sequence - 1) * 1000;
    struct store_mutation mutation = {
        .op = STORE_OP_WRITE,
        .handle = handle,
        .version = 1,
        .serial = ++rig->serial,
        .producer = PRODUCER,
        .sequence = sequence,
        .once = once,
        .create = true,
        .offset_bytes = offset,
        .length_bytes = 1000,
        .pieces = pieces,
        .piece_count = rig_pieces(offset, data + sequence, 1000, pieces),
    };
    return rig_submit(rig, &mutation);
}

static enum gfs_err op(struct rig *rig, enum store_op what, uint64_t handle, uint32_t length)
{
    struct store_mutation mutation = {.op = what,
                                      .handle = handle,
                                      .version = 1,
                                      .serial = ++rig->serial,
                                      .create = true,
                                      .length_bytes = length};
    return rig_submit(rig, &mutation);
}

/* Some of everything, over several databases. */
static void make_content(struct rig *rig)
{
    for (uint64_t h = 0; h < FILLERS; h++) {
        assert_int_equal(rig_write(rig, FILLER + h, 0, data + h, BYTES), GFS_OK);
        if (h % 5 == 4)
            assert_int_equal(rig_delete(rig, FILLER + h - 1), GFS_OK);
        /* Appends, fragments and a snapshot's own bytes come a few with each of them. */
        for (uint64_t i = 1; i <= 3; i++)
            assert_int_equal(appended(rig, 1, 3 * h + i, i == 3), GFS_OK);
        assert_int_equal(rig_write(rig, 2, (uint32_t)h * 90000, data + h, 700), GFS_OK);
        if (h == 3)
            assert_int_equal(rig_copy(rig, FILLER, 3, 2), GFS_OK);
        if (h == 7)
            assert_int_equal(rig_copy(rig, FILLER, 4, 5), GFS_OK);
        if (h > 7)
            assert_int_equal(rig_write_at(rig, 4, 5, (uint32_t)h * 1000, data, 500), GFS_OK);
    }
    assert_int_equal(rig_set_version(rig, FILLER + 1, 1, 9), GFS_OK);
    assert_int_equal(rig_truncate(rig, FILLER + 2, 1, 100000), GFS_OK);
    assert_int_equal(rig_truncate(rig, FILLER + 2, 1, 200000), GFS_OK);
    assert_int_equal(op(rig, STORE_OP_SEAL, 5, 1 << 20), GFS_OK); /* nothing but a hole */
    assert_int_equal(op(rig, STORE_OP_RECEIVE, 6, 0), GFS_OK);    /* half made */
}

static void picture_window(struct rig *rig, uint64_t handle, FILE *out)
{
    struct store_append *entries;
    size_t count;
    assert_int_equal(store_window(rig->store, handle, &entries, &count), GFS_OK);
    for (size_t i = 0; i < count; i++)
        fprintf(out, " %llu:%llu@%u+%u", (unsigned long long)entries[i].producer,
                (unsigned long long)entries[i].sequence, entries[i].offset_bytes,
                entries[i].length_bytes);
    free(entries);
}

static void picture_blocks(struct rig *rig, uint64_t handle, FILE *out)
{
    struct store_digest digest;
    enum gfs_err err = store_digest(rig->store, handle, 0, 0, 0, false, &digest);
    fprintf(out, " err=%s", gfs_err_name(err));
    for (uint32_t i = 0; err == GFS_OK && i < digest.count; i++)
        fprintf(out, " %08x%s", digest.crcs[i], digest.holes[i / 8] >> i % 8 & 1 ? "-" : "");
    if (err == GFS_OK)
        free(digest.crcs);
}

/* All that can be seen of all chunks, as text. */
static char *picture(struct rig *rig, bool doubts)
{
    struct store_chunk chunks[64];
    char *text;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    assert_non_null(out);
    size_t count = store_list(rig->store, 0, chunks, 64);
    assert_in_range(count, 1, 63);
    for (size_t i = 0; i < count; i++) {
        const struct store_chunk *chunk = &chunks[i];
        fprintf(out, "%llu v%u %u bytes serial=%llu%s%s%s%s", (unsigned long long)chunk->handle,
                chunk->version, chunk->length_bytes, (unsigned long long)chunk->serial,
                chunk->corrupt ? " corrupt" : "", chunk->appended ? " appended" : "",
                chunk->incoming ? " incoming" : "", doubts && chunk->unsettled ? " unsettled" : "");
        picture_window(rig, chunk->handle, out);
        picture_blocks(rig, chunk->handle, out);
        fprintf(out, "\n");
    }
    fclose(out);
    return text;
}

static void expect_picture(struct rig *rig, const char *want, bool doubts)
{
    char *now = picture(rig, doubts);
    assert_string_equal(now, want);
    free(now);
}

/* ---- converting ------------------------------------------------------------------------------ */

static struct store_conversion convert(struct rig *rig, const char *medium)
{
    struct store_options before = rig->opts;
    rig->opts.convert = true;
    rig->opts.data_log = medium;
    rig_open(rig);
    for (int ms = 0; ms < CONVERT_MS && !store_conversion(rig->store).ended; ms++)
        poll(NULL, 0, 1);
    struct store_conversion end = store_conversion(rig->store);
    assert_true(end.ended);
    store_close(rig->store);
    rig->store = NULL;
    rig->opts = before;
    return end;
}

/* How many databases are segments. */
static size_t segments_count(const struct rig *rig)
{
    char command[128];
    unsigned count;
    snprintf(command, sizeof(command), "ls %s/data-*/segment 2>/dev/null | wc -l", rig->path);
    FILE *pipe = popen(command, "r");
    assert_non_null(pipe);
    assert_int_equal(fscanf(pipe, "%u", &count), 1);
    pclose(pipe);
    return count;
}

static void expect_all_on(const struct rig *rig, const char *medium)
{
    size_t segments = strcmp(medium, "segment") == 0 ? rig_databases(rig, NULL) : 0;
    assert_true(rig_databases(rig, NULL) > 0);
    assert_int_equal(segments_count(rig), segments);
}

static void nothing_that_can_be_seen_changes(void **state)
{
    struct rig *rig = *state;
    make_content(rig);
    rig_reopen(rig);
    char *was = picture(rig, false);
    store_close(rig->store);
    size_t databases = rig_databases(rig, NULL);
    assert_true(databases > 4);

    struct store_conversion end = convert(rig, other_medium());
    assert_int_equal(end.err, GFS_OK);
    assert_int_equal(end.databases, databases);
    assert_int_equal(end.moved, databases);
    expect_all_on(rig, other_medium());

    /* New data goes there, too, without being told. */
    rig->opts.data_log = NULL;
    rig_open(rig);
    expect_picture(rig, was, false);
    assert_int_equal(rig_write(rig, 9999, 0, data, BYTES), GFS_OK);
    assert_int_equal(rig_delete(rig, 9999), GFS_OK);
    expect_all_on(rig, other_medium());

    expect_picture(rig, was, false);
    store_close(rig->store);
    assert_int_equal(convert(rig, other_medium()).databases, 0);
    assert_int_equal(convert(rig, rig_medium).err, GFS_OK);
    expect_all_on(rig, rig_medium);
    rig_open(rig);
    expect_picture(rig, was, false);
    free(was);
}

static void the_index_can_be_made_again_afterwards(void **state)
{
    struct rig *rig = *state;
    make_content(rig);
    store_close(rig->store);
    assert_int_equal(convert(rig, other_medium()).err, GFS_OK);
    rig->opts.data_log = NULL;
    rig_open(rig);
    struct store_chunk was[64], now[64];
    size_t count = store_list(rig->store, 0, was, 64);
    store_close(rig->store);
    rig_run("rm -rf %s/index", rig->path, NULL);
    rig_open(rig);
    assert_int_equal(store_list(rig->store, 0, now, 64), count);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(now[i].handle, was[i].handle);
        assert_int_equal(now[i].version, was[i].version);
        assert_int_equal(now[i].length_bytes, was[i].length_bytes);
        assert_int_equal(now[i].incoming, was[i].incoming);
        assert_false(now[i].corrupt);
    }
    rig_expect(rig, FILLER + 10, 0, BYTES, data + 10);
    rig_expect(rig, 3, 0, BYTES, data);
    rig_expect(rig, 5, 0, 1 << 20, NULL);
}

/* What copies share is not stored once for each of them. */
static void snapshots_go_on_sharing(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(rig_write(rig, 1, 0, data, BYTES), GFS_OK);
    for (uint64_t h = 2; h <= 20; h++)
        assert_int_equal(rig_copy(rig, 1, h, 2), GFS_OK);
    store_close(rig->store);
    assert_int_equal(convert(rig, other_medium()).err, GFS_OK);
    rig->opts.data_log = NULL;
    rig_open(rig);
    for (uint64_t h = 1; h <= 20; h++)
        rig_expect(rig, h, 0, BYTES, data);
    uint64_t logged = 0;
    pthread_rwlock_rdlock(&rig->store->publish);
    for (size_t i = 0; i < rig->store->log.set->count; i++)
        logged += __atomic_load_n(&rig->store->log.set->dbs[i]->total_bytes, __ATOMIC_RELAXED);
    pthread_rwlock_unlock(&rig->store->publish);
    assert_in_range(logged, BYTES, BYTES + BYTES / 2);
}

/* Whether every replica has what was written last is not known after a stop. To convert is no
 * answer to that, and raises the question for no other chunk. */
static void what_was_in_doubt_is_so_afterwards_and_nothing_else(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig->opts.unsettled_ms = 300;
    rig_open(rig);
    make_content(rig);
    RIG_UNTIL(rig->store->settled_seq == rig->store->applied_seq);
    store_hold_settled(rig->store, true);
    assert_int_equal(rig_write(rig, FILLER + 5, 77, data, 5000), GFS_OK);
    assert_int_equal(rig_write(rig, FILLER + 20, 0, data, 70000), GFS_OK);
    rig_reopen(rig);
    store_hold_settled(rig->store, true);
    char *was = picture(rig, true);
    assert_non_null(strstr(was, "unsettled"));
    store_close(rig->store);
    assert_int_equal(convert(rig, other_medium()).err, GFS_OK);
    rig->opts.data_log = NULL;
    rig_open(rig);
    expect_picture(rig, was, true);
    free(was);
}

/* ---- what can go wrong ----------------------------------------------------------------------- */

/* The good blocks of a chunk that is marked may be the last copy of theirs. */
static void a_corrupt_chunk_keeps_its_good_blocks(void **state)
{
    struct rig *rig = *state;
    make_content(rig);
    store_mark_corrupt(rig->store, FILLER + 7);
    char *was = picture(rig, false);
    assert_non_null(strstr(was, "corrupt"));
    store_close(rig->store);
    assert_int_equal(convert(rig, other_medium()).err, GFS_OK);
    rig->opts.data_log = NULL;
    rig_open(rig);
    assert_true(rig_is_corrupt(rig, FILLER + 7));
    expect_picture(rig, was, false);
    free(was);
}

/* Overwrites some blocks in the middle of the first database's largest file. */
static void first_database_damage(const struct rig *rig)
{
    rig_run("f=$(ls -S %s/data-0000000000000001/* | head -n 1) && "
            "tr '\\0' '\\377' < /dev/zero | "
            "dd of=$f bs=4096 count=40 seek=64 conv=notrunc iflag=fullblock status=none",
            rig->path, NULL);
}

static void a_damaged_database_keeps_no_other_from_moving(void **state)
{
    struct rig *rig = *state;
    for (uint64_t h = 0; h < FILLERS; h++)
        assert_int_equal(rig_write(rig, FILLER + h, 0, data + h, BYTES), GFS_OK);
    /* Until what LevelDB has in a log is in tables. */
    rig_reopen(rig);
    rig_reopen(rig);
    store_close(rig->store);
    first_database_damage(rig);
    struct store_conversion end = convert(rig, other_medium());
    assert_int_equal(end.err, GFS_ERR_CORRUPT);
    assert_int_equal(end.moved, end.databases - 1);
    rig->opts.data_log = NULL;
    rig_open(rig);
    static uint8_t buf[BYTES];
    size_t good = 0;
    for (uint64_t h = 0; h < FILLERS; h++) {
        enum gfs_err err = rig_read(rig, FILLER + h, 0, BYTES, buf);
        assert_true(err == GFS_OK ? memcmp(buf, data + h, BYTES) == 0 : err == GFS_ERR_CORRUPT);
        good += err == GFS_OK;
    }
    /* About three are in the first database. */
    assert_in_range(good, FILLERS - 4, FILLERS - 1);
}

/* A disk that is taken away, say. */
static void a_conversion_without_its_directory_ends(void **state)
{
    struct rig *rig = *state;
    make_content(rig);
    rig_reopen(rig);
    char *was = picture(rig, false);
    store_close(rig->store);
    rig->opts.convert = true;
    rig->opts.data_log = other_medium();
    char away[sizeof(rig->path) + sizeof(".away")];
    snprintf(away, sizeof(away), "%s.away", rig->path);
    rig_open(rig);
    assert_int_equal(rename(rig->path, away), 0);
    RIG_UNTIL(store_conversion(rig->store).ended);
    enum gfs_err err = store_conversion(rig->store).err;
    store_close(rig->store);
    rig_run("rm -rf %s", rig->path, NULL);
    rig_run("mv %s.away %s", rig->path, rig->path);
    rig->opts.convert = false;
    rig_open(rig);
    expect_picture(rig, was, false);
    free(was);
    assert_true(err != GFS_OK); /* the directory went before the conversion had ended */
}

static int child_main(const char *path, const char *medium)
{
    struct rig rig = {.opts = {.sync = true,
                               .free_min_bytes = 1,
                               .write_buffer_bytes = 1 << 20,
                               .data_db_max_bytes = DB_BYTES}};
    snprintf(rig.path, sizeof(rig.path), "%s", path);
    return convert(&rig, medium).err == GFS_OK ? 0 : 1;
}

/* Kills a conversion some time after it has begun a database. True: it ended before. */
static bool child_ends(const struct rig *rig, int after_ms)
{
    int status;
    char last[300], now[300];
    rig_databases(rig, last);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        execl("/proc/self/exe", "test", "--child", rig->path, other_medium(), (char *)NULL);
        _exit(127);
    }
    siginfo_t ended = {0};
    do {
        poll(NULL, 0, 1);
        rig_databases(rig, now);
        assert_int_equal(waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOHANG | WNOWAIT), 0);
    } while (strcmp(last, now) == 0 && ended.si_pid == 0);
    poll(NULL, 0, after_ms);
    kill(pid, SIGKILL);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) || WEXITSTATUS(status) == 0);
    return WIFEXITED(status);
}

/* A server may run between two attempts: it finds all, and writes to either medium. */
static void a_kill_at_any_moment_loses_nothing(void **state)
{
    struct rig *rig = *state;
    make_content(rig);
    rig_reopen(rig);
    char *was = picture(rig, false);
    store_close(rig->store);
    rig->store = NULL;
    size_t mixed = 0;
    for (int round = 0; !child_ends(rig, 5 * round); round++) {
        size_t segments = segments_count(rig);
        mixed += segments > 0 && segments < rig_databases(rig, NULL);
        if (round % 3 != 2) {
            rig_open(rig);
            expect_picture(rig, was, false);
            store_close(rig->store);
        }
    }
    expect_all_on(rig, other_medium());
    rig->opts.data_log = NULL;
    rig_open(rig);
    expect_picture(rig, was, false);
    free(was);
    assert_true(mixed > 0); /* a kill came before the conversion had ended */
}

/* As root. */
static void without_room_nothing_is_begun(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig->store = NULL;
    if (mount("tmpfs", rig->path, "tmpfs", 0, "size=64m") != 0) {
        print_message("skipped: mounting a tmpfs needs root\n");
        rig_open(rig);
        return;
    }
    rig->opts.data_db_max_bytes = 64 << 20;
    rig_open(rig);
    for (uint64_t h = 1; h <= 90; h++)
        assert_int_equal(rig_write(rig, h, 0, data + h, BYTES), GFS_OK);
    store_close(rig->store);
    rig_run("dd if=/dev/zero of=%s/filler bs=1M count=18 status=none", rig->path, NULL);
    size_t databases = rig_databases(rig, NULL);
    struct store_conversion end = convert(rig, other_medium());
    assert_int_equal(end.err, GFS_ERR_NO_SPACE);
    assert_int_equal(end.moved, 0);
    assert_true(end.need_bytes > end.free_bytes);
    assert_int_equal(rig_databases(rig, NULL), databases);
    assert_int_equal(segments_count(rig), strcmp(rig_medium, "segment") == 0 ? databases : 0);

    rig_run("rm %s/filler", rig->path, NULL);
    assert_int_equal(convert(rig, other_medium()).err, GFS_OK);
    expect_all_on(rig, other_medium());
    rig->opts.data_log = NULL;
    rig_open(rig);
    for (uint64_t h = 1; h <= 90; h++)
        rig_expect(rig, h, 0, BYTES, data + h);
    store_close(rig->store);
    assert_int_equal(umount(rig->path), 0);
    rig_open(rig);
}

int main(int argc, char **argv)
{
    rig_fill(data, sizeof(data), 5);
    if (argc == 4 && strcmp(argv[1], "--child") == 0)
        return child_main(argv[2], argv[3]);
#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        STORE_TEST(nothing_that_can_be_seen_changes),
        STORE_TEST(the_index_can_be_made_again_afterwards),
        STORE_TEST(snapshots_go_on_sharing),
        STORE_TEST(what_was_in_doubt_is_so_afterwards_and_nothing_else),
        STORE_TEST(a_corrupt_chunk_keeps_its_good_blocks),
        STORE_TEST(a_damaged_database_keeps_no_other_from_moving),
        STORE_TEST(a_conversion_without_its_directory_ends),
        STORE_TEST(a_kill_at_any_moment_loses_nothing),
        STORE_TEST(without_room_nothing_is_begun),
    };
    return rig_run_tests(tests);
}
