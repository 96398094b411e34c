/* LOOKUP: the attributes of a path, now or at an earlier time. */
#include <string.h>

#include "common/objects/objects.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "master/fs/trash/trash.h"

#define LOOKUP_CHUNKS_MAX 4U

static void parse(struct request *request)
{
    const Gfs__LookupRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request->historic = msg->at_ms != 0;
    if (!request->historic) {
        request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_STAT,
                            REQUEST_READS);
        request->paths[0].address.may_be_parent = true;
        request->change.write = msg->to_write ? REQUEST_OPENS_TO_WRITE : REQUEST_NO_WRITE;
    }
    if (request->context == NULL || request->context->session == 0) {
        request->flags |= REQUEST_OPENS_FILE; /* such a client has no other way to open one */
    }
}

static enum gfs_err locate(struct op *op, const struct request *request, struct inode *inode,
                           Gfs__LookupReply *reply)
{
    const Gfs__LookupRequest *msg = request->msg;
    if (request->historic || ns_file_format(inode) != NS_FORMAT_REGULAR) {
        return GFS_OK;
    }
    if (!ns_may_open(request->ns, &request->user, inode, true, false)) {
        return GFS_ERR_ACCESS;
    }
    if (reply->attr->length > msg->locate_bytes) {
        return GFS_OK;
    }
    Gfs__ChunksRequest from_start = GFS__CHUNKS_REQUEST__INIT;
    from_start.limit = LOOKUP_CHUNKS_MAX;
    reply->chunks = op_make_message(op, &gfs__chunks_reply__descriptor);
    if (reply->chunks == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    return service_list_chunks(op, request, &from_start, inode, reply->chunks);
}

/* Every gateway fetches the record of an object or upload before it reads the data. An older
 * one would take ciphertext for plain text, or store a part unencrypted. */
static enum gfs_err check_knows_encryption(struct op *op, ProtobufCBinaryData name,
                                           const Gfs__Xattr *xattr)
{
    if (xattr == NULL ||
        (rpc_conn_peer_features(op->request->conn) & GFS_FEATURE_ENCRYPTION) != 0 ||
        !object_record_is_encrypted(name, xattr->value)) {
        return GFS_OK;
    }
    return op_refuse(op, GFS_ERR_BAD_FORMAT,
                     "the object is encrypted, and this gateway is too old for that; upgrade it");
}

/* The count is only in memory, so it needs the epoch, which no two runs of a leader share. */
static enum gfs_err show_generation(struct op *op, Gfs__LookupReply *reply)
{
    const uint64_t generation[] = {module_lineage(op->service)->first_epoch,
                                   ns_bucket_changes(op->ns)};
    reply->xattr = op_make_message(op, &gfs__xattr__descriptor);
    if (reply->xattr == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->xattr->value = op_copy(op, generation, sizeof(generation));
    return GFS_OK;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__LookupRequest *msg = request->msg;
    struct inode *inode = NULL;
    enum gfs_err err =
        service_find(op, request, request_address(msg->base_inode, msg->path, msg->follow),
                     msg->at_ms, &inode);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__LookupReply *reply = op->reply;
    reply->attr = op_make_attr(op, inode);
    reply->age_ms = request->age_ms;
    reply->is_within = msg->within != 0 && ns_is_within(request->ns, inode, msg->within);
    const struct acl *acl = ns_acl(request->ns, inode);
    reply->acl = acl != NULL ? op_alloc(op, acl->count, sizeof(acl->entries[0])) : NULL;
    if (reply->acl != NULL) {
        reply->n_acl = acl->count;
        memcpy(reply->acl, acl->entries, acl->count * sizeof(acl->entries[0]));
    }
    if (op->service != NULL &&
        objects_text_is(msg->xattr.data, msg->xattr.len, BUCKET_GENERATION_XATTR)) {
        err = show_generation(op, reply);
    } else if (msg->xattr.len > 0) {
        err = service_fetch_xattr(op, request, inode, msg->xattr, &reply->xattr);
    }
    if (err == GFS_OK) {
        err = check_knows_encryption(op, msg->xattr, reply->xattr);
    }
    return err == GFS_OK && msg->locate_bytes > 0 && reply->attr != NULL
               ? locate(op, request, inode, reply)
               : err;
}

static void depends(struct read_deps *deps)
{
    const Gfs__LookupReply *reply = deps->reply;
    service_require_chunks(deps, reply != NULL ? reply->chunks : NULL);
}

const struct request_type request_lookup = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR | REQUEST_SHOWS_LENGTHS | REQUEST_PUBLIC |
             REQUEST_NEEDS_LENGTH | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
    .depends = depends,
};
