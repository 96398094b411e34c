/*
 * Permission checks on files, run before the handler of every message that gfs_msg.tbl marks FILE.
 *
 *   request --gate--> ACCESS
 *              |----> what is below the path matters too: service_tree.c
 *              `----> handler
 *
 * Without credentials, for users of the group admin, and for masters everything is allowed.
 */
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"
#include "explain.pb-c.h"
#include "policy.pb-c.h"
#include "service_op.h"
#include "trash.pb-c.h"

/* ---- one request --------------------------------------------------------------------------- */

/* A request being checked, and the result. */
struct look {
    struct namespace *ns;
    struct ns_user user;
    const void *msg;
    ProtobufCBinaryData path; /* the path that the denial is about */
    struct ns_denial denial;
    const char *why; /* reason for a denial without a single path */
};

static enum gfs_err at(struct look *look, ProtobufCBinaryData path, enum ns_deed deed)
{
    look->path = path;
    return ns_access(look->ns, &look->user, path.data, path.len, deed, &look->denial);
}

static enum gfs_err look_lookup(struct look *look)
{
    const Gfs__LookupRequest *msg = look->msg;
    return msg->at_ms != 0 ? GFS_OK : at(look, msg->path, NS_DEED_FIND); /* service_at.c checks */
}

static enum gfs_err look_readdir(struct look *look)
{
    const Gfs__ReaddirRequest *msg = look->msg;
    return msg->at_ms != 0 ? GFS_OK : at(look, msg->path, NS_DEED_READ);
}

static enum gfs_err look_create(struct look *look)
{
    const Gfs__CreateRequest *msg = look->msg;
    return at(look, msg->path, msg->anonymous ? NS_DEED_PLACE : NS_DEED_MAKE);
}

static enum gfs_err look_publish(struct look *look)
{
    const Gfs__PublishRequest *msg = look->msg;
    enum gfs_err err = ns_access_file(look->ns, &look->user, msg->inode, true);
    return err == GFS_OK ? at(look, msg->path, NS_DEED_PLACE) : err;
}

static enum gfs_err look_abandon(struct look *look)
{
    const Gfs__AbandonRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, true);
}

static enum gfs_err look_mkdir(struct look *look)
{
    const Gfs__MkdirRequest *msg = look->msg;
    return at(look, msg->path, NS_DEED_MAKE);
}

static enum gfs_err look_remove(struct look *look)
{
    const Gfs__RemoveRequest *msg = look->msg;
    return at(look, msg->path, NS_DEED_TAKE);
}

static enum gfs_err look_rename(struct look *look)
{
    const Gfs__RenameRequest *msg = look->msg;
    struct ns_way from, to;
    enum gfs_err err = at(look, msg->from, NS_DEED_TAKE);
    if (err == GFS_OK) {
        err = at(look, msg->to, NS_DEED_PLACE);
    }
    if (err == GFS_OK && ns_find_way(look->ns, msg->from.data, msg->from.len, &from) == GFS_OK &&
        ns_find_way(look->ns, msg->to.data, msg->to.len, &to) == GFS_OK) {
        err = ns_access_move(look->ns, &look->user, &from, &to);
    }
    return err;
}

/* A user cannot change the owner, and can set only a group that they belong to. */
static enum gfs_err look_setattr(struct look *look)
{
    const Gfs__SetattrRequest *msg = look->msg;
    const struct auth_ids *ids = look->user.ids;
    if ((msg->set_uid && msg->uid != auth_uid(ids)) ||
        (msg->set_gid && !auth_has_gid(ids, msg->gid))) {
        return GFS_ERR_ACCESS;
    }
    return at(look, msg->path, NS_DEED_OWN);
}

static enum gfs_err look_truncate(struct look *look)
{
    const Gfs__TruncateRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, true);
}

static enum gfs_err look_commit(struct look *look)
{
    const Gfs__CommitRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, true);
}

static enum gfs_err look_lease(struct look *look)
{
    const Gfs__LeaseRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, true);
}

static enum gfs_err look_chunks(struct look *look)
{
    const Gfs__ChunksRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, false);
}

static enum gfs_err look_wait(struct look *look)
{
    const Gfs__WaitRequest *msg = look->msg;
    return ns_access_file(look->ns, &look->user, msg->inode, false);
}

static enum gfs_err look_snapshot(struct look *look)
{
    const Gfs__SnapshotRequest *msg = look->msg;
    enum gfs_err err = at(look, msg->from, NS_DEED_READ);
    struct inode *from;
    struct ns_way to;
    if (err == GFS_OK) {
        err = at(look, msg->to, NS_DEED_PLACE);
    }
    if (err == GFS_OK && ns_lookup(look->ns, msg->from.data, msg->from.len, &from) == GFS_OK &&
        ns_find_way(look->ns, msg->to.data, msg->to.len, &to) == GFS_OK &&
        !ns_could_take(look->ns, &look->user, to.dir, from)) {
        look->why = SERVICE_SNAPSHOT_STAYS;
        return GFS_ERR_ACCESS;
    }
    return err;
}

static enum gfs_err look_policy(struct look *look)
{
    const Gfs__PolicyGetRequest *msg = look->msg;
    return at(look, msg->path, NS_DEED_READ);
}

static enum gfs_err look_undelete(struct look *look)
{
    const Gfs__UndeleteRequest *msg = look->msg;
    struct ns_trash_entry entry;
    struct inode *inode;
    enum gfs_err err = at(look, msg->to.len > 0 ? msg->to : msg->path, NS_DEED_PLACE);
    if (err != GFS_OK ||
        ns_trash_find(look->ns, msg->path.data, msg->path.len, &entry, &inode) != GFS_OK) {
        return err;
    }
    if (!ns_may_see(look->ns, &look->user, inode)) {
        return GFS_ERR_NOT_FOUND;
    }
    return ns_owns(look->ns, &look->user, inode) ? GFS_OK : GFS_ERR_ACCESS;
}

static enum gfs_err look_fsck(struct look *look)
{
    const Gfs__FsckRequest *msg = look->msg;
    return at(look, msg->path, NS_DEED_OWN);
}

/* Only administrators may ask about a server, or a chunk by its handle. */
static enum gfs_err look_why(struct look *look)
{
    const Gfs__WhyRequest *msg = look->msg;
    bool is_path = msg->what.len > 0 && msg->what.data[0] == '/';
    return is_path ? at(look, msg->what, NS_DEED_OWN) : GFS_ERR_ACCESS;
}

/* Only a user who may read the chunk can report it as bad. */
static enum gfs_err look_report_bad(struct look *look)
{
    const Gfs__ReportBadRequest *msg = look->msg;
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(look->ns), msg->handle);
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(look->ns, chunk) : NULL;
    return owner == NULL ? GFS_OK : ns_access_file(look->ns, &look->user, inode_id(owner), false);
}

/* service_trash.c itself limits listing and purging to the user's own entries. */
static enum gfs_err look_trash(struct look *look)
{
    return GFS_OK;
}

typedef enum gfs_err look_fn(struct look *look);
static look_fn *const LOOKS[] = {
    [GFS_MSG_LOOKUP] = look_lookup,     [GFS_MSG_READDIR] = look_readdir,
    [GFS_MSG_CREATE] = look_create,     [GFS_MSG_PUBLISH] = look_publish,
    [GFS_MSG_ABANDON] = look_abandon,   [GFS_MSG_MKDIR] = look_mkdir,
    [GFS_MSG_REMOVE] = look_remove,     [GFS_MSG_RENAME] = look_rename,
    [GFS_MSG_SETATTR] = look_setattr,   [GFS_MSG_TRUNCATE] = look_truncate,
    [GFS_MSG_COMMIT] = look_commit,     [GFS_MSG_SNAPSHOT] = look_snapshot,
    [GFS_MSG_WAIT] = look_wait,         [GFS_MSG_POLICY_GET] = look_policy,
    [GFS_MSG_CHUNKS] = look_chunks,     [GFS_MSG_LEASE] = look_lease,
    [GFS_MSG_UNDELETE] = look_undelete, [GFS_MSG_TRASH] = look_trash,
    [GFS_MSG_PURGE] = look_trash,       [GFS_MSG_FSCK] = look_fsck,
    [GFS_MSG_WHY] = look_why,           [GFS_MSG_REPORT_BAD] = look_report_bad,
};

void service_denial_text(const struct ns_denial *denial, ProtobufCBinaryData path,
                         char ret_text[SERVICE_ACCESS_BYTES])
{
    bool is_root = denial->path_bytes == 0;
    snprintf(ret_text, SERVICE_ACCESS_BYTES, "may not %s %.*s", denial->what,
             is_root ? 1 : (int)denial->path_bytes, is_root ? "/" : (const char *)path.data);
}

static bool is_squashed(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    return who != NULL && who->is_squashed;
}

void service_explain_squashed(const struct rpc_request *request,
                              char inout_text[SERVICE_ACCESS_BYTES])
{
    size_t len = strlen(inout_text);
    if (is_squashed(request)) {
        snprintf(inout_text + len, SERVICE_ACCESS_BYTES - len, " (nobody by --root-squash)");
    }
}

#define DENIAL_BYTES (SERVICE_ACCESS_BYTES + AUTH_NAME_BYTES)

/* Returns the detail of the denial, which may be in `buffer`; NULL: it has none. */
static const char *explain(const struct look *look, const struct rpc_request *request,
                           enum gfs_err err, char buffer[DENIAL_BYTES])
{
    char text[SERVICE_ACCESS_BYTES];
    if (look->denial.what == NULL) {
        return err == GFS_ERR_NOT_FOUND ? SERVICE_NOT_IN_TRASH
               : is_squashed(request)   ? "--root-squash maps you to nobody here"
                                        : look->why;
    }
    service_denial_text(&look->denial, look->path, text);
    service_explain_squashed(request, text);
    snprintf(buffer, DENIAL_BYTES, "%s %s", rpc_conn_subject(request->conn)->name, text);
    return buffer;
}

static enum gfs_err check(struct namespace *ns, const struct rpc_request *request,
                          char buffer[DENIAL_BYTES], const char **ret_detail)
{
    struct look look = {.ns = ns, .user = service_user(request), .msg = request->msg};
    if (look.user.ids == NULL || gfs_msg_right(request->type) != GFS_RIGHT_FILE) {
        return GFS_OK;
    }
    look_fn *fn =
        (size_t)request->type < sizeof(LOOKS) / sizeof(LOOKS[0]) ? LOOKS[request->type] : NULL;
    enum gfs_err err = fn != NULL ? fn(&look) : GFS_ERR_ACCESS;
    if (err != GFS_OK) {
        *ret_detail = explain(&look, request, err, buffer);
    }
    return err;
}

bool service_may(struct namespace *ns, struct rpc_request *take_request)
{
    char buffer[DENIAL_BYTES];
    const char *detail = NULL;
    enum gfs_err err = check(ns, take_request, buffer, &detail);
    if (err != GFS_OK) {
        service_refuse(take_request, err, detail);
    }
    return err == GFS_OK;
}

bool service_authorize(struct service *service, struct rpc_request *take_request)
{
    char buffer[DENIAL_BYTES];
    const char *detail = NULL;
    enum gfs_err err = check(service->parts.ns, take_request, buffer, &detail);
    if (err != GFS_OK) {
        service_fail(service, take_request, err, detail);
    }
    return err == GFS_OK;
}
