/* Calls of gfs.h that explain: what is wrong, why, what if. */
#include "client/lib/reply/reply_module.h"
#include "explain.pb-c.h"

/* ---- fsck ----------------------------------------------------------------------------------- */

struct fsck_answer {
    struct gfs_check *check;
    struct gfs_found_page page;
};

static enum gfs_err fsck_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__FsckReply *reply = (const Gfs__FsckReply *)msg;
    struct fsck_answer *answer = arg;
    enum gfs_err err = reply_found_page(&answer->page, msg);
    if (err != GFS_OK) {
        return err;
    }
    answer->check->files += reply->files;
    answer->check->chunks += reply->chunks;
    answer->check->inode = reply->next->inode;
    answer->check->chunk = reply->next->chunk;
    answer->check->files_done = reply->next->files_done;
    answer->check->orphan = reply->next->orphan;
    answer->check->orphans_done = reply->next->orphans_done;
    answer->check->recount = reply->next->recount;
    answer->check->done = reply->next->done;
    return GFS_OK;
}

enum gfs_err gfs_fsck(struct gfs *fs, const char *path, struct gfs_check *check,
                      struct gfs_found_page *ret_page)
{
    enum gfs_err err = call_check_path("fsck", path);
    if (err != GFS_OK)
        return err;
    Gfs__CheckPlace place = GFS__CHECK_PLACE__INIT;
    Gfs__FsckRequest msg = GFS__FSCK_REQUEST__INIT;
    place.inode = check->inode;
    place.chunk = check->chunk;
    place.files_done = check->files_done;
    place.orphan = check->orphan;
    place.orphans_done = check->orphans_done;
    place.recount = check->recount;
    msg.path = call_bytes(path);
    msg.place = &place;
    struct fsck_answer answer = {.check = check};
    err = reply_ask(fs, GFS_MSG_FSCK, &msg.base, "fsck", path, fsck_take, &answer);
    if (err == GFS_OK)
        *ret_page = answer.page;
    return err;
}

/* ---- why ------------------------------------------------------------------------------------ */

enum gfs_err gfs_why(struct gfs *fs, const char *what, struct gfs_why **ret_why)
{
    Gfs__WhyRequest msg = GFS__WHY_REQUEST__INIT;
    if (what == NULL || *what == '\0')
        return failure_set(GFS_ERR_INVAL, "why: name a chunk, a path or a server");
    msg.what = call_bytes(what);
    return reply_ask(fs, GFS_MSG_WHY, &msg.base, "why", what, reply_why, (void *)ret_why);
}
