/*
 * WRITEBACK: applies the changes that a mount has made in delegated directories, and takes back and
 * grants such delegations. Layer 6. include/proto/writeback.proto.
 */
#include <endian.h>
#include <sys/param.h>

#include "master/objects/buckets/buckets.h"
#include "sessions_shell.h"

struct grant_text {
    uint64_t words[3];
    uint64_t tag; /* as the end of a protobuf message, which a receipt signs, it is malformed */
};

static struct grant_text text_of(const Gfs__InodeGrant *grant)
{
    return (
        struct grant_text){{UINT64_MAX, htole64(grant->first_inode), htole64(grant->first_number)},
                           UINT64_MAX};
}

/* ---- changes ---- */

static struct write_delegation *own_dir(const struct op *op, const struct request *request,
                                        const struct inode *dir)
{
    struct write_delegation *held =
        dir != NULL ? write_delegation_find(service_write_delegations(op->service), inode_id(dir))
                    : NULL;
    bool is_own = held != NULL && held->kind == WRITE_DELEGATION_DIR &&
                  held->holder == request->returned->holder;
    return is_own ? held : NULL;
}

/* Such changes pass no guard, so they must be of a kind that no guard is about. */
static bool is_delegated(const struct op *op, const struct request *request,
                         const struct request_path *path)
{
    const struct ns_resolved *at = &path->at;
    bool is_dir = at->inode != NULL && ns_file_format(at->inode) == NS_FORMAT_DIR;
    if (path->address.base == 0 || ns_is_key(&path->address) || at->links > 0 || at->depth > 1 ||
        request->change.xattr != NULL || request->change.if_taken == REQUEST_EXCHANGES_IT) {
        return false;
    }
    if (is_dir ? own_dir(op, request, at->inode) == NULL || request->change.source == REQUEST_MOVED
               : at->inode != NULL && ns_keeps_versions(service_ns(op->service), at->inode)) {
        return false;
    }
    if (request_changes_name(path)) {
        const struct write_delegation *held = own_dir(op, request, at->dir);
        return held != NULL && (request->change.source != REQUEST_NEW_DIR ||
                                request->returned->draw.inode >= MAX(held->lowest, 1));
    }
    const struct inode *above = at->inode != NULL ? ns_parent(request->ns, at->inode) : NULL;
    return is_dir || above == NULL || own_dir(op, request, above) != NULL;
}

/* A setting that has changed since the grant ends it. */
static void review(const struct op *op, const struct request *request, const struct inode *dir)
{
    struct write_delegation *held = own_dir(op, request, dir);
    if (held != NULL && !service_is_plain_dir(op->service, dir)) {
        service_recall_write(op->service, held);
    }
}

static enum gfs_err check_change(struct op *op, struct request *request)
{
    const struct write_holder *holder = request->returned->holder;
    if (request->context == NULL || request->context->session != holder->session ||
        request->change.source == REQUEST_NEW_FILE || request->path_count == 0) {
        return op_refuse(op, GFS_ERR_INVAL, "no delegation allows this change");
    }
    if (request->change.source == REQUEST_NEW_DIR &&
        holder->count >= WRITE_DELEGATIONS_SESSION_MAX) {
        return op_refuse(op, GFS_ERR_TOO_LARGE, "the session has too many delegations");
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (!is_delegated(op, request, &request->paths[i])) {
            return op_refuse(op, GFS_ERR_INVAL, "no delegation allows this change");
        }
        review(op, request, request->paths[i].at.dir);
    }
    const struct inode *first = request->paths[0].at.inode;
    Gfs__WritebackReply *reply = op->reply;
    uint64_t last = reply->n_files > 0 ? reply->files[reply->n_files - 1]->inode : 0;
    if (first != NULL && ns_file_format(first) == NS_FORMAT_REGULAR && inode_id(first) != last) {
        reply->files[reply->n_files++]->inode = inode_id(first);
    }
    return GFS_OK;
}

static enum gfs_err find_inode(struct op *op, const struct session *session,
                               const Gfs__InodeGrant *grant, uint64_t number, uint64_t *ret_inode)
{
    struct grant_text text = text_of(grant);
    enum gfs_err err =
        session_check_proof(session, (ProtobufCBinaryData){sizeof(text), (uint8_t *)&text},
                            grant->proof);
    if (err == GFS_OK && number - grant->first_number >= GFS_INODE_GRANT_COUNT) {
        err = GFS_ERR_ACCESS;
    }
    *ret_inode = grant->first_inode + (number - grant->first_number);
    return err == GFS_OK ? err : op_refuse(op, err, "its inode number was not granted");
}

static enum gfs_err skip_one(struct op *op, struct write_holder *holder)
{
    struct changes *changes = service_changes(op->service);
    enum gfs_err err = journal_full(service_journal(op->service))
                           ? GFS_ERR_BUSY
                           : changes_reserve(changes, WRITE_DELEGATION_RECORDS_BYTES);
    if (err == GFS_OK) {
        write_holder_count_change(holder, changes);
        service_save(op->service);
    }
    return err;
}

static enum gfs_err apply_one(struct op *op, const struct request *request,
                              struct write_holder *holder, const Gfs__DelegatedChange *sent)
{
    struct returned_change change = {.holder = holder,
                                     .type = sent->type,
                                     .request = sent->request,
                                     .now_ms = sent->time_ns / NS_NS_PER_MS,
                                     .check = check_change};
    if (change.now_ms < request->now_ms - NS_CLOCK_SKEW_MS ||
        change.now_ms >= request->now_ms + NS_CLOCK_SKEW_MS) {
        change.now_ms = request->now_ms;
    }
    /* The first stamp of the change is the next one. */
    uint32_t extra_ns = (uint32_t)((uint64_t)sent->time_ns % NS_NS_PER_MS);
    change.draw.stamp_ms = change.now_ms;
    change.draw.stamp_count = (extra_ns + NS_NS_PER_MS - 1) % NS_NS_PER_MS;
    enum gfs_err err = sent->inodes != NULL ? find_inode(op, request->session, sent->inodes,
                                                         holder->number + 1, &change.draw.inode)
                                            : GFS_OK;
    return err == GFS_OK ? session_apply_change(op, &change) : err;
}

/* check_change has listed their numbers. One that has lost its last name is left out. */
static void show_files(struct op *op)
{
    Gfs__WritebackReply *reply = op->reply;
    size_t count = 0;
    for (size_t i = 0; i < reply->n_files; i++) {
        struct inode *file = NULL;
        if (ns_inode_live(op->ns, reply->files[i]->inode, &file) == GFS_OK &&
            !ns_is_removed(op->ns, file)) {
            op_set_attr(op, file, reply->files[count++]);
        }
    }
    reply->n_files = count;
}

static enum gfs_err apply_all(struct op *op, const struct request *request,
                              struct write_holder *holder)
{
    const Gfs__WritebackRequest *msg = request->msg;
    if (msg->n_changes > 0 && (msg->first_number == 0 || msg->first_number > holder->number + 1)) {
        return op_refuse(op, GFS_ERR_INVAL, "earlier changes are missing");
    }
    Gfs__WritebackReply *reply = op->reply;
    reply->files = op_make_list(op, &gfs__attr__descriptor, msg->n_changes + 1);
    enum gfs_err err = reply->files != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < msg->n_changes; i++) {
        if (msg->first_number + i > holder->number) {
            err = msg->changes[i]->type != 0 ? apply_one(op, request, holder, msg->changes[i])
                                             : skip_one(op, holder);
        }
    }
    reply->n_files = err == GFS_OK ? reply->n_files : 0;
    show_files(op);
    return err;
}

/* ---- delegations ---- */

static enum gfs_err take_back(struct service *service, struct write_holder *holder,
                              const Gfs__WritebackRequest *msg)
{
    struct write_delegations *all = service_write_delegations(service);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < msg->n_returned; i++) {
        struct write_delegation *held = write_delegation_find(all, msg->returned[i]);
        if (held != NULL && held->holder == holder && held->kind == WRITE_DELEGATION_DIR) {
            err = write_delegation_end(all, held, service_changes(service));
        }
    }
    for (struct write_delegation *at = holder->delegations, *next;
         err == GFS_OK && msg->returns_all && at != NULL; at = next) {
        next = at->next;
        if (at->kind == WRITE_DELEGATION_DIR) {
            err = write_delegation_end(all, at, service_changes(service));
        }
    }
    return err;
}

static void grant_dirs(struct op *op, const struct request *request)
{
    const Gfs__WritebackRequest *msg = request->msg;
    Gfs__WritebackReply *reply = op->reply;
    reply->granted = op_make_list(op, &gfs__directory_delegation__descriptor, msg->n_wanted + 1);
    for (size_t i = 0; reply->granted != NULL && i < msg->n_wanted; i++) {
        reply->n_granted += service_delegate_dir(op->service, request, msg->wanted[i],
                                                 reply->granted[reply->n_granted]);
    }
}

static void grant_inodes(struct op *op, const struct request *request,
                         const struct write_holder *holder)
{
    Gfs__InodeGrant *grant = op_make_message(op, &gfs__inode_grant__descriptor);
    if (grant == NULL ||
        ns_set_inodes_aside(request->ns, GFS_INODE_GRANT_COUNT, service_changes(op->service),
                            &grant->first_inode) != GFS_OK) {
        return;
    }
    grant->first_number = holder->number + 1;
    struct grant_text text = text_of(grant);
    if (session_make_proof(op, request->session,
                           (ProtobufCBinaryData){sizeof(text), (uint8_t *)&text},
                           &grant->proof) == GFS_OK) {
        ((Gfs__WritebackReply *)op->reply)->inodes = grant;
    }
}

static enum gfs_err write_back(struct op *op, const struct request *request)
{
    const Gfs__WritebackRequest *msg = request->msg;
    Gfs__WritebackReply *reply = op->reply;
    if (request->session == NULL || msg->n_changes > GFS_WRITEBACK_CHANGES_MAX ||
        msg->n_wanted > GFS_WRITEBACK_CHANGES_MAX ||
        msg->n_returned > WRITE_DELEGATIONS_SESSION_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "it needs a session, and has limits on its lists");
    }
    struct write_holder *holder =
        write_holder_get(service_write_delegations(op->service), request->session_id);
    if (holder == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (msg->sequence < holder->sequence) {
        return op_refuse(op, GFS_ERR_INVAL, "a later request came first");
    }
    holder->sequence = msg->sequence;
    enum gfs_err err =
        session_describe_refusal(op, apply_all(op, request, holder), &reply->refusal);
    reply->number = holder->number;
    if (err == GFS_OK) {
        err = take_back(op->service, holder, msg);
    }
    if (err == GFS_OK && reply->refusal[0] == '\0') {
        grant_dirs(op, request);
    }
    if (err == GFS_OK && msg->wants_inodes && holder->count > 0) {
        grant_inodes(op, request, holder);
    }
    return err;
}

static void start(struct op *take_op, struct request *request)
{
    enum gfs_err err = write_back(take_op, request);
    if (!changes_empty(service_changes(take_op->service))) {
        service_save(take_op->service);
    }
    op_conclude(take_op, err, take_op->detail);
}

const struct request_type request_writeback = {.start = start};
