#include "service_attrs.h"

#include <stdio.h>
#include <string.h>

#include "common/objects/objects.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/format/format_module.h"
#include "master/fs/sessions/sessions.h"

/* ---- SetattrRequest ------------------------------------------------------------------------ */

static bool sets_new_times(const Gfs__SetattrRequest *msg)
{
    return msg->mtime != NULL || msg->atime != NULL || msg->mtime_now || msg->atime_now;
}

bool service_setattr_is_posix(const Gfs__SetattrRequest *msg)
{
    return msg->base_inode != 0 || msg->follow != GFS__FOLLOW__FOLLOW_NONE ||
           msg->context != NULL || msg->retention != NULL || sets_new_times(msg);
}

/* A time of the new fields takes the place of mtime_ms; "now" takes the place of both. */
static enum gfs_err take_times(const Gfs__SetattrRequest *msg, struct ns_setattr_args *args)
{
    struct ns_time mtime = {msg->mtime_ms, 0};
    struct ns_time atime = {0, 0};
    enum gfs_err err = GFS_OK;
    if (msg->mtime != NULL) {
        err = ns_time_of(msg->mtime->seconds, msg->mtime->nanoseconds, &mtime);
    }
    if (err == GFS_OK && msg->atime != NULL) {
        err = ns_time_of(msg->atime->seconds, msg->atime->nanoseconds, &atime);
    }
    args->set_mtime = msg->set_mtime || msg->mtime != NULL || msg->mtime_now;
    args->mtime_is_exact = !msg->mtime_now && (msg->mtime_is_exact || msg->mtime != NULL);
    args->mtime_ms = msg->mtime_now ? 0 : mtime.ms;
    args->mtime_extra_ns = mtime.extra_ns;
    args->set_atime = msg->atime != NULL || msg->atime_now;
    args->atime_now = msg->atime_now;
    args->atime_ms = atime.ms;
    args->atime_extra_ns = atime.extra_ns;
    return err;
}

enum gfs_err service_setattr_args(const struct request *request, const Gfs__SetattrRequest *msg,
                                  struct ns_setattr_args *ret_args)
{
    struct ns_setattr_args args = {
        .set_mode = msg->set_mode,
        .set_uid = msg->set_uid,
        .set_gid = msg->set_gid,
        .mode = msg->mode,
        .mode_keep = msg->mode_keep,
        .mode_x = msg->mode_x,
        .uid = msg->uid,
        .gid = msg->gid,
        .acl = msg->acl,
        .acl_count = msg->n_acl,
        .clears_setid =
            (msg->set_uid || msg->set_gid) && (msg->clears_setid || service_setattr_is_posix(msg)),
        .user = request->user.ids,
        .keeps_dir_setgid = !service_setattr_is_posix(msg),
    };
    if ((msg->set_mode && (msg->mode | msg->mode_x) > NS_MODE_MASK) ||
        msg->n_acl > ACL_ENTRIES_MAX) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = take_times(msg, &args);
    if (err == GFS_OK) {
        *ret_args = args;
    }
    return err;
}

enum gfs_err service_setattr_draft(const struct request *request, const struct inode *inode,
                                   const Gfs__SetattrRequest *msg, struct ns_draft *ret_draft)
{
    struct ns_setattr_args args = {0};
    struct inode_attr attr;
    ns_attr(request->ns, inode, &attr);
    enum gfs_err err = service_setattr_args(request, msg, &args);
    args.clears_setid &= !attr.anonymous; /* its mode was meant for the new owner */
    ns_draft_init(ret_draft, request->ns, inode, &args);
    return args.clears_setid ? ns_draft_drop_privileges(ret_draft) : err;
}

/* Besides touching a file, a writer may clear setuid and setgid: the kernel asks for that on the
 * writer's behalf. */
static bool needs_owner(const Gfs__SetattrRequest *msg, const struct inode_attr *attr)
{
    uint32_t setid = attr->format == NS_FORMAT_REGULAR ? ns_setid_bits(attr->mode) : 0;
    bool only_clears =
        setid != 0 && msg->mode == (attr->mode & ~setid) && msg->mode_keep == 0 && msg->mode_x == 0;
    bool sets_time = msg->mtime_now ? msg->atime != NULL && !msg->atime_now
                                    : msg->set_mtime || sets_new_times(msg);
    return msg->set_uid || msg->set_gid || msg->set_goal || msg->n_acl > 0 || sets_time ||
           (msg->set_mode && !only_clears);
}

enum gfs_err service_setattr_authorize(const struct request *request, const struct inode *inode,
                                       const Gfs__SetattrRequest *msg)
{
    const struct ns_user *user = &request->user;
    struct inode_attr attr;
    ns_attr(request->ns, inode, &attr);
    if (ns_owns(request->ns, user, inode)) {
        bool may = (!msg->set_uid || msg->uid == attr.uid || ns_may_set_uid(user, msg->uid)) &&
                   (!msg->set_gid || msg->gid == attr.gid || ns_may_set_gid(user, msg->gid));
        return may ? GFS_OK : GFS_ERR_PERM;
    }
    if (needs_owner(msg, &attr)) {
        return GFS_ERR_PERM;
    }
    const struct open_file *open = request->open_file;
    bool may_write =
        ns_may(request->ns, user, inode, NS_MAY_WRITE) ||
        (open != NULL && open->inode == attr.inode && (open->access & OPEN_WRITE) != 0);
    return may_write || (!msg->set_mode && !msg->mtime_now) ? GFS_OK : GFS_ERR_ACCESS;
}

/* ---- drafts -------------------------------------------------------------------------------- */

/* Writers must ask again if they may have lost a permission, or if their next write has to clear
 * setuid or setgid. */
static bool concerns_writers(const struct namespace *ns, const struct inode *inode,
                             const struct inode_attr *before)
{
    struct inode_attr after;
    ns_attr(ns, inode, &after);
    return after.uid != before->uid || after.gid != before->gid ||
           (before->mode & ~after.mode) != 0 ||
           (after.type == INODE_FILE && ns_setid_bits(after.mode) != 0);
}

enum gfs_err service_attrs_set(struct op *op, struct request *request, struct inode *inode,
                               const struct ns_draft *draft)
{
    struct service *service = op->service;
    struct inode_attr before;
    ns_attr(request->ns, inode, &before);
    bool has_capabilities = ns_draft_has_capabilities(draft);
    bool sets_rights = ns_sets_rights(&draft->args) || has_capabilities;
    enum gfs_err err = sets_rights && service_rights_full(service) ? GFS_ERR_BUSY : GFS_OK;
    if (err == GFS_OK && draft->args.rare != NULL) {
        err = request_need_format(op, request, RECORD_FORMAT_LINKS);
    }
    if (err == GFS_OK) {
        err =
            ns_setattr(request->ns, inode, &draft->args, request->now_ms, service_changes(service));
    }
    if (err == GFS_OK && sets_rights) {
        service_tree_changed(service, inode);
        if (draft->args.acl_count > 0 || has_capabilities ||
            concerns_writers(request->ns, inode, &before)) {
            service_rights_changed(service, inode);
        }
    }
    return err;
}

/* The rule of access that a gateway of release 0.3.0 would ignore; NULL: the edit sets none. */
static const char *newer_rule(const struct op *op, const struct ns_draft *draft,
                              const struct ns_xattr_edit *edit)
{
    const struct ns_bytes name = edit->name;
    const struct ns_bytes value = edit->value;
    if (edit->remove || value.len_bytes == 0) {
        return NULL;
    }
    if (objects_text_is(name.data, name.len_bytes, BUCKET_POLICY_XATTR)) {
        bool may_deny = memmem(value.data, value.len_bytes, "\"Deny\"", 6) != NULL ||
                        memmem(value.data, value.len_bytes, "\\u00", 4) != NULL;
        return may_deny ? "a policy with a Deny" : NULL;
    }
    if (objects_text_is(name.data, name.len_bytes, BUCKET_ACL_XATTR) &&
        ns_file_format(draft->inode) != NS_FORMAT_DIR) {
        /* With credentials, the mode of a private object hides it too. */
        bool is_private = objects_text_is(value.data, value.len_bytes, OBJECT_PRIVATE_ACL);
        return is_private && service_options(op->service)->auth != NULL ? NULL : "an object's ACL";
    }
    return objects_text_is(name.data, name.len_bytes, BUCKET_OWNERSHIP_XATTR) ? "ownership controls"
                                                                              : NULL;
}

enum gfs_err service_draft_xattr(struct op *op, struct ns_draft *draft,
                                 const struct ns_xattr_edit *edit)
{
    const ProtobufCBinaryData name = {edit->name.len_bytes, (uint8_t *)edit->name.data};
    const ProtobufCBinaryData value = {edit->value.len_bytes, (uint8_t *)edit->value.data};
    /* Release 0.3.0 would serve the ciphertext as the object. */
    if (!ns_format_allows(service_ns(op->service), RECORD_FORMAT_CODING)) {
        const char *feature = object_record_is_encrypted(name, value) ? "an encrypted object"
                                                                      : newer_rule(op, draft, edit);
        if (feature != NULL) {
            return service_upgrade_check(op->service, RECORD_FORMAT_CODING, feature, op->detail);
        }
    }
    enum gfs_err err = ns_draft_xattr(draft, edit);
    if (err == GFS_ERR_RANGE) {
        op_set_detail(op, "an attribute's name has 1 to %u bytes", NS_XATTR_NAME_MAX_BYTES);
    } else if (err == GFS_ERR_ATTR_TOO_LARGE) {
        op_set_detail(op, "a value has at most %u bytes", NS_XATTR_VALUE_MAX_BYTES);
    } else if (err == GFS_ERR_ATTRS_FULL) {
        op_set_detail(
            op, "a file has at most %u attributes of %u KiB in all, and an ACL %u named entries",
            NS_XATTRS_MAX, NS_XATTRS_MAX_BYTES >> 10, ACL_NAMED_MAX);
    } else if (err == GFS_ERR_UNSUPPORTED) {
        op_set_detail(
            op, "a name begins with user., trusted. or security., or is that of a POSIX ACL, which "
                "a symbolic link cannot have");
    } else if (err == GFS_ERR_INVAL) {
        op_set_detail(op, "the attribute's name, or the ACL, is malformed");
    }
    return err;
}

enum gfs_err service_reply_attr(struct op *op, struct request *request)
{
    struct inode *inode = NULL;
    enum gfs_err err = ns_inode(request->ns, request->result.inode, &inode);
    if (err == GFS_OK) {
        Gfs__AttrReply *reply = op->reply;
        reply->attr = op_make_attr(op, inode);
    }
    return err;
}
