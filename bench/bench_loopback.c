#include "bench_loopback.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench.h"
#include "common/base/base.h"

/* One end of the connection. */
struct bench_loopback {
    const struct bench_stream *stream;
    int fd;
    uint64_t bytes;
    uint32_t crc;
};

/* To the n-th core that the thread may use. Left alone, both ends often stay on one. */
static void bench_loopback_pin(int n)
{
    cpu_set_t may, one;
    CPU_ZERO(&one);
    if (sched_getaffinity(0, sizeof may, &may) != 0)
        return;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET(cpu, &may) && n-- == 0)
            CPU_SET(cpu, &one);
    sched_setaffinity(0, sizeof one, &one); /* fails where there is no such core */
}

static void *bench_loopback_send(void *arg)
{
    struct bench_loopback *end = arg;
    const struct bench_stream *stream = end->stream;
    bench_loopback_pin(0);
    for (uint64_t done = 0; done < end->bytes; done += BENCH_LOOPBACK_STEP_BYTES) {
        const uint8_t *data = stream->source + done % stream->source_bytes;
        uint64_t left = end->bytes - done;
        size_t step = left < BENCH_LOOPBACK_STEP_BYTES ? (size_t)left : BENCH_LOOPBACK_STEP_BYTES;
        if (stream->has_crc)
            end->crc = crc32c(end->crc, data, step);
        if (send(end->fd, data, step, MSG_NOSIGNAL) != (ssize_t)step)
            break;
    }
    return NULL;
}

static void *bench_loopback_receive(void *arg)
{
    struct bench_loopback *end = arg;
    const struct bench_stream *stream = end->stream;
    bench_loopback_pin(1);
    for (;;) {
        uint8_t *data = stream->dest + end->bytes % stream->dest_bytes;
        ssize_t len = recv(end->fd, data,
                           BENCH_LOOPBACK_STEP_BYTES - end->bytes % BENCH_LOOPBACK_STEP_BYTES, 0);
        if (len <= 0)
            return NULL;
        if (stream->has_crc)
            end->crc = crc32c(end->crc, data, (size_t)len);
        end->bytes += (uint64_t)len;
    }
}

/* A connected pair of TCP sockets. */
static bool bench_loopback_pair(int fds[2])
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t addr_len = sizeof addr;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    fds[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    fds[1] = -1;
    if (listener >= 0 && fds[0] >= 0 && !bind(listener, (struct sockaddr *)&addr, addr_len) &&
        !listen(listener, 1) && !getsockname(listener, (struct sockaddr *)&addr, &addr_len) &&
        !connect(fds[0], (struct sockaddr *)&addr, addr_len))
        fds[1] = accept(listener, NULL, NULL);
    if (listener >= 0)
        close(listener);
    if (fds[1] < 0 && fds[0] >= 0)
        close(fds[0]);
    if (fds[1] >= 0) /* as chunkservers do: BBR would hold the stream back */
        setsockopt(fds[0], IPPROTO_TCP, TCP_CONGESTION, "cubic", strlen("cubic"));
    return fds[1] >= 0;
}

bool bench_loopback(const struct bench_stream *stream, uint64_t bytes, double *ret_mb_per_s)
{
    int fds[2];
    pthread_t sends, receives;
    bool ok = false;
    if (!bench_loopback_pair(fds))
        return bench_fail("loopback: %s", strerror(errno));
    struct bench_loopback sender = {stream, fds[0], bytes, 0}, receiver = {stream, fds[1], 0, 0};
    double begun_s = bench_now_s();
    if (!pthread_create(&receives, NULL, bench_loopback_receive, &receiver)) {
        if (!pthread_create(&sends, NULL, bench_loopback_send, &sender))
            pthread_join(sends, NULL);
        shutdown(sender.fd, SHUT_WR);
        pthread_join(receives, NULL);
        ok = receiver.bytes == bytes && receiver.crc == sender.crc;
    }
    if (ok)
        *ret_mb_per_s = (double)bytes / 1e6 / (bench_now_s() - begun_s);
    close(fds[0]);
    close(fds[1]);
    return ok || bench_fail("loopback: the transfer failed");
}
