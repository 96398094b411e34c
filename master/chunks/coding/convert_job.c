/* The state machine of one conversion. Layer 5. */
#include <assert.h>

#include "common/base/base.h"
#include "convert.h"

#define SLICE_BYTES (4U << 20) /* stored by one BUILD: enough for a bulk commit */

_Static_assert(CODE_PARTS_MAX <= LAYOUT_SERVERS_MAX, "each part has a task");

struct convert_origin convert_origin_of(const struct chunkmap *map, const struct chunk *chunk)
{
    return (struct convert_origin){.handle = chunk->handle,
                                   .version = chunk->version,
                                   .cuts = chunk->cuts,
                                   .codings = chunk_codings(map, chunk),
                                   .layout = chunk_layout(map, chunk)};
}

static bool has_same_parts(const struct convert_origin *one, const struct convert_origin *other)
{
    return one->handle == other->handle && one->codings == other->codings &&
           one->layout.first_part == other->layout.first_part &&
           one->layout.striping.has_overlay == other->layout.striping.has_overlay &&
           one->layout.striping.filled == other->layout.striping.filled;
}

bool convert_is_current(const struct convert_job *job, const struct convert_origin *now)
{
    const struct convert_origin *origin = &job->plan.origin;
    return has_same_parts(origin, now) && origin->version == now->version &&
           origin->cuts == now->cuts;
}

uint32_t convert_members(const struct convert_job *job, uint16_t ret_slots[LAYOUT_SERVERS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < job->plan.target_count; i++) {
        if (!job->tasks[i].failed) {
            ret_slots[count++] = job->plan.targets[i];
        }
    }
    return count;
}

/* ---- steps --------------------------------------------------------------------------------- */
static void fail(struct convert_job *job, enum gfs_err err)
{
    assert(err != GFS_OK);
    job->err = job->err != GFS_OK ? job->err : err;
}

static enum convert_step step_after(const struct convert_job *job)
{
    enum convert_kind kind = job->plan.kind;
    switch (job->step) {
    case CONVERT_BUILD:
        if (kind == CONVERT_OVERLAY) {
            return CONVERT_COMMIT;
        }
        return kind == CONVERT_ENCODE ? CONVERT_VERIFY : CONVERT_ROUND;
    case CONVERT_VERIFY:
        return CONVERT_COMMIT;
    default:
        return job->step + 1;
    }
}

static void enter(struct convert_job *job, enum convert_step step)
{
    const struct convert_plan *plan = &job->plan;
    assert(job->pending == 0);
    job->step = step;
    for (uint32_t i = 0; i < plan->target_count && plan->kind == CONVERT_ENCODE; i++) {
        if (step == CONVERT_BUILD) {
            job->tasks[i].done = code_part_bytes(plan->code, job->length_bytes, i) == 0;
        } else if (step == CONVERT_VERIFY) {
            job->tasks[i] = (struct convert_task){.done = i != plan->code.data};
        }
    }
}

void convert_begin(struct convert_job *job, const struct convert_plan *plan)
{
    const struct layout *layout = &plan->origin.layout;
    assert(plan->kind != CONVERT_NOTHING && plan->least <= plan->target_count);
    assert(plan->kind == CONVERT_ENCODE || layout->first_part != 0);
    assert(plan->kind == CONVERT_ENCODE || (plan->kind == CONVERT_FILL) == (layout->replicas > 0));
    *job = (struct convert_job){.plan = *plan, .length_bytes = layout->striping.coded_bytes};
    if (plan->kind == CONVERT_ENCODE && layout->replicas > 0) {
        enter(job, CONVERT_SETTLE);
    } else if (plan->kind == CONVERT_ENCODE || plan->kind == CONVERT_OVERLAY) {
        enter(job, CONVERT_RESERVE);
    } else {
        enter(job,
              plan->kind == CONVERT_FILL && plan->segments == 0 ? CONVERT_COMMIT : CONVERT_BUILD);
    }
}

void convert_stepped(struct convert_job *job, enum gfs_err err)
{
    assert(job->pending == 1 && job->step != CONVERT_BUILD && job->step != CONVERT_VERIFY);
    job->pending = 0;
    if (err != GFS_OK) {
        fail(job, err);
    } else if (job->err == GFS_OK) {
        enter(job, step_after(job));
    }
}

void convert_settled(struct convert_job *job, enum gfs_err err, uint32_t version,
                     uint32_t length_bytes, const struct convert_origin *now)
{
    assert(job->step == CONVERT_SETTLE || job->step == CONVERT_ROUND);
    if (err == GFS_OK && (now->version != version || !has_same_parts(&job->plan.origin, now))) {
        err = GFS_ERR_CHANGED;
    }
    if (err == GFS_OK && job->step == CONVERT_SETTLE) {
        /* Bytes beyond the committed length may be acknowledged, and be committed later. */
        job->length_bytes = length_bytes;
        err = length_bytes > 0 ? GFS_OK : GFS_ERR_CHANGED;
    }
    if (err == GFS_OK) {
        job->plan.origin = *now; /* the round may have ended a truncation */
    }
    convert_stepped(job, err);
}

void convert_cancel(struct convert_job *job, enum gfs_err err)
{
    if (job->step < CONVERT_COMMIT || (job->step == CONVERT_COMMIT && job->pending == 0)) {
        fail(job, err);
    }
}

/* ---- slices -------------------------------------------------------------------------------- */
/* The first run of wanted bytes from `offset` on; it is empty if there is none. */
static uint32_t find_run(const struct convert_job *job, uint32_t offset, uint32_t *ret_end)
{
    if (job->plan.kind == CONVERT_ENCODE) {
        *ret_end = job->length_bytes;
        return offset;
    }
    const struct striping wanted = {.coded_bytes = job->length_bytes,
                                    .segment_bytes = job->plan.origin.layout.striping.segment_bytes,
                                    .filled = ~job->plan.segments};
    while (offset < job->length_bytes && !striping_is_coded(&wanted, offset, ret_end)) {
        offset = *ret_end;
    }
    if (offset >= job->length_bytes) {
        *ret_end = job->length_bytes;
        return job->length_bytes;
    }
    return offset;
}

static struct convert_effect next_slice(const struct convert_job *job, uint32_t task)
{
    uint32_t most = SLICE_BYTES;
    if (job->plan.kind == CONVERT_ENCODE && job->step == CONVERT_BUILD) {
        most = min_u64(SLICE_BYTES * job->plan.code.data, GFS_BUILD_MAX_BYTES);
    }
    uint32_t end = 0;
    uint32_t offset = find_run(job, job->tasks[task].offset, &end);
    uint32_t length_bytes = min_u64(end - offset, most);
    return (struct convert_effect){
        .step = job->step,
        .task = task,
        .offset = length_bytes > 0 ? offset : 0,
        .length_bytes = length_bytes,
        .first = !job->tasks[task].begun,
        .last = find_run(job, offset + length_bytes, &end) == job->length_bytes,
    };
}

/* Such a server is left out. Any other error would hit the next try as well, or will pass. */
static bool is_targets_fault(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_CONN:
    case GFS_ERR_TIMEOUT:
    case GFS_ERR_STOPPING:
    case GFS_ERR_NO_SPACE:
    case GFS_ERR_READ_ONLY:
    case GFS_ERR_IO:
    case GFS_ERR_NO_CHUNK:
    case GFS_ERR_VERSION:
        return true;
    default:
        return false;
    }
}

void convert_built(struct convert_job *job, uint32_t task, enum gfs_err err)
{
    struct convert_task *self = &job->tasks[task];
    uint16_t members[LAYOUT_SERVERS_MAX];
    assert(self->calling && job->pending > 0);
    self->calling = false;
    job->pending--;
    if (err != GFS_OK) {
        self->failed = self->done = true;
        if (!is_targets_fault(err) || convert_members(job, members) < job->plan.least) {
            fail(job, err);
        }
    }
    bool all_done = job->pending == 0 && job->err == GFS_OK;
    for (uint32_t i = 0; i < job->plan.target_count; i++) {
        all_done = all_done && job->tasks[i].done;
    }
    if (all_done) {
        enter(job, step_after(job));
    }
}

static bool take_slice(struct convert_job *job, convert_admit_fn *admit, void *arg,
                       struct convert_effect *ret_effect)
{
    for (uint32_t i = 0; i < job->plan.target_count; i++) {
        struct convert_task *task = &job->tasks[i];
        if (task->done || task->calling) {
            continue;
        }
        const struct convert_effect slice = next_slice(job, i);
        if (admit(arg, &slice)) {
            *task = (struct convert_task){.offset = slice.offset + slice.length_bytes,
                                          .calling = true,
                                          .begun = true,
                                          .done = slice.last};
            job->pending++;
            *ret_effect = slice;
            return true;
        }
    }
    return false;
}

bool convert_next(struct convert_job *job, convert_admit_fn *admit, void *arg,
                  struct convert_effect *ret_effect)
{
    if (job->err == GFS_OK && (job->step == CONVERT_BUILD || job->step == CONVERT_VERIFY)) {
        return take_slice(job, admit, arg, ret_effect);
    }
    if (job->pending > 0) {
        return false;
    }
    job->pending = 1;
    *ret_effect = (struct convert_effect){.step = job->err == GFS_OK ? job->step : CONVERT_END};
    return true;
}
