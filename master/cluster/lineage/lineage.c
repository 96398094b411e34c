#include "lineage.h"

#include <assert.h>
#include <endian.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "store.pb-c.h"

/* The keys begin with the letter of the heat record, so that older releases skip them. */
#define RUN_KEY_BYTES    5U
#define HANDLE_KEY_BYTES 9U /* of a chunk, and of a reserved handle */
#define RUN_MAX_BYTES    128U

#define POSITION_ANNOUNCED 1U /* nothing has changed yet, but marks are sent */

#define CLOCK_FROM_MS 1577836800000LL /* 2020 */
#define CLOCK_SPAN_MS (1LL << 41)     /* a clock outside of these 69 years is ignored */
#define CLOCK_SHIFT   21              /* handles per millisecond */
#define JUMP_RANDOM   (1ULL << 42)
#define JUMP_ORIGIN   (1ULL << 52) /* over a thousand runs of the history that was given up */
#define FOREIGN_MAX   (1ULL << 63) /* a higher handle comes from no master */

#define INODE_CLOCK_SHIFT  6 /* inode numbers per millisecond; the span takes half of all */
#define INODE_PHASE        (1ULL << 24)
#define INODE_PHASE_ORIGIN (1ULL << 32)

struct lineage {
    /* The loop's thread. */
    struct namespace *ns;
    struct lineage_run runs[LINEAGE_RUNS_MAX]; /* the oldest first */
    uint32_t count;
    uint64_t sent_position; /* the highest of the current run that was in a mark */

    /* The journal's thread. */
    struct journal_backend inner;

    pthread_mutex_t lock;
    struct lineage_run durable; /* the current run, as last committed */
};

/* ---- records ------------------------------------------------------------------------------- */

static void run_key(uint32_t epoch, uint8_t ret_key[RUN_KEY_BYTES])
{
    uint32_t big = htobe32(epoch);
    ret_key[0] = RECORD_KIND_RUN;
    memcpy(ret_key + 1, &big, sizeof(big));
}

static void put_run(const struct lineage_run *run, struct changes *changes)
{
    uint8_t key[RUN_KEY_BYTES];
    Gfs__RunRecord record = GFS__RUN_RECORD__INIT;
    run_key(run->epoch, key);
    record.id = run->id;
    record.position = run->position;
    record.changed_ms = run->changed_ms;
    record.skipped_handle = run->skipped_handle;
    record.first_handle = run->first_handle;
    record.next_handle = run->next_handle;
    record.accepted = run->accepted;
    record.forked = run->forked;
    record_put(changes, key, sizeof(key), &record.base);
}

static bool parse_run(const uint8_t *key, const uint8_t *value, size_t value_bytes,
                      struct lineage_run *ret_run)
{
    Gfs__RunRecord *record = gfs__run_record__unpack(NULL, value_bytes, value);
    if (record == NULL) {
        return false;
    }
    *ret_run = (struct lineage_run){
        .id = record->id,
        .epoch = be32_get(key + 1),
        .position = record->position,
        .changed_ms = record->changed_ms,
        .skipped_handle = record->skipped_handle,
        .first_handle = record->first_handle,
        .next_handle = record->next_handle,
        .accepted = record->accepted,
        .forked = record->forked,
    };
    gfs__run_record__free_unpacked(record, NULL);
    return true;
}

static void add_run(struct lineage *lineage, const struct lineage_run *run)
{
    if (lineage->count == LINEAGE_RUNS_MAX) {
        lineage->count--;
        memmove(lineage->runs, lineage->runs + 1, lineage->count * sizeof(*run));
    }
    lineage->runs[lineage->count++] = *run;
}

static enum gfs_err load_run(void *lineage, const struct change *record)
{
    struct lineage_run run;
    if (!parse_run(record->key, record->value, record->value_bytes, &run)) {
        return GFS_ERR_CORRUPT;
    }
    add_run(lineage, &run);
    return GFS_OK;
}

enum gfs_err lineage_load(struct kv *kv, struct namespace *ns, struct lineage **ret_lineage)
{
    struct lineage *lineage = calloc(1, sizeof(*lineage));
    if (lineage == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    lineage->ns = ns;
    pthread_mutex_init(&lineage->lock, NULL);
    enum gfs_err err = journal_load(kv, RECORD_TYPE_RUN, load_run, lineage);
    if (err != GFS_OK) {
        lineage_free(lineage);
        return err;
    }
    *ret_lineage = lineage;
    return GFS_OK;
}

void lineage_free(struct lineage *lineage)
{
    if (lineage != NULL) {
        pthread_mutex_destroy(&lineage->lock);
        free(lineage);
    }
}

/* ---- commits ------------------------------------------------------------------------------- */

static struct lineage_run durable_run(struct lineage *lineage)
{
    pthread_mutex_lock(&lineage->lock);
    struct lineage_run run = lineage->durable;
    pthread_mutex_unlock(&lineage->lock);
    return run;
}

/* What one commit does to the run. */
struct progress {
    struct lineage_run run;
    struct lineage_run next; /* a run that the commit begins; id 0: none */
    bool changed;
};

static enum gfs_err note_change(struct progress *progress, const struct change *change)
{
    uint8_t kind = change->key[0];
    if (record_is(RECORD_TYPE_RUN, change->key, change->key_bytes) && change->put) {
        return parse_run(change->key, change->value, change->value_bytes, &progress->next)
                   ? GFS_OK
                   : GFS_ERR_NO_MEMORY;
    }
    bool has_handle = record_is(RECORD_TYPE_CHUNK, change->key, change->key_bytes) ||
                      record_is(RECORD_TYPE_RESERVED_HANDLE, change->key, change->key_bytes);
    if (has_handle && be64_get(change->key + 1) >= progress->run.next_handle) {
        progress->run.next_handle = be64_get(change->key + 1) + 1;
    }
    /* A master writes these without any change to files, also while it is outdated. They would make
     * a fork of an idle start on a copy. */
    bool is_uptime = kind == RECORD_KIND_PAST && change->key_bytes == RECORD_NAME_KEY_BYTES &&
                     be64_get(change->key + 1) == 0;
    bool is_routine = record_kind_has(kind, RECORD_ROUTINE) || is_uptime;
    progress->changed = progress->changed || has_handle || !is_routine;
    return GFS_OK;
}

/* The record goes first: a crash may leave only the first changes of a commit. */
static enum gfs_err commit_with_run(const struct lineage *lineage, const struct lineage_run *run,
                                    const struct changes *const *list, size_t count)
{
    struct changes record;
    changes_init(&record);
    const struct changes **all = (const struct changes **)malloc((count + 1) * sizeof(*all));
    enum gfs_err err = all != NULL ? changes_reserve(&record, RUN_MAX_BYTES) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        put_run(run, &record);
        all[0] = &record;
        memcpy((void *)(all + 1), (const void *)list, count * sizeof(*all));
        err = lineage->inner.commit(lineage->inner.arg, all, count + 1);
    }
    free((void *)all);
    changes_release(&record);
    return err;
}

static enum gfs_err commit(void *arg, const struct changes *const *list, size_t count)
{
    struct lineage *lineage = arg;
    struct progress progress = {.run = durable_run(lineage)};
    struct lineage_run *run = &progress.run;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < count; i++) {
        struct change change;
        for (size_t at = 0; err == GFS_OK && changes_next(list[i], &at, &change);) {
            err = note_change(&progress, &change);
        }
    }
    if (err == GFS_OK && progress.changed && run->id != 0) {
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        run->changed_ms = (int64_t)now.tv_sec * 1000;
        run->position = (run->position > 0 ? run->position : POSITION_ANNOUNCED) + 1;
        err = commit_with_run(lineage, run, list, count);
    } else if (err == GFS_OK) {
        err = lineage->inner.commit(lineage->inner.arg, list, count);
    }
    if (err == GFS_OK) {
        pthread_mutex_lock(&lineage->lock);
        lineage->durable = progress.next.id != 0 ? progress.next : *run;
        pthread_mutex_unlock(&lineage->lock);
    }
    return err;
}

struct journal_backend lineage_backend(struct lineage *lineage, const struct journal_backend *inner)
{
    lineage->inner = *inner;
    return (struct journal_backend){.commit = commit, .arg = lineage};
}

enum gfs_err lineage_reserve_handle(uint64_t handle, struct changes *changes)
{
    uint8_t key[HANDLE_KEY_BYTES] = {RECORD_KIND_RESERVED_HANDLE};
    enum gfs_err err = changes_reserve(changes, CHANGES_HEAD_BYTES + sizeof(key));
    if (err == GFS_OK) {
        be64_put(key + 1, handle);
        changes_delete(changes, key, sizeof(key)); /* it never exists; only note_change looks */
    }
    return err;
}

/* ---- runs ---------------------------------------------------------------------------------- */

/* Brings the current run up to date with the journal's thread. NULL: there is no run. */
static const struct lineage_run *current_run(struct lineage *lineage)
{
    if (lineage->count == 0) {
        return NULL;
    }
    struct lineage_run durable = durable_run(lineage);
    struct lineage_run *last = &lineage->runs[lineage->count - 1];
    if (durable.id == last->id) {
        *last = durable;
    }
    return last;
}

static uint64_t first_handle(const struct lineage_start *start, uint64_t least, bool is_origin)
{
    int64_t clock_ms = start->now_ms - CLOCK_FROM_MS;
    if (clock_ms > 0 && clock_ms < CLOCK_SPAN_MS && (uint64_t)clock_ms << CLOCK_SHIFT > least) {
        least = (uint64_t)clock_ms << CLOCK_SHIFT;
    }
    if (start->above_handle >= least && start->above_handle < FOREIGN_MAX) {
        least = start->above_handle + 1;
    }
    uint64_t jump = (is_origin ? JUMP_ORIGIN : 0) + start->random % JUMP_RANDOM;
    return least <= UINT64_MAX - jump ? least + jump : UINT64_MAX;
}

/* Two runs that start from copies of the same metadata must not issue the same inode numbers, which
 * clients keep. So each starts at the time of day. If the metadata is ahead of that, it starts at
 * the next number with the same low bits, which differ between the runs too. */
static uint64_t first_inode(const struct lineage_start *start, uint64_t least, bool is_origin)
{
    int64_t clock_ms = start->now_ms - CLOCK_FROM_MS;
    uint64_t by_clock = (uint64_t)clock_ms << INODE_CLOCK_SHIFT;
    if (clock_ms > 0 && clock_ms < CLOCK_SPAN_MS && by_clock >= least) {
        return by_clock;
    }
    return least + (by_clock - least) % (is_origin ? INODE_PHASE_ORIGIN : INODE_PHASE);
}

enum gfs_err lineage_begin(struct lineage *lineage, const struct lineage_start *start,
                           struct changes *changes)
{
    assert(start->epoch > lineage_last_epoch(lineage));
    const struct lineage_run *last = current_run(lineage);
    uint64_t next = ns_handle_next(lineage->ns);
    bool is_origin = lineage_last_epoch(lineage) < ns_origin(lineage->ns)->epoch;
    bool is_new_cluster = next == 1 && last == NULL;
    struct lineage_run run = {
        .id = start->id | 1,
        .epoch = start->epoch,
        .position = start->announced ? POSITION_ANNOUNCED : 0,
        .changed_ms = last != NULL ? last->changed_ms : 0,
        .skipped_handle = next,
        .first_handle = is_new_cluster ? next : first_handle(start, next, is_origin),
        .accepted = start->accepted,
        .forked = start->forked,
    };
    run.next_handle = run.first_handle;
    if (is_origin) {
        run.skipped_handle = run.first_handle; /* the history that was given up issued some */
    } else if (last != NULL && next - last->next_handle <= NS_ID_RANGE) {
        /* Otherwise an older release, which records no runs, has claimed a range in between. */
        run.skipped_handle = last->next_handle;
    }
    enum gfs_err err = changes_hold(changes, 2 * (size_t)RUN_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    if (!is_new_cluster) {
        uint64_t inode = first_inode(start, ns_inode_next(lineage->ns), is_origin);
        err = ns_skip_inodes(lineage->ns, inode, changes);
    }
    if (err == GFS_OK) {
        err = ns_skip_handles(lineage->ns, run.first_handle, changes);
    }
    changes_unhold(changes, 2 * (size_t)RUN_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    if (lineage->count == LINEAGE_RUNS_MAX) {
        uint8_t key[RUN_KEY_BYTES];
        run_key(lineage->runs[0].epoch, key);
        changes_delete(changes, key, sizeof(key));
    }
    put_run(&run, changes);
    add_run(lineage, &run);
    lineage->sent_position = 0;
    return GFS_OK;
}

uint32_t lineage_last_epoch(const struct lineage *lineage)
{
    return lineage->count > 0 ? lineage->runs[lineage->count - 1].epoch : 0;
}

int64_t lineage_as_of_ms(const struct lineage *lineage)
{
    return lineage->count > 1 ? lineage->runs[lineage->count - 2].changed_ms : 0;
}

const struct lineage_run *lineage_origin_run(const struct lineage *lineage)
{
    uint32_t epoch = ns_origin(lineage->ns)->epoch;
    const struct lineage_run *first = NULL;
    for (uint32_t i = lineage->count; epoch != 0 && i > 0 && lineage->runs[i - 1].epoch >= epoch;) {
        first = &lineage->runs[--i];
    }
    return first == lineage->runs && lineage->count == LINEAGE_RUNS_MAX ? NULL : first;
}

bool lineage_is_first_run(const struct lineage *lineage)
{
    return lineage->count > 0 && lineage_origin_run(lineage) == &lineage->runs[lineage->count - 1];
}

bool lineage_skipped(const struct lineage *lineage, uint64_t handle)
{
    uint32_t low = 0; /* becomes the first run that begins above the handle */
    uint32_t high = lineage->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (lineage->runs[middle].first_handle <= handle) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < lineage->count && handle >= lineage->runs[low].skipped_handle &&
           lineage->runs[low].epoch >= ns_origin(lineage->ns)->epoch;
}

/* ---- marks --------------------------------------------------------------------------------- */

Gfs__HistoryMark *lineage_mark(struct lineage *lineage, struct lineage_mark *ret_mark)
{
    const struct lineage_run *current = current_run(lineage);
    assert(current != NULL);
    Gfs__HistoryMark *msg = &ret_mark->msg;
    gfs__history_mark__init(msg);
    msg->epoch = current->epoch;
    msg->points = ret_mark->list;
    for (uint32_t i = lineage->count; i > 0 && msg->n_points < LINEAGE_POINTS_MAX; i--) {
        const struct lineage_run *run = &lineage->runs[i - 1];
        if (run == current || run->position > 0) {
            Gfs__HistoryPoint *point = &ret_mark->points[msg->n_points];
            gfs__history_point__init(point);
            point->run = run->id;
            point->position = run->position;
            ret_mark->list[msg->n_points++] = point;
        }
    }
    lineage->sent_position = current->position;
    return msg;
}

static const struct lineage_run *find_run(const struct lineage *lineage, uint64_t id)
{
    for (uint32_t i = lineage->count; i > 0; i--) {
        if (lineage->runs[i - 1].id == id) {
            return &lineage->runs[i - 1];
        }
    }
    return NULL;
}

/* True if this history may have changes after the last point that the mark shares with it. */
static bool changed_since_fork(const struct lineage *lineage, const Gfs__HistoryMark *mark)
{
    for (size_t i = 0; i < mark->n_points && i < LINEAGE_POINTS_MAX; i++) {
        const struct lineage_run *run = find_run(lineage, mark->points[i]->run);
        if (run != NULL) {
            bool changed = run->position > mark->points[i]->position;
            while (++run < lineage->runs + lineage->count) {
                changed = changed || run->position > POSITION_ANNOUNCED;
            }
            return changed;
        }
    }
    return true; /* they parted long ago, or before runs were recorded */
}

bool lineage_has_point(struct lineage *lineage, uint64_t run_id, uint64_t position)
{
    const struct lineage_run *run = find_run(lineage, run_id);
    /* A process that was resumed from a snapshot of its memory keeps the run's id, and may pass the
     * position again. But it knows that it never sent that position. */
    return run != NULL &&
           position <= (run == current_run(lineage) ? lineage->sent_position : run->position);
}

enum lineage_verdict lineage_judge(struct lineage *lineage, const Gfs__HistoryMark *mark)
{
    if (mark == NULL || mark->n_points == 0 ||
        lineage_has_point(lineage, mark->points[0]->run, mark->points[0]->position)) {
        return LINEAGE_KNOWN;
    }
    if (mark->epoch < ns_origin(lineage->ns)->epoch) {
        return LINEAGE_ABANDONED;
    }
    if (lineage->count == LINEAGE_RUNS_MAX && mark->epoch < lineage->runs[0].epoch) {
        return LINEAGE_KNOWN; /* too old to check */
    }
    return changed_since_fork(lineage, mark) ? LINEAGE_FORKED : LINEAGE_BEHIND;
}
