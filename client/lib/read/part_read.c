/* See part_read.h. Sets of parts have bit i for part i. Layer 6. */
#include "part_read.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "part_plan.h"
#include "read_plan.h"

/* One range of a part. */
struct fetch {
    struct read_try *try; /* NULL: not asked for */
    bool is_verified;
};

struct part_state {
    struct fetch cells;
    struct fetch table;
    struct read_tries failed_replicas;
};

struct part_read {
    struct gfs *fs;
    struct read_group *group;
    const struct location *location;
    struct part_plan plan;
    uint32_t missing;   /* data parts whose share is not in dest yet */
    uint32_t failed;    /* parts that this read gets nothing more from */
    uint32_t slow;      /* parts that are read only if the others are too few */
    uint32_t late;      /* the same, after the slow ones: this read has waited for them in vain */
    uint32_t suspected; /* the same, and last of all */
    uint32_t sources;   /* of the decoding that is being prepared; 0: none */
    uint32_t refuted;   /* the sources of the last decoding that failed its check */
    uint64_t hedge_not_before_ms;
    bool has_ended;
    enum gfs_err err; /* the failure that says most */
    char detail[READ_TRY_DETAIL_BYTES];
    struct part_state parts[CODE_PARTS_MAX];
};

static uint32_t part_count(const struct part_read *read)
{
    return code_parts(read->plan.striping.code);
}

static uint32_t first_parity(const struct part_read *read, uint32_t parts)
{
    uint32_t parity = parts & ~code_data_parts(read->plan.striping.code);
    assert(parity != 0);
    return (uint32_t)__builtin_ctz(parity);
}

/* ---- requests ------------------------------------------------------------------------------ */

/* The replica to ask, -1: none is left. fs->lock is held. */
static int pick_replica(const struct part_read *read, uint32_t part)
{
    const struct read_knowledge knowledge = {&read->fs->suspects, &read->fs->speed, loop_now_ms()};
    return read_plan_pick(&read->parts[part].failed_replicas, read->location->parts[part],
                          &knowledge, 0);
}

static void note_failure(struct part_read *read, uint32_t part, enum gfs_err err,
                         const char *detail)
{
    if (!read_plan_has_moved(read->err)) {
        read->err = err;
        (void)snprintf(read->detail, sizeof(read->detail), "part %u: %.140s", part, detail);
    }
}

static void fetch_drop(struct fetch *fetch)
{
    if (fetch->try != NULL) {
        read_try_give_up(fetch->try);
    }
    *fetch = (struct fetch){0};
}

static struct part_range fetch_range(const struct fetch *fetch)
{
    const struct read_try *try = fetch->try;
    if (try == NULL) {
        return (struct part_range){0};
    }
    return (struct part_range){try->chunk_offset, try->bytes, fetch->is_verified ? try->dest : NULL,
                               try->scatter.gap_bytes};
}

/* Asks for the range, unless the fetch has it or waits for it. False: the part has failed. */
static bool fetch_ask(struct part_read *read, uint32_t part, struct fetch *fetch,
                      struct part_range range)
{
    struct part_range asked = fetch_range(fetch);
    if (range.length_bytes == 0 ||
        (asked.offset <= range.offset &&
         range.offset + range.length_bytes <= asked.offset + asked.length_bytes)) {
        return true;
    }
    fetch_drop(fetch);
    pthread_mutex_lock(&read->fs->lock);
    const struct read_ask ask = {
        .location = read->location->parts[part],
        .replica = pick_replica(read, part),
        .chunk_offset = range.offset,
        .bytes = range.length_bytes,
        .dest = range.data,
        .gap_bytes = range.gap_bytes,
    };
    pthread_mutex_unlock(&read->fs->lock);
    if (ask.replica >= 0) {
        fetch->try = read_try_begin(read->fs, read->group, &ask);
        if (fetch->try != NULL) {
            return true;
        }
        note_failure(read, part, GFS_ERR_NO_MEMORY, gfs_err_text(GFS_ERR_NO_MEMORY));
    }
    read->failed |= 1U << part;
    return false;
}

/* True: a good answer has just come. */
static bool fetch_take(struct part_read *read, uint32_t part, struct fetch *fetch)
{
    char detail[READ_TRY_DETAIL_BYTES];
    if (fetch->try == NULL || fetch->is_verified || !read_try_is_done(fetch->try)) {
        return false;
    }
    enum gfs_err err = read_try_verify(fetch->try, detail);
    if (err != GFS_OK) {
        note_failure(read, part, err, detail);
        read->parts[part].failed_replicas.asked |= 1U << fetch->try->replica;
        fetch_drop(fetch);
        return false;
    }
    fetch->is_verified = true;
    return true;
}

static const struct buf *crc_table_of(const struct part_read *read, uint32_t part)
{
    return __atomic_load_n(&read->location->parts[part]->crc_table, __ATOMIC_ACQUIRE);
}

/* Later reads with the same location need not fetch it. */
static void keep_crc_table(struct location *part, struct buf *table)
{
    struct buf *none = NULL;
    if (!__atomic_compare_exchange_n(&part->crc_table, &none, buf_ref(table), false,
                                     __ATOMIC_RELEASE, __ATOMIC_RELAXED)) {
        buf_unref(table);
    }
}

static void take_answers(struct part_read *read)
{
    for (uint32_t part = 0; part < part_count(read); part++) {
        struct part_state *state = &read->parts[part];
        if (fetch_take(read, part, &state->table)) {
            keep_crc_table(read->location->parts[part], state->table.try->own);
        }
        if (!fetch_take(read, part, &state->cells)) {
            continue;
        }
        read->slow &= ~(1U << part);
        read->late &= ~(1U << part);
        read->suspected &= ~(1U << part);
        if ((read->missing >> part & 1) && state->cells.try->own != NULL) {
            const struct part_range have = fetch_range(&state->cells);
            part_plan_copy(&read->plan, part, &have);
        }
        read->missing &= ~(1U << part);
    }
}

static uint32_t choose_sources(const struct part_read *read, uint32_t late)
{
    uint32_t usable = ((1U << part_count(read)) - 1) & ~read->failed;
    uint32_t sources =
        part_plan_sources(&read->plan, usable & ~late & ~read->suspected, read->slow, 0);
    return sources != 0 ? sources : part_plan_sources(&read->plan, usable, late, read->suspected);
}

/* False: a part has failed, so the choice must be made again. */
static bool ask_parts(struct part_read *read)
{
    for (uint32_t part = 0; part < part_count(read); part++) {
        struct part_range range = {0};
        if (read->sources >> part & 1) {
            range = part_plan_cells(&read->plan, part);
        } else if (read->sources == 0 && (read->missing >> part & 1)) {
            range = part_plan_share(&read->plan, part);
        }
        if (!fetch_ask(read, part, &read->parts[part].cells, range)) {
            return false;
        }
    }
    if (read->sources == 0) {
        return true;
    }
    uint32_t part = first_parity(read, read->sources);
    struct part_range table = {.length_bytes =
                                   code_crc_table_bytes(read->plan.striping.length_bytes)};
    return crc_table_of(read, part) != NULL ||
           fetch_ask(read, part, &read->parts[part].table, table);
}

/* False: too few parts are left. */
static bool choose_and_ask(struct part_read *read)
{
    do {
        uint32_t sources = choose_sources(read, read->late);
        if (sources == 0 && (read->missing & read->failed) != 0) {
            return false;
        }
        read->sources = (read->missing & ~sources) != 0 ? sources : 0;
    } while (!ask_parts(read));
    return true;
}

/* ---- decoding ------------------------------------------------------------------------------ */

/* The parts whose answers are still needed. */
static uint32_t awaited_parts(const struct part_read *read)
{
    if (read->sources == 0) {
        return read->missing;
    }
    uint32_t parity = first_parity(read, read->sources);
    uint32_t awaited = crc_table_of(read, parity) == NULL ? 1U << parity : 0;
    for (uint32_t part = 0; part < part_count(read); part++) {
        const struct fetch *cells = &read->parts[part].cells;
        awaited |= (uint32_t)(cells->try != NULL && !cells->is_verified) << part;
    }
    return awaited & read->sources;
}

/* Decoding has succeeded. If that took only the exchange of one source, that source is wrong,
 * although it matches its own CRCs. */
static void report_refuted(const struct part_read *read)
{
    uint32_t part = first_parity(read, read->refuted);
    const struct read_try *try = read->parts[part].cells.try;
    if ((read->refuted & ~read->sources) == 1U << part && try != NULL) {
        fs_report_bad(read->fs, try->location->handle, try->location->version,
                      try->location->replicas[try->replica].server, GFS_ERR_CORRUPT);
    }
}

/* Either completes the read, or rules out a parity part. */
static void decode(struct part_read *read)
{
    struct part_range have[CODE_PARTS_MAX];
    uint32_t parity = first_parity(read, read->sources);
    for (uint32_t part = 0; part < part_count(read); part++) {
        if (read->missing >> part & 1) {
            fetch_drop(&read->parts[part].cells); /* a late answer must not reach dest any more */
        }
        have[part] = fetch_range(&read->parts[part].cells);
    }
    struct buf *scratch = buf_new((size_t)__builtin_popcount(read->missing) * GFS_BLOCK_SIZE_BYTES);
    if (scratch == NULL) {
        note_failure(read, parity, GFS_ERR_NO_MEMORY, gfs_err_text(GFS_ERR_NO_MEMORY));
        read->failed |= 1U << parity;
    } else if (!part_plan_decode(&read->plan, read->sources, read->missing, have,
                                 crc_table_of(read, parity)->data, scratch->data)) {
        note_failure(read, parity, GFS_ERR_CORRUPT, "a decoded block differs from its checksum");
        read->failed |= 1U << parity;
        read->refuted = read->sources;
    } else {
        read->missing = 0;
        if (read->refuted != 0) {
            report_refuted(read);
        }
    }
    buf_unref(scratch);
}

/* ---- slow parts ---------------------------------------------------------------------------- */

/* A part is slow only if enough others to decode it are much quicker. */
static bool is_slow(const struct part_read *read, const uint32_t *mean_us, uint32_t part)
{
    uint32_t quicker = 0;
    for (uint32_t other = 0; other < part_count(read); other++) {
        quicker += !(read->failed >> other & 1) &&
                   (uint64_t)mean_us[other] * SPEED_PART_FACTOR < mean_us[part];
    }
    return quicker >= read->plan.striping.code.data;
}

/* Marks the parts that have no replica, and those whose server is suspected or slow. */
static void judge_parts(struct part_read *read)
{
    struct gfs *fs = read->fs;
    uint64_t now_ms = loop_now_ms();
    const struct striping *striping = &read->plan.striping;
    uint32_t mean_us[CODE_PARTS_MAX] = {0};
    pthread_mutex_lock(&fs->lock);
    for (uint32_t part = 0; part < part_count(read); part++) {
        int replica = pick_replica(read, part);
        if (replica < 0) {
            read->failed |=
                (uint32_t)(code_part_bytes(striping->code, striping->length_bytes, part) > 0)
                << part;
            continue;
        }
        const uint8_t *server = read->location->parts[part]->replicas[replica].server;
        read->suspected |= (uint32_t)suspect_has(&fs->suspects, server, now_ms) << part;
        mean_us[part] = speed_recent_mean_us(&fs->speed, server, now_ms);
    }
    hedge_on_read(&fs->hedge, read->plan.end - read->plan.from);
    pthread_mutex_unlock(&fs->lock);
    for (uint32_t part = 0; part < part_count(read); part++) {
        read->slow |= (uint32_t)is_slow(read, mean_us, part) << part;
        if (read->suspected >> part & 1) {
            read_probe_suspects(fs, read->location->parts[part]);
        }
    }
}

/* Marks an awaited part as late if it is overdue and another can take its place. Returns when to
 * look again; 0: now. fs->lock is held. */
static uint64_t hedge_part(struct part_read *read, uint32_t part, uint64_t now_ms)
{
    struct gfs *fs = read->fs;
    const struct part_state *state = &read->parts[part];
    const struct read_try *try = state->cells.is_verified ? state->table.
    try : state
        ->cells.try;
    uint32_t others = choose_sources(read, read->late | 1U << part);
    if (try == NULL || others == 0 || (others >> part & 1)) {
        return UINT64_MAX;
    }
    uint32_t other = 31 - (uint32_t)__builtin_clz(others);
    int replica = pick_replica(read, other);
    if (replica < 0) {
        return UINT64_MAX;
    }
    uint32_t bytes = part_plan_cells(&read->plan, other).length_bytes;
    const uint8_t *server = read->location->parts[other]->replicas[replica].server;
    uint64_t late_ms = hedge_late_ms(speed_most_us(&fs->speed, server, bytes, now_ms), bytes,
                                     __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED));
    uint64_t due_ms = MAX(try->speed.began_ms + late_ms, read->hedge_not_before_ms);
    if (due_ms > now_ms) {
        return due_ms;
    }
    if (!read_try_take_hedge(try, bytes, now_ms)) {
        read->hedge_not_before_ms = now_ms + HEDGE_AGAIN_MS;
        return read->hedge_not_before_ms;
    }
    fs_count(&fs->hedges);
    read->late |= 1U << part;
    return 0;
}

static uint64_t hedge(struct part_read *read, uint32_t awaited)
{
    uint64_t look_ms = UINT64_MAX;
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&read->fs->lock);
    for (uint32_t part = 0; part < part_count(read) && look_ms != 0; part++) {
        if ((awaited & ~read->late) >> part & 1) {
            uint64_t due_ms = hedge_part(read, part, now_ms);
            look_ms = MIN(look_ms, due_ms);
        }
    }
    pthread_mutex_unlock(&read->fs->lock);
    return look_ms;
}

/* ---- the read ------------------------------------------------------------------------------ */

struct part_read *part_read_begin(struct gfs *fs, struct read_group *group,
                                  const struct location *location, uint32_t offset,
                                  uint32_t length_bytes, uint8_t *dest)
{
    struct part_read *read = calloc(1, sizeof(*read));
    if (read == NULL) {
        return NULL;
    }
    read->fs = fs;
    read->group = group;
    read->location = location;
    read->err = GFS_ERR_NO_REPLICA;
    part_plan_init(&read->plan, &location->striping, offset, length_bytes, dest);
    read->missing = part_plan_wanted(&read->plan);
    judge_parts(read);
    read->has_ended = !choose_and_ask(read);
    return read;
}

bool part_read_advance(struct part_read *read, uint64_t *ret_look_ms)
{
    while (!read->has_ended) {
        take_answers(read);
        if (read->missing == 0 || !choose_and_ask(read)) {
            read->has_ended = true;
            break;
        }
        uint32_t awaited = awaited_parts(read);
        if (awaited == 0) {
            decode(read);
            continue;
        }
        uint64_t look_ms = hedge(read, awaited);
        if (look_ms != 0) {
            *ret_look_ms = look_ms;
            return false;
        }
    }
    return true;
}

enum gfs_err part_read_result(const struct part_read *read, char ret_detail[READ_TRY_DETAIL_BYTES])
{
    char code[CODE_TEXT_BYTES];
    assert(read->has_ended);
    if (read->missing == 0) {
        return GFS_OK;
    }
    (void)snprintf(ret_detail, READ_TRY_DETAIL_BYTES,
                   "%d parts of its code %s are unavailable%s%.110s",
                   __builtin_popcount(read->failed), code_format(read->plan.striping.code, code),
                   read->detail[0] != '\0' ? "; " : "", read->detail);
    return read->err;
}

void part_read_free(struct part_read *read)
{
    for (uint32_t part = 0; read != NULL && part < part_count(read); part++) {
        fetch_drop(&read->parts[part].cells);
        fetch_drop(&read->parts[part].table);
    }
    free(read);
}
