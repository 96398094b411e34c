#include "write_stream.h"

#define STREAM_PUSH_MAX_MS  100u  /* a slower push means that the network is the limit */
#define STREAM_WRITE_MAX_MS 1000u /* well below the time-out of a WRITE */
#define STREAM_HOLD_MS      5000u
#define STREAM_GROWTH       4u

void write_stream_init(struct write_stream *stream, uint32_t extra_max, uint32_t request_bytes)
{
    uint32_t count =
        request_bytes >= WRITE_STREAM_LARGE_BYTES ? WRITE_STREAM_BYTES / request_bytes : 0;
    *stream = (struct write_stream){.extra_max = count < extra_max ? count : extra_max};
}

void write_stream_pushed(struct write_stream *stream, uint32_t exempt, bool wants_more,
                         uint64_t took_ms, uint64_t now_ms)
{
    if (wants_more && took_ms <= STREAM_PUSH_MAX_MS && now_ms >= stream->held_until_ms) {
        uint32_t extra = stream->extra + STREAM_GROWTH;
        stream->extra = extra < stream->extra_max ? extra : stream->extra_max;
    } else if (!wants_more && exempt < stream->extra) {
        stream->extra = exempt;
    } else if (stream->extra > 0) {
        stream->extra--;
    }
}

void write_stream_written(struct write_stream *stream, uint64_t took_ms, uint64_t now_ms)
{
    if (took_ms > STREAM_WRITE_MAX_MS) {
        write_stream_hold(stream, now_ms);
    }
}

void write_stream_hold(struct write_stream *stream, uint64_t now_ms)
{
    stream->extra = 0;
    stream->held_until_ms = now_ms + STREAM_HOLD_MS;
}

bool write_stream_has_more(const struct write_stream *stream, bool is_pushing)
{
    return stream->extra > 0 && (is_pushing || stream->run >= 2);
}
