/* The list of running conversions, and the writers that wait for them. Layer 6. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "coding_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_convert.h"

#define RETRYING_LEASES 4U /* the least code_retry_leases for a client that reports a failure */

#define JOBS_MAX 256U

void converts_wake(struct service_converts *converts, uint64_t at_ms)
{
    uint64_t now_ms = loop_now_ms();
    if (at_ms < converts->due_ms && !service_is_stopping(converts->service)) {
        converts->due_ms = at_ms;
        loop_timer_arm(&converts->timer, at_ms > now_ms ? at_ms - now_ms : 0);
    }
}

struct service_job *converts_find(const struct service_converts *converts, uint64_t handle)
{
    struct service_job *job = NULL;
    DL_FOREACH (converts->jobs, job) {
        if (job->core.plan.origin.handle == handle && job->core.err == GFS_OK &&
            !job->is_committed) {
            break;
        }
    }
    return job;
}

struct service_job *converts_add(struct service_converts *converts, const struct service_job *draft,
                                 const struct convert_plan *plan)
{
    assert(converts_find(converts, plan->origin.handle) == NULL);
    struct service_job *job = converts->job_count < JOBS_MAX ? malloc(sizeof(*job)) : NULL;
    if (job == NULL) {
        return NULL;
    }
    *job = *draft;
    job->service = job->round.service = converts->service;
    job->attempt = placement_random(service_random(job->service));
    for (uint32_t i = 0; i < plan->target_count; i++) {
        job->tasks[i].job = job;
        placement_note(service_registry(job->service), plan->targets[i]);
    }
    convert_begin(&job->core, plan);
    DL_APPEND(converts->jobs, job);
    converts->job_count++;
    converts->status.running += !job->is_for_writer;
    converts_wake(converts, 0);
    return job;
}

void converts_remove(struct service_converts *converts, struct service_job *take_job)
{
    assert(take_job->ops == NULL && converts->job_count > 0);
    DL_DELETE(converts->jobs, take_job);
    converts->job_count--;
    converts->status.running -= !take_job->is_for_writer;
    free(take_job);
}

uint32_t job_handle_count(const struct service_job *job)
{
    if (job->made == 0) {
        return 0;
    }
    return job->core.plan.kind == CONVERT_ENCODE ? job->core.plan.target_count : 1;
}

void job_answer(struct service_job *job, enum gfs_err err)
{
    struct op *ops = job->ops;
    job->ops = NULL;
    while (ops != NULL) {
        struct op *op = ops;
        ops = op->cow_next;
        op->cow_next = NULL;
        if (err != GFS_OK) {
            op_set_detail(op, "chunk %016llx is erasure-coded and cannot be made writable now: %s",
                          (unsigned long long)job->core.plan.origin.handle,
                          err == GFS_ERR_NO_SERVERS
                              ? "a chunkserver is full"
                              : gfs_err_text(job->core.err != GFS_OK ? job->core.err : err));
        }
        op->copied(op, err);
    }
}

bool service_convert_uses(const struct service *service, uint64_t handle)
{
    const struct service_job *job = NULL;
    DL_FOREACH (module_convert(service)->jobs, job) {
        if (job->core.plan.origin.handle == handle || handle - job->made < job_handle_count(job)) {
            return true;
        }
    }
    return false;
}

void service_convert_hold(struct service *service, uint64_t handle, enum convert_holder holder)
{
    uint64_t leases = service_options(service)->code_retry_leases;
    if (holder == CONVERT_HOLDER_RETRYING) {
        leases = MAX(leases, RETRYING_LEASES);
    }
    if (leases == 0) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    uint64_t until_ms = now_ms + (1 + leases) * service_options(service)->lease_ms;
    const struct convert_deadlines until = {.tracked_ms = until_ms,
                                            .untracked_ms =
                                                holder == CONVERT_HOLDER_TRACKED ? 0 : until_ms};
    convert_holds_add(&module_convert(service)->holds, handle, until, now_ms);
}

/* The holds of the previous leader are lost. A chunk's version does not tell whether it is that
 * old, because this leader raises it to settle the very write that may be retried. */
bool converts_had_unknown_writers(const struct service *service, uint64_t handle)
{
    const struct master_options *options = service_options(service);
    uint64_t age_ms = loop_now_ms() - module_servers(service)->started_ms;
    return handle < module_convert(service)->first_handle &&
           (service_is_starting(service) ||
            age_ms < options->code_retry_leases * options->lease_ms);
}

bool converts_may_be_retried(const struct service *service, const struct inode *file,
                             const struct chunk *chunk)
{
    return converts_had_unknown_writers(service, chunk->handle) ||
           convert_is_held(&module_convert(service)->holds, chunk->handle,
                           sessions_has_writer(service_sessions(service), inode_id(file)),
                           loop_now_ms());
}

const struct convert_status *service_convert_status(const struct service *service)
{
    return &module_convert(service)->status;
}
