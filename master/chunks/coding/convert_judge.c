/* Which conversion a chunk needs, and what it costs. Layer 5. */
#include "convert.h"

#include "common/health/health.h"

#define QUIET_FIRST_MS 10000U

const char *convert_kind_name(enum convert_kind kind)
{
    static const char *const NAMES[] = {
        [CONVERT_NOTHING] = "nothing", [CONVERT_ENCODE] = "encode", [CONVERT_DECODE] = "decode",
        [CONVERT_OVERLAY] = "overlay", [CONVERT_FILL] = "fill",
    };
    return NAMES[kind];
}

static const struct {
    const char *name, *text;
} WAITS[CONVERT_WAITS] = {
    [CONVERT_WAIT_TURN] = {"queued", "waiting for other conversions"},
    [CONVERT_WAIT_HOT] = {"hot", "the file was changed less than code_after_s ago"},
    [CONVERT_WAIT_WRITTEN] = {"written", "the file is being written"},
    [CONVERT_WAIT_SHARED] = {"shared", "the policies of the files that share it are being read"},
    [CONVERT_WAIT_REPAIR] = {"repair", "lost replicas and parts are repaired first"},
    [CONVERT_WAIT_UNREADABLE] =
        {"unreadable", "too few replicas or parts are reachable, or they differ; see gfsctl fsck"},
    [CONVERT_WAIT_SERVERS] = {"servers", "too few suitable chunkservers are up; add some, or "
                                         "choose a smaller code"},
    [CONVERT_WAIT_SPACE] = {"space", "too few chunkservers have free space; add space or remove "
                                     "files"},
    [CONVERT_WAIT_UPGRADE] = {"upgrade", "a master or chunkserver runs a release without erasure "
                                         "coding; upgrade it"},
    [CONVERT_WAIT_METADATA] = {HEALTH_WAIT_METADATA,
                               "a chunkserver has not reported to this master, or the "
                               "metadata was restored; see gfsctl df and orphans"},
    [CONVERT_WAIT_FAILING] = {"failing", "the last attempts failed; see gfsctl events"},
};

const char *convert_wait_name(enum convert_wait wait)
{
    return WAITS[wait].name;
}

const char *convert_wait_text(enum convert_wait wait)
{
    return WAITS[wait].text;
}

enum convert_kind convert_judge(const struct layout *layout, uint32_t length_bytes,
                                struct code wanted, uint32_t min_bytes)
{
    if (layout->replicas == 0 && code_equal(layout->striping.code, wanted)) {
        return CONVERT_NOTHING;
    }
    if (wanted.data != 0 && length_bytes > 0 && length_bytes >= min_bytes) {
        return CONVERT_ENCODE;
    }
    if (layout->first_part == 0) {
        return CONVERT_NOTHING;
    }
    return layout->replicas == 0 ? CONVERT_DECODE : CONVERT_FILL;
}

uint64_t convert_quiet_ms(uint16_t codings, uint64_t max_ms)
{
    uint64_t quiet_ms = QUIET_FIRST_MS;
    for (; codings > 1 && quiet_ms < max_ms; codings--) {
        quiet_ms *= 2;
    }
    return quiet_ms < max_ms ? quiet_ms : max_ms;
}

segment_set convert_widen(const struct striping *striping, segment_set needed)
{
    segment_set left = striping_unfilled(striping, 0, striping->coded_bytes) & ~needed;
    segment_set segments = needed;
    while (needed != 0 && left != 0 &&
           segments_count(segments) < segments_count(striping->filled)) {
        /* Writers mostly go forward. */
        segment_set ahead = left & ~(needed ^ (needed - 1));
        segment_set next = (segment_set)1 << segments_first(ahead != 0 ? ahead : left);
        segments |= next;
        left &= ~next;
    }
    return segments;
}
