/*
 * part_stream: sends the parts of one chunk to their servers, slice by slice. Layer 5, pure.
 *
 * A slice is a run of whole stripes, and a request has one part's cells of a few slices. A server
 * takes a request only if it has all earlier cells, so an answer acknowledges those too. After a
 * failure the part is sent again from the first slice that is not acknowledged.
 *
 * A server that keeps failing is given up:
 *   no slice was released        the stream fails, and the shell writes replicas instead
 *   more than `least` are left   its part is dropped, and repair makes it after the commit
 *   otherwise                    the stream fails, but waits for the whole timeout if that may help
 *
 * Invariant: a slice is released only when every part that is not dropped has acknowledged it.
 */
#ifndef CLIENT_PART_STREAM_H
#define CLIENT_PART_STREAM_H

#include "common/coding/coding.h"
#include "gfs_err.h"

#define PART_STREAM_GRACE_MS 1000U /* for a server that cannot be reached */

struct part_progress {
    uint32_t sent, acked; /* slices */
    uint32_t attempt;     /* answers to earlier ones are ignored */
    uint32_t tries;       /* failures since the last progress */
    uint64_t stuck_since_ms, wait_until_ms;
};

struct part_stream {
    /* Set by the shell in a zeroed stream. */
    uint32_t part_count, least;
    uint32_t burst; /* slices in one request, at most */
    uint32_t timeout_ms;

    uint32_t added, released; /* slices */
    bool has_last;
    bool wants_tokens; /* cleared by the shell when it has new ones */
    uint32_t given_up; /* bit i: part i */
    enum gfs_err err;  /* sticky */
    uint64_t wake_ms;  /* set by part_stream_next: when to call it again; 0: never */
    struct part_progress parts[CODE_PARTS_MAX];
};

struct part_send {
    uint32_t part, attempt;
    uint32_t slice, end; /* the first, and the one after the last */
};

struct part_answer {
    enum gfs_err err;
    uint32_t hint_ms, random;
    uint64_t now_ms;
};

void part_stream_add(struct part_stream *stream, bool is_last);
/* The next request, which counts as sent. False: there is none now. */
bool part_stream_next(struct part_stream *stream, uint64_t now_ms, struct part_send *ret_send);
void part_stream_answered(struct part_stream *stream, const struct part_send *send,
                          const struct part_answer *answer);
/* Whether every part that is not dropped has acknowledged so many slices. */
bool part_stream_all_have(const struct part_stream *stream, uint32_t slices);
/* True: the oldest slice is not needed any more, and `released` counts it. */
bool part_stream_release(struct part_stream *stream);
/* The parts to commit; 0 until all that are not dropped are complete. */
uint32_t part_stream_stored(const struct part_stream *stream);

#endif
