/* ARCHIVE_SET: gives an inode exactly the attributes of a backup, in one step. A retention binds it
 * like any other request. */
#include <string.h>

#include "archive.pb-c.h"
#include "attributes.h"
#include "master/cluster/format/format_module.h"
#include "master/fs/retention/retention_module.h"

static void parse(struct request *request)
{
    const Gfs__ArchiveSetRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, (ProtobufCBinaryData){0},
                        GFS__FOLLOW__FOLLOW_NONE, NS_ACCESS_OWNER, REQUEST_CHANGES_INODE);
    request->op_id = msg->op_id;
}

static bool is_time(int64_t time_ms, uint32_t extra_ns)
{
    int64_t rest_ms = (time_ms % 1000 + 1000) % 1000;
    int64_t seconds = time_ms / 1000 - (time_ms % 1000 < 0);
    struct ns_time time;
    return extra_ns < NS_NS_PER_MS &&
           ns_time_of(seconds, (uint32_t)rest_ms * NS_NS_PER_MS + extra_ns, &time) == GFS_OK &&
           time.ms == time_ms;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__ArchiveAttrs *attrs = ((const Gfs__ArchiveSetRequest *)request->msg)->attrs;
    const struct ns_resolved *at = &request->paths[0].at;
    enum gfs_err err = request_is_privileged(request) ? GFS_OK : GFS_ERR_ACCESS;
    if (err != GFS_OK || at->err != GFS_OK) {
        return err != GFS_OK ? err : at->err;
    }
    struct inode_attr now;
    ns_attr(request->ns, at->inode, &now);
    if (attrs == NULL || (attrs->mode & ~NS_MODE_MASK) != now.format ||
        !ns_is_below(request->ns, at->inode, NS_ROOT_INODE) ||
        attrs->n_xattrs > NS_XATTR_NAMES_MAX || !is_time(attrs->mtime_ms, attrs->mtime_extra_ns) ||
        !is_time(attrs->atime_ms, attrs->atime_extra_ns)) {
        return GFS_ERR_INVAL;
    }
    bool keeps_mtime = attrs->mtime_ms == now.mtime_ms && attrs->mtime_sets == now.mtime_sets &&
                       attrs->mtime_extra_ns == now.mtime_extra_ns;
    bool is_in_grace = request_is_exempt(request, EXEMPT_GOVERNANCE) &&
                       ns_retention_in_grace(request->ns, at->inode);
    return keeps_mtime || is_in_grace ? GFS_OK
                                      : service_check_write(op->service, at->inode, op->detail);
}

static bool equals(struct ns_bytes a, ProtobufCBinaryData b)
{
    return a.len_bytes == b.len && (b.len == 0 || memcmp(a.data, b.data, b.len) == 0);
}

/* A backup gives a record to a file that has none, with the id that the file derives by itself. */
static bool only_records_id(const struct ns_draft *draft, const struct ns_xattr_edit *edit)
{
    const ProtobufCBinaryData name = {strlen(OBJECT_RECORD_XATTR), (uint8_t *)OBJECT_RECORD_XATTR};
    if (edit->remove || !equals(edit->name, name)) {
        return false;
    }
    const struct object_identity now = ns_identify(draft->ns, draft->inode);
    return !now.is_recorded &&
           version_id_compare(now.id, ns_identify_with(draft->inode, edit->value).id) == 0;
}

static enum gfs_err edit_xattr(struct op *op, struct ns_draft *draft, struct ns_xattr_edit edit)
{
    enum gfs_err err = ns_retention_check_xattr(op->ns, draft->inode, &edit, service_wall_ms());
    if (err == GFS_ERR_RETAINED && only_records_id(draft, &edit)) {
        return GFS_OK;
    }
    return err == GFS_OK ? service_draft_xattr(op, draft, &edit) : err;
}

static enum gfs_err draft_xattrs(struct op *op, const Gfs__ArchiveAttrs *attrs,
                                 struct ns_draft *draft)
{
    const struct ns_user root = {0};
    struct ns_bytes names[NS_XATTR_NAMES_MAX];
    size_t count = ns_xattr_names(op->ns, &root, draft->inode, names);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        size_t at = 0;
        while (at < attrs->n_xattrs && !equals(names[i], attrs->xattrs[at]->name)) {
            at++;
        }
        if (at == attrs->n_xattrs) {
            err = edit_xattr(op, draft, (struct ns_xattr_edit){.name = names[i], .remove = true});
        }
    }
    for (size_t i = 0; err == GFS_OK && i < attrs->n_xattrs; i++) {
        const struct ns_xattr_edit edit = {.name = service_bytes(attrs->xattrs[i]->name),
                                           .value = service_bytes(attrs->xattrs[i]->value)};
        uint8_t buffer[NS_RARE_BUFFER_BYTES];
        struct ns_bytes old;
        if (ns_xattr_get(op->ns, &root, draft->inode, edit.name, buffer, &old) != GFS_OK ||
            !equals(old, attrs->xattrs[i]->value)) {
            err = edit_xattr(op, draft, edit);
        }
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ArchiveAttrs *attrs = ((const Gfs__ArchiveSetRequest *)request->msg)->attrs;
    struct inode *inode = request->paths[0].at.inode;
    const struct ns_setattr_args args = {
        .set_mode = ns_file_format(inode) != NS_FORMAT_LINK,
        .mode = attrs->mode & NS_MODE_MASK,
        .set_uid = true,
        .uid = attrs->uid,
        .set_gid = true,
        .gid = attrs->gid,
        .set_mtime = true,
        .mtime_is_exact = true,
        .mtime_ms = attrs->mtime_ms,
        .mtime_extra_ns = attrs->mtime_extra_ns,
        .set_atime = true,
        .atime_ms = attrs->atime_ms,
        .atime_extra_ns = attrs->atime_extra_ns,
    };
    struct ns_draft draft;
    ns_draft_init(&draft, request->ns, inode, &args);
    enum gfs_err err = draft_xattrs(op, attrs, &draft);
    if (err == GFS_OK) {
        err = retention_draft_archived(op, request, attrs->retention, &draft);
    }
    if (err == GFS_OK && attrs->retention_due) {
        err = request_need_format(op, request, RECORD_FORMAT_CODING);
    }
    if (err == GFS_OK && !request->postponed) {
        err = service_attrs_set(op, request, inode, &draft);
    }
    ns_draft_release(&draft);
    if (err != GFS_OK || request->postponed) {
        return err;
    }
    const struct ns_marks marks = {attrs->mtime_sets, attrs->implied, attrs->retention_due};
    return ns_set_marks(request->ns, inode, marks, service_changes(op->service));
}

const struct request_type request_archive_set = {.parse = parse, .check = check, .apply = apply};
