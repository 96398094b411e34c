/* Keeps the version that a change by other means would destroy. See version_plan.h. */
#include <assert.h>
#include <string.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "master/fs/tree/tree.h"
#include "version_plan.h"

#define ARCHIVE_PATH GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR

void ns_archive_resolve(const struct namespace *ns, const struct inode *bucket,
                        struct ns_version_name *ret_name)
{
    const struct ns_address address = {.base = bucket->id,
                                       .path = ARCHIVE_PATH,
                                       .path_bytes = sizeof(ARCHIVE_PATH) - 1,
                                       .follow = NS_FOLLOW_NONE};
    ns_resolve_any(ns, &address, NULL, NULL, ret_name->path, &ret_name->at);
}

/* Gateways keep the permissions of a marked directory equal to the bucket's. */
static enum gfs_err mark_area(struct namespace *ns, struct inode *dir, uint32_t mode,
                              int64_t now_ms, struct changes *changes)
{
    const struct ns_xattr_edit edit = {
        .name = {(const uint8_t *)BUCKET_AREA_XATTR, sizeof(BUCKET_AREA_XATTR) - 1},
        .value = {(const uint8_t *)"1", 1},
    };
    struct ns_draft draft;
    ns_draft_init(&draft, ns, dir, &(struct ns_setattr_args){.set_mode = true, .mode = mode});
    enum gfs_err err = ns_draft_xattr(&draft, &edit);
    if (err == GFS_OK) {
        err = ns_setattr(ns, dir, &draft.args, now_ms, changes);
    }
    ns_draft_release(&draft);
    return err;
}

enum gfs_err ns_archive_make(struct namespace *ns, const struct ns_resolved *at, int64_t now_ms,
                             struct changes *changes)
{
    assert(ns_resolved_missing(at) > 0);
    const struct ns_mkdir_args args = {.parents = true, .implied = true};
    struct inode *dir = NULL;
    enum gfs_err err = ns_mkdir(ns, at, &args, now_ms, changes, &dir);
    for (; err == GFS_OK && dir != at->dir; dir = inode_parent(ns, dir)) {
        err = mark_area(ns, dir, at->dir->mode, now_ms, changes);
    }
    return err;
}

static bool is_worth_keeping(const struct namespace *ns, const struct ns_object *object,
                             const struct ns_version *current, const struct ns_version *newest,
                             struct ns_keep keep)
{
    bool is_wanted = keep.rule == NS_KEEP_ALL || keep.rule == NS_KEEP_IDS ||
                     ns_identify(ns, current->file).is_recorded;
    if (object->is_suspended && version_id_is_null(current->id)) {
        return false;
    }
    if (is_wanted) {
        return true;
    }
    if (object->is_suspended && !ns_predates_suspension(ns, object->bucket, current->id)) {
        return false;
    }
    return current->file->length_bytes > 0 && (keep.rule == NS_KEEP_DATA || newest->file != NULL);
}

bool ns_version_would_lose_id(const struct namespace *ns, const struct ns_object *object)
{
    const struct ns_version current = ns_version_current(ns, object);
    struct ns_version newest;
    if (current.file == NULL || !current.file->retained ||
        ns_version_archived(ns, object, NULL, &newest) != GFS_OK || newest.file == NULL ||
        version_id_compare(current.id, newest.id) >= 0) {
        return false;
    }
    struct ns_version copy;
    return !ns_identify(ns, current.file).is_being_replaced &&
           ns_version_find_archived(ns, object, current.id, &copy) == GFS_OK && copy.file == NULL;
}

static enum gfs_err find_unkept(const struct namespace *ns, struct inode *file, struct ns_keep keep,
                                bool only_newest, struct ns_object *ret_object,
                                struct ns_version *ret_version)
{
    for (uint32_t at = 0; ns_next_version(ns, file, &at, ret_object, ret_version);) {
        if (!ret_version->is_current) {
            if (keep.in_place) {
                return GFS_OK;
            }
            continue;
        }
        struct ns_version newest;
        enum gfs_err err = ns_version_archived(ns, ret_object, NULL, &newest);
        int order = newest.file != NULL ? version_id_compare(ret_version->id, newest.id) : 1;
        bool is_wanted = order > 0 || (order < 0 && !only_newest) ||
                         (keep.rule == NS_KEEP_IDS && ns_version_would_lose_id(ns, ret_object));
        if (err != GFS_OK ||
            (is_wanted && is_worth_keeping(ns, ret_object, ret_version, &newest, keep))) {
            return err;
        }
    }
    ret_version->file = NULL;
    return GFS_OK;
}

/* A key that is to give the file a new id comes last, since its other keys then lose theirs. */
enum gfs_err ns_version_unkept(const struct namespace *ns, struct inode *file, struct ns_keep keep,
                               struct ns_object *ret_object, struct ns_version *ret_version)
{
    if (inode_dentry_count(ns, file) > 1) {
        enum gfs_err err = find_unkept(ns, file, keep, true, ret_object, ret_version);
        if (err != GFS_OK || ret_version->file != NULL) {
            return err;
        }
    }
    return find_unkept(ns, file, keep, keep.rule == NS_KEEP_IDS, ret_object, ret_version);
}

/* A file that is being written keeps an id that changes with it. */
static enum gfs_err renumber(struct namespace *ns, struct inode *file, uint64_t stamp,
                             int64_t now_ms, struct changes *changes)
{
    struct object_identity identity = ns_identify(ns, file);
    if (!identity.is_recorded) {
        return ns_identity_outdate(ns, file, stamp, now_ms, changes);
    }
    identity.id = (struct version_id){stamp, object_serial(ns_change(ns, file) ^ file->id << 32)};
    return ns_identity_fix(ns, file, &identity, now_ms, changes);
}

/* Whether a file and its copy in the archive count as one version. A protected file would replace
 * the copy, so it must have the same bytes, and the copy must not be protected too. */
static bool is_one_version(const struct inode *file, const struct inode *copy, bool is_written)
{
    return !file->retained || (!copy->retained && !is_written);
}

enum gfs_err ns_version_next_stamp(const struct namespace *ns, const struct ns_object *object,
                                   bool is_new, int64_t now_ms, uint64_t *ret_stamp)
{
    const struct ns_version current = ns_version_current(ns, object);
    if (current.file == NULL) {
        *ret_stamp = 0;
        return GFS_OK;
    }
    struct ns_version newest = {0};
    struct ns_version null = {0};
    enum gfs_err err = ns_version_archived(ns, object, NULL, &newest);
    int order = newest.file != NULL ? version_id_compare(current.id, newest.id) : 1;
    /* A key has one null version. While versioning is suspended, each upload sees to that. */
    if (err == GFS_OK && order > 0 && version_id_is_null(current.id) &&
        (is_new || !object->is_suspended)) {
        err = ns_version_find_archived(ns, object, current.id, &null);
    }
    if (err != GFS_OK) {
        return err;
    }
    /* The id of such a file names the bytes of its copy, so it is void without that copy. */
    bool is_written = ns_identify(ns, current.file).is_being_replaced;
    bool is_newest = order > 0 && null.file == NULL && !is_written;
    bool is_kept = order == 0 && !is_new && is_one_version(current.file, newest.file, is_written);
    *ret_stamp = is_newest || is_kept ? 0 : ns_version_stamp(&newest, now_ms);
    return GFS_OK;
}

enum gfs_err ns_version_order(struct namespace *ns, const struct ns_object *object, bool is_new,
                              int64_t now_ms, struct changes *changes)
{
    uint64_t stamp = 0;
    enum gfs_err err = ns_version_next_stamp(ns, object, is_new, now_ms, &stamp);
    if (err != GFS_OK || stamp == 0) {
        return err;
    }
    return renumber(ns, ns_version_current(ns, object).file, stamp, now_ms, changes);
}

enum gfs_err ns_version_begin(struct namespace *ns, struct inode *file, struct ns_begin how,
                              int64_t now_ms, struct changes *changes)
{
    struct ns_object object;
    struct ns_version version;
    struct ns_version newest = {0};
    bool is_kept = false;
    for (uint32_t at = 0; ns_next_version(ns, file, &at, &object, &version);) {
        struct ns_version archived;
        enum gfs_err err = ns_version_archived(ns, &object, NULL, &archived);
        if (err != GFS_OK) {
            return err;
        }
        if (archived.file != NULL && version_id_compare(archived.id, newest.id) > 0) {
            newest = archived;
        }
        is_kept |= archived.file != NULL && version_id_compare(archived.id, version.id) == 0;
    }
    uint64_t stamp = ns_version_stamp(&newest, now_ms);
    if (is_kept && how.is_lease) {
        return ns_identity_outdate_later(ns, file, stamp, now_ms, changes);
    }
    return is_kept || how.drops_etag ? ns_identity_outdate(ns, file, stamp, now_ms, changes)
                                     : GFS_OK;
}

/* The file goes on without its name in the archive, which its copy takes next. */
static enum gfs_err free_name(const struct ns_version_change *change, struct version_id id,
                              struct ns_version_name *inout_name)
{
    /* Nothing may fail between the removal and the new name. */
    enum gfs_err err = entries_reserve(change->ns, inout_name->at.name.len_bytes, 1);
    if (err == GFS_OK) {
        err = changes_reserve(change->changes, 4 * RECORD_INODE_MAX_BYTES +
                                                   2 * RECORD_NAME_MAX_BYTES +
                                                   RECORD_CHUNK_MAX_BYTES + RECORD_PAST_MAX_BYTES);
    }
    if (err == GFS_OK) {
        err = ns_remove(change->ns, &inout_name->at, false, false, NULL, change->now_ms,
                        change->changes);
    }
    ns_version_resolve(change->ns, change->object, &id, inout_name);
    return err;
}

enum gfs_err ns_version_add_copy(const struct ns_version_change *change,
                                 const struct ns_version *version, struct ns_snapshot *copy)
{
    struct namespace *ns = change->ns;
    struct inode *file = inode_find(ns, copy->copy);
    assert(copy->walk.top == version->file->id &&
           file->length_bytes == version->file->length_bytes);
    struct object_identity identity = ns_identify(ns, version->file);
    assert(!version->is_current || !identity.is_being_replaced);
    identity.id = version->id;
    enum gfs_err err = ns_identity_fix(ns, file, &identity, change->now_ms, change->changes);
    if (err == GFS_OK && version->is_current) {
        err = ns_version_restrict(change, file, file);
    }
    struct ns_version_name name;
    if (err == GFS_OK) {
        unsigned former = ns_add_exemptions(ns, copy->ignores_quota ? EXEMPT_QUOTAS : 0);
        err = ns_version_make_name(change, &version->id, &name);
        ns_reset_exemptions(ns, former);
    }
    if (err == GFS_OK && !version->is_current) {
        copy->ignores_quota = true;
        err = free_name(change, version->id, &name);
    }
    if (err == GFS_OK) {
        /* A file that is not due has had its default, or is older than that. */
        retention_set_due(ns, file, version->file->retention_due);
        err = ns_snapshot_finish(ns, copy, &name.at, change->now_ms, change->changes);
    }
    if (err == GFS_OK) {
        change->entered(change->arg, &name.at);
    }
    return err;
}

struct inode *ns_version_next_twin(const struct namespace *ns, struct inode *file,
                                   uint32_t *inout_at, struct ns_object *ret_object)
{
    struct ns_version version, twin;
    while (ns_next_version(ns, file, inout_at, ret_object, &version)) {
        if (version.is_current && !ns_identify(ns, file).is_being_replaced &&
            ns_version_find_archived(ns, ret_object, version.id, &twin) == GFS_OK &&
            twin.file != NULL && twin.file != file &&
            version_id_compare(twin.id, version.id) == 0) {
            return twin.file;
        }
    }
    return NULL;
}

static enum gfs_err copy_xattr(struct ns_draft *draft, const struct inode *from, const char *name)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_xattr_edit edit = {.name = {(const uint8_t *)name, strlen(name)}};
    enum gfs_err err =
        ns_xattr_get(draft->ns, &(struct ns_user){0}, from, edit.name, buffer, &edit.value);
    edit.remove = err == GFS_ERR_NO_ATTR;
    if (err == GFS_OK || edit.remove) {
        err = ns_draft_xattr(draft, &edit);
    }
    return err == GFS_ERR_NO_ATTR ? GFS_OK : err;
}

enum gfs_err ns_version_update_twin(const struct ns_version_change *change,
                                    const struct inode *file, struct inode *twin)
{
    static const char *const names[] = {OBJECT_RECORD_XATTR, BUCKET_ACL_XATTR,
                                        "system.posix_acl_access"};
    struct namespace *ns = change->ns;
    const struct object_identity identity = ns_identify(ns, twin);
    const struct ns_setattr_args owner = {.set_uid = true,
                                          .set_gid = true,
                                          .uid = inode_owner(ns, file)->uid,
                                          .gid = inode_owner(ns, file)->gid};
    struct ns_draft draft;
    enum gfs_err err = GFS_OK;
    ns_draft_init(&draft, ns, twin, &owner);
    for (size_t i = 0; err == GFS_OK && i < sizeof(names) / sizeof(names[0]); i++) {
        err = copy_xattr(&draft, file, names[i]);
    }
    if (err == GFS_OK) {
        err = ns_setattr(ns, twin, &draft.args, change->now_ms, change->changes);
    }
    ns_draft_release(&draft);
    if (err == GFS_OK) {
        err = ns_identity_fix(ns, twin, &identity, change->now_ms, change->changes);
    }
    return err == GFS_OK ? ns_version_restrict(change, file, twin) : err;
}
