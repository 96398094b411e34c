/*
 * kv_io: changes how LevelDB writes its files. Layer 4.
 *
 * Where a program is linked with the static library, the linker sends its calls of open, write,
 * fdatasync and close here (--wrap, see the Makefile). The C API offers no other way. Decision 63.
 *
 * - A write of kv_write_unlogged does not reach the log.
 * - The disk writes the start of a table while LevelDB builds the rest. LevelDB still syncs the
 *   table, and that sync reports any error.
 * - A table of kv_flush_uncached is collected into aligned steps, which are written with direct
 * I/O. Its sync writes the rest through the page cache, from which LevelDB then reads the index.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "kv.h"
#include "kv_error.h"

#define WRITEBACK_STEP_BYTES ((off_t)1 << 20)
#define DIRECT_STEP_BYTES    ((size_t)2 << 20)
#define DIRECT_ALIGN_BYTES   4096U

int kv_io_open(const char *path, int flags, ...) __asm__("__wrap_open");
ssize_t kv_io_write(int fd, const void *data, size_t len_bytes) __asm__("__wrap_write");
int kv_io_sync(int fd) __asm__("__wrap_fdatasync");
int kv_io_close(int fd) __asm__("__wrap_close");
int libc_open(const char *path, int flags, ...) __asm__("__real_open");
ssize_t libc_write(int fd, const void *data, size_t len_bytes) __asm__("__real_write");
int libc_sync(int fd) __asm__("__real_fdatasync");
int libc_close(int fd) __asm__("__real_close");

/* The table that this thread has created last. If its descriptor has been reused for another file,
 * that file at worst reaches the disk early. */
static _Thread_local int table_fd = -1;
static _Thread_local off_t table_bytes;

/* The table that this thread writes with direct I/O. A flush that interrupts a compaction opens a
 * second one, which goes through the page cache. */
static _Thread_local struct {
    uint8_t *step; /* NULL: there is none */
    int fd;
    size_t held_bytes, written_bytes; /* of the step */
} direct;

static bool is_direct(int fd)
{
    return direct.step != NULL && fd == direct.fd;
}

static void direct_end(void)
{
    free(direct.step);
    memset(&direct, 0, sizeof(direct));
}

static void direct_begin(int fd)
{
    direct.fd = fd;
    direct.step = aligned_alloc(DIRECT_ALIGN_BYTES, DIRECT_STEP_BYTES);
    if (direct.step != NULL && fcntl(fd, F_SETFL, O_DIRECT) != 0) {
        direct_end();
    }
}

/* False: see errno; what was not written is still held. */
static bool direct_drain(void)
{
    while (direct.written_bytes < direct.held_bytes) {
        const uint8_t *rest = direct.step + direct.written_bytes;
        size_t rest_bytes = direct.held_bytes - direct.written_bytes;
        ssize_t written = libc_write(direct.fd, rest, rest_bytes);
        /* The disk needs a larger alignment, or a short write has lost it. */
        if (written < 0 && errno == EINVAL && fcntl(direct.fd, F_SETFL, 0) == 0) {
            written = libc_write(direct.fd, rest, rest_bytes);
        }
        if (written < 0 && errno != EINTR) {
            return false;
        }
        direct.written_bytes += (size_t)MAX(written, 0);
    }
    direct.held_bytes = direct.written_bytes = 0;
    return true;
}

static ssize_t direct_write(const void *data, size_t len_bytes)
{
    if (direct.held_bytes == DIRECT_STEP_BYTES && !direct_drain()) {
        return -1;
    }
    size_t taken_bytes = MIN(len_bytes, DIRECT_STEP_BYTES - direct.held_bytes);
    memcpy(direct.step + direct.held_bytes, data, taken_bytes);
    direct.held_bytes += taken_bytes;
    return (ssize_t)taken_bytes;
}

int kv_io_open(const char *path, int flags, ...)
{
    mode_t mode = 0;
    if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list args;
        va_start(args, flags);
        mode = va_arg(args, mode_t);
        va_end(args);
    }
    int fd = libc_open(path, flags, mode);
    if (fd >= 0 && (flags & O_CREAT) != 0 && kv_ends_with(path, ".ldb")) {
        table_fd = fd;
        table_bytes = 0;
        if (direct.step == NULL && kv_is_uncached(path)) {
            direct_begin(fd);
        }
    } else if (fd == table_fd) {
        table_fd = -1;
    }
    return fd;
}

static void table_grow(off_t bytes)
{
    off_t from = table_bytes - table_bytes % WRITEBACK_STEP_BYTES;
    table_bytes += bytes;
    off_t to = table_bytes - table_bytes % WRITEBACK_STEP_BYTES;
    if (to > from) {
        (void)sync_file_range(table_fd, from, to - from, SYNC_FILE_RANGE_WRITE);
    }
}

ssize_t kv_io_write(int fd, const void *data, size_t len_bytes)
{
    /* LevelDB writes nothing else on this thread, but the handler of a crash does. */
    if (kv_is_skipping_log() && fd != STDERR_FILENO) {
        return (ssize_t)len_bytes;
    }
    if (is_direct(fd)) {
        return direct_write(data, len_bytes);
    }
    ssize_t written = libc_write(fd, data, len_bytes);
    if (written > 0 && fd == table_fd) {
        table_grow(written);
    }
    return written;
}

int kv_io_sync(int fd)
{
    if (is_direct(fd)) {
        if (fcntl(fd, F_SETFL, 0) != 0 || !direct_drain()) {
            return -1;
        }
        direct_end();
    }
    return libc_sync(fd);
}

/* A direct table that was not synced is incomplete. */
int kv_io_close(int fd)
{
    if (!is_direct(fd)) {
        return libc_close(fd);
    }
    direct_end();
    libc_close(fd);
    errno = EIO;
    return -1;
}
