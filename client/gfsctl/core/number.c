#include "number.h"

#include <inttypes.h>

#include "common/base/base.h"
#include "gfs_limits.h"
#include "out.h"

enum ctl_exit number_count(const struct ctl *ctl, const char *label, const char *text, uint64_t min,
                           uint64_t max, uint64_t *ret_count)
{
    uint64_t count;
    if (value_parse_count(text, &count) && count >= min && count <= max) {
        *ret_count = count;
        return CTL_OK;
    }
    if (max > UINT32_MAX) {
        return ctl_usage(ctl, "%s: invalid number '%s'; write it as 10 or 5000", label, text);
    }
    return ctl_usage(ctl, "%s: '%s' is not a number from %" PRIu64 " to %" PRIu64, label, text, min,
                     max);
}

enum ctl_exit number_size(const struct ctl *ctl, const char *label, const char *text, uint64_t max,
                          uint64_t *ret_bytes)
{
    uint64_t bytes;
    if (!value_parse_size(text, &bytes)) {
        return ctl_usage(ctl, "%s: invalid size '%s'; write it as " VALUE_SIZE_FORMS, label, text);
    }
    if (bytes > max) {
        return ctl_usage(ctl, "%s: '%s' is larger than %s", label, text, OUT_SIZE(max));
    }
    *ret_bytes = bytes;
    return CTL_OK;
}

enum ctl_exit number_chunk_size(const struct ctl *ctl, const char *label, const char *text,
                                uint64_t *ret_bytes)
{
    uint64_t bytes;
    if (!value_parse_size(text, &bytes) || bytes < GFS_CHUNK_SIZE_MIN_BYTES ||
        bytes > GFS_CHUNK_SIZE_MAX_BYTES || (bytes & (bytes - 1))) {
        return ctl_usage(ctl, "%s: '%s' is not a power of two from 1M to 1G, such as 4M or 64MiB",
                         label, text);
    }
    *ret_bytes = bytes;
    return CTL_OK;
}

enum ctl_exit number_duration(const struct ctl *ctl, const char *label, const char *text,
                              uint64_t bare_ms, uint64_t min_ms, uint64_t max_ms, uint64_t *ret_ms)
{
    char min[VALUE_TEXT_BYTES], max[VALUE_TEXT_BYTES];
    uint64_t ns;
    if (!value_parse_duration(text, bare_ms * VALUE_MS_NS, &ns)) {
        return ctl_usage(ctl, "%s: invalid duration '%s'; write it as " VALUE_DURATION_FORMS, label,
                         text);
    }
    if (ns < min_ms * VALUE_MS_NS || ns > max_ms * VALUE_MS_NS) {
        value_format_duration(min_ms * VALUE_MS_NS, min);
        value_format_duration(max_ms * VALUE_MS_NS, max);
        return ctl_usage(ctl, "%s: '%s' is not a duration from %s to %s", label, text, min, max);
    }
    *ret_ms = ns / VALUE_MS_NS;
    return CTL_OK;
}

enum ctl_exit number_goal(struct ctl *ctl, const char *label, const char *text)
{
    uint64_t goal = 0;
    enum ctl_exit result = number_count(ctl, label, text, 1, GFS_GOAL_MAX, &goal);
    ctl->goal = (uint32_t)goal;
    return result;
}
