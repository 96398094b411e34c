/*
 * File data in the scene with mounts. One process at a time has its turn on a file, by agreement
 * outside the cluster or by a lock, and must see exactly what the previous one left. Other
 * processes read meanwhile. No file has a hole or a zero byte, so nobody may ever read one.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>

#include "work_mounts.h"

#define SHARED_BYTES     (5 * KERNEL_PAGE_BYTES)
#define WRITE_MAX_BYTES  (2 * KERNEL_PAGE_BYTES)
#define LOG_PATH         "log"
#define TAIL_PATH        "tail"
#define TAIL_STEP_US     (50 * SIM_MS)
#define ZERO_LATE_US     (2 * SIM_S)
#define LINE_MAX_BYTES   1500U
#define FOLLOW_READS     12U
#define RACE_MAX_US      (3 * SIM_S) /* by which a fault delays an invalidation */
#define FAILED_READS_MAX 3U          /* that race with a truncation */
#define CATCH_UP_MAX_US  (10 * SIM_S)

struct shared {
    const char *path;
    uint8_t bytes[SHARED_BYTES];
    uint64_t size_bytes;
    int64_t mtime_ns; /* as shown since the last change of the data; 0: not yet */
};

static struct shared by_turns = {.path = "turns"};
static struct shared by_lock = {.path = "locked"};

static struct {
    pthread_mutex_t turn;
    uint32_t lock_readers, lock_writers;
    bool is_flock;
    uint32_t failed_reads;
    uint64_t truncated_us;                      /* when the last truncation of any file began */
    pthread_rwlock_t log_lock;                  /* a truncation during an append may leave a hole */
    uint64_t log_bytes;                         /* with the appends that are under way */
    struct kernel_file *followed[MOUNTS_COUNT]; /* the log, open throughout */
    struct kernel_file *tail;
} data;

static uint8_t draw_letter(void)
{
    return (uint8_t)(1 + work_value() % 255);
}

/* ---- readers without a turn ---- */

/* Returns the number of bytes. */
static size_t read_no_zero(struct process *process, struct kernel_file *file, const char *path,
                           uint64_t offset)
{
    uint64_t began_us = sim->now_us;
    uint8_t bytes[3 * KERNEL_PAGE_BYTES];
    size_t count = 0;
    /* Any stat of a hidden caller may zero the last page of a mapping. */
    bool maps = work_draw(5) == 0 && !(work_mounts_has_hidden(process->mount) &&
                                       (strcmp(path, LOG_PATH) == 0 || process->caller.is_hidden));
    enum gfs_err err = (maps ? kernel_read_cached : kernel_read)(&process->caller, file, offset,
                                                                 bytes, sizeof(bytes), &count);
    /* If the kernel would ignore a short read, the daemon can only fail it or show zeros. */
    if (err == GFS_ERR_CANCELLED && !process->caller.is_killed &&
        data.truncated_us + RACE_MAX_US > began_us && ++data.failed_reads <= FAILED_READS_MAX) {
        return 0;
    }
    if (!work_mounts_ok(process, err, "read", path)) {
        return 0;
    }
    const uint8_t *zero = memchr(bytes, 0, count);
    if (zero != NULL) {
        sim_fail("caller %u on %s read a zero at %" PRIu64 " of %s, which nobody wrote",
                 process->caller.id, sim->current->name, offset + (uint64_t)(zero - bytes), path);
    }
    return count;
}

static void follow(struct process *process, const char *path)
{
    struct kernel_file *file = work_mounts_open(process, path, O_RDONLY);
    uint64_t offset = 0;
    for (uint64_t n = work_draw(FOLLOW_READS); n > 0 && !process->caller.is_killed; n--) {
        size_t count = read_no_zero(process, file, path, offset);
        offset = count == 0 && work_draw(3) == 0 ? work_draw(offset + 1) : offset + count;
        work_mounts_think();
    }
    work_mounts_close(process, file, path);
}

/* Puts replies about the file on their way, which race with the turns. */
static void look_on(struct process *process, const char *path)
{
    struct gfs_inode_attr attr;
    uint64_t kind = work_draw(6);
    if (work_draw(4) == 0) {
        work_mounts_endanger(process);
    }
    if (kind == 0) {
        work_mounts_ok(process, kernel_stat(&process->caller, path, &attr), "stat", path);
    } else if (kind == 1) {
        struct kernel_file *dir = work_mounts_open(process, "", O_RDONLY);
        if (dir != NULL) {
            work_mounts_ok(process, kernel_list(&process->caller, dir), "readdir", "/");
        }
        work_mounts_close(process, dir, "/");
    } else {
        follow(process, path);
    }
}

/* ---- a turn ---- */

static void check_size(const struct process *process, const struct shared *shared, const char *call,
                       uint64_t size_bytes, const char *when)
{
    if (size_bytes != shared->size_bytes) {
        sim_fail("%s, %s by caller %u on %s gave %" PRIu64 " bytes of %s instead of %" PRIu64, when,
                 call, process->caller.id, sim->current->name, size_bytes, shared->path,
                 shared->size_bytes);
    }
}

static void check_mtime(struct shared *shared, const struct gfs_inode_attr *attr)
{
    int64_t mtime_ns = attr->mtime_s * 1000000000 + attr->mtime_ns;
    if (shared->mtime_ns != 0 && shared->mtime_ns != mtime_ns) {
        sim_fail("the mtime of %s has changed by %" PRId64 " ns without a write", shared->path,
                 mtime_ns - shared->mtime_ns);
    }
    shared->mtime_ns = mtime_ns;
}

/* One call. */
static void check_view(struct process *process, struct kernel_file *file, struct shared *shared,
                       const char *when)
{
    struct kernel_caller *caller = &process->caller;
    uint64_t kind = work_draw(5);
    if (kind == 0) {
        uint64_t end = 0;
        work_mounts_ok(process, kernel_seek_end(caller, file, &end), "lseek", shared->path);
        check_size(process, shared, "SEEK_END", end, when);
        return;
    }
    if (kind == 1) {
        struct gfs_inode_attr attr = {0};
        work_mounts_ok(process, kernel_fstat(caller, file, &attr), "fstat", shared->path);
        check_size(process, shared, "fstat", attr.size_bytes, when);
        check_mtime(shared, &attr);
        return;
    }
    const char *call = kind == 4 ? "mmap" : "read";
    uint8_t bytes[SHARED_BYTES + 1];
    size_t count = 0;
    enum gfs_err err = (kind == 4 ? kernel_read_cached : kernel_read)(caller, file, 0, bytes,
                                                                      sizeof(bytes), &count);
    work_mounts_ok(process, err, call, shared->path);
    check_size(process, shared, call, count, when);
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] != shared->bytes[i]) {
            sim_fail("%s, %s by caller %u on %s gave %u at %zu of %s instead of %u", when, call,
                     caller->id, sim->current->name, bytes[i], i, shared->path, shared->bytes[i]);
        }
    }
}

static void change(struct process *process, struct kernel_file *file, struct shared *shared,
                   bool appends)
{
    struct kernel_caller *caller = &process->caller;
    uint64_t kind = work_draw(10);
    uint64_t offset = appends || kind > 4 ? shared->size_bytes : work_draw(shared->size_bytes);
    size_t len_bytes = 1 + work_draw(WRITE_MAX_BYTES >> work_draw(5));
    if (kind == 0 || offset + len_bytes > SHARED_BYTES) {
        data.truncated_us = sim->now_us;
        shared->size_bytes = work_draw(shared->size_bytes);
        shared->mtime_ns = 0;
        work_mounts_ok(process, kernel_ftruncate(caller, file, shared->size_bytes), "ftruncate",
                       shared->path);
    } else if (kind == 1) {
        enum gfs_err err = work_draw(2) ? kernel_fsync(caller, file, len_bytes % 4 != 0)
                                        : kernel_fchmod(caller, file, 0600 | work_draw(0100));
        work_mounts_ok(process, err, "fsync or fchmod", shared->path);
    } else {
        shared->mtime_ns = 0;
        memset(shared->bytes + offset, draw_letter(), len_bytes);
        shared->size_bytes = MAX(shared->size_bytes, offset + len_bytes);
        work_mounts_ok(process,
                       kernel_write(caller, file, offset, shared->bytes + offset, len_bytes),
                       "write", shared->path);
    }
}

static void use_turn(struct process *process, struct kernel_file *file, struct shared *shared,
                     int flags)
{
    for (uint64_t n = (flags & O_RDWR) != 0 ? 1 + work_draw(2) : 0; n > 0; n--) {
        change(process, file, shared, (flags & O_APPEND) != 0);
    }
    if (work_draw(2)) {
        check_view(process, file, shared, "later in a turn");
    }
}

static void take_turn(struct process *process, int flags)
{
    pthread_mutex_lock(&data.turn);
    if ((flags & O_TRUNC) != 0) {
        data.truncated_us = sim->now_us;
        by_turns.size_bytes = 0;
        by_turns.mtime_ns = 0;
    }
    struct kernel_file *file = work_mounts_open(process, by_turns.path, flags);
    check_view(process, file, &by_turns, "after an open");
    use_turn(process, file, &by_turns, flags);
    work_mounts_close(process, file, by_turns.path);
    pthread_mutex_unlock(&data.turn);
}

void work_mounts_turn(struct process *process)
{
    static const int FLAGS[] = {O_RDONLY,
                                O_RDWR,
                                O_RDWR,
                                O_RDWR,
                                O_RDWR | O_CREAT,
                                O_RDWR | O_APPEND,
                                O_RDWR | O_CREAT | O_TRUNC};
    if (work_draw(2)) {
        look_on(process, by_turns.path);
    } else {
        take_turn(process, FLAGS[work_draw(sizeof(FLAGS) / sizeof(FLAGS[0]))]);
    }
}

/* ---- locks ---- */

/* It may be killed while it waits. It ends with the lock, unless it returns false. */
static bool take_locked_turn(struct process *process, struct kernel_file *file)
{
    bool writes = work_draw(4) > 0;
    if (work_draw(6) == 0) {
        work_mounts_endanger(process);
    }
    enum gfs_err err = kernel_lock(&process->caller, file,
                                   writes ? GFS_LOCK_EXCLUSIVE : GFS_LOCK_SHARED, data.is_flock);
    work_mounts_spare(process);
    if (!work_mounts_ok(process, err, "lock", by_lock.path)) {
        return false;
    }
    if (data.lock_writers > 0 || (writes && data.lock_readers > 0)) {
        sim_fail("caller %u got a lock that another one holds", process->caller.id);
    }
    uint32_t *holders = writes ? &data.lock_writers : &data.lock_readers;
    (*holders)++;
    check_view(process, file, &by_lock, "after a lock");
    use_turn(process, file, &by_lock, writes ? O_RDWR : O_RDONLY);
    (*holders)--;
    return true;
}

void work_mounts_lock(struct process *process)
{
    if (work_draw(2)) {
        look_on(process, by_lock.path);
        return;
    }
    struct kernel_file *file = work_mounts_open(process, by_lock.path, O_RDWR);
    while (take_locked_turn(process, file) && work_draw(2)) {
        work_mounts_ok(process, kernel_lock(&process->caller, file, GFS_LOCK_NONE, data.is_flock),
                       "unlock", by_lock.path);
        work_mounts_think();
    }
    work_mounts_close(process, file, by_lock.path);
}

/* Two files in turn have one address, which owns their OFD locks. The first one's release is late.
 */
void work_mounts_release_late(struct process *process)
{
    struct kernel_caller address = {.kernel = process->caller.kernel, .id = process->caller.id + 1};
    struct kernel_file *files[2];
    for (size_t i = 0; i < 2; i++) {
        files[i] = work_mounts_open(process, by_lock.path, O_RDWR);
        work_mounts_ok(process, kernel_lock(&address, files[i], GFS_LOCK_EXCLUSIVE, false), "lock",
                       by_lock.path);
        work_mounts_ok(process, kernel_flush(&process->caller, files[i]), "close", by_lock.path);
    }
    work_mounts_close(process, files[0], by_lock.path);
    sim_sleep_us(SIM_S);
    struct gfs_file *other = NULL;
    const struct gfs_lock wanted = {.struct_size = sizeof(wanted), .type = GFS_LOCK_SHARED};
    struct gfs_lock held = {.struct_size = sizeof(held)};
    if (gfs_open_at(work_mounts_fs(process->mount), 0, MOUNTS_DIR "/locked", GFS_OPEN_READ, NULL,
                    &other, NULL, NULL) != GFS_OK ||
        gfs_getlk(other, &wanted, &held, NULL) != GFS_OK || held.type != GFS_LOCK_EXCLUSIVE) {
        sim_fail("the release of an earlier file has ended an OFD lock");
    }
    gfs_abandon(other);
    work_mounts_close(process, files[1], by_lock.path);
}

/* ---- the log ---- */

static void truncate_log(struct process *process)
{
    pthread_rwlock_wrlock(&data.log_lock);
    data.truncated_us = sim->now_us;
    bool is_emptied = work_draw(2);
    struct kernel_file *file =
        work_mounts_open(process, LOG_PATH, O_WRONLY | (is_emptied ? O_TRUNC : 0));
    data.log_bytes = is_emptied ? 0 : work_draw(data.log_bytes);
    if (!is_emptied) {
        work_mounts_ok(process, kernel_ftruncate(&process->caller, file, data.log_bytes),
                       "ftruncate", LOG_PATH);
    }
    work_mounts_close(process, file, LOG_PATH);
    pthread_rwlock_unlock(&data.log_lock);
}

static void append_log(struct process *process)
{
    uint8_t line[LINE_MAX_BYTES];
    pthread_rwlock_rdlock(&data.log_lock);
    struct kernel_file *file = work_mounts_open(process, LOG_PATH, O_WRONLY | O_APPEND);
    for (uint64_t n = 1 + work_draw(2); n > 0 && data.log_bytes < KERNEL_FILE_BYTES / 2; n--) {
        size_t len_bytes = 1 + work_draw(sizeof(line));
        memset(line, draw_letter(), len_bytes);
        data.log_bytes += len_bytes;
        work_mounts_ok(process, kernel_write(&process->caller, file, 0, line, len_bytes), "append",
                       LOG_PATH);
    }
    work_mounts_close(process, file, LOG_PATH);
    pthread_rwlock_unlock(&data.log_lock);
}

/* Their opens are checked only by the time, so they share a descriptor, as children do. */
static void follow_hidden(struct process *process)
{
    struct kernel_file *file = data.followed[process->mount];
    struct gfs_inode_attr attr;
    process->caller.is_hidden = true;
    for (uint64_t n = work_draw(FOLLOW_READS), offset = 0; n > 0; n--) {
        work_mounts_ok(process, kernel_fstat(&process->caller, file, &attr), "fstat", LOG_PATH);
        offset += read_no_zero(process, file, LOG_PATH, offset);
        work_mounts_think();
    }
    process->caller.is_hidden = false;
}

void work_mounts_log(struct process *process)
{
    uint64_t kind = work_draw(20);
    if (kind == 0) {
        truncate_log(process);
    } else if (kind < 10) {
        append_log(process);
    } else if (work_mounts_has_hidden(process->mount)) {
        follow_hidden(process);
    } else {
        look_on(process, LOG_PATH);
    }
}

/* ---- a caller that zeroes the last page late ---- */

static void grow_tail(struct process *process)
{
    struct kernel_file *file = work_mounts_open(process, TAIL_PATH, O_WRONLY | O_APPEND | O_CREAT);
    work_mounts_ok(process, kernel_write(&process->caller, file, 0, (const uint8_t *)"x", 1),
                   "append", TAIL_PATH);
    work_mounts_close(process, file, TAIL_PATH);
}

/* Only a smaller size reaches the kernel by a reply. */
static void cut_tail(struct process *process)
{
    struct kernel_file *file = work_mounts_open(process, TAIL_PATH, O_WRONLY);
    work_mounts_ok(process, kernel_ftruncate(&process->caller, file, 1), "truncate", TAIL_PATH);
    work_mounts_close(process, file, TAIL_PATH);
}

static void resize_late(struct process *process)
{
    struct gfs_inode_attr attr;
    process->caller.is_hidden = work_mounts_has_hidden(process->mount);
    kernel_delay_resizer(process->caller.kernel, ZERO_LATE_US);
    while (!kernel_has_delayed_resizer(process->caller.kernel)) {
        work_mounts_ok(process, kernel_fstat(&process->caller, data.tail, &attr), "fstat",
                       TAIL_PATH);
        sim_sleep_us(TAIL_STEP_US);
    }
}

void work_mounts_zero_late(struct process *process)
{
    uint32_t running = 0;
    work_mounts_run(0, grow_tail);
    work_mounts_run(0, grow_tail);
    data.tail = work_mounts_open(process, TAIL_PATH, O_RDONLY);
    read_no_zero(process, data.tail, TAIL_PATH, 0);
    work_mounts_spawn(process->mount, resize_late, &running);
    work_mounts_run(0, cut_tail);
    while (!kernel_has_delayed_resizer(process->caller.kernel)) {
        sim_sleep_us(TAIL_STEP_US);
    }
    work_mounts_run(0, grow_tail);
    work_mounts_run(0, grow_tail);
    process->caller.is_hidden = work_mounts_has_hidden(process->mount);
    while (read_no_zero(process, data.tail, TAIL_PATH, 0) < 3 || running > 0) {
        sim_sleep_us(TAIL_STEP_US);
    }
    read_no_zero(process, data.tail, TAIL_PATH, 0);
    work_mounts_close(process, data.tail, TAIL_PATH);
}

/* ---- beginning and end ---- */

void work_mounts_data_prepare(struct process *process)
{
    const char *const paths[] = {by_turns.path, by_lock.path};
    for (size_t i = 0; process->mount == 0 && i < 2; i++) {
        work_mounts_close(process, work_mounts_open(process, paths[i], O_RDONLY | O_CREAT),
                          paths[i]);
    }
    process->caller.is_hidden = work_mounts_has_hidden(process->mount);
    data.followed[process->mount] = work_mounts_open(process, LOG_PATH, O_RDONLY | O_CREAT);
    data.is_flock = work_draw(2);
}

static uint64_t read_log(struct process *process, struct kernel_file *file)
{
    uint64_t offset = 0;
    for (size_t count = 1; count > 0; offset += count) {
        count = read_no_zero(process, file, LOG_PATH, offset);
    }
    return offset;
}

void work_mounts_data_check_end(struct process *process)
{
    struct kernel_file *log = data.followed[process->mount];
    work_mounts_check_cached(process, by_turns.path);
    work_mounts_check_cached(process, by_lock.path);
    work_mounts_check_cached(process, LOG_PATH);
    uint64_t until_us = sim->now_us + CATCH_UP_MAX_US;
    while (read_log(process, log) != data.log_bytes) {
        if (sim->now_us > until_us) {
            sim_fail("a follower on %s reads %" PRIu64 " bytes of the log instead of %" PRIu64,
                     sim->current->name, read_log(process, log), data.log_bytes);
        }
        sim_sleep_us(SIM_S / 10);
    }
    work_mounts_close(process, log, LOG_PATH);
    take_turn(process, O_RDONLY);
}
