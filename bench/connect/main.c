/*
 * gfs-connect: one client of bench/connections. For a time it connects again and again, with the
 * TLS and the checks that libgfs has, and sends the frames that it got on stdin, each when the one
 * before is answered. It prints how many connections it made; the first that fails ends it.
 */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/loop/loop.h"

#define CONNECT_BYTES   4096u /* of all requests, and of an answer */
#define CONNECT_WAIT_MS 10000
#define CONNECT_REPLY   1u /* as flags: an answer, and no error */

/* Of a frame, as common/rpc/frame.h lays it out for all versions. */
struct connect_head {
    uint8_t before[16];
    uint16_t flags, reserved;
    uint32_t message_bytes, payload_bytes;
    uint8_t after[12];
};

struct connector {
    struct sockaddr_in master;
    struct auth *auth;
    uint8_t frames[CONNECT_BYTES];
    size_t frames_bytes;

    int fd;
    struct auth_tls *tls;
    char detail[AUTH_DETAIL_BYTES];
};

static void connect_need(bool holds, const char *else_text)
{
    if (holds)
        return;
    fprintf(stderr, "gfs-connect: %s\n", else_text);
    exit(1);
}

static void connect_wait(const struct connector *c)
{
    struct pollfd wanted = {.fd = c->fd, .events = POLLIN};

    connect_need(poll(&wanted, 1, CONNECT_WAIT_MS) == 1, "the master is silent");
}

static void connect_open(struct connector *c, bool resumes)
{
    struct auth_subject subject;
    bool is_done = false;
    int on = 1;

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    connect_need(connect(c->fd, (struct sockaddr *)&c->master, sizeof(c->master)) == 0 &&
                     setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
                     fcntl(c->fd, F_SETFL, O_NONBLOCK) == 0,
                 "cannot connect");
    if (!resumes) { /* a ticket is offered once: this uses it up */
        connect_need(!auth_tls_new(c->auth, c->fd, true, &c->tls), "out of memory");
        auth_tls_free(c->tls);
    }
    connect_need(!auth_tls_new(c->auth, c->fd, true, &c->tls), "out of memory");
    for (;;) {
        connect_need(!auth_tls_shake(c->tls, &is_done, c->detail), c->detail);
        if (is_done)
            break;
        connect_wait(c);
    }
    connect_need(!auth_tls_check(c->tls, &subject, c->detail), c->detail);
    connect_need(auth_tls_is_resumed(c->tls) == resumes, "not the kind of handshake asked for");
}

/* Of the frame that begins there; 0: it is not whole yet. */
static size_t connect_frame_bytes(const uint8_t *frame, size_t bytes, uint16_t flags)
{
    struct connect_head head;
    size_t whole;

    if (bytes < sizeof(head))
        return 0;
    memcpy(&head, frame, sizeof(head));
    connect_need(le16toh(head.flags) == flags, "refused, or no frame");
    whole = sizeof(head) + le32toh(head.message_bytes) + le32toh(head.payload_bytes);
    return whole <= bytes ? whole : 0;
}

static void connect_ask(struct connector *c, struct iovec request)
{
    uint8_t answer[CONNECT_BYTES] = {0};
    size_t bytes = 0;

    connect_need(auth_tls_write(c->tls, &request, 1) == (ssize_t)request.iov_len, "cannot send");
    do {
        struct iovec room = {answer + bytes, sizeof(answer) - bytes};
        ssize_t got;

        connect_wait(c);
        got = auth_tls_read(c->tls, &room, 1);
        connect_need(got > 0 || (got < 0 && errno == EAGAIN), "the connection has ended");
        bytes += got > 0 ? (size_t)got : 0;
    } while (!connect_frame_bytes(answer, bytes, CONNECT_REPLY));
}

static void connect_once(struct connector *c, bool resumes)
{
    connect_open(c, resumes);
    for (size_t at = 0, bytes; at < c->frames_bytes; at += bytes) {
        bytes = connect_frame_bytes(c->frames + at, c->frames_bytes - at, 0);
        connect_need(bytes > 0, "stdin ends within a frame");
        connect_ask(c, (struct iovec){c->frames + at, bytes});
    }
    auth_tls_free(c->tls);
    close(c->fd);
}

int main(int argc, char **argv)
{
    struct connector c = {
        .master = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    unsigned count = 0;
    uint64_t until_us;
    bool resumes;

    connect_need(argc == 5, "PORT CREDENTIAL full|resumed SECONDS < FRAMES");
    c.master.sin_port = htons((uint16_t)atoi(argv[1]));
    connect_need(!auth_new(argv[2], &c.auth, c.detail), c.detail);
    resumes = strcmp(argv[3], "resumed") == 0;
    c.frames_bytes = fread(c.frames, 1, sizeof(c.frames), stdin);
    until_us = clock_now_us() + (uint64_t)(atof(argv[4]) * 1e6);
    for (; count < 2 || clock_now_us() < until_us; count++) /* the second is the first to resume */
        connect_once(&c, resumes && count > 0);
    printf("%u\n", count);
    auth_free(c.auth);
    return 0;
}
