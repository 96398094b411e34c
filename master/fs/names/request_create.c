/* CREATE: makes a file, perhaps without a name yet, and perhaps with a lease on its first chunk. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/write/write.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"

static void parse(struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    enum ns_access_mode access = msg->anonymous ? NS_ACCESS_REPLACE : NS_ACCESS_CREATE;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow,
                        msg->tmpfile ? NS_ACCESS_WRITE : access,
                        msg->anonymous || msg->tmpfile ? REQUEST_READS : REQUEST_ADDS_NAME);
    if (!msg->exclusive) { /* as open(2), which creates the target of a dangling link */
        request->paths[0].address.follow = (enum ns_follow)msg->follow;
    }
    request->op_id = msg->op_id;
    request->opens = msg->open_read || msg->open_write;
    request->condition = msg->condition;
    request->change.if_taken = msg->exclusive ? REQUEST_FAILS : REQUEST_OPENS_IT;
    if (msg->exclusive && !msg->anonymous && !msg->tmpfile && !msg->first_chunk) {
        request->flags |= REQUEST_REPLAYABLE;
    }
}

/* The largest size that quotas allow the new file, plus 1; 0: no quota. */
static uint64_t find_room(const struct namespace *ns, const struct ns_resolved *at)
{
    uint64_t room = 0;
    if (!ns_resolved_has_name(at) || !ns_room(ns, at->dir, POLICY_QUOTA_BYTES, &room)) {
        return 0;
    }
    struct inode_attr attr = {0};
    if (at->inode != NULL) { /* replacing it frees its bytes */
        ns_attr(ns, at->inode, &attr);
    }
    return room + attr.length_bytes + 1;
}

/* A file that cannot be opened gets no proof. The client then learns the cause from an OPEN, which
 * is not possible for a temporary file. */
static enum gfs_err open_file(struct op *op, const struct request *request, Gfs__CreateReply *reply)
{
    const Gfs__CreateRequest *msg = request->msg;
    reply->has_quota = msg->open_write && ns_has_byte_quota(request->ns, request->file.inode);
    enum gfs_err err = service_open_file(op, request, request->file.inode,
                                         open_access_of(msg->open_read, msg->open_write),
                                         reply->created, &reply->proof);
    if (msg->tmpfile) {
        return err;
    }
    op->detail[0] = '\0';
    return GFS_OK;
}

/* Of the regular file that the new one is to replace; zeroed if there is none. */
static struct inode_attr replaced_attr(const struct request *request)
{
    const struct inode *there = request->paths[0].at.inode;
    struct inode_attr attr = {0};
    if (((const Gfs__CreateRequest *)request->msg)->anonymous && there != NULL &&
        ns_file_format(there) == NS_FORMAT_REGULAR) {
        ns_attr(request->ns, there, &attr);
    }
    return attr;
}

/* The goal that was asked for, else a higher one of the replaced file; 0: the directory's. */
static uint32_t goal_of(const struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    uint32_t replaced = msg->goal == 0 ? replaced_attr(request).goal : 0;
    return replaced != 0 && replaced > ns_goal_of(request->ns, request->paths[0].at.dir)
               ? replaced
               : msg->goal;
}

/* Zeroed unless the client is to write direct stripes. */
static struct code direct_code(const struct service *service, const struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    const struct inode *dir = request->paths[0].at.dir;
    uint64_t min_bytes = service_options(service)->code_min_bytes;
    if (!msg->anonymous || !msg->may_stripe || dir == NULL ||
        min_bytes > GFS_STRIPES_HELD_MAX_BYTES ||
        (msg->expected_bytes != 0 && msg->expected_bytes < min_bytes)) {
        return (struct code){0};
    }
    return service_direct_code(service, dir, goal_of(request));
}

static bool wants_first_chunk(const struct service *service, const struct request *request)
{
    return ((const Gfs__CreateRequest *)request->msg)->first_chunk &&
           direct_code(service, request).data == 0;
}

/* Fails only for a temporary file, which is then freed. */
static enum gfs_err set_reply(struct op *op, const struct request *request)
{
    Gfs__CreateReply *reply = op->reply;
    reply->attr = op_make_attr(op, request->file.inode);
    reply->created = request->result.created;
    reply->room = reply->created ? find_room(op->ns, &request->paths[0].at) : 0;
    const struct code code = direct_code(op->service, request);
    if (code.data != 0) {
        reply->stripes_code = code_number(code);
        reply->stripes_min_bytes = (uint32_t)service_options(op->service)->code_min_bytes;
    }
    return request->opens ? open_file(op, request, reply) : GFS_OK;
}

/* Answers with the file as it is now. */
static enum gfs_err replay(struct op *op, struct request *request)
{
    enum gfs_err err = ns_inode_live(request->ns, request->result.inode, &request->file.inode);
    return err == GFS_OK ? set_reply(op, request) : err;
}

static void add_lease(struct op *op, const struct lease_grant *grant)
{
    if (op->err == GFS_OK) {
        Gfs__CreateReply *reply = op->reply;
        reply->lease = op_make_lease(op, grant);
        if (reply->lease != NULL) {
            reply->lease->chunk_size = reply->attr->chunk_size;
            struct inode *file = NULL;
            reply->lease->may_stripe = ns_inode(op->ns, reply->attr->inode, &file) == GFS_OK &&
                                       service_direct_code(op->service, file, 0).data != 0;
        }
    }
}

/* The file exists even if its first lease failed; the client then asks with LEASE. */
static void create_leased(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    if (err == GFS_OK && op_session_err(op) == GFS_OK) {
        add_lease(op, grant);
    }
    op_finish(op);
}

/* The first chunk goes into the same journal entry as the file. */
static void add_first_chunk(struct op *take_op, const struct request *request)
{
    struct service *service = take_op->service;
    struct inode *inode = request->file.inode;
    struct fresh *fresh = NULL;
    enum gfs_err err = GFS_OK;
    if (request->result.created && wants_first_chunk(service, request) &&
        !service_snapshot_holds(service, inode)) {
        err = service_fresh_prepare(service, take_op->request->conn, inode, 0, NULL, 0, &fresh);
    }
    set_reply(take_op, request);
    Gfs__CreateReply *reply = take_op->reply;
    reply->name_change = service_name_change(take_op, request, NULL);
    if (fresh == NULL || err != GFS_OK) {
        op_commit(take_op);
        return;
    }
    take_op->inode = inode_id(inode);
    take_op->leased = create_leased;
    service_fresh_begin(service, fresh, take_op);
}

/* The spare and its lease are durable, so the reply waits only for the path. No operation id is
 * recorded: a retry gets another file, and the first one expires. */
static void reply_with_spare(struct op *take_op, const struct request *request)
{
    const struct inode *there = NULL;
    op_finish_after(take_op, ns_pending_path(request->ns, &request->paths[0].address, &there));
}

static void take_spare(struct op *op, struct request *request, const struct lease_grant *grant)
{
    set_reply(op, request);
    add_lease(op, grant);
    request->then = reply_with_spare;
    request->postponed = true;
}

/* From the file that it replaces, or from its bucket. In S3, the gateway decides. */
static bool inherits_encryption(const struct request *request)
{
    return ((const Gfs__CreateRequest *)request->msg)->follow != GFS__FOLLOW__FOLLOW_KEY &&
           (replaced_attr(request).encrypted ||
            object_access_encrypts(request->ns, request->paths[0].at.dir));
}

static struct ns_create_args args_of(const struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    struct ns_create_args args = {
        .goal = goal_of(request),
        .expected_bytes = msg->expected_bytes,
        .chunk_size_bytes = msg->chunk_size,
        .mode = msg->mode,
        .uid = msg->uid,
        .gid = msg->gid,
        .exclusive = msg->exclusive,
        .anonymous = msg->anonymous,
        .parents = msg->parents,
        .mode_is_exact = msg->mode_is_exact,
        .encrypted = msg->encrypted || inherits_encryption(request),
        .scope = ns_confine_scope(request->user.ids),
    };
    request_new_owner(request, &args.uid, &args.gid);
    args.mode = ns_allowed_mode(&request->user, args.gid, args.mode);
    return args;
}

/* A spare has only as many replicas as its goal. */
static bool may_use_spare(const struct service *service, const struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    const struct inode *dir = request->paths[0].at.dir;
    if (!msg->anonymous || !wants_first_chunk(service, request)) {
        return false;
    }
    if (dir == NULL || !ns_says_code(request->ns)) {
        return true;
    }
    struct safety_policy policy = service_safety_policy(service, dir);
    policy.goal = goal_of(request) != 0 ? MIN(goal_of(request), GFS_GOAL_MAX) : policy.goal;
    return service_plan(service, &policy).copies == policy.goal;
}

static enum gfs_err check_tmpfile(struct op *op, const struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    if (request->session == NULL || !request->opens || msg->anonymous ||
        msg->follow == GFS__FOLLOW__FOLLOW_KEY || msg->mode > NS_MODE_MASK) {
        return op_refuse(op, GFS_ERR_INVAL, "a temporary file is a plain file in a session");
    }
    return request->paths[0].at.err;
}

/* Servers that are down count, so that an outage is not taken for a cluster without encryption. */
static enum gfs_err check_encryption(struct op *op, const struct request *request)
{
    const struct service *service = op->service;
    if (service_upgrade_check(service, RECORD_FORMAT_CODING, "encrypting single files",
                              op->detail) != GFS_OK) {
        return GFS_ERR_UNSUPPORTED;
    }
    struct inode_attr attr = {.goal = ((const Gfs__CreateRequest *)request->msg)->goal};
    if (attr.goal == 0 && request->paths[0].at.dir != NULL) {
        ns_attr(request->ns, request->paths[0].at.dir, &attr);
    }
    uint64_t needed = MAX(1, MIN(service_options(service)->min_replicas, attr.goal));
    uint64_t servers = 0;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        servers += !server->forgotten && registry_has_label(server, LABEL_ENCRYPTED);
    }
    if (servers >= needed) {
        return GFS_OK;
    }
    op_set_detail(op,
                  "too few chunkservers encrypt their disks (%" PRIu64
                  ", and a write needs %" PRIu64 "); add chunkservers with --data-key",
                  servers, needed);
    return service_is_starting(service) ? GFS_ERR_STARTING : GFS_ERR_UNSUPPORTED;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__CreateRequest *msg = request->msg;
    const struct inode *there = request->paths[0].at.inode;
    if (msg->parents && !msg->anonymous) {
        return op_refuse(op, GFS_ERR_INVAL, "only PUBLISH makes the directories of a file");
    }
    enum gfs_err err = msg->encrypted ? check_encryption(op, request) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    if (msg->tmpfile) {
        return check_tmpfile(op, request);
    }
    if (there != NULL && ns_file_format(there) == NS_FORMAT_LINK && !msg->exclusive &&
        !msg->anonymous && msg->follow == GFS__FOLLOW__FOLLOW_PARENTS) {
        return GFS_ERR_SYMLINK_LOOP; /* as with O_NOFOLLOW */
    }
    if (may_use_spare(op->service, request)) {
        const struct ns_create_args args = args_of(request);
        service_spares_restock(op->service, &request->paths[0].at, &args);
    }
    return GFS_OK;
}

static enum gfs_err make_tmpfile(struct op *op, struct request *request)
{
    /* Its group and its quota are those of a name that is missing in the directory. */
    struct ns_resolved *at = &request->paths[0].at;
    *at = (struct ns_resolved){.err = GFS_ERR_NOT_FOUND, .dir = at->inode};
    const struct ns_create_args args = args_of(request);
    enum gfs_err err = ns_create_tmpfile(request->ns, at->dir, &args, request->now_ms,
                                         service_changes(op->service), &request->file.inode);
    if (err == GFS_OK) {
        request->result.inode = inode_id(request->file.inode);
        request->result.created = true;
        err = set_reply(op, request);
    }
    if (err == GFS_OK && wants_first_chunk(op->service, request)) {
        request->then = add_first_chunk;
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    if (((const Gfs__CreateRequest *)request->msg)->tmpfile) {
        return make_tmpfile(op, request);
    }
    struct ns_create_args args = args_of(request);
    struct lease_grant grant = {0};
    if (may_use_spare(op->service, request)) {
        args.spare = service_spare_find(op->service, &args, &grant);
    }
    enum gfs_err err =
        ns_create(request->ns, &request->paths[0].at, &args, request->now_ms,
                  service_changes(op->service), &request->file.inode, &request->result.created);
    if (err != GFS_OK) {
        return err;
    }
    ns_anonymous_touch(request->ns, request->file.inode, ns_uptime_ms(request->ns));
    request->result.inode = inode_id(request->file.inode);
    request->then = add_first_chunk;
    if (args.spare != NULL) {
        service_spare_offered(op->service, &args, request->file.inode == args.spare);
    }
    if (request->file.inode == args.spare) {
        take_spare(op, request, &grant);
    }
    return GFS_OK;
}

const struct request_type request_create = {
    .flags = REQUEST_KEEPS_DATA | REQUEST_OPENS_FILE | REQUEST_NEEDS_LENGTH,
    .parse = parse,
    .replay = replay,
    .check = check,
    .apply = apply,
};
