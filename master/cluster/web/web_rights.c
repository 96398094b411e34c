#include "web_rights.h"

#include <string.h>

#include "admin.pb-c.h"
#include "explain.pb-c.h"
#include "gfs_tenant.h"
#include "master.pb-c.h"
#include "master/core/service/core.h"
#include "repair.pb-c.h"
#include "tenant.pb-c.h"

static const struct auth_ids nobody = {.has_uid = true, .uid = AUTH_ID_NOBODY};
static const struct ns_user everybody = {&nobody};

enum gfs_err web_rights_check(struct namespace *ns, enum gfs_msg type, const ProtobufCMessage *msg)
{
    return service_authorize_public(ns, &everybody, type, msg);
}

static bool is_readable(const struct namespace *ns, ProtobufCBinaryData path)
{
    struct ns_resolved at;
    struct ns_denial denial;
    if (ns == NULL) {
        return false;
    }
    ns_resolve(ns, path.data, path.len, &at);
    return ns_access(ns, &everybody, &at, NS_ACCESS_READ, &denial) == GFS_OK;
}

static void hide_path(const struct namespace *ns, ProtobufCBinaryData *path)
{
    if (!is_readable(ns, *path)) {
        path->len = 0;
    }
}

/* Also hides a readable file whose name cannot be found by listing directories. */
static void hide_unlisted_path(const struct namespace *ns, ProtobufCBinaryData *path)
{
    hide_path(ns, path);
    for (size_t end = 1; end < path->len; end++) {
        if (path->data[end] == '/' && !is_readable(ns, (ProtobufCBinaryData){end, path->data})) {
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

static void hide_tenant(Gfs__TenantLoad *tenant)
{
    if (tenant->kind != GFS_TENANT_USER && tenant->name[0] != '\0') {
        tenant->name[0] = '\0';
        tenant->size_bytes = 0;
    }
}

static bool contains(ProtobufCBinaryData text, const char *part)
{
    return text.len > 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

void web_hide_lookup(const struct namespace *ns, const ProtobufCMessage *reply)
{
    hide_figures(ns, ((const Gfs__LookupReply *)reply)->attr);
}

void web_hide_readdir(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__ReaddirReply *listing = (const Gfs__ReaddirReply *)reply;
    for (size_t i = 0; i < listing->n_entries; i++) {
        hide_figures(ns, listing->entries[i]->attr);
    }
}

void web_hide_top(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__TopReply *top = (const Gfs__TopReply *)reply;
    for (size_t i = 0; i < top->n_hot; i++) {
        hide_path(ns, &top->hot[i]->path);
    }
}

void web_hide_repair(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__RepairReply *repair = (const Gfs__RepairReply *)reply;
    for (size_t i = 0; i < repair->n_copies; i++) {
        hide_path(ns, &repair->copies[i]->path);
    }
}

void web_hide_fsck(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__FsckReply *fsck = (const Gfs__FsckReply *)reply;
    for (size_t i = 0; i < fsck->n_found; i++) {
        hide_unlisted_path(ns, &fsck->found[i]->path);
    }
}

void web_hide_tenants(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__TenantsReply *tenants = (const Gfs__TenantsReply *)reply;
    for (size_t i = 0; i < tenants->n_tenants; i++) {
        hide_tenant(tenants->tenants[i]);
    }
}

void web_hide_events(const struct namespace *ns, const ProtobufCMessage *reply)
{
    const Gfs__EventsReply *events = (const Gfs__EventsReply *)reply;
    for (size_t i = 0; i < events->n_events; i++) {
        ProtobufCBinaryData *text = &events->events[i]->text;
        if (contains(*text, "=\"/") || contains(*text, "key=")) {
            text->len = 0; /* a path, or the id of an access key */
        }
    }
}
