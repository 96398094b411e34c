/* OPEN: checks a file's permissions, and lets a handle of the session stand for them. */
#include <sys/param.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/sessions/sessions_module.h"

static void parse(struct request *request)
{
    const Gfs__OpenRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = msg->write ? REQUEST_FILE_WRITE : REQUEST_FILE_READ,
                              .id = msg->inode};
    request->opens = true;
    request->change.write = msg->write ? REQUEST_OPENS_TO_WRITE : REQUEST_NO_WRITE;
}

/* It has the same directory, so all else that could refuse or delay its open has been passed. */
static bool may_open_ahead(const struct op *op, const struct request *request,
                           const struct inode *file)
{
    uint64_t id = inode_id(file);
    return ns_file_format(file) == NS_FORMAT_REGULAR && ns_name_count(request->ns, file) == 1 &&
           session_may_open_ahead(service_sessions(op->service), request->session, id) &&
           ns_pending_attr(request->ns, id) <= journal_durable(service_journal(op->service)) &&
           (request->user.ids == NULL ||
            ns_access_file(request->ns, &request->user, id, false) == GFS_OK);
}

static void open_one_ahead(struct op *op, const struct request *request, struct inode *file,
                           uint64_t handle, Gfs__OpenReply *reply)
{
    Gfs__Context context = *request->context;
    struct request own = *request;
    context.handle = handle;
    own.context = &context;
    own.open_file = NULL;
    own.file =
        (struct request_file){.access = REQUEST_FILE_READ, .id = inode_id(file), .inode = file};
    if (service_open_file(op, &own, file, OPEN_READ, false, &reply->proof) == GFS_OK) {
        own.is_open_to_read = true;
        reply->attr = op_make_attr(op, file);
        reply->chunks = ((const Gfs__OpenRequest *)request->msg)->locates
                            ? service_first_chunk(op, &own, file)
                            : NULL;
        reply->delegation_epoch = service_delegate_file(op, &own);
    }
    op->detail[0] = '\0';
}

static void open_ahead(struct op *op, const struct request *request)
{
    const Gfs__OpenRequest *msg = request->msg;
    Gfs__OpenReply *reply = op->reply;
    const struct inode *file = request->file.inode, *dir = ns_parent(request->ns, file);
    struct ns_entry entries[GFS_OPEN_AHEAD_MAX];
    size_t count = 0;
    bool more;
    if (dir == NULL || ns_name_count(request->ns, file) != 1 ||
        service_lazy_recovers_any(op->service) || service_is_starting(op->service)) {
        return;
    }
    const struct path_name name = ns_name(request->ns, file);
    if (ns_list(request->ns, dir, name.data, name.len_bytes, entries,
                MIN(msg->n_ahead, GFS_OPEN_AHEAD_MAX), &count, &more) != GFS_OK) {
        return;
    }
    reply->ahead = op_make_list(op, &gfs__open_reply__descriptor, count + 1);
    for (size_t i = 0; reply->ahead != NULL && i < count; i++) {
        if (may_open_ahead(op, request, entries[i].inode)) {
            open_one_ahead(op, request, entries[i].inode, msg->ahead[reply->n_ahead],
                           reply->ahead[reply->n_ahead]);
            reply->n_ahead++;
        }
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__OpenRequest *msg = request->msg;
    Gfs__OpenReply *reply = op->reply;
    Gfs__Attr *attr = op_make_attr(op, request->file.inode);
    if (attr == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->attr = attr;
    reply->has_quota = msg->write && ns_has_byte_quota(request->ns, request->file.inode);
    enum gfs_err err =
        service_open_file(op, request, request->file.inode, open_access_of(msg->read, msg->write),
                          false, &reply->proof);
    reply->is_shared = err == GFS_OK && session_shares_file(service_sessions(op->service),
                                                            request->session, request->file.id);
    if (err == GFS_OK && msg->locates && msg->read) {
        reply->chunks = service_first_chunk(op, request, request->file.inode);
    }
    if (err == GFS_OK && msg->wants_delegation && !msg->write) {
        reply->delegation_epoch = service_delegate_file(op, request);
    }
    if (reply->delegation_epoch != 0 && msg->n_ahead > 0) {
        open_ahead(op, request);
    }
    return err;
}

const struct request_type request_open = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_OPENS_FILE | REQUEST_NEEDS_LENGTH |
             REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
