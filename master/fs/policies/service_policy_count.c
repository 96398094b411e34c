/* Counts, in slices, the files and chunks below a directory that differ from its current policy. */
#include <stdlib.h>

#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "policies.h"
#include "policy.pb-c.h"

#define COUNT_SLICE    500u
#define COUNT_CHUNKS   2000u /* looked at in a slice */
#define COUNT_FAULTS   200u  /* in a reply */
#define COUNT_LEAST_MS 500u  /* reserved before the deadline for the reply */

struct policy_count {
    struct service_work work;
    struct op *op;
    Gfs__PolicyGetReply *reply;
    struct ns_walk walk;
    uint64_t at;    /* the file being scanned */
    uint32_t chunk; /* its next chunk */
    uint32_t chunks_left;
    struct repair_view view; /* of the current slice */
};

static void count_end(struct policy_count *take_count, enum gfs_err err)
{
    struct op *op = take_count->op;
    service_work_end(op->service, &take_count->work);
    ns_walk_release(&take_count->walk);
    free(take_count);
    op_conclude(op, err, NULL);
}

static bool has_too_few_racks(const struct chunkmap *map, const struct chunk *chunk,
                              const struct repair_health *health, uint64_t racks)
{
    struct spread parts = {0};
    for (uint32_t i = 0; i < health->parts.servers.count; i++) {
        if (health->parts.servers.servers[i]->up) {
            spread_add(&parts, health->parts.servers.servers[i]);
        }
    }
    return (health->parts.code.data > 0 && spread_score(&parts, 0, NULL, NULL).racks < racks) ||
           (chunk_has_replicas(map, chunk) &&
            spread_score(&health->good, 0, NULL, NULL).racks < racks);
}

/* False: the slice ended before the file's last chunk. */
static bool count_racks(struct policy_count *count, const struct inode *file, uint64_t racks)
{
    const struct service *service = count->op->service;
    struct inode_attr attr;
    struct repair_health health;
    ns_attr(service_ns(service), file, &attr);
    for (; count->chunk < attr.chunk_count; count->chunk++) {
        if (count->chunks_left == 0) {
            return false;
        }
        count->chunks_left--;
        const struct chunk *chunk = ns_chunk_at(service_ns(service), file, count->chunk);
        if (chunk != NULL && chunk->length_bytes > 0) {
            repair_health(&count->view, chunk, &health);
            count->reply->too_few_racks +=
                has_too_few_racks(count->view.map, chunk, &health, racks);
        }
    }
    return true;
}

/* Lists the policies set on this directory that cannot be met. */
static void count_faults(struct policy_count *count, const struct inode *dir)
{
    struct op *op = count->op;
    Gfs__PolicyGetReply *reply = count->reply;
    for (uint32_t key = 0; key < POLICY_KEYS && reply->n_faults < COUNT_FAULTS; key++) {
        char text[160];
        if (!service_policy_fault(op->service, dir, key, text, sizeof(text))) {
            continue;
        }
        Gfs__PolicyFault *fault = op_make_message(op, &gfs__policy_fault__descriptor);
        if (fault == NULL) {
            return;
        }
        fault->path = service_policy_path(op, dir);
        fault->text = op_copy_text(op, text);
        if (fault->text != NULL) {
            reply->faults[reply->n_faults++] = fault;
        }
    }
}

static enum ns_visit count_visit(void *arg, struct inode *inode)
{
    struct policy_count *count = arg;
    const struct namespace *ns = service_ns(count->op->service);
    struct inode_attr attr;
    struct policy_value value;
    ns_attr(ns, inode, &attr);
    const struct ns_user user = service_user(count->op->request);
    if (attr.type == INODE_DIR) {
        if (ns_access_file(ns, &user, attr.inode, false) != GFS_OK) {
            return NS_VISIT_OVER;
        }
        count_faults(count, inode);
        return NS_VISIT_ON;
    }
    if (count->at != attr.inode) {
        count->at = attr.inode;
        count->chunk = 0;
        count->reply->other_goal +=
            ns_policy(ns, inode, POLICY_GOAL, &value) && value.value != attr.goal;
        count->reply->other_chunk_size +=
            ns_policy(ns, inode, POLICY_CHUNK_SIZE, &value) && value.value != attr.chunk_size_bytes;
    }
    if (ns_policy(ns, inode, POLICY_RACKS, &value) && !count_racks(count, inode, value.value)) {
        return NS_VISIT_STOP;
    }
    count->at = 0;
    return NS_VISIT_OVER;
}

static void count_slice(struct service_work *work)
{
    struct policy_count *count = (struct policy_count *)work;
    if (count->op->request->deadline_ms <= loop_now_ms() + COUNT_LEAST_MS) {
        count_end(count, GFS_OK); /* reply with partial counts */
        return;
    }
    bool more = false;
    count->chunks_left = COUNT_CHUNKS;
    service_repair_view(count->op->service, &count->view);
    enum gfs_err err = ns_walk_run(service_ns(count->op->service), &count->walk, COUNT_SLICE,
                                   count_visit, count, &more);
    if (err != GFS_OK || !more) {
        count->reply->counted = true;
        count_end(count, err == GFS_ERR_STALE_HANDLE ? GFS_ERR_NOT_FOUND : err);
    }
}

static void count_stop(struct service_work *work)
{
    count_end((struct policy_count *)work, GFS_ERR_STOPPING);
}

void service_policy_count(struct op *op, const struct request *request)
{
    struct policy_count *count = calloc(1, sizeof(*count));
    if (count == NULL) {
        op_fail(op, GFS_ERR_NO_MEMORY, 0, NULL);
        return;
    }
    count->work.slice = count_slice;
    count->work.stop = count_stop;
    count->work.only_reads = true;
    count->op = op;
    count->reply = op->reply;
    count->reply->faults = op_alloc(op, COUNT_FAULTS, sizeof(Gfs__PolicyFault *));
    if (count->reply->faults == NULL) {
        free(count);
        op_finish(op);
        return;
    }
    ns_walk_init(&count->walk, inode_id(request->paths[0].at.inode));
    service_work_begin(op->service, &count->work);
}
