/*
 * Somebody on the way between a client and a server with credentials. Byte 0, bit 0: the server
 * leaves data in the clear; bit 1: which of the two speaks after the handshake. Then four bytes for
 * each thing he does: where u16 in all that passes, what, and a byte for it.
 *
 * What arrives after the handshake is what was sent, as far as it arrives.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "credentials.h"

#define STEPS_MAX   40
#define WORDS_BYTES 3000u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

struct way {
    int from, to;
    const uint8_t *deeds;
    size_t deeds_bytes;
    size_t *passed;
};

static struct auth *servers[2], *clients; /* servers[1]: in the clear */

static void make_all(void)
{
    static const enum auth_role roles[] = {AUTH_ROLE_CHUNKSERVER, AUTH_ROLE_CHUNKSERVER,
                                           AUTH_ROLE_USER};
    struct auth *made[3];

    credentials_make(roles, 3, made);
    servers[0] = made[0];
    servers[1] = made[1];
    auth_leave_data_clear(servers[1]);
    clients = made[2];
}

/* What he does to a piece that passes, which has room for as much again. */
static size_t meddle(const struct way *way, uint8_t *piece, size_t bytes)
{
    for (size_t i = 0; i + 4 <= way->deeds_bytes; i += 4) {
        const uint8_t *deed = way->deeds + i;
        size_t at = (size_t)deed[0] << 8 | deed[1];

        if (at < *way->passed || at >= *way->passed + bytes)
            continue;
        at -= *way->passed;
        switch (deed[2] % 4) {
        case 0:
            piece[at] ^= deed[3];
            break;
        case 1:
            piece[at] = deed[3];
            break;
        case 2: /* the rest never comes */
            bytes = at;
            break;
        default: /* twice */
            if (deed[3] < bytes - at && bytes < WORDS_BYTES) {
                memcpy(piece + bytes, piece + at, deed[3]);
                bytes += deed[3];
            }
        }
    }
    return bytes;
}

static void pass_on(const struct way *way)
{
    uint8_t piece[2 * WORDS_BYTES + 256];
    ssize_t got = recv(way->from, piece, WORDS_BYTES, 0);

    if (got > 0) {
        size_t bytes = meddle(way, piece, (size_t)got);

        *way->passed += (size_t)got;
        send(way->to, piece, bytes, MSG_NOSIGNAL);
    }
}

static void talk(struct auth_tls *says, struct auth_tls *hears, const struct way ways[2])
{
    uint8_t words[WORDS_BYTES], heard[2 * WORDS_BYTES];
    struct iovec iov = {words, sizeof(words)};
    size_t came = 0;

    for (size_t i = 0; i < sizeof(words); i++)
        words[i] = (uint8_t)(i * 7 + i / 256);
    if (auth_tls_write(says, &iov, 1) != (ssize_t)sizeof(words))
        return;
    for (int i = 0; i < STEPS_MAX; i++) {
        ssize_t got;

        pass_on(&ways[0]);
        pass_on(&ways[1]);
        iov = (struct iovec){heard + came, sizeof(heard) - came};
        got = auth_tls_read(hears, &iov, 1);
        if (got <= 0 && (got == 0 || errno != EAGAIN))
            break;
        came += got > 0 ? (size_t)got : 0;
    }
    assert(came <= sizeof(words) && memcmp(heard, words, came) == 0);
    assert(came == sizeof(words) || ways[0].deeds_bytes > 0);
}

/* ends: of the two sockets, [0][0] the client's own and [1][0] the server's. */
static void meet(const uint8_t *data, size_t len_bytes, int ends[2][2])
{
    struct auth *server = servers[data[0] & 1];
    size_t passed = 0;
    const struct way ways[2] = {{ends[0][1], ends[1][1], data + 1, len_bytes - 1, &passed},
                                {ends[1][1], ends[0][1], data + 1, len_bytes - 1, &passed}};
    struct auth_tls *tls[2] = {NULL, NULL};
    char detail[AUTH_DETAIL_BYTES];
    bool done[2] = {false, false}, failed = false;

    failed = auth_tls_new(clients, ends[0][0], true, &tls[0]) ||
             auth_tls_new(server, ends[1][0], false, &tls[1]);
    for (int i = 0; !failed && i < STEPS_MAX && !(done[0] && done[1]); i++) {
        for (int side = 0; !failed && side < 2; side++) {
            failed = !done[side] && auth_tls_shake(tls[side], &done[side], detail);
            pass_on(&ways[0]);
            pass_on(&ways[1]);
        }
    }
    if (!failed && done[0] && done[1])
        talk(tls[data[0] >> 1 & 1], tls[~data[0] >> 1 & 1], ways);
    auth_tls_free(tls[0]);
    auth_tls_free(tls[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    int ends[2][2];

    if (!clients)
        make_all();
    if (len_bytes == 0)
        return 0;
    for (int i = 0; i < 2; i++) {
        int made = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends[i]);

        assert(made == 0);
    }
    meet(data, len_bytes, ends);
    for (int i = 0; i < 4; i++)
        close(ends[i / 2][i % 2]);
    return 0;
}
