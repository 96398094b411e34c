/* store: damage and loss are found, never served; what is not concerned goes on. */
#include "store_rig.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>

#include "chunkserver/store/index/store_index.h"

#define CHUNKS      6
#define CHUNK_BYTES 500000u
#define FLIPS       40
#define SMALL_BYTES 700u

static uint8_t data[CHUNKS][CHUNK_BYTES];

/* Chunks 1..CHUNKS, each whole in blocks with some fragments over them. */
static void chunks_write(struct rig *rig)
{
    for (uint64_t c = 0; c < CHUNKS; c++) {
        rig_fill(data[c], CHUNK_BYTES, c + 10);
        assert_int_equal(rig_write(rig, c + 1, 0, data[c], CHUNK_BYTES), GFS_OK);
    }
    for (uint64_t c = 0; c < CHUNKS; c++) {
        uint32_t at = 1000 + (uint32_t)c * 70000;
        rig_fill(data[c] + at, SMALL_BYTES, c + 50);
        assert_int_equal(rig_write(rig, c + 1, at, data[c] + at, SMALL_BYTES), GFS_OK);
    }
}

/* How many chunks are read whole. Nothing but the right bytes or an error is allowed. */
static size_t chunks_count_good(struct rig *rig)
{
    static uint8_t buf[CHUNK_BYTES];
    size_t good = 0;
    for (uint64_t c = 0; c < CHUNKS; c++) {
        enum gfs_err err = rig_read(rig, c + 1, 0, CHUNK_BYTES, buf);
        if (err == GFS_OK) {
            assert_int_equal(memcmp(buf, data[c], CHUNK_BYTES), 0);
            good++;
            continue;
        }
        assert_int_equal(err, GFS_ERR_CORRUPT);
        assert_true(rig_is_corrupt(rig, c + 1)); /* by now: a repair may follow at once */
    }
    return good;
}

/* The directory as kill -9 would leave it now, as another rig's, not opened. */
/* The store is stopped from the first image on: one that runs may remove a file in the middle. */
static void image_take(struct rig *rig, struct rig *ret_image)
{
    store_close(rig->store);
    rig->store = NULL;
    *ret_image = *rig;
    ret_image->store = NULL;
    strcpy(ret_image->path, "/tmp/store-test-XXXXXX");
    assert_non_null(mkdtemp(ret_image->path));
    rig_run("cp -r %s/. %s", rig->path, ret_image->path);
}

/* Every file of the databases that is relied on. */
static size_t files_find(const struct rig *rig, const char *prefix, char ret_files[][512],
                         size_t max)
{
    char command[256];
    snprintf(command, sizeof(command),
             "find %s/%s* -type f ! -name LOCK ! -name 'LOG*' -size +0 | sort", rig->path, prefix);
    FILE *pipe = popen(command, "r");
    assert_non_null(pipe);
    size_t count = 0;
    while (count < max && fgets(ret_files[count], 512, pipe) != NULL) {
        ret_files[count][strcspn(ret_files[count], "\n")] = '\0';
        count++;
    }
    pclose(pipe);
    assert_true(count > 0);
    return count;
}

static void file_flip(const char *path, unsigned *seed)
{
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    off_t size = lseek(fd, 0, SEEK_END);
    off_t at = (off_t)((uint64_t)rand_r(seed) % (uint64_t)size);
    uint8_t byte;
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= (uint8_t)(1u << (rand_r(seed) % 8));
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

/* Returns how many chunks of all the rounds were lost. */
static size_t flips_run(struct rig *rig, const char *prefix)
{
    static char files[200][512];
    unsigned seed = 7;
    size_t lost = 0;
    for (int round = 0; round < FLIPS; round++) {
        struct rig image;
        image_take(rig, &image);
        size_t count = files_find(&image, prefix, files, 200);
        file_flip(files[(size_t)round % count], &seed);
        rig_open(&image);
        lost += CHUNKS - chunks_count_good(&image);
        /* What was lost stays lost, and what was not does not become so. */
        size_t good = chunks_count_good(&image);
        rig_reopen(&image);
        assert_int_equal(chunks_count_good(&image), good);
        rig_release(&image);
    }
    return lost;
}

/* Every bit of a copy of these bytes, wherever one is stored. */
static void bytes_spoil(const struct rig *rig, const uint8_t *bytes, size_t length)
{
    static char files[200][512];
    size_t count = files_find(rig, "data-", files, 200);
    size_t spoilt = 0;
    for (size_t i = 0; i < count; i++) {
        int fd = open(files[i], O_RDWR);
        assert_true(fd >= 0);
        size_t size = (size_t)lseek(fd, 0, SEEK_END);
        uint8_t *file = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        assert_ptr_not_equal(file, MAP_FAILED);
        uint8_t *found = memmem(file, size, bytes, length);
        for (size_t j = 0; found != NULL && j < length; j++)
            found[j] ^= 0xff;
        spoilt += found != NULL;
        munmap(file, size);
        close(fd);
    }
    assert_true(spoilt > 0);
}

static void replicas_are_compared_without_reading_their_data(void **state)
{
    struct rig *rig = *state;
    struct store_digest digest;
    chunks_write(rig);
    rig_reopen(rig);
    rig_reopen(rig);
    uint32_t last = CHUNK_BYTES / GFS_BLOCK_SIZE_BYTES - 1;
    const uint8_t *block = data[0] + (size_t)last * GFS_BLOCK_SIZE_BYTES;
    uint32_t crc = crc32c(0, block, GFS_BLOCK_SIZE_BYTES);
    bytes_spoil(rig, block + 1000, 100);
    assert_int_equal(store_digest(rig->store, 1, 0, last, 1, false, &digest), GFS_OK);
    assert_int_equal(digest.crcs[0], crc);
    free(digest.crcs);
    assert_int_equal(store_digest(rig->store, 1, 0, last, 1, true, &digest), GFS_ERR_CORRUPT);
    /* From now on it is known that something is missing: what, is found by reading. */
    assert_int_equal(store_digest(rig->store, 1, 0, last, 1, false, &digest), GFS_OK);
    assert_int_not_equal(digest.crcs[0], crc);
    free(digest.crcs);
}

static void a_flipped_bit_in_the_log_is_found(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    assert_true(flips_run(rig, "data-") > 0);
}

static void a_flipped_bit_in_a_table_is_found(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    /* Opening writes what is in the logs into tables. */
    rig_reopen(rig);
    rig_reopen(rig);
    assert_true(flips_run(rig, "data-") > 0);
}

/* Damage is met at open, and the index is made anew, or by a read, and the next open does it. */
static void a_flipped_bit_in_the_index_costs_nothing(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    static char files[200][512];
    struct rig *rig = *state;
    unsigned seed = 7;
    chunks_write(rig);
    rig_reopen(rig);
    for (int round = 0; round < FLIPS; round++) {
        struct rig image;
        image_take(rig, &image);
        size_t count = files_find(&image, "index", files, 200);
        file_flip(files[(size_t)round % count], &seed);
        rig_open(&image);
        for (uint64_t c = 0; c < CHUNKS; c++) {
            enum gfs_err err = rig_read(&image, c + 1, 0, CHUNK_BYTES, buf);
            if (err == GFS_OK)
                assert_int_equal(memcmp(buf, data[c], CHUNK_BYTES), 0);
            else
                assert_int_equal(err, GFS_ERR_IO);
            assert_false(rig_is_corrupt(&image, c + 1));
        }
        rig_reopen(&image);
        assert_int_equal(chunks_count_good(&image), CHUNKS);
        rig_release(&image);
    }
}

/* As a process leaves it that is killed. Many small records, several times what a replay writes at
 * once; the last one puts other bytes over those of chunk 1. */
static int log_make(struct rig *rig)
{
    struct store_append appends[STORE_WINDOW_MAX];
    if (rig_write(rig, 1, 0, data[0], 100) != GFS_OK || rig_write(rig, 2, 0, data[0], 1) != GFS_OK)
        return 1;
    for (uint64_t i = 0; i < 40; i++) {
        struct store_mutation known = {.op = STORE_OP_REPAIR,
                                       .handle = 2,
                                       .version = 1,
                                       .window = appends,
                                       .window_count = STORE_WINDOW_MAX};
        for (uint64_t k = 0; k < STORE_WINDOW_MAX; k++)
            appends[k] =
                (struct store_append){.producer = i * STORE_WINDOW_MAX + k + 1, .sequence = 1};
        if (rig_submit(rig, &known) != GFS_OK)
            return 1;
    }
    return rig_write(rig, 1, 0, data[1], 100) != GFS_OK;
}

static int child_main(const char *what, const char *path)
{
    struct rig rig = {.opts = {.sync = true, .free_min_bytes = 1}};
    snprintf(rig.path, sizeof(rig.path), "%s", path);
    rig_open(&rig);
    _exit(strcmp(what, "--make") == 0 ? log_make(&rig) : 0);
}

/* LevelDB's own thread does not outlive a fork. */
static pid_t child_start(const char *what, const char *path)
{
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        execl("/proc/self/exe", "test", what, path, (char *)NULL);
        _exit(127);
    }
    return pid;
}

/* Of the index's newest log; ret_name: 300 bytes. */
static off_t index_log_find(const char *path, char *ret_name)
{
    char folder[80];
    struct stat info = {0};
    snprintf(folder, sizeof(folder), "%s/index", path);
    DIR *dir = opendir(folder);
    assert_non_null(dir);
    ret_name[0] = '\0';
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        if (strstr(entry->d_name, ".log") != NULL && strcmp(entry->d_name, ret_name) > 0)
            snprintf(ret_name, 300, "%s", entry->d_name);
    }
    if (fstatat(dirfd(dir), ret_name, &info, 0) != 0)
        info.st_size = 0;
    closedir(dir);
    return info.st_size;
}

/* Begins to open the store, and is killed when the replay has written twice to the index, of ten
 * times. False: it came to its end. */
static bool replay_cut_off(const char *path)
{
    int status;
    char before[300];
    char now[300];
    index_log_find(path, before);
    pid_t pid = child_start("--open", path);
    while (waitpid(pid, &status, WNOHANG) == 0) {
        if (index_log_find(path, now) > 80000 && strcmp(before, now) != 0)
            kill(pid, SIGKILL);
    }
    return WIFSIGNALED(status);
}

/* Of the last record a byte is wrong. The start that finds it is killed; the next one must, too. */
static void a_loss_is_found_also_after_a_start_that_was_cut_off(void **state)
{
    struct rig *rig = *state;
    struct rig image = *rig;
    int status;
    store_close(rig->store);
    pid_t pid = child_start("--make", rig->path);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    rig_run("f=$(ls %s/data-*/*.log | tail -n 1) && "
            "printf x | dd of=$f bs=1 seek=$(($(stat -c %%s $f) - 5)) conv=notrunc status=none",
            rig->path, NULL);
    bool cut_off = false;
    for (int tries = 0; !cut_off && tries < 50; tries++) {
        strcpy(image.path, "/tmp/store-test-XXXXXX");
        assert_non_null(mkdtemp(image.path));
        rig_run("cp -r %s/. %s", rig->path, image.path);
        cut_off = replay_cut_off(image.path);
        if (!cut_off)
            rig_run("rm -rf %s", image.path, NULL);
    }
    assert_true(cut_off);
    rig_open(&image);
    assert_true(rig_is_corrupt(&image, 1));
    rig_release(&image);
    rig_open(rig);
}

static void file_scribble(const char *path)
{
    int fd = open(path, O_WRONLY | O_TRUNC);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "scribble", 8), 8);
    close(fd);
}

static void a_database_that_does_not_open_is_set_aside(void **state)
{
    struct rig *rig = *state;
    static char files[200][512];
    store_close(rig->store);
    rig->opts.data_db_max_bytes = 1 << 20;
    rig_open(rig);
    chunks_write(rig);
    store_close(rig->store);
    assert_true(rig_databases(rig, NULL) > 2);
    size_t count = files_find(rig, "data-", files, 200);
    for (size_t i = 0; i < count; i++) {
        if (strstr(files[i], "MANIFEST") != NULL || strstr(files[i], "/segment") != NULL) {
            file_scribble(files[i]);
            break;
        }
    }
    rig_open(rig);
    size_t good = chunks_count_good(rig);
    assert_in_range(good, 1, CHUNKS - 1);
    struct store_damage damage = store_damage(rig->store);
    assert_int_equal(damage.databases, 1);
    assert_int_equal(damage.chunks, CHUNKS - good);
    assert_false(damage.index_rebuilt);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(rig_write(rig, 100, 0, data[0], CHUNK_BYTES), GFS_OK);
        rig_reopen(rig);
        assert_int_equal(chunks_count_good(rig), good);
        rig_expect(rig, 100, 0, CHUNK_BYTES, data[0]);
    }
    /* A lost chunk is replaced: deleted, then cloned. */
    for (uint64_t c = 0; c < CHUNKS; c++) {
        if (!rig_is_corrupt(rig, c + 1))
            continue;
        assert_int_equal(rig_write(rig, c + 1, 0, data[c], 10), GFS_ERR_CORRUPT);
        assert_int_equal(rig_delete(rig, c + 1), GFS_OK);
        assert_int_equal(rig_write(rig, c + 1, 0, data[c], CHUNK_BYTES), GFS_OK);
    }
    assert_int_equal(chunks_count_good(rig), CHUNKS);
    rig_reopen(rig);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
}

static void an_index_that_is_gone_is_made_again(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    assert_int_equal(rig_set_version(rig, 2, 1, 6), GFS_OK);
    assert_int_equal(rig_truncate(rig, 3, 1, 100000), GFS_OK);
    assert_int_equal(rig_truncate(rig, 3, 1, CHUNK_BYTES), GFS_OK);
    memset(data[2] + 100000, 0, CHUNK_BYTES - 100000);
    assert_int_equal(rig_delete(rig, 4), GFS_OK);
    store_close(rig->store);
    rig_run("rm -rf %s/index", rig->path, NULL);
    rig_open(rig);
    struct store_chunk chunk;
    assert_int_equal(store_chunk_get(rig->store, 4, &chunk), GFS_ERR_NO_CHUNK);
    assert_int_equal(store_chunk_get(rig->store, 2, &chunk), GFS_OK);
    assert_int_equal(chunk.version, 6);
    struct store_damage damage = store_damage(rig->store);
    assert_true(damage.index_rebuilt);
    assert_int_equal(damage.databases + damage.chunks, 0);
    assert_int_equal(rig_write(rig, 4, 0, data[3], CHUNK_BYTES), GFS_OK);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
}

static void a_store_that_crashes_before_its_first_watermark_reports_no_damage(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    store_close(rig->store);
    char path[512];
    struct store_index *index;
    snprintf(path, sizeof(path), "%s/index", rig->path);
    assert_int_equal(store_index_open(path, true, &index), GFS_OK);
    assert_int_equal(store_index_advance(index, 0), GFS_OK); /* as the first start leaves it */
    store_index_close(index);
    rig_open(rig);
    assert_false(store_damage(rig->store).index_rebuilt);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
}

static void a_directory_of_another_format_is_refused(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig->store = NULL;
    rig_run("echo gfs-store 99 > %s/FORMAT", rig->path, NULL);
    assert_int_equal(store_open(rig->path, &rig->opts, &rig->store), GFS_ERR_BAD_FORMAT);
    rig->store = NULL;
}

/* A log cut off in its last record is what a crash leaves: not a loss. */
static void a_torn_end_of_the_log_is_no_loss(void **state)
{
    struct rig *rig = *state;
    static char files[200][512];
    chunks_write(rig);
    store_close(rig->store);
    size_t count = files_find(rig, "data-", files, 200);
    size_t cut = 0;
    for (size_t i = 0; i < count; i++) {
        size_t length = strlen(files[i]);
        if (strcmp(files[i] + length - 4, ".log") != 0 && strstr(files[i], "/segment") == NULL)
            continue;
        int fd = open(files[i], O_WRONLY | O_APPEND);
        assert_true(fd >= 0);
        assert_int_equal(write(fd, data[0], 5), 5);
        close(fd);
        cut++;
    }
    assert_true(cut > 0);
    rig_open(rig);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
}

/* A power cut in the making of a database leaves parts of it, with nothing in them. */
static void a_database_cut_off_in_its_making_is_no_loss(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    store_close(rig->store);
    rig_run("mkdir %s/data-00000000000fffff && touch %s/data-00000000000fffff/000003.log",
            rig->path, rig->path);
    rig_open(rig);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
    assert_int_equal(rig_write(rig, 50, 0, data[0], CHUNK_BYTES), GFS_OK);
    rig_reopen(rig);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
    rig_expect(rig, 50, 0, CHUNK_BYTES, data[0]);
}

static void a_full_disk_fails_writes_and_loses_nothing(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig->store = NULL;
    if (mount("tmpfs", rig->path, "tmpfs", 0, "size=12m") != 0) {
        print_message("skipped: mounting a tmpfs needs root\n");
        skip();
    }
    rig_open(rig);
    uint32_t written = 0;
    enum gfs_err err = GFS_OK;
    for (; written < 400 && err == GFS_OK; written += err == GFS_OK)
        err = rig_write(rig, 1 + written % 3, written / 3 * 65536, data[0] + written, 65536);
    assert_true(err == GFS_ERR_NO_SPACE || err == GFS_ERR_READ_ONLY);
    for (int round = 0; round < 2; round++) {
        struct store_stat stat;
        store_stat(rig->store, &stat);
        assert_false(stat.failed);
        for (uint32_t i = 0; i < written; i++)
            rig_expect(rig, 1 + i % 3, i / 3 * 65536, 65536, data[0] + i);
        if (round == 1)
            break;
        assert_int_equal(mount("tmpfs", rig->path, "tmpfs", MS_REMOUNT, "size=64m"), 0);
        RIG_UNTIL(rig_write(rig, 8, 0, data[0], CHUNK_BYTES) == GFS_OK);
        rig_reopen(rig);
    }
    rig_expect(rig, 8, 0, CHUNK_BYTES, data[0]);
    assert_int_equal(rig_write(rig, 9, 0, data[0], CHUNK_BYTES), GFS_OK);
    rig_reopen(rig);
    rig_expect(rig, 9, 0, CHUNK_BYTES, data[0]);
    store_close(rig->store);
    assert_int_equal(umount(rig->path), 0);
    rig_open(rig);
}

/* Stands for a disk that refuses to write. */
static void a_write_error_fails_the_store_for_good(void **state)
{
    struct rig *rig = *state;
    chunks_write(rig);
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    signal(SIGXFSZ, SIG_IGN);
    struct rlimit limit = {.rlim_cur = 4096, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    enum gfs_err err = rig_write(rig, 50, 0, data[0], CHUNK_BYTES);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(err, GFS_ERR_IO);
    struct store_stat stat;
    store_stat(rig->store, &stat);
    assert_true(stat.failed);
    assert_int_not_equal(stat.failure, GFS_OK);
    assert_true(stat.read_only);
    assert_int_equal(rig_write(rig, 51, 0, data[0], 10), GFS_ERR_IO);
    assert_int_equal(store_sync(rig->store), GFS_ERR_IO);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
    rig_reopen(rig);
    assert_int_equal(chunks_count_good(rig), CHUNKS);
    assert_int_equal(rig_write(rig, 52, 0, data[0], CHUNK_BYTES), GFS_OK);
}

int main(int argc, char **argv)
{
    rig_fill(data[0], CHUNK_BYTES, 3);
    if (argc == 3)
        return child_main(argv[1], argv[2]);
#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        STORE_TEST(a_loss_is_found_also_after_a_start_that_was_cut_off),
        STORE_TEST(replicas_are_compared_without_reading_their_data),
        STORE_TEST(a_flipped_bit_in_the_log_is_found),
        STORE_TEST(a_flipped_bit_in_a_table_is_found),
        STORE_TEST(a_flipped_bit_in_the_index_costs_nothing),
        STORE_TEST(a_database_that_does_not_open_is_set_aside),
        STORE_TEST(an_index_that_is_gone_is_made_again),
        STORE_TEST(a_store_that_crashes_before_its_first_watermark_reports_no_damage),
        STORE_TEST(a_directory_of_another_format_is_refused),
        STORE_TEST(a_torn_end_of_the_log_is_no_loss),
        STORE_TEST(a_write_error_fails_the_store_for_good),
        STORE_TEST(a_database_cut_off_in_its_making_is_no_loss),
        STORE_TEST(a_full_disk_fails_writes_and_loses_nothing),
    };
    return rig_run_tests(tests);
}
