/*
 * Preloaded by bench/scale. Measures the processor time of a master's loop from one poll to the
 * next, into the file $GFS_TURNS/PID: a 64-bit count for each whole number of milliseconds.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define LONGEST_MS 8191U

static _Thread_local uint64_t *counts; /* only the main thread has them */
static uint64_t began_ns;

__attribute__((constructor)) static void map_counts(void)
{
    const size_t bytes = (LONGEST_MS + 1) * sizeof(*counts);
    const char *folder = getenv("GFS_TURNS");
    char path[4200];
    if (folder == NULL || strcmp(program_invocation_short_name, "gfs-master") != 0) {
        return;
    }
    snprintf(path, sizeof(path), "%s/%d", folder, getpid());
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, (off_t)bytes) != 0) {
        abort();
    }
    counts = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
}

__attribute__((visibility("default"))) int epoll_wait(int epfd, struct epoll_event *events,
                                                      int maxevents, int timeout)
{
    struct timespec now;
    if (counts != NULL && clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0) {
        uint64_t now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
        uint64_t took_ms = (now_ns - began_ns) / 1000000;
        counts[took_ms < LONGEST_MS ? took_ms : LONGEST_MS] += began_ns != 0;
        began_ns = now_ns;
    }
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
