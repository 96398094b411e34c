/* What the reply to a change of names tells a client that caches attributes. Layer 6. */
#include "attributes.h"

struct service_named service_named(const struct request *request)
{
    struct service_named named = {{0}};
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct inode *inode = request->paths[i].at.inode;
        named.inodes[i] = inode != NULL ? inode_id(inode) : 0;
    }
    return named;
}

Gfs__NameChange *service_name_change(struct op *op, const struct request *request,
                                     const struct service_named *named)
{
    /* The directory of an object key may have gone with its last object. */
    if (request->session == NULL || !request->context->wants_name_change ||
        request->paths[0].address.follow == NS_FOLLOW_KEY) {
        return NULL;
    }
    Gfs__NameChange *change = op_make_message(op, &gfs__name_change__descriptor);
    Gfs__Attr **dirs = (Gfs__Attr **)op_alloc(op, REQUEST_PATHS_MAX, sizeof(Gfs__Attr *));
    uint64_t *inodes = op_alloc(op, REQUEST_PATHS_MAX, sizeof(*inodes));
    if (change == NULL || dirs == NULL || inodes == NULL) {
        return NULL;
    }
    change->dirs = dirs;
    change->inodes = inodes;
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (request_changes_name(path) && path->at.dir != NULL) {
            dirs[change->n_dirs++] = op_make_attr(op, path->at.dir);
        }
        if (named != NULL && named->inodes[i] != 0) {
            inodes[change->n_inodes++] = named->inodes[i];
        }
    }
    return change;
}

enum gfs_err service_reply_name(struct op *op, const struct request *request,
                                const struct service_named *named)
{
    Gfs__NameReply *reply = op->reply;
    reply->name_change = service_name_change(op, request, named);
    return GFS_OK;
}
