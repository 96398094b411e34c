#include "object_access.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/objects/objects.h"
#include "master/objects/keys/keys.h"
#include "service_attrs.h"

static struct ns_bytes bytes_of(const char *text)
{
    return (struct ns_bytes){(const uint8_t *)text, strlen(text)};
}

static ProtobufCBinaryData value_of(const Gfs__RareRecord *rare, const char *name)
{
    struct ns_bytes value = {0};
    (void)xattr_list_find(rare->xattrs, bytes_of(name), &value);
    return (ProtobufCBinaryData){value.len_bytes, (uint8_t *)value.data};
}

/* The nearest directory, from this one up, that has the setting; NULL: none. */
static const struct inode *bucket_with(const struct namespace *ns, const struct inode *dir,
                                       const char *name)
{
    while (dir != NULL && value_of(ns_rare(ns, dir), name).len == 0) {
        dir = inode_id(dir) != NS_ROOT_INODE ? ns_parent(ns, dir) : NULL;
    }
    return dir;
}

bool object_access_encrypts(const struct namespace *ns, const struct inode *dir)
{
    return bucket_with(ns, dir, BUCKET_ENCRYPTION_XATTR) != NULL;
}

/* ---- replacements ---- */

/* It only takes access away, so the user needs no permission for it. */
static enum gfs_err impose(struct op *op, struct ns_draft *draft, const char *name,
                           struct ns_bytes value)
{
    const struct auth_ids *user = draft->args.user;
    const struct ns_xattr_edit edit = {.name = bytes_of(name), .value = value};
    draft->args.user = NULL;
    enum gfs_err err = service_draft_xattr(op, draft, &edit);
    draft->args.user = user;
    return err;
}

/* Whether a policy may depend on the tags of the objects in this directory. */
static bool tags_decide(const struct op *op, const struct inode *dir)
{
    if (module_keys(op->service)->tag_policy_count +
                module_accounts(op->service)->tag_policy_count >
            0 &&
        bucket_with(op->ns, dir, SHARING_XATTR) != NULL) {
        return true;
    }
    const struct inode *bucket = bucket_with(op->ns, dir, BUCKET_POLICY_XATTR);
    return bucket != NULL &&
           object_policy_uses_tags(value_of(ns_rare(op->ns, bucket), BUCKET_POLICY_XATTR));
}

/* Other tags stay behind, because a lifecycle rule might expire the new file for them. */
static enum gfs_err inherit_tags(struct op *op, struct ns_draft *draft, const struct inode *old,
                                 const struct inode *dir)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    const Gfs__RareRecord rare = ns_rare_whole(op->ns, old, buffer);
    const ProtobufCBinaryData former = value_of(&rare, OBJECT_RECORD_XATTR);
    const ProtobufCBinaryData own = value_of(&draft->rare, OBJECT_RECORD_XATTR);
    if (!object_has_tags(former) || object_has_tags(own) || !tags_decide(op, dir)) {
        return GFS_OK;
    }
    ProtobufCBinaryData record;
    if (!object_copy_tags(own, former, &record)) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = impose(op, draft, OBJECT_RECORD_XATTR, service_bytes(record));
    free(record.data);
    return err;
}

static enum gfs_err inherit_acl(struct op *op, struct ns_draft *draft, const struct inode *old)
{
    if (!object_acl_hides(value_of(ns_rare(op->ns, old), BUCKET_ACL_XATTR)) ||
        object_acl_hides(value_of(&draft->rare, BUCKET_ACL_XATTR))) {
        return GFS_OK;
    }
    struct inode_attr attr;
    ns_attr(op->ns, old, &attr);
    uint32_t allowed = attr.mode | ~(uint32_t)S_IRWXO;
    struct ns_setattr_args *args = &draft->args;
    args->mode = args->set_mode ? args->mode & allowed : 0;
    args->mode_x = args->set_mode ? args->mode_x & allowed : 0;
    args->mode_keep = (args->set_mode ? args->mode_keep : NS_MODE_MASK) & allowed;
    args->set_mode = true;
    return impose(op, draft, BUCKET_ACL_XATTR, bytes_of(OBJECT_PRIVATE_ACL));
}

bool object_access_is_replaced(const struct request *request)
{
    const struct request_path *path = &request->paths[request->path_count - 1];
    const struct inode *old = path->at.inode;
    return old != NULL && ns_file_format(old) == NS_FORMAT_REGULAR &&
           ns_rare(request->ns, old)->xattrs.len > 0 && !ns_is_key(&path->address) &&
           !request_is_exempt(request, EXEMPT_INHERITING);
}

enum gfs_err object_access_inherit(struct op *op, const struct request *request,
                                   struct ns_draft *draft)
{
    const struct ns_resolved *at = &request->paths[request->path_count - 1].at;
    if (!object_access_is_replaced(request) || ns_file_format(draft->inode) != NS_FORMAT_REGULAR ||
        draft->rare.target.len > 0) {
        return GFS_OK;
    }
    enum gfs_err err = inherit_acl(op, draft, at->inode);
    return err == GFS_OK ? inherit_tags(op, draft, at->inode, at->dir) : err;
}

enum gfs_err object_access_keep_tags(struct op *op, const struct request *request,
                                     struct ns_draft *draft)
{
    /* A mount names its callers too, but in a session. */
    bool is_gateway =
        request->context != NULL && request->context->caller != NULL && request->session == NULL;
    return is_gateway ? GFS_OK
                      : inherit_tags(op, draft, draft->inode, ns_parent(op->ns, draft->inode));
}

/* ---- ACLs of release 0.4.0 ---- */

enum gfs_err object_access_bind(struct op *op, struct ns_draft *draft)
{
    const ProtobufCBinaryData acl = value_of(&draft->rare, BUCKET_ACL_XATTR);
    const struct inode *bucket =
        bucket_with(op->ns, ns_parent(op->ns, draft->inode), SHARING_XATTR);
    char path[GFS_PATH_MAX_BYTES + 1] = "";
    if (bucket == NULL || !object_acl_is_unbound(acl) ||
        !ns_format_allows(op->ns, RECORD_FORMAT_4) ||
        ns_path(op->ns, bucket, path, sizeof(path) - 1) >= sizeof(path)) {
        return GFS_OK;
    }
    char *bound = object_acl_bind(acl, basename(path));
    if (bound == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    const struct ns_xattr_edit edit = {.name = bytes_of(BUCKET_ACL_XATTR),
                                       .value = bytes_of(bound)};
    enum gfs_err err = service_draft_xattr(op, draft, &edit);
    free(bound);
    return err;
}

/* ---- the trash ---- */

static bool is_private_to(const struct namespace *ns, const struct inode *bucket, uint32_t uid)
{
    const Gfs__RareRecord *rare = ns_rare(ns, bucket);
    const ProtobufCBinaryData text = value_of(rare, SHARING_XATTR);
    const ProtobufCBinaryData acl = value_of(rare, BUCKET_ACL_XATTR);
    struct sharing sharing;
    if (!sharing_parse(text.data, text.len, &sharing)) {
        return false;
    }
    unsigned rights = sharing.other;
    for (size_t i = 0; i < sharing.count; i++) {
        rights |= acl_rights(sharing.entries[i]);
    }
    return sharing.uid == uid && rights == 0 && value_of(rare, BUCKET_POLICY_XATTR).len == 0 &&
           (acl.len == 0 || objects_text_is(acl.data, acl.len, OBJECT_PRIVATE_ACL));
}

enum gfs_err object_access_check_undelete(struct op *op, const struct request *request,
                                          const struct ns_trash_entry *entry,
                                          const struct inode *inode)
{
    const struct ns_resolved *at = &request->paths[0].at;
    const struct inode *bucket = bucket_with(op->ns, at->dir, SHARING_XATTR);
    struct inode_attr attr;
    ns_attr(op->ns, inode, &attr);
    if (at->inode != NULL || bucket == NULL || is_private_to(op->ns, bucket, attr.uid)) {
        return GFS_OK;
    }
    uint8_t path[GFS_PATH_MAX_BYTES];
    const struct ns_address address = {.path = path,
                                       .path_bytes = ns_path(op->ns, bucket, path, sizeof(path))};
    struct inode *former = NULL;
    if (address.path_bytes <= sizeof(path) &&
        ns_lookup_at(op->ns, &(struct ns_user){0}, &address, entry->removed_ms,
                     &(struct ns_trace){0}, &former) == GFS_OK &&
        former == bucket) {
        return GFS_OK;
    }
    return op_refuse(op, GFS_ERR_PERM,
                     "it was removed from an earlier bucket of this name, and others can use the "
                     "present one; choose its place with --to");
}
