/* The change of the metadata with which a conversion ends. Layer 6. */
#include <sys/param.h>

#include "master/chunks/placement/placement_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_convert.h"

static enum gfs_err commit_parts(struct service_job *job, struct chunk *chunk)
{
    struct service *service = job->service;
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct convert_plan *plan = &job->core.plan;
    char detail[RPC_DETAIL_MAX_BYTES];
    for (uint32_t i = 0; i < plan->target_count; i++) {
        if (!registry_is_up(service_registry(service), plan->targets[i])) {
            return GFS_ERR_CONN;
        }
    }
    if (job->core.length_bytes < chunk->length_bytes) {
        return GFS_ERR_CHANGED;
    }
    enum gfs_err err = service_format_reserve(service, RECORD_FORMAT_CODING, detail);
    if (err != GFS_OK) {
        return err;
    }
    uint64_t hole_bytes = job->core.length_bytes - MIN(job->data_bytes, job->core.length_bytes);
    const struct ns_parts parts = {.first = job->made,
                                   .hole_blocks = (uint16_t)(hole_bytes / GFS_BLOCK_SIZE_BYTES),
                                   .code = plan->code,
                                   .length_bytes = job->core.length_bytes,
                                   .encrypted = job->label == LABEL_ENCRYPTED};
    err = ns_chunk_encode(service_ns(service), chunk, &parts, service_changes(service));
    if (err != GFS_OK) {
        return err;
    }
    service_format_raise(service, RECORD_FORMAT_CODING);
    for (uint32_t i = 0; i < plan->target_count; i++) {
        struct chunk *part = chunkmap_find(map, job->made + i);
        if (part->length_bytes > 0) {
            service_locate(service, part, plan->targets[i], CHUNK_LOCATION_OK);
            service_keepers_begin(service, part);
        }
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        service_locate(service, chunk, chunk_location(map, chunk, i).server, CHUNK_LOCATION_STALE);
    }
    return GFS_OK;
}

/* The parts go as soon as the replicas hold everything. */
static enum gfs_err commit_segments(struct service_job *job, struct chunk *chunk)
{
    struct service *service = job->service;
    struct namespace *ns = service_ns(service);
    const struct striping striping = chunk_layout(ns_chunkmap(ns), chunk).striping;
    segment_set segments = job->core.plan.segments;
    if ((striping_unfilled(&striping, 0, striping.coded_bytes) & ~segments) == 0) {
        return ns_chunk_decode(ns, chunk, service_changes(service));
    }
    return ns_chunk_fill(ns, chunk, segments, service_changes(service));
}

static enum gfs_err commit_overlay(struct service_job *job, struct inode *file)
{
    struct service *service = job->service;
    struct namespace *ns = service_ns(service);
    struct chunk *overlay = NULL;
    enum gfs_err err = ns_chunk_replace(ns, file, job->index, job->made, service_wall_ms(),
                                        service_changes(service), &overlay);
    if (err != GFS_OK) {
        return err;
    }
    service_raise_goal(service, file, overlay);
    uint16_t members[LAYOUT_SERVERS_MAX];
    uint32_t count = convert_members(&job->core, members);
    for (uint32_t i = 0; i < count; i++) {
        service_locate(service, overlay, members[i], CHUNK_LOCATION_OK);
    }
    service_keepers_begin(service, overlay);
    /* Without memory the overlay stays empty, and the writer's next request fills it. */
    (void)commit_segments(job, overlay);
    return GFS_OK;
}

enum gfs_err job_commit(struct service_job *job, struct chunk *chunk)
{
    struct namespace *ns = service_ns(job->service);
    struct inode *file = ns_chunk_holder(ns, job->inode);
    bool needs_file = !job->is_for_writer || job->core.plan.kind == CONVERT_OVERLAY;
    if (needs_file && (file == NULL || ns_chunk_at(ns, file, job->index) != chunk)) {
        return GFS_ERR_CHANGED;
    }
    if (!job->is_for_writer && !planner_allows(job, file, chunk)) {
        return GFS_ERR_CHANGED;
    }
    switch (job->core.plan.kind) {
    case CONVERT_ENCODE:
        return commit_parts(job, chunk);
    case CONVERT_OVERLAY:
        return commit_overlay(job, file);
    default:
        return commit_segments(job, chunk);
    }
}
