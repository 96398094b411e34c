/* Calls of gfs.h on the trash. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/reply/reply_module.h"
#include "trash.pb-c.h"

/* *ret_context can be released after a failure too. */
static enum gfs_err context_for(const struct gfs_caller *caller, struct context *ret_context)
{
    *ret_context = (struct context){0};
    if (caller == NULL) {
        return GFS_OK;
    }
    if (!SIZED_IS_VALID(caller) || caller->group_count > GFS_CALLER_GROUPS_MAX ||
        (caller->group_count > 0 && caller->groups == NULL)) {
        return failure_set(GFS_ERR_INVAL, "the caller's struct_size or groups are not valid");
    }
    Gfs__Caller msg = GFS__CALLER__INIT;
    msg.uid = caller->uid;
    msg.gid = caller->gid;
    msg.groups = (uint32_t *)caller->groups;
    msg.n_groups = caller->group_count;
    enum gfs_err err = context_init(ret_context, &msg);
    return err == GFS_OK ? err : failure_set(err, "out of memory");
}

/* Without a caller the request is plain, which every master understands. */
static const struct context *context_or_null(const struct context *context)
{
    return context->msg.caller != NULL ? context : NULL;
}

static enum gfs_err undelete(struct gfs *fs, const struct context *context, const char *path,
                             const char *to, bool recursive)
{
    enum gfs_err err = call_check_path("undelete", path);
    if (err == GFS_OK && to != NULL)
        err = call_check_path("undelete", to);
    if (err != GFS_OK)
        return err;
    uint8_t id[FS_ID_BYTES];
    Gfs__UndeleteRequest msg = GFS__UNDELETE_REQUEST__INIT;
    msg.path = call_bytes(path);
    if (to != NULL)
        msg.to = call_bytes(to);
    msg.recursive = recursive;
    msg.op_id = fs_make_id(fs, id);
    msg.context = context_msg(context);
    struct gfs_attr attr;
    struct call call = {.type = GFS_MSG_UNDELETE,
                        .msg = &msg.base,
                        .take = reply_undeleted,
                        .arg = &attr,
                        .what = "undelete",
                        .path = path,
                        .context = context};
    return call_master(fs, &call);
}

enum gfs_err gfs_undelete_as(struct gfs *fs, const struct gfs_caller *caller, const char *path,
                             const char *to, bool recursive)
{
    struct context context;
    enum gfs_err err = context_for(caller, &context);
    if (err == GFS_OK) {
        err = undelete(fs, context_or_null(&context), path, to, recursive);
    }
    context_release(&context);
    return err;
}

enum gfs_err gfs_undelete(struct gfs *fs, const char *path, const char *to, bool recursive)
{
    return undelete(fs, NULL, path, to, recursive);
}

/* ---- the listing --------------------------------------------------------------------------- */

struct gfs_trash {
    struct gfs *fs;
    char *path;
    struct context context;
    struct reply_trash_page page;
    size_t next;
};

static enum gfs_err page_fetch(struct gfs_trash *trash)
{
    Gfs__TrashRequest msg = GFS__TRASH_REQUEST__INIT;
    msg.path = call_bytes(trash->path);
    msg.seq = trash->page.seq;
    msg.ref = trash->page.ref;
    msg.context = context_msg(context_or_null(&trash->context));
    struct reply_trash_page page = {0};
    struct call call = {.type = GFS_MSG_TRASH,
                        .msg = &msg.base,
                        .take = reply_trash_page,
                        .arg = &page,
                        .what = "list the trash of",
                        .path = trash->path,
                        .context = context_or_null(&trash->context)};
    enum gfs_err err = call_master(trash->fs, &call);
    if (err != GFS_OK)
        return err;
    free(trash->page.entries);
    trash->page = page;
    trash->next = 0;
    return GFS_OK;
}

enum gfs_err gfs_trash_open(struct gfs *fs, const char *path, struct gfs_trash **ret_trash)
{
    return gfs_trash_open_as(fs, NULL, path, ret_trash);
}

enum gfs_err gfs_trash_open_as(struct gfs *fs, const struct gfs_caller *caller, const char *path,
                               struct gfs_trash **ret_trash)
{
    enum gfs_err err = call_check_path("list the trash of", path);
    if (err != GFS_OK)
        return err;
    struct gfs_trash *trash = calloc(1, sizeof(*trash));
    if (trash != NULL)
        trash->path = strdup(path);
    if (trash == NULL || trash->path == NULL) {
        gfs_trash_close(trash);
        return failure_set(GFS_ERR_NO_MEMORY, "list the trash of %s: out of memory", path);
    }
    trash->fs = fs;
    err = context_for(caller, &trash->context);
    if (err == GFS_OK) {
        err = page_fetch(trash);
    }
    if (err != GFS_OK)
        gfs_trash_close(trash);
    else
        *ret_trash = trash;
    return err;
}

enum gfs_err gfs_trash_next(struct gfs_trash *trash, struct gfs_trash_entry *ret_entry)
{
    while (trash->next == trash->page.count) {
        if (!trash->page.more)
            return failure_set(GFS_ERR_NOT_FOUND, "list the trash of %s: no more entries",
                               trash->path);
        enum gfs_err err = page_fetch(trash);
        if (err != GFS_OK)
            return err;
    }
    *ret_entry = trash->page.entries[trash->next++];
    return GFS_OK;
}

void gfs_trash_close(struct gfs_trash *trash)
{
    if (trash == NULL)
        return;
    free(trash->page.entries);
    context_release(&trash->context);
    free(trash->path);
    free(trash);
}

enum gfs_err gfs_trash_purge(struct gfs *fs, const char *path, struct gfs_purged *ret_purged)
{
    enum gfs_err err = call_check_path("purge", path);
    if (err != GFS_OK)
        return err;
    Gfs__PurgeRequest msg = GFS__PURGE_REQUEST__INIT;
    msg.path = call_bytes(path);
    struct gfs_purged purged = {0};
    err = reply_ask(fs, GFS_MSG_PURGE, &msg.base, "purge", path, reply_purged, &purged);
    if (err == GFS_OK && ret_purged != NULL)
        *ret_purged = purged;
    return err;
}
