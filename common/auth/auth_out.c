/* auth_out: output that a connection's socket has not accepted yet. Floor 3. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "auth_int.h"

#define OUT_MIN_BYTES 4096u
#define OUT_MAX_BYTES (1u << 20)

bool auth_out_reserve(struct auth_out *out, size_t bytes)
{
    size_t used = out->end - out->begin, room;
    uint8_t *data;

    if (out->room - out->end >= bytes)
        return true;
    if (used + bytes > OUT_MAX_BYTES)
        return false;
    room = (used + bytes + OUT_MIN_BYTES - 1) / OUT_MIN_BYTES * OUT_MIN_BYTES;
    data = malloc(room);
    if (!data)
        return false;
    if (used)
        memcpy(data, out->data + out->begin, used);
    free(out->data);
    out->data = data;
    out->room = room;
    out->begin = 0;
    out->end = used;
    return true;
}

bool auth_out_add(struct auth_out *out, const void *data, size_t bytes)
{
    if (!auth_out_reserve(out, bytes))
        return false;
    memcpy(out->data + out->end, data, bytes);
    out->end += bytes;
    return true;
}

bool auth_out_send(struct auth_out *out)
{
    while (out->begin < out->end) {
        ssize_t put = send(out->fd, out->data + out->begin, out->end - out->begin,
                           MSG_NOSIGNAL | MSG_DONTWAIT);

        if (put < 0 && errno == ENOBUFS)
            errno = EAGAIN;
        if (put < 0 && errno != EINTR)
            return false;
        out->begin += put > 0 ? (size_t)put : 0;
    }
    out->begin = out->end = 0;
    if (out->room > OUT_MIN_BYTES) {
        free(out->data);
        out->data = NULL;
        out->room = 0;
    }
    return true;
}
