#include "web_rights.h"

#include <string.h>

#include "admin.pb-c.h"
#include "explain.pb-c.h"
#include "master.pb-c.h"
#include "repair.pb-c.h"

static const struct auth_ids nobody = {.has_uid = true, .uid = AUTH_ID_NOBODY};
static const struct ns_user everybody = {&nobody};

static enum gfs_err at(const struct namespace *ns, ProtobufCBinaryData path, enum ns_deed deed)
{
    struct ns_denial denial;
    return ns == NULL ? GFS_ERR_ACCESS
                      : ns_access(ns, &everybody, path.data, path.len, deed, &denial);
}

static enum gfs_err check_lookup(const struct namespace *ns, const Gfs__LookupRequest *msg)
{
    return msg->at_ms != 0 ? GFS_ERR_ACCESS : at(ns, msg->path, NS_DEED_FIND);
}

static enum gfs_err check_readdir(const struct namespace *ns, const Gfs__ReaddirRequest *msg)
{
    return msg->at_ms != 0 || msg->past ? GFS_ERR_ACCESS : at(ns, msg->path, NS_DEED_READ);
}

static enum gfs_err check_chunks(const struct namespace *ns, const Gfs__ChunksRequest *msg)
{
    return ns == NULL ? GFS_ERR_ACCESS : ns_access_file(ns, &everybody, msg->inode, false);
}

enum gfs_err web_rights_check(const struct namespace *ns, enum gfs_msg type,
                              const ProtobufCMessage *msg)
{
    if (gfs_msg_right(type) != GFS_RIGHT_FILE) {
        return GFS_OK;
    }
    switch (type) {
    case GFS_MSG_LOOKUP:
        return check_lookup(ns, (const Gfs__LookupRequest *)msg);
    case GFS_MSG_READDIR:
        return check_readdir(ns, (const Gfs__ReaddirRequest *)msg);
    case GFS_MSG_CHUNKS:
        return check_chunks(ns, (const Gfs__ChunksRequest *)msg);
    case GFS_MSG_FSCK:
        return at(ns, ((const Gfs__FsckRequest *)msg)->path, NS_DEED_READ);
    default:
        return GFS_ERR_ACCESS;
    }
}

static void hide_path(const struct namespace *ns, ProtobufCBinaryData *path)
{
    if (at(ns, *path, NS_DEED_READ) != GFS_OK) {
        path->len = 0;
    }
}

/* Also hides a readable file whose name cannot be found by listing directories. */
static void hide_unlisted_path(const struct namespace *ns, ProtobufCBinaryData *path)
{
    hide_path(ns, path);
    for (size_t end = 1; end < path->len; end++) {
        if (path->data[end] == '/' &&
            at(ns, (ProtobufCBinaryData){end, path->data}, NS_DEED_READ) != GFS_OK) {
            path->len = 0;
        }
    }
}

static void hide_figures(const struct namespace *ns, Gfs__Attr *attr)
{
    if (attr != NULL && attr->type == GFS__FILE_TYPE__FILE_DIRECTORY &&
        (ns == NULL || ns_access_file(ns, &everybody, attr->inode, false) != GFS_OK)) {
        attr->entry_count = 0;
        attr->below_bytes = 0;
    }
}

void web_rights_hide(const struct namespace *ns, enum gfs_msg type, const ProtobufCMessage *reply)
{
    if (type == GFS_MSG_LOOKUP) {
        hide_figures(ns, ((const Gfs__LookupReply *)reply)->attr);
    } else if (type == GFS_MSG_READDIR) {
        const Gfs__ReaddirReply *listing = (const Gfs__ReaddirReply *)reply;
        for (size_t i = 0; i < listing->n_entries; i++) {
            hide_figures(ns, listing->entries[i]->attr);
        }
    } else if (type == GFS_MSG_TOP) {
        const Gfs__TopReply *top = (const Gfs__TopReply *)reply;
        for (size_t i = 0; i < top->n_hot; i++) {
            hide_path(ns, &top->hot[i]->path);
        }
    } else if (type == GFS_MSG_REPAIR) {
        const Gfs__RepairReply *repair = (const Gfs__RepairReply *)reply;
        for (size_t i = 0; i < repair->n_copies; i++) {
            hide_path(ns, &repair->copies[i]->path);
        }
    } else if (type == GFS_MSG_FSCK) {
        const Gfs__FsckReply *fsck = (const Gfs__FsckReply *)reply;
        for (size_t i = 0; i < fsck->n_found; i++) {
            hide_unlisted_path(ns, &fsck->found[i]->path);
        }
    } else if (type == GFS_MSG_EVENTS) {
        const Gfs__EventsReply *events = (const Gfs__EventsReply *)reply;
        for (size_t i = 0; i < events->n_events; i++) {
            ProtobufCBinaryData *text = &events->events[i]->text;
            if (text->len > 0 && memmem(text->data, text->len, "=\"/", 3) != NULL) {
                text->len = 0; /* names of a snapshot */
            }
        }
    }
}
