#include "transfer.h"

#include <linux/fuse.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

#include "common/loop/loop.h"

#define READERS_MAX  64U
#define STOP_POLL_US 200U
#define STOP_MAX_US  5000000U

static struct {
    atomic_bool is_stopped;
    atomic_uint running;
    atomic_uint reader_count;
    _Atomic pid_t readers[READERS_MAX]; /* the latest ones */
    uint32_t init_flags2;               /* for the next reply */
} transfers;

static void begin(void)
{
    transfers.running++;
    if (transfers.is_stopped) {
        transfers.running--;
        for (;;) {
            pause();
        }
    }
}

ssize_t transfer_read(int fd, void *buffer, size_t size_bytes)
{
    static _Thread_local const void *touched;
    if (touched == NULL) {
        transfers.readers[transfers.reader_count++ % READERS_MAX] = gettid();
    }
    if (touched != buffer) {
        touched = memset(buffer, 0, size_bytes); /* so that a crash finds no page fault running */
    }
    begin();
    ssize_t bytes = read(fd, buffer, size_bytes);
    transfers.running--;
    return bytes;
}

void transfer_add_to_init(uint32_t flags2)
{
    transfers.init_flags2 = flags2;
}

ssize_t transfer_write(int fd, struct iovec *parts, int count, void *arg)
{
    if (((const struct fuse_out_header *)parts[0].iov_base)->unique == 0) {
        return writev(fd, parts, count); /* an invalidation, which may wait for the successor */
    }
    if (transfers.init_flags2 != 0 && count == 2 &&
        parts[1].iov_len == sizeof(struct fuse_init_out)) {
        struct fuse_init_out *init = parts[1].iov_base;
        init->flags |= FUSE_INIT_EXT;
        init->flags2 |= transfers.init_flags2;
    }
    begin();
    ssize_t bytes = writev(fd, parts, count);
    transfers.running--;
    return bytes;
}

static void on_wakeup(int signo)
{
}

void transfer_stop(void)
{
    const struct sigaction action = {.sa_handler = on_wakeup};
    sigaction(SIGURG, &action, NULL);
    transfers.is_stopped = true;
    for (uint64_t until_us = clock_now_us() + STOP_MAX_US;
         transfers.running > 0 && clock_now_us() < until_us;) {
        for (unsigned i = 0; i < READERS_MAX && transfers.readers[i] != 0; i++) {
            tgkill(getpid(), transfers.readers[i], SIGURG);
        }
        clock_sleep_us(STOP_POLL_US);
    }
}
