/*
 * Attributes and extended attributes. Layer 6.
 *
 * Changes of mode, owner and times of a new file wait for the sync of its data. tar makes three for
 * each file, and each would cost a sync of the master's journal. A failure is reported like that of
 * a write: by close or fsync.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/objects/objects.h"
#include "op.h"

#define OWNER      ((uint32_t)(GFS_SET_UID | GFS_SET_GID))
#define DEFERRABLE (OWNER | GFS_SET_MODE | GFS_SET_ATIME | GFS_SET_MTIME)

enum gfs_err op_stat(struct op *op)
{
    struct op_call storage;
    return gfs_stat_at(op->vfs->fs, op->req->inode, "", &op->attr, op_call(op, &storage));
}

/* The master keeps only regular files while they are open. And fstat does not repeat itself. */
static void got_attr(struct op *op)
{
    const struct node *node = op->task.node;
    if (op->err == GFS_ERR_STALE_HANDLE && node->attr.mode != 0 && !op_is_in_snapshot(op)) {
        op->attr = node->attr;
        op->attr.nlink = 0;
        op->err = GFS_OK;
    }
    if (!op_pauses_reply(op, got_attr) && !op_extends_size(op, got_attr)) {
        op_complete_attr(op);
    }
}

bool op_knows_attr(struct op *op)
{
    const struct node *node = op->task.node;
    if (!node_knows_attr(op->vfs->nodes, &op->task)) {
        return false;
    }
    op->attr = node->attr;
    /* Its files share one writer. */
    for (const struct node_handle *core = node->handles; core != NULL; core = core->next) {
        const struct vfs_handle *handle = (const struct vfs_handle *)core;
        if (core->is_unsynced) {
            return handle->file != NULL && inode_add_unsynced(handle->file, &op->attr);
        }
    }
    return true;
}

void op_getattr(struct op *op)
{
    if (!op_knows_attr(op) || node_delays_reply(op->vfs->nodes, &op->attr)) {
        op_run(op, NODE_QUERIES, op_stat, got_attr);
    } else if (!op_extends_size(op, op_getattr)) {
        op_complete_attr(op);
    }
}

/* ---- changes ---- */

static enum gfs_err set_attr(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    const struct gfs_call *call = op_call(op, &storage);
    uint32_t which = req->flags;
    /* With a size, the mode clears setuid bits. A writer may do that only while they are set, and
     * the truncation clears them too. */
    if ((which & GFS_SET_SIZE) && (which & GFS_SET_MODE)) {
        enum gfs_err err =
            gfs_setattr_at(op->vfs->fs, req->inode, "", &req->attr, GFS_SET_MODE, NULL, call);
        if (err != GFS_OK) {
            return err;
        }
        which &= ~(uint32_t)GFS_SET_MODE;
    }
    return gfs_setattr_at(op->vfs->fs, req->inode, "", &req->attr, which, &op->attr, call);
}

static void attr_set(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    struct node *node = op->task.node;
    assert(!op->task.is_truncating || node->growth.extensions == 0);
    if (op->err == GFS_OK && (op->req->flags & GFS_SET_SIZE) && !op->req->is_abandoned) {
        node_set_size(nodes, &op->task, node->inode, op->attr.size_bytes);
        if (node->has_loss && op->req->attr.size_bytes == 0) {
            node_clear_error(nodes, node); /* the file is being rewritten */
            op_take_own_loss(op, node->inode);
        }
    }
    op_complete_attr(op);
    if (op->err == GFS_OK) {
        node_changed_to(nodes, &op->task, node, &op->attr);
    } else {
        node_changed(nodes, node, false);
    }
}

static void begin_set(struct op *op)
{
    op_run(op, NODE_CHANGES, set_attr, attr_set);
}

/* A sync that precedes it waits for chunkservers without a thread. And a running extension could
 * raise the size after the reply to a truncation. */
static void set_now(struct op *op)
{
    const struct node *node = op->task.node;
    if (op->task.is_truncating && node->growth.extensions > 0) {
        op_wait(op, node_wait_extensions, set_now);
        return;
    }
    bool syncs = (op->req->flags & GFS_SET_SIZE) != 0 && node->sync.is_wanted;
    if (node->deferred == NULL && !syncs) {
        begin_set(op);
    } else {
        op_wait(op, node_wait_sync, begin_set);
    }
}

/* Whether the master will make exactly this change. Without credentials it checks nothing. With
 * them an owner may set mode and times, and a chown that changes nothing is left out. */
static bool is_certain(const struct op *op, const struct node_deferred *changes)
{
    const struct vfs_options *options = &op->vfs->options;
    struct gfs_inode_attr before = op->attr;
    node_overlay(op->task.node->deferred, &before);
    struct gfs_inode_attr after = before;
    node_overlay(changes, &after);
    if (before.has_xattrs || ((before.mode | after.mode) & (S_ISUID | S_ISGID | S_ISVTX)) ||
        (uint64_t)after.atime_s > UINT32_MAX || (uint64_t)after.mtime_s > UINT32_MAX) {
        return false;
    }
    return !options->identity.is_proven ||
           (before.uid == after.uid && before.gid == after.gid &&
            (!options->acts_for_callers || op->req->uid == before.uid));
}

bool op_may_defer(const struct op *op)
{
    const struct node *node = op->task.node;
    return (op->req->flags & ~DEFERRABLE) == 0 && node->creator != NULL &&
           node->creator->is_unsynced && node->sync.closed_at == 0;
}

static void defer(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node *node = op->task.node;
    struct node_deferred changes = {req->flags, req->attr, req->uid, req->gid, node->creator};
    if (op->err != GFS_OK || !op_may_defer(op) || !is_certain(op, &changes)) {
        set_now(op);
        return;
    }
    changes.which &= op->vfs->options.identity.is_proven ? ~OWNER : ~0U;
    if (changes.which == 0 && node->deferred == NULL) {
        set_now(op); /* for the sake of the ctime */
        return;
    }
    vfs_handle_save_unsynced((struct vfs_handle *)node->creator);
    node_defer(op->vfs->nodes, node, &changes);
    op_complete_attr(op);
}

static void begin_defer(struct op *op)
{
    if (op_knows_attr(op)) {
        defer(op);
    } else {
        op_work(op, op_stat, defer);
    }
}

void op_setattr(struct op *op)
{
    if (op->req->flags & GFS_SET_SIZE) {
        node_begin_truncation(&op->task);
    }
    /* As root, SQLite gives each journal to the owner of the database. */
    if (node_is_idle_chown(op->vfs->nodes, &op->task, op->req->flags, &op->req->attr) &&
        op->req->uid == op->task.node->attr.uid) {
        op->attr = op->task.node->attr;
        op_complete_attr(op);
    } else if (op_may_defer(op)) {
        op_queue(op, NODE_CHANGES, begin_defer);
    } else {
        set_now(op);
    }
}

/* ---- extended attributes ---- */

bool op_precedes_write(const struct vfs_op *req)
{
    return req->type == VFS_GETXATTR && strcmp(req->name, "security.capability") == 0;
}

static enum gfs_err get_xattr(struct op *op)
{
    struct vfs_op *req = op->req;
    struct op_call storage;
    const struct gfs_call *call = op_call(op, &storage);
    char *bytes = NULL;
    size_t len_bytes = 0;
    enum gfs_err err =
        req->type == VFS_GETXATTR
            ? gfs_getxattr_at(op->vfs->fs, req->inode, "", req->name, &bytes, &len_bytes, call)
            : gfs_listxattr_at(op->vfs->fs, req->inode, "", &bytes, &len_bytes, call);
    req->result = bytes;
    req->count = len_bytes;
    return err;
}

static void end_get(struct op *op, bool has_none)
{
    node_give_xattr(op->task.node);
    if (op_precedes_write(op->req)) {
        node_announce_write(op->vfs->nodes, &op->task);
    }
    if (has_none) {
        op_end(op, op->req->type == VFS_GETXATTR ? GFS_ERR_NO_ATTR : GFS_OK);
    } else {
        op_complete(op);
    }
}

/* A removed inode has none of those that the kernel itself checks. */
static void got_xattr(struct op *op)
{
    const char *name = op->req->type == VFS_GETXATTR ? op->req->name : "";
    bool is_checked = strncmp(name, "system.", strlen("system.")) == 0 ||
                      strncmp(name, "security.", strlen("security.")) == 0;
    bool has_none = (is_checked && !op_is_in_snapshot(op)) || !op->task.node->attr.has_xattrs;
    end_get(op, op->err == GFS_ERR_STALE_HANDLE && has_none);
}

static void begin_get(struct op *op)
{
    if (node_has_no_xattrs(op->vfs->nodes, op->task.node)) {
        end_get(op, true);
    } else {
        op_run(op, NODE_QUERIES, get_xattr, got_xattr);
    }
}

/* A resizer would zero what the caller is about to write to the last page. */
void op_getxattr(struct op *op)
{
    if (!op_precedes_write(op->req) || op->task.node->resizers == NULL) {
        begin_get(op);
    } else {
        op_wait(op, node_wait_resizers, begin_get);
    }
}

/* The kernel leaves it to the daemon, and a master without credentials does not know the caller. */
static enum gfs_err clear_setgid(struct op *op, struct op_call *storage)
{
    const struct vfs_op *req = op->req;
    if (op->vfs->options.identity.is_proven || req->uid == 0 ||
        strcmp(req->name, "system.posix_acl_access") != 0) {
        return GFS_OK;
    }
    enum gfs_err err = op_stat(op);
    if (err != GFS_OK || !(op->attr.mode & S_ISGID)) {
        return err;
    }
    op_read_groups(op, storage);
    if (!op_is_member(&storage->caller, op->attr.gid)) {
        op->attr.mode &= ~(uint32_t)S_ISGID;
        inode_set_request(0); /* a successor would skip this step */
        err = gfs_setattr_at(op->vfs->fs, req->inode, "", &op->attr, GFS_SET_MODE, NULL,
                             &storage->call);
        inode_set_request(req->number);
    }
    return err;
}

/* cp -a of one bucket onto another would replace its settings. A directory that the caller has made
 * itself takes them all, because the sharing is listed last. Any other may be a bucket that no
 * gateway has recorded yet. */
static enum gfs_err check_bucket_setting(struct op *op, const struct gfs_call *call)
{
    static const char sharing[] = "system.s3.sharing";
    const struct vfs_op *req = op->req;
    if (strncmp(req->name, sharing, strlen("system.s3.")) != 0) {
        return GFS_OK;
    }
    vfs_lock(op->vfs);
    const struct node *node = op->task.node;
    bool is_foreign = S_ISDIR(node->attr.mode) && (node->maker == 0 || node->maker != req->thread);
    vfs_unlock_quietly(op->vfs);
    if (is_foreign) {
        return GFS_ERR_PERM;
    }
    char *value = NULL;
    enum gfs_err err =
        gfs_getxattr_at(op->vfs->fs, req->inode, "", sharing, &value, &(size_t){0}, call);
    gfs_free(value);
    return err == GFS_OK ? GFS_ERR_PERM : err == GFS_ERR_NO_ATTR ? GFS_OK : err;
}

/* The value may come from cp -a of any object. So a hidden object stays hidden, and an ACL that
 * does not say in which bucket it holds is bound to none. */
static enum gfs_err set_object_acl(struct op *op, const struct gfs_call *call)
{
    const struct vfs_op *req = op->req;
    ProtobufCBinaryData acl = {req->len_bytes, (uint8_t *)req->data};
    char *old = NULL, *bound = NULL;
    size_t old_bytes = 0;
    enum gfs_err err =
        gfs_getxattr_at(op->vfs->fs, req->inode, "", req->name, &old, &old_bytes, call);
    bool is_same = old_bytes > 0 && old_bytes == acl.len && memcmp(old, acl.data, acl.len) == 0;
    err = err == GFS_ERR_NO_ATTR ? GFS_OK : err;
    if (!is_same && object_acl_hides((ProtobufCBinaryData){old_bytes, (uint8_t *)old})) {
        acl = (ProtobufCBinaryData){strlen(OBJECT_PRIVATE_ACL), (uint8_t *)OBJECT_PRIVATE_ACL};
    } else if (!is_same && object_acl_is_unbound(acl)) {
        bound = object_acl_bind(acl, "");
        err = bound != NULL ? err : GFS_ERR_NO_MEMORY;
        acl = (ProtobufCBinaryData){bound != NULL ? strlen(bound) : 0, (uint8_t *)bound};
    }
    if (err == GFS_OK) {
        err = gfs_setxattr_at(op->vfs->fs, req->inode, "", req->name, acl.data, acl.len, req->flags,
                              call);
    }
    gfs_free(old);
    free(bound);
    return err;
}

static enum gfs_err set_xattr(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    const struct gfs_call *call = op_call(op, &storage);
    enum gfs_err err = check_bucket_setting(op, call);
    if (err != GFS_OK) {
        return err;
    }
    if (req->type == VFS_REMOVEXATTR) {
        return gfs_removexattr_at(op->vfs->fs, req->inode, "", req->name, call);
    }
    bool is_acl = strcmp(req->name, BUCKET_ACL_XATTR) == 0;
    err = is_acl ? op_stat(op) : clear_setgid(op, &storage);
    if (err != GFS_OK) {
        return err;
    }
    if (is_acl && !S_ISDIR(op->attr.mode)) {
        return set_object_acl(op, call);
    }
    return gfs_setxattr_at(op->vfs->fs, req->inode, "", req->name, req->data, req->len_bytes,
                           req->flags, call);
}

static void xattr_set(struct op *op)
{
    node_changed(op->vfs->nodes, op->task.node, true);
    op_complete(op);
}

void op_setxattr(struct op *op)
{
    op_run(op, NODE_CHANGES, set_xattr, xattr_set);
}
