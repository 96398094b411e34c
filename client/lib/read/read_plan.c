#include "read_plan.h"

#define READ_PLAN_REQUEST_MS        20u
#define READ_PLAN_REQUEST_MIN_BYTES (256u << 10)
#define READ_PLAN_RATE_MIN_BYTES    (1u << 20) /* smaller reads give no useful rate */

uint32_t read_plan_request_bytes(uint32_t bytes_per_ms, uint32_t max_bytes)
{
    uint64_t wanted = (uint64_t)bytes_per_ms * READ_PLAN_REQUEST_MS;
    uint32_t bytes = READ_PLAN_REQUEST_MIN_BYTES;
    while (bytes < max_bytes && (bytes_per_ms == 0 || bytes * 2ull <= wanted))
        bytes *= 2;
    return bytes < max_bytes ? bytes : max_bytes;
}

uint32_t read_plan_window(uint32_t bytes_per_ms, uint32_t window, uint32_t request_bytes)
{
    bool is_fast = (uint64_t)bytes_per_ms * READ_PLAN_REQUEST_MS >= 2ull * window * request_bytes;
    return is_fast ? 2 * window : window;
}

uint32_t read_plan_widening(uint32_t data_parts, size_t window, uint32_t request_bytes)
{
    uint32_t times = 1;
    while (times < data_parts && window / times >= 4 &&
           request_bytes * times < GFS_READ_MAX_BYTES) {
        times *= 2;
    }
    return times;
}

uint32_t read_plan_rate(uint32_t bytes_per_ms, uint64_t bytes, uint64_t took_ms)
{
    if (bytes < READ_PLAN_RATE_MIN_BYTES)
        return bytes_per_ms;
    uint64_t rate = bytes / (took_ms > 0 ? took_ms : 1);
    if (bytes_per_ms != 0)
        rate = ((uint64_t)bytes_per_ms * 3 + rate) / 4;
    return rate < UINT32_MAX ? (uint32_t)rate : UINT32_MAX;
}

struct read_piece read_plan_cut(uint64_t offset, uint64_t end, uint32_t chunk_size_bytes,
                                uint32_t request_bytes)
{
    struct read_piece piece = {
        .file_offset = offset,
        .chunk_index = (uint32_t)(offset / chunk_size_bytes),
        .chunk_offset = (uint32_t)(offset % chunk_size_bytes),
    };
    uint64_t length = request_bytes - piece.chunk_offset % request_bytes;
    length = min_u64(length, chunk_size_bytes - piece.chunk_offset);
    piece.length_bytes = (uint32_t)min_u64(length, end - offset);
    return piece;
}

uint32_t read_plan_real_bytes(const struct read_piece *piece, const struct location *location)
{
    if (location->handle == 0 || piece->chunk_offset >= location->length_bytes)
        return 0;
    uint32_t real = location->length_bytes - piece->chunk_offset;
    return real < piece->length_bytes ? real : piece->length_bytes;
}

bool read_plan_outdated(const struct read_piece *piece, const struct location *location,
                        uint64_t file_size_bytes)
{
    return file_size_bytes > location->file_size_bytes &&
           read_plan_real_bytes(piece, location) < piece->length_bytes;
}

enum read_source read_plan_source(const struct striping *striping, uint32_t offset,
                                  uint32_t length_bytes)
{
    uint32_t end = 0;
    if (striping_unfilled(striping, offset, length_bytes) == 0) {
        return READ_FROM_REPLICAS;
    }
    return striping_is_coded(striping, offset, &end) && end - offset >= length_bytes
               ? READ_FROM_PARTS
               : READ_FROM_BOTH;
}

/* Sort key for choosing a replica; the lowest is asked first. */
struct rank {
    bool suspect;
    bool slow;
    uint32_t distance;
    bool cached;
    uint32_t units;
};

static bool rank_is_before(const struct rank *rank, const struct rank *other)
{
    if (rank->suspect != other->suspect)
        return other->suspect;
    if (rank->slow != other->slow)
        return other->slow;
    if (rank->distance != other->distance)
        return rank->distance < other->distance;
    if (rank->cached != other->cached) {
        return rank->cached;
    }
    return rank->units < other->units;
}

static uint32_t quickest_us(const struct location *location, const struct read_knowledge *knowledge)
{
    uint32_t quickest = UINT32_MAX;
    for (uint32_t i = 0; i < location->replica_count; i++) {
        uint32_t us =
            speed_mean_us(knowledge->speed, location->replicas[i].server, knowledge->now_ms);
        quickest = us < quickest ? us : quickest;
    }
    return quickest;
}

int read_plan_pick(const struct read_tries *tries, const struct location *location,
                   const struct read_knowledge *knowledge, uint32_t random)
{
    int best = -1;
    struct rank best_rank = {0};
    uint64_t quickest = quickest_us(location, knowledge);
    for (uint32_t n = 0; n < location->replica_count; n++) {
        uint32_t i = (n + random) % location->replica_count;
        const struct location_replica *replica = &location->replicas[i];
        if (tries->asked & (1u << i))
            continue;
        uint32_t mean_us = speed_mean_us(knowledge->speed, replica->server, knowledge->now_ms);
        struct rank rank = {
            .suspect = suspect_has(knowledge->suspects, replica->server, knowledge->now_ms),
            .slow = mean_us > quickest * (replica->near ? SPEED_NEAR_FACTOR : SPEED_SLOW_FACTOR),
            .distance = replica->near      ? 0
                        : replica->in_rack ? 1
                                           : 2,
            /* On a slow or busy link, the disks of the others are no slower. */
            .cached = i == 0 && location->is_first_cached && mean_us <= SPEED_FLOOR_US,
            .units = speed_units(knowledge->speed, replica->server),
        };
        if (best < 0 || rank_is_before(&rank, &best_rank)) {
            best = (int)i;
            best_rank = rank;
        }
    }
    return best;
}

bool read_plan_is_bad_replica(enum gfs_err err)
{
    return err == GFS_ERR_CORRUPT || err == GFS_ERR_SHORT;
}

uint32_t read_plan_suspect_ms(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_TIMEOUT:
        return 30000;
    case GFS_ERR_CONN:
    case GFS_ERR_STOPPING:
    case GFS_ERR_STARTING:
    case GFS_ERR_IO:
        return 15000;
    default:
        return 0;
    }
}

bool read_plan_has_moved(enum gfs_err err)
{
    return err == GFS_ERR_NO_CHUNK || err == GFS_ERR_STALE_VERSION;
}

bool read_plan_may_heal(enum gfs_err err)
{
    enum gfs_err_class class = gfs_err_class(err);
    return class == GFS_ERR_CLASS_RETRY || class == GFS_ERR_CLASS_ELSE;
}
