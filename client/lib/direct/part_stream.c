#include "part_stream.h"

#include <assert.h>

#include "client/lib/retry/retry.h"

void part_stream_add(struct part_stream *stream, bool is_last)
{
    assert(!stream->has_last && stream->burst > 0 && stream->least <= stream->part_count);
    stream->added++;
    stream->has_last = is_last;
}

static uint32_t live_parts(const struct part_stream *stream)
{
    return ((1U << stream->part_count) - 1) & ~stream->given_up;
}

static bool is_live(const struct part_stream *stream, uint32_t part)
{
    return (live_parts(stream) >> part & 1) != 0;
}

bool part_stream_next(struct part_stream *stream, uint64_t now_ms, struct part_send *ret_send)
{
    stream->wake_ms = 0;
    for (uint32_t i = 0; i < stream->part_count && stream->err == GFS_OK; i++) {
        struct part_progress *part = &stream->parts[i];
        if (!is_live(stream, i) || part->sent == stream->added) {
            continue;
        }
        if (now_ms >= part->wait_until_ms) {
            assert(part->sent >= stream->released);
            if (part->wait_until_ms != 0) { /* a writer that pauses makes no retries */
                part->stuck_since_ms += now_ms - part->wait_until_ms;
                part->wait_until_ms = 0;
            }
            uint32_t left = stream->added - part->sent;
            *ret_send =
                (struct part_send){.part = i, .attempt = part->attempt, .slice = part->sent};
            part->sent += left < stream->burst ? left : stream->burst;
            ret_send->end = part->sent;
            return true;
        }
        if (stream->wake_ms == 0 || part->wait_until_ms < stream->wake_ms) {
            stream->wake_ms = part->wait_until_ms;
        }
    }
    return false;
}

/* SHORT and NO_CHUNK may only mean that the request has overtaken another. */
static bool may_pass(enum gfs_err err)
{
    return gfs_err_class(err) == GFS_ERR_CLASS_RETRY || err == GFS_ERR_TOKEN ||
           err == GFS_ERR_SHORT || err == GFS_ERR_NO_CHUNK;
}

static void judge(struct part_stream *stream, uint32_t part, enum gfs_err err, uint64_t stuck_ms)
{
    bool is_hopeless = !may_pass(err) || stuck_ms >= stream->timeout_ms;
    bool is_suspect = err == GFS_ERR_TIMEOUT || (err != GFS_ERR_BUSY && err != GFS_ERR_TOKEN &&
                                                 stuck_ms >= PART_STREAM_GRACE_MS);
    bool has_spare = (uint32_t)__builtin_popcount(live_parts(stream)) > stream->least;
    if (!is_hopeless && !(is_suspect && (has_spare || stream->released == 0))) {
        return;
    }
    stream->given_up |= 1U << part;
    if (stream->released == 0 || !has_spare) {
        stream->err = err;
    }
}

void part_stream_answered(struct part_stream *stream, const struct part_send *send,
                          const struct part_answer *answer)
{
    struct part_progress *part = &stream->parts[send->part];
    if (stream->err != GFS_OK || !is_live(stream, send->part) || send->attempt != part->attempt ||
        send->end <= part->acked) {
        return;
    }
    assert(send->end <= part->sent);
    if (answer->err == GFS_OK) {
        part->acked = send->end;
        part->tries = 0;
        return;
    }
    if (part->tries++ == 0) {
        part->stuck_since_ms = answer->now_ms;
    }
    part->attempt++;
    part->sent = part->acked;
    part->wait_until_ms =
        answer->now_ms + retry_backoff_ms(part->tries, answer->hint_ms, answer->random);
    stream->wants_tokens |= answer->err == GFS_ERR_TOKEN;
    judge(stream, send->part, answer->err, answer->now_ms - part->stuck_since_ms);
}

bool part_stream_all_have(const struct part_stream *stream, uint32_t slices)
{
    for (uint32_t i = 0; i < stream->part_count; i++) {
        if (is_live(stream, i) && stream->parts[i].acked < slices) {
            return false;
        }
    }
    return stream->err == GFS_OK;
}

bool part_stream_release(struct part_stream *stream)
{
    if (!part_stream_all_have(stream, stream->released + 1)) {
        return false;
    }
    stream->released++;
    return true;
}

uint32_t part_stream_stored(const struct part_stream *stream)
{
    return stream->has_last && part_stream_all_have(stream, stream->added) ? live_parts(stream) : 0;
}
