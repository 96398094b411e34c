#include "xattr.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/objects/objects.h"
#include "master/fs/inodes/internal.h"

#define TEXT(text)                                \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }

enum xattr_space {
    SPACE_USER,
    SPACE_TRUSTED,
    SPACE_SECURITY,
    SPACE_BUCKET,
    SPACE_ACL,
    SPACE_DEFAULT_ACL,
    SPACES
};

/* Prefixes, and for the ACLs whole names. */
static const struct ns_bytes NAMES[SPACES] = {
    [SPACE_USER] = TEXT("user."),
    [SPACE_TRUSTED] = TEXT("trusted."),
    [SPACE_SECURITY] = TEXT("security."),
    [SPACE_BUCKET] = TEXT("system.s3."),
    [SPACE_ACL] = TEXT("system.posix_acl_access"),
    [SPACE_DEFAULT_ACL] = TEXT("system.posix_acl_default"),
};
static const struct ns_bytes CAPABILITY = TEXT("security.capability");

static bool is_acl(enum xattr_space space)
{
    return space == SPACE_ACL || space == SPACE_DEFAULT_ACL;
}

static unsigned acl_part(enum xattr_space space)
{
    return space == SPACE_DEFAULT_ACL ? ACL_DEFAULT : 0;
}

static bool is_in(struct ns_bytes name, enum xattr_space space)
{
    size_t bytes = NAMES[space].len_bytes;
    return (is_acl(space) ? name.len_bytes == bytes : name.len_bytes >= bytes) &&
           memcmp(name.data, NAMES[space].data, bytes) == 0;
}

static enum gfs_err find_space(struct ns_bytes name, enum xattr_space *ret_space)
{
    if (name.len_bytes == 0 || name.len_bytes > NS_XATTR_NAME_MAX_BYTES) {
        return GFS_ERR_RANGE;
    }
    if (memchr(name.data, 0, name.len_bytes) != NULL) {
        return GFS_ERR_INVAL;
    }
    for (enum xattr_space space = SPACE_USER; space < SPACES; space++) {
        if (is_in(name, space)) {
            *ret_space = space;
            bool is_only_prefix = !is_acl(space) && name.len_bytes == NAMES[space].len_bytes;
            return is_only_prefix ? GFS_ERR_INVAL : GFS_OK;
        }
    }
    return GFS_ERR_UNSUPPORTED;
}

static bool takes_user_xattrs(enum ns_file_format format)
{
    return format == NS_FORMAT_REGULAR || format == NS_FORMAT_DIR;
}

/* ---- reading ------------------------------------------------------------------------------- */

enum gfs_err ns_xattr_get(const struct namespace *ns, const struct ns_user *user,
                          const struct inode *inode, struct ns_bytes name,
                          uint8_t buffer[NS_RARE_BUFFER_BYTES], struct ns_bytes *ret_value)
{
    enum xattr_space space = SPACES;
    enum gfs_err err = find_space(name, &space);
    if (err != GFS_OK) {
        return err;
    }
    if (is_acl(space)) {
        if (ns_file_format(inode) == NS_FORMAT_LINK) {
            return GFS_ERR_UNSUPPORTED;
        }
        static_assert(NS_RARE_BUFFER_BYTES >= ACL_XATTR_MAX_BYTES, "the buffer serves both");
        size_t bytes = acl_xattr_encode(ns_acl(ns, inode), inode->mode, acl_part(space), buffer);
        *ret_value = (struct ns_bytes){buffer, bytes};
        return bytes > 0 ? GFS_OK : GFS_ERR_NO_ATTR;
    }
    if ((space == SPACE_TRUSTED && !ns_is_privileged(user)) ||
        (space == SPACE_USER && !takes_user_xattrs(ns_file_format(inode)))) {
        return GFS_ERR_NO_ATTR;
    }
    if (space == SPACE_USER && !ns_may(ns, user, inode, NS_MAY_READ)) {
        return GFS_ERR_ACCESS;
    }
    const ProtobufCBinaryData list = ns_rare_whole(ns, inode, buffer).xattrs;
    return xattr_list_find(list, name, ret_value) ? GFS_OK : GFS_ERR_NO_ATTR;
}

size_t ns_xattr_names(const struct namespace *ns, const struct ns_user *user,
                      const struct inode *inode, struct ns_bytes ret_names[NS_XATTR_NAMES_MAX])
{
    size_t count = 0;
    for (enum xattr_space space = SPACE_ACL; space < SPACES; space++) {
        uint8_t buffer[NS_RARE_BUFFER_BYTES];
        struct ns_bytes value;
        if (ns_xattr_get(ns, user, inode, NAMES[space], buffer, &value) == GFS_OK) {
            ret_names[count++] = NAMES[space];
        }
    }
    const ProtobufCBinaryData list = ns_rare(ns, inode)->xattrs;
    struct xattr_entry entry;
    struct ns_bytes sharing = {0}; /* last: a mount sets no settings of a bucket after it */
    for (size_t at = 0; xattr_list_next(list, &at, &entry);) {
        if (entry.name.len_bytes == strlen(SHARING_XATTR) &&
            memcmp(entry.name.data, SHARING_XATTR, entry.name.len_bytes) == 0) {
            sharing = entry.name;
        } else if (ns_is_privileged(user) || !is_in(entry.name, SPACE_TRUSTED)) {
            assert(count < NS_XATTR_NAMES_MAX);
            ret_names[count++] = entry.name;
        }
    }
    if (sharing.data != NULL) {
        ret_names[count++] = sharing;
    }
    return count;
}

bool ns_write_drops_privileges(const struct namespace *ns, const struct ns_user *user,
                               const struct inode *inode)
{
    struct ns_bytes value;
    return !ns_is_privileged(user) && !inode->is_dir && !inode->anonymous &&
           ((ns_setid_bits(inode->mode) != 0 && !ns_owns(ns, user, inode)) ||
            xattr_list_find(ns_rare(ns, inode)->xattrs, CAPABILITY, &value));
}

/* ---- editing ------------------------------------------------------------------------------- */

void ns_draft_init(struct ns_draft *draft, const struct namespace *ns, const struct inode *inode,
                   const struct ns_setattr_args *args)
{
    assert(args->acl_count <= ACL_ENTRIES_MAX && args->rare == NULL);
    *draft = (struct ns_draft){.args = *args, .ns = ns, .inode = inode};
    draft->rare = ns_rare_whole(ns, inode, draft->buffer);
    for (size_t i = 0; i < args->acl_count; i++) {
        draft->acl[i] = args->acl[i];
    }
    draft->args.acl = draft->acl;
}

void ns_draft_release(struct ns_draft *draft)
{
    free(draft->xattrs);
    draft->xattrs = NULL;
}

Gfs__RareRecord *ns_draft_rare(struct ns_draft *draft)
{
    draft->args.rare = &draft->rare;
    return &draft->rare;
}

static enum ns_file_format draft_format(const struct ns_draft *draft)
{
    return draft->rare.target.len > 0 ? NS_FORMAT_LINK : ns_file_format(draft->inode);
}

static enum gfs_err check_write(const struct ns_draft *draft, const struct ns_xattr_edit *edit,
                                enum xattr_space space)
{
    const struct ns_user user = {.ids = draft->args.user};
    const struct inode *inode = draft->inode;
    bool owns = ns_owns(draft->ns, &user, inode);
    if (is_acl(space)) {
        if (draft_format(draft) == NS_FORMAT_LINK) {
            return GFS_ERR_UNSUPPORTED;
        }
        return owns ? GFS_OK : GFS_ERR_PERM;
    }
    if (space == SPACE_BUCKET) {
        return owns && takes_user_xattrs(draft_format(draft)) ? GFS_OK : GFS_ERR_PERM;
    }
    /* A file that is still being written may already have its final, read-only mode. */
    bool may_write = (inode->anonymous && owns) || ns_may(draft->ns, &user, inode, NS_MAY_WRITE);
    if (space != SPACE_USER) {
        /* The kernel removes a file's capabilities on behalf of its writer. */
        bool drops = edit->remove && may_write && edit->name.len_bytes == CAPABILITY.len_bytes &&
                     memcmp(edit->name.data, CAPABILITY.data, CAPABILITY.len_bytes) == 0;
        return drops || ns_is_privileged(&user) ? GFS_OK : GFS_ERR_PERM;
    }
    if (!takes_user_xattrs(draft_format(draft)) ||
        (inode->is_dir && (inode->mode & NS_MODE_STICKY) != 0 && !owns)) {
        return GFS_ERR_PERM;
    }
    return may_write ? GFS_OK : GFS_ERR_ACCESS;
}

static enum gfs_err edit_acl(struct ns_draft *draft, unsigned part, struct ns_bytes value)
{
    struct ns_setattr_args *args = &draft->args;
    if (args->acl_count + ACL_XATTR_CHANGES_MAX > sizeof(draft->acl) / sizeof(draft->acl[0])) {
        return GFS_ERR_ATTRS_FULL;
    }
    size_t count = 0;
    uint32_t mode = args->set_mode ? args->mode : (uint32_t)draft->inode->mode;
    enum gfs_err err = acl_xattr_decode(value.data, value.len_bytes, mode, part,
                                        draft->acl + args->acl_count, &count);
    if (err == GFS_OK && part == ACL_DEFAULT && count > 1 && !draft->inode->is_dir) {
        err = GFS_ERR_ACCESS;
    }
    if (err == GFS_OK) {
        args->acl_count += count;
    }
    return err == GFS_ERR_TOO_LARGE ? GFS_ERR_ATTRS_FULL : err;
}

static enum gfs_err edit_list(struct ns_draft *draft, struct ns_bytes name,
                              const struct ns_bytes *value)
{
    ProtobufCBinaryData list;
    enum gfs_err err = xattr_list_edit(draft->rare.xattrs, name, value, &list);
    if (err == GFS_OK) {
        free(draft->xattrs);
        draft->xattrs = list.data;
        ns_draft_rare(draft)->xattrs = list;
    }
    return err;
}

enum gfs_err ns_draft_xattr(struct ns_draft *draft, const struct ns_xattr_edit *edit)
{
    enum xattr_space space = SPACES;
    enum gfs_err err = find_space(edit->name, &space);
    if (err != GFS_ERR_RANGE && edit->value.len_bytes > NS_XATTR_VALUE_MAX_BYTES) {
        return GFS_ERR_ATTR_TOO_LARGE;
    }
    if (err == GFS_OK) {
        err = check_write(draft, edit, space);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (is_acl(space)) {
        const struct ns_bytes none = {0};
        return edit_acl(draft, acl_part(space), edit->remove ? none : edit->value);
    }
    struct ns_bytes former;
    bool is_there = xattr_list_find(draft->rare.xattrs, edit->name, &former);
    if (is_there && edit->create) {
        return GFS_ERR_EXISTS;
    }
    if (!is_there && (edit->replace || edit->remove)) {
        return GFS_ERR_NO_ATTR;
    }
    return edit_list(draft, edit->name, edit->remove ? NULL : &edit->value);
}

bool ns_draft_has_capabilities(const struct ns_draft *draft)
{
    struct ns_bytes value;
    return !draft->inode->is_dir && xattr_list_find(draft->rare.xattrs, CAPABILITY, &value);
}

enum gfs_err ns_draft_drop_privileges(struct ns_draft *draft)
{
    draft->args.clears_setid = true;
    return ns_draft_has_capabilities(draft) ? edit_list(draft, CAPABILITY, NULL) : GFS_OK;
}
