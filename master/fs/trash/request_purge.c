/* PURGE: deletes the user's own entries from the trash, in slices. */
#include <stdio.h>
#include <stdlib.h>

#include "master/core/service/core.h"
#include "trash.pb-c.h"

#define PURGE_SLICE 500u
#define PURGES_MAX  16u /* at once */

struct purge_work {
    struct service_work work;
    struct op *op;
    struct ns_purge purge;
    struct ns_user user;
};

/* The path is inside a tree that is still in the trash: fail, or it would seem purged. */
static void fail_inside(struct op *op, const struct ns_purge *purge)
{
    char others[64] = "";
    if (purge->entries > 0) {
        snprintf(others, sizeof(others), " (%llu other %s purged)",
                 (unsigned long long)purge->entries,
                 purge->entries == 1 ? "entry was" : "entries were");
    }
    op_set_detail(op, "it is inside %s, removed as a whole; purge that%s", purge->holder, others);
    op_fail(op, GFS_ERR_INVAL, 0, op->detail);
}

static void purge_end(struct purge_work *take_purge, enum gfs_err err)
{
    struct op *op = take_purge->op;
    struct ns_purge purge = take_purge->purge;
    service_work_end(op->service, &take_purge->work);
    free(take_purge);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    if (purge.holder[0] != '\0') {
        fail_inside(op, &purge);
        return;
    }
    Gfs__PurgeReply *reply = op->reply;
    reply->entries = purge.entries;
    reply->files = purge.files;
    reply->directories = purge.directories;
    reply->bytes = purge.bytes;
    op_finish(op);
}

static void purge_slice(struct service_work *work)
{
    struct purge_work *purge = (struct purge_work *)work;
    struct service *service = purge->op->service;
    const Gfs__PurgeRequest *msg = (const void *)purge->op->request->msg;
    bool more = false;
    enum gfs_err err = GFS_ERR_TIMEOUT;
    if (purge->op->request->deadline_ms > loop_now_ms()) {
        err = ns_trash_purge(service_ns(service), &purge->purge, msg->path.data, msg->path.len,
                             PURGE_SLICE, service_changes(service), &more);
        service_save(service);
    }
    if (err != GFS_OK || !more) {
        purge_end(purge, err);
    }
}

static void purge_stop(struct service_work *work)
{
    purge_end((struct purge_work *)work, GFS_ERR_STOPPING);
}

static void start(struct op *op, struct request *request)
{
    struct service *service = op->service;
    struct purge_work *purge =
        service_work_count(service, purge_slice) < PURGES_MAX ? calloc(1, sizeof(*purge)) : NULL;
    if (purge == NULL) {
        op_fail(op, GFS_ERR_BUSY, 0, "too many purges are in progress");
        return;
    }
    purge->work.slice = purge_slice;
    purge->work.stop = purge_stop;
    purge->op = op;
    ns_purge_init(service_ns(service), &purge->purge);
    purge->user = request->user;
    purge->purge.user = &purge->user;
    service_work_begin(service, &purge->work);
}

static void parse(struct request *request)
{
    request->historic = true;
}

const struct request_type request_purge = {.parse = parse, .start = start};
