/*
 * auth_clear: a connection that continues unencrypted after the TLS handshake: data can be read in
 * transit, but not changed, injected or replayed. Floor 3.
 *
 *   length u32 | data, at most CLEAR_DATA_BYTES | tag, 16 bytes       a record; little-endian
 *
 *   read:   socket --> in --a whole record is checked--> the caller's buffers
 *   write:  length, the caller's pieces, tag --one sendmsg--> socket; the unsent rest --> out
 *
 * The tag is the one of ChaCha20-Poly1305 (RFC 8439) with length and data as its additional data
 * and nothing to encrypt. Its nonce is the number of the record, so that none can be left out,
 * doubled or moved. Each direction has a key of its own, from the TLS session (RFC 8446, 7.5).
 */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <openssl/evp.h>

#include "auth_int.h"
#include "common/base/base.h"

#define CLEAR_HEAD_BYTES   4u
#define CLEAR_TAG_BYTES    16u
#define CLEAR_DATA_BYTES   (60u << 10)
#define CLEAR_RECORD_BYTES (CLEAR_HEAD_BYTES + CLEAR_DATA_BYTES + CLEAR_TAG_BYTES)
#define CLEAR_IN_BYTES     (2 * CLEAR_RECORD_BYTES)
#define CLEAR_PIECES_MAX   64

/* One direction. */
struct clear_way {
    EVP_CIPHER_CTX *context;
    uint64_t number; /* of the next record */
};

struct auth_clear {
    struct auth_out *out;
    struct clear_way way_in, way_out;
    uint8_t *in; /* NULL: no unread input */
    size_t in_begin, in_end;
    size_t checked_bytes; /* verified data at in_begin; the record's tag follows */
};

/* ---- life ------------------------------------------------------------------------------------ */

static bool way_init(struct clear_way *way, const uint8_t *key, int is_out)
{
    way->context = EVP_CIPHER_CTX_new();
    return way->context &&
           EVP_CipherInit_ex(way->context, EVP_chacha20_poly1305(), NULL, key, NULL, is_out) == 1;
}

enum gfs_err auth_clear_new(struct auth_out *out, const uint8_t keys[2 * AUTH_CLEAR_KEY_BYTES],
                            bool is_outgoing, struct auth_clear **ret_clear)
{
    const uint8_t *to_server = keys, *to_client = keys + AUTH_CLEAR_KEY_BYTES;
    struct auth_clear *clear = calloc(1, sizeof(*clear));

    if (!clear)
        return GFS_ERR_NO_MEMORY;
    clear->out = out;
    if (!way_init(&clear->way_out, is_outgoing ? to_server : to_client, 1) ||
        !way_init(&clear->way_in, is_outgoing ? to_client : to_server, 0)) {
        auth_clear_free(clear);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_clear = clear;
    return GFS_OK;
}

void auth_clear_free(struct auth_clear *clear)
{
    if (!clear)
        return;
    EVP_CIPHER_CTX_free(clear->way_in.context);
    EVP_CIPHER_CTX_free(clear->way_out.context);
    free(clear->in);
    free(clear);
}

/* ---- tags ------------------------------------------------------------------------------------ */

static bool tag_begin(struct clear_way *way)
{
    uint8_t nonce[12] = {0};

    le64_put(nonce, way->number++);
    return EVP_CipherInit_ex(way->context, NULL, NULL, NULL, nonce, -1) == 1;
}

static bool tag_add(struct clear_way *way, const void *data, size_t bytes)
{
    int added;

    return EVP_CipherUpdate(way->context, NULL, &added, data, (int)bytes) == 1;
}

static bool tag_end(struct clear_way *way, uint8_t ret_tag[CLEAR_TAG_BYTES])
{
    uint8_t nothing[16];
    int bytes;

    return EVP_CipherFinal_ex(way->context, nothing, &bytes) == 1 &&
           EVP_CIPHER_CTX_ctrl(way->context, EVP_CTRL_AEAD_GET_TAG, CLEAR_TAG_BYTES, ret_tag) == 1;
}

static bool tag_is_right(struct clear_way *way, const uint8_t *record, size_t bytes)
{
    uint8_t tag[CLEAR_TAG_BYTES], nothing[16];
    int ended;

    memcpy(tag, record + bytes, CLEAR_TAG_BYTES);
    return tag_begin(way) &&
           EVP_CIPHER_CTX_ctrl(way->context, EVP_CTRL_AEAD_SET_TAG, CLEAR_TAG_BYTES, tag) == 1 &&
           tag_add(way, record, bytes) && EVP_CipherFinal_ex(way->context, nothing, &ended) == 1;
}

/* ---- read ------------------------------------------------------------------------------------ */

/* Like recv; appends to the buffered input. */
static ssize_t receive_more(struct auth_clear *clear)
{
    size_t staged = clear->in_end - clear->in_begin;

    if (!clear->in) {
        clear->in = malloc(CLEAR_IN_BYTES);
        if (!clear->in) {
            errno = ENOMEM;
            return -1;
        }
    }
    if (clear->in_begin > 0) {
        memmove(clear->in, clear->in + clear->in_begin, staged);
        clear->in_begin = 0;
        clear->in_end = staged;
    }
    return recv(clear->out->fd, clear->in + staged, CLEAR_IN_BYTES - staged, MSG_DONTWAIT);
}

/* 1: a verified record is ready. Otherwise like recv; EPROTO: the record is damaged or forged. */
static ssize_t next_record(struct auth_clear *clear)
{
    for (;;) {
        size_t staged = clear->in_end - clear->in_begin;
        ssize_t got;

        if (staged >= CLEAR_HEAD_BYTES) {
            uint32_t length = le32_get(clear->in + clear->in_begin);

            if (length == 0 || length > CLEAR_DATA_BYTES) {
                errno = EPROTO;
                return -1;
            }
            if (staged >= CLEAR_HEAD_BYTES + length + CLEAR_TAG_BYTES) {
                if (!tag_is_right(&clear->way_in, clear->in + clear->in_begin,
                                  CLEAR_HEAD_BYTES + length)) {
                    errno = EPROTO;
                    return -1;
                }
                clear->in_begin += CLEAR_HEAD_BYTES;
                clear->checked_bytes = length;
                return 1;
            }
        }
        got = receive_more(clear);
        if (got <= 0)
            return got;
        clear->in_end += (size_t)got;
    }
}

static void take(struct auth_clear *clear, void *place, size_t bytes)
{
    memcpy(place, clear->in + clear->in_begin, bytes);
    clear->in_begin += bytes;
    clear->checked_bytes -= bytes;
    if (clear->checked_bytes == 0)
        clear->in_begin += CLEAR_TAG_BYTES;
}

/* Bytes read before EOF or EAGAIN are returned first. */
static ssize_t read_ended(struct auth_clear *clear, ssize_t ended, size_t total)
{
    int saved_errno = errno;

    if (clear->in_begin == clear->in_end) {
        free(clear->in);
        clear->in = NULL;
        clear->in_begin = clear->in_end = 0;
    }
    errno = saved_errno;
    return total > 0 && (ended == 0 || errno == EAGAIN) ? (ssize_t)total : ended;
}

ssize_t auth_clear_read(struct auth_clear *clear, const struct iovec *iov, int count)
{
    size_t total = 0;

    for (int i = 0; i < count; i++) {
        for (size_t at = 0; at < iov[i].iov_len;) {
            if (clear->checked_bytes == 0) {
                ssize_t got = next_record(clear);

                if (got <= 0)
                    return read_ended(clear, got, total);
            }
            size_t bytes = min_u64(iov[i].iov_len - at, clear->checked_bytes);
            take(clear, (uint8_t *)iov[i].iov_base + at, bytes);
            at += bytes;
            total += bytes;
        }
    }
    return (ssize_t)total;
}

/* ---- write ----------------------------------------------------------------------------------- */

/* Buffers the part of a record that the socket did not accept. */
static bool keep_left(struct auth_out *out, const struct iovec *pieces, int count, size_t bytes,
                      size_t put)
{
    bool kept = auth_out_reserve(out, bytes - put);

    for (int i = 0; kept && i < count; i++) {
        size_t skip = put < pieces[i].iov_len ? put : pieces[i].iov_len;

        put -= skip;
        kept =
            auth_out_add(out, (const uint8_t *)pieces[i].iov_base + skip, pieces[i].iov_len - skip);
    }
    return kept;
}

/* Takes as much of iov as fits in one record. */
static int fill(const struct iovec *iov, int count, struct iovec *ret_pieces, size_t *ret_total)
{
    int filled = 0;
    size_t total = 0;

    for (int i = 0; i < count && filled < CLEAR_PIECES_MAX && total < CLEAR_DATA_BYTES; i++) {
        size_t bytes = min_u64(iov[i].iov_len, CLEAR_DATA_BYTES - total);
        if (bytes > 0)
            ret_pieces[filled++] = (struct iovec){iov[i].iov_base, bytes};
        total += bytes;
    }
    *ret_total = total;
    return filled;
}

static bool seal(struct clear_way *way, const struct iovec *pieces, int count,
                 uint8_t ret_tag[CLEAR_TAG_BYTES])
{
    bool done = tag_begin(way);

    for (int i = 0; done && i < count; i++)
        done = tag_add(way, pieces[i].iov_base, pieces[i].iov_len);
    return done && tag_end(way, ret_tag);
}

ssize_t auth_clear_write(struct auth_clear *clear, const struct iovec *iov, int count)
{
    struct iovec pieces[CLEAR_PIECES_MAX + 2];
    struct msghdr msg = {.msg_iov = pieces};
    uint8_t tag[CLEAR_TAG_BYTES];
    uint32_t length;
    size_t total, record;
    ssize_t put;
    int filled;

    filled = fill(iov, count, pieces + 1, &total);
    if (total == 0)
        return 0;
    length = htole32((uint32_t)total);
    pieces[0] = (struct iovec){&length, sizeof(length)};
    if (!seal(&clear->way_out, pieces, filled + 1, tag)) {
        errno = EPROTO;
        return -1;
    }
    pieces[filled + 1] = (struct iovec){tag, sizeof(tag)};
    msg.msg_iovlen = (size_t)filled + 2;
    put = sendmsg(clear->out->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (put < 0 && errno != EAGAIN && errno != ENOBUFS && errno != EINTR)
        return -1;
    put = put > 0 ? put : 0;
    record = CLEAR_HEAD_BYTES + total + CLEAR_TAG_BYTES;
    if ((size_t)put < record && !keep_left(clear->out, pieces, filled + 2, record, (size_t)put)) {
        errno = ENOMEM;
        return -1;
    }
    return (ssize_t)total;
}
