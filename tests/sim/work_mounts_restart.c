/* Daemons of mounts crash or are upgraded, while their kernels and processes go on. */
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "work_mounts.h"

#define RESTARTS_MAX 20U
#define GAP_MAX_US   (2 * SIM_S)
#define LATE_US      (2 * SIM_S) /* by which the network may delay a write */
#define WAIT_MAX_US  (60 * SIM_S)
#define PATH         "restarted"
#define RECORD_BYTES 1000U
#define RECORDS      12U
#define FILE_BYTES   (RECORDS * RECORD_BYTES)
#define NEXT_LETTER  0xFFU

static struct {
    uint32_t written, synced; /* records; the former with one whose write has failed */
    bool has_crashed;
} file_state;

/* No call may notice, so a crash spares unsynced changes. It may hit a successor that resumes. */
void work_mounts_restart(struct process *process)
{
    struct kernel *kernel = process->caller.kernel;
    for (uint64_t n = work_draw(RESTARTS_MAX + 1); n > 0; n--) {
        sim_sleep_us(work_draw(GAP_MAX_US >> work_draw(8)));
        if (work_draw(3) == 0) {
            kernel_upgrade_daemon(kernel);
        } else {
            kernel_crash_daemon(kernel, false);
        }
    }
    kernel_await_daemon(kernel);
}

/* ---- a crash with unsynced writes ---- */

static void crash(struct process *process)
{
    sim_sleep_us(work_draw(100 * SIM_MS >> work_draw(6)));
    file_state.has_crashed = true;
    kernel_crash_daemon(process->caller.kernel, true);
    kernel_await_daemon(process->caller.kernel);
}

static bool is_ok(const struct process *process, enum gfs_err err, const char *what)
{
    return (err != GFS_ERR_IO || !file_state.has_crashed) &&
           work_mounts_ok(process, err, what, PATH);
}

static struct kernel_file *open_locked(struct process *process, int flags)
{
    struct kernel_file *file = work_mounts_open(process, PATH, O_RDWR | flags);
    work_mounts_ok(process, kernel_lock(&process->caller, file, GFS_LOCK_EXCLUSIVE, true), "lock",
                   PATH);
    return file;
}

static void write_records(struct process *process)
{
    struct kernel_caller *caller = &process->caller;
    struct kernel_file *file =
        open_locked(process, O_CREAT | O_TRUNC | (work_draw(2) ? O_APPEND : 0));
    uint32_t running = 0;
    work_mounts_ok(process, kernel_fsync(caller, file, false), "fsync", PATH);
    work_mounts_spawn(process->mount, crash, &running);
    for (bool goes_on = true; goes_on && file_state.written < RECORDS;) {
        uint8_t record[RECORD_BYTES];
        uint64_t offset = (uint64_t)file_state.written * RECORD_BYTES;
        memset(record, (int)++file_state.written, sizeof(record));
        goes_on = is_ok(process, kernel_write(caller, file, offset, record, RECORD_BYTES), "write");
        if (goes_on && (file_state.written == RECORDS || work_draw(3) == 0)) {
            goes_on = is_ok(process, kernel_fsync(caller, file, false), "fsync");
            file_state.synced = goes_on ? file_state.written : file_state.synced;
        }
    }
    is_ok(process, kernel_close(caller, file), "close");
    work_mounts_wait(&running, WAIT_MAX_US, "no successor serves");
}

static size_t read_all(struct process *process, struct kernel_file *file, uint8_t *ret_bytes)
{
    size_t count = 0;
    work_mounts_ok(process,
                   kernel_read(&process->caller, file, 0, ret_bytes, FILE_BYTES + 1, &count),
                   "read", PATH);
    return count;
}

/* Synced records are there, each once. No write of the dead daemon comes after the next lock. */
static void check_records(struct process *process)
{
    uint8_t bytes[FILE_BYTES + 1];
    size_t synced_bytes = (size_t)file_state.synced * RECORD_BYTES;
    struct kernel_file *file = open_locked(process, 0);
    size_t count = read_all(process, file, bytes);
    if (count < synced_bytes || count > (size_t)file_state.written * RECORD_BYTES) {
        sim_fail("%zu bytes are left of %" PRIu32 " records, of which %" PRIu32 " were synced",
                 count, file_state.written, file_state.synced);
    }
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] != 1 + i / RECORD_BYTES && (i < synced_bytes || bytes[i] != 0)) {
            sim_fail("after a restart, byte %zu is of record %u", i, bytes[i]);
        }
    }
    memset(bytes, NEXT_LETTER, FILE_BYTES);
    work_mounts_ok(process, kernel_write(&process->caller, file, 0, bytes, FILE_BYTES), "write",
                   PATH);
    work_mounts_close(process, file, PATH);
}

static void check_overwritten(struct process *process)
{
    uint8_t bytes[FILE_BYTES + 1];
    struct kernel_file *file = open_locked(process, 0);
    size_t count = read_all(process, file, bytes);
    for (size_t i = 0; i < FILE_BYTES; i++) {
        if (count != FILE_BYTES || bytes[i] != NEXT_LETTER) {
            sim_fail("a dead daemon's write has come after that of the next holder of the lock");
        }
    }
    work_mounts_close(process, file, PATH);
}

void work_mounts_crash_play(void)
{
    work_mounts_run(0, write_records);
    work_mounts_run(1, check_records);
    sim_sleep_us(LATE_US);
    work_mounts_run(0, check_overwritten);
}
