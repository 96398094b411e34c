/*
 * fsck: lists every unhealthy chunk with its file's path. A check of the root ends by verifying the
 * stored counts (service_recount.c). Each request checks one slice and the caller keeps the cursor,
 * so a caller that goes away leaves no state here.
 */

#include <stdio.h>
#include <string.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "service_explain.h"

#define FSCK_SLICE         5000u
#define FSCK_FOUND_MAX     200u         /* in a reply */
#define FSCK_REPLY_BYTES   (256u << 10) /* approximate limit on the findings */
#define FSCK_REPLICA_BYTES 200u
#define FSCK_ORPHANS_PAGE  1000u
#define FSCK_ORPHANS_MAX   100000u /* more are not listed */

struct fsck {
    struct op *op;
    const struct inode *top;
    Gfs__FsckReply *reply;
    struct repair_view view;
    struct safety_cache plans;
    size_t bytes;
    uint32_t coded; /* chunks judged */
};

/* What stands for the path of a file that only a snapshot or the trash has. */
static ProtobufCBinaryData holder_of(struct op *op, const struct inode *file)
{
    char text[GFS_PATH_MAX_BYTES] = "(trash)";
    struct path_name name;
    const struct inode *dir = history_holder(op->ns, file, &name);
    if (dir != NULL) {
        const ProtobufCBinaryData path = op_copy_path(op, dir);
        (void)snprintf(text, sizeof(text), "%.*s/" GFS_SNAPSHOTS_DIR "/%.*s", (int)path.len,
                       path.len > 1 ? (const char *)path.data : "", (int)name.len_bytes, name.data);
    }
    return op_copy(op, text, strlen(text));
}

static bool fsck_chunk(void *arg, const struct inode *file, uint32_t index,
                       const struct chunk *chunk)
{
    struct fsck *fsck = arg;
    struct explain_health health;
    const struct ns_user user = service_user(fsck->op->request);
    if (!ns_may_list(service_ns(fsck->op->service), &user, fsck->top, file)) {
        return true;
    }
    fsck->coded += chunk_stripe_set(fsck->view.map, chunk) != NULL;
    if (fsck->coded > FSCK_SLICE / EXPLAIN_CODED_COST) {
        return false;
    }
    const struct safety_policy policy = service_safety_policy(fsck->op->service, file);
    explain_health(&fsck->view, chunk,
                   safety_plan_cached(&fsck->plans, fsck->view.registry, &policy)->promised,
                   policy.label, &health);
    bool is_kept = health.found != 0 && ns_is_kept(fsck->op->ns, file);
    bool is_grave = (health.found & GFS_FOUND_LOST) != 0 || health.lacks_encryption;
    if (health.found == 0 || (is_kept && !is_grave)) {
        return true;
    }
    if (fsck->reply->n_found == FSCK_FOUND_MAX || fsck->bytes > FSCK_REPLY_BYTES) {
        return false;
    }
    Gfs__CheckedChunk *checked = explain_chunk(fsck->op, file, index, chunk, &health);
    if (checked == NULL) {
        return false;
    }
    checked->path = is_kept ? holder_of(fsck->op, file) : checked->path;
    fsck->reply->found[fsck->reply->n_found++] = checked;
    fsck->bytes += checked->path.len + (checked->n_replicas + 1) * FSCK_REPLICA_BYTES;
    return true;
}

/* True: all files were seen. */
static bool fsck_files(struct fsck *fsck, const Gfs__CheckPlace *from)
{
    struct op *op = fsck->op;
    struct ns_check place = {.inode = from->inode, .chunk = from->chunk};
    place.with_trash = inode_id(fsck->top) == NS_ROOT_INODE &&
                       service_user(op->request).ids == NULL &&
                       (service_replica_counts(op->service).lost > 0 ||
                        service_convert_status(op->service)->unsafe_chunks > 0);
    fsck->reply->found = op_alloc(op, FSCK_FOUND_MAX, sizeof(Gfs__CheckedChunk *));
    if (fsck->reply->found == NULL) {
        return false;
    }
    bool more =
        ns_check_run(service_ns(op->service), &place, fsck->top, FSCK_SLICE, fsck_chunk, fsck);
    fsck->reply->files = place.files;
    fsck->reply->chunks = place.chunks;
    fsck->reply->next->inode = place.inode;
    fsck->reply->next->chunk = place.chunk;
    return !more;
}

/* True: all were listed. */
static bool fsck_orphans(struct fsck *fsck, uint64_t from)
{
    struct op *op = fsck->op;
    struct service *service = op->service;
    struct collect_orphan *list = op_alloc(op, FSCK_ORPHANS_PAGE, sizeof(*list));
    Gfs__Orphan **orphans = op_make_list(op, &gfs__orphan__descriptor, FSCK_ORPHANS_PAGE);
    if (list == NULL || orphans == NULL || from >= FSCK_ORPHANS_MAX) {
        return true;
    }
    uint64_t at = from, now_ms = loop_now_ms();
    size_t count = collect_orphans(service_collect(service), &at, list, FSCK_ORPHANS_PAGE);
    for (size_t i = 0; i < count; i++) {
        const struct registry_server *server =
            registry_get(service_registry(service), list[i].slot);
        orphans[i]->handle = list[i].handle;
        orphans[i]->addr = op_copy_text(op, server->addr);
        orphans[i]->age_ms = now_ms - list[i].first_ms;
    }
    fsck->reply->orphans = orphans;
    fsck->reply->n_orphans = count;
    fsck->reply->next->orphan = at;
    return count < FSCK_ORPHANS_PAGE;
}

static void fsck_run(struct op *op, const struct inode *top, const Gfs__CheckPlace *from)
{
    struct fsck fsck = {.op = op, .top = top};
    service_repair_view(op->service, &fsck.view);
    fsck.reply = op->reply;
    Gfs__CheckPlace *next = op_make_message(op, &gfs__check_place__descriptor);
    if (next == NULL) {
        return;
    }
    fsck.reply->next = next;
    if (!from->files_done) {
        next->files_done = fsck_files(&fsck, from);
    } else if (!from->orphans_done) {
        next->files_done = true;
        next->orphans_done = fsck_orphans(&fsck, from->orphan);
        next->done = next->orphans_done && inode_id(top) != NS_ROOT_INODE;
    } else {
        next->files_done = next->orphans_done = true;
        /* Admins only: the cursor can be forged, and the recount may name any directory. */
        next->done = service_user(op->request).ids != NULL ||
                     service_recount_run(op, from->recount, fsck.reply);
    }
}

static void parse(struct request *request)
{
    const Gfs__FsckRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_OWNER, REQUEST_READS);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__FsckRequest *msg = request->msg;
    static const Gfs__CheckPlace beginning = GFS__CHECK_PLACE__INIT;
    const struct ns_resolved *top = &request->paths[0].at;
    if (explain_is_early(op->service)) {
        return op_refuse(op, GFS_ERR_STARTING, "chunkservers have not reported yet");
    }
    if (top->err == GFS_OK) {
        fsck_run(op, top->inode, msg->place != NULL ? msg->place : &beginning);
    }
    return top->err;
}

const struct request_type request_fsck = {
    .flags = REQUEST_STATUS | REQUEST_PUBLIC,
    .parse = parse,
    .apply = apply,
};
