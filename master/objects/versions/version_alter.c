/* The guard for changes of a file's bytes, mtime or record. It begins a new version, and drops the
 * ETag that the change would outdate. */
#include <string.h>

#include "versions_impl.h"

/* Programs set the mtime of what they have written, some of them after closing the file. */
#define RETIME_AFTER_WRITE_MS 10000U
#define REFUSED_AGAIN_MS      10000U

enum gfs_err guard_need_archive(struct guard *guard, const struct inode *file)
{
    const struct namespace *ns = guard->request->ns;
    if (file == NULL || (ns_file_format(file) != NS_FORMAT_REGULAR && !ns_is_populated(file))) {
        return GFS_OK;
    }
    enum gfs_err err = GFS_OK;
    const struct inode *bucket = NULL;
    while (err == GFS_OK && (bucket = ns_bucket_without_archive(ns, file)) != NULL) {
        err = version_make_archive(guard->service, bucket);
    }
    if (err == GFS_ERR_NOT_DIR && (ns_is_populated(file) || !ns_identify(ns, file).is_recorded)) {
        return GFS_OK; /* it may be what is in the way */
    }
    if (err == GFS_ERR_NOT_DIR) {
        guard->why = "its version cannot be kept, because .s3/versions in its bucket is not a "
                     "directory; rename or remove that";
        return GFS_ERR_PERM;
    }
    return err;
}

enum gfs_err guard_find_unkept(struct guard *guard, struct inode *file)
{
    struct ns_object object;
    struct ns_version version;
    enum gfs_err err =
        ns_version_unkept(guard->request->ns, file, guard->keep.keep, &object, &version);
    guard->unkept = version.file;
    return err;
}

void guard_watch(struct guard *guard, const struct inode *file)
{
    struct versions_after *after = guard->after;
    size_t i = after->moved[0].inode != 0;
    after->applies = true;
    after->moved[i].inode = inode_id(file);
    after->moved[i].change = ns_change(guard->request->ns, file);
}

static bool has_valid_record(const struct namespace *ns, const struct inode *file)
{
    const struct object_identity identity = ns_identify(ns, file);
    return identity.is_recorded || identity.is_being_replaced;
}

/* A copy gets its record first and its mtime last, so a new mtime spares a record that is not valid
 * yet. Any write has dropped the ETag before. */
static bool outdates_etag(const struct namespace *ns, const struct inode *file, enum alteration how)
{
    return how == RETIMES ? has_valid_record(ns, file) : how != OPENS && ns_has_etag(ns, file);
}

static enum gfs_err begin_version(struct service *service, struct inode *file, struct ns_begin how)
{
    enum gfs_err err = journal_full(service_journal(service))
                           ? GFS_ERR_BUSY
                           : service_before_change(service, file);
    if (err == GFS_OK) {
        err = ns_version_begin(service_ns(service), file, how, service_wall_ms(),
                               service_changes(service));
        service_save(service);
    }
    return err;
}

enum gfs_err guard_refuse_archived(struct guard *guard)
{
    guard->why = "it is an earlier version of an object, which cannot be changed";
    return GFS_ERR_PERM;
}

/* A client writes under a lease without asking the master. False: they have ended already. */
static bool ends_leases(struct guard *guard, struct inode *file)
{
    if (guard->keep.kept.file == inode_id(file) || ns_is_removed(guard->request->ns, file)) {
        return false;
    }
    guard->unkept = file;
    guard->keep.only_leases = true;
    return true;
}

/* The files that a session has open share their leases, so one may be left from an earlier open. */
static void open_version(struct guard *guard, struct inode *file)
{
    const struct request *request = guard->request;
    if (request->session == NULL || !request->opens || ns_identify(request->ns, file).is_recorded ||
        !ends_leases(guard, file)) {
        version_remove_writer(guard->service, inode_id(file), request->rpc->peer_id);
    }
}

/* A mount may have looked the file up by its key just before an upload archived it. The first
 * refusal makes the kernel look again. */
static enum gfs_err refuse_archived_inode(struct guard *guard, const struct inode *file,
                                          const struct version_writer *writer)
{
    const struct request *request = guard->request;
    bool has_name = request->path_count > 0 && request->paths[0].address.path_bytes > 0;
    bool is_repeated = writer->is_refused && loop_now_ms() - writer->changed_ms < REFUSED_AGAIN_MS;
    if (request->session == NULL || has_name || is_repeated) {
        return guard_refuse_archived(guard);
    }
    version_set_writer(guard->service, inode_id(file), request->rpc->peer_id,
                       (struct version_writer){.is_refused = true});
    return GFS_ERR_STALE_HANDLE;
}

/* A mount reports a later failure only when the file is closed, where few programs look. */
static enum gfs_err check_quota(struct guard *guard, struct inode *file)
{
    struct namespace *ns = guard->request->ns;
    struct ns_object object;
    struct ns_version version = {0};
    struct inode_attr attr;
    enum gfs_err err =
        ns_has_byte_quota(ns, file)
            ? ns_version_unkept(ns, file, (struct ns_keep){.rule = NS_KEEP_DATA}, &object, &version)
            : GFS_OK;
    ns_attr(ns, file, &attr);
    return version.file != NULL ? ns_quota_check(ns, object.archive, attr.length_bytes) : err;
}

/* Whether the change belongs to the version that its client is making. */
static bool continues(const struct request *request, const struct inode *file,
                      const struct version_writer *writer, enum alteration how)
{
    const struct version_id id = ns_identify(request->ns, file).id;
    if (request->op_id.len > 0 && writer->request == service_version_seed(request) &&
        version_id_compare(writer->id, id) == 0) {
        return true; /* it is tried again */
    }
    if (how == RETIMES) { /* most of these have no operation id to tell a retry by */
        bool is_recent = loop_now_ms() - writer->changed_ms < RETIME_AFTER_WRITE_MS;
        return writer->writes
                   ? is_recent || request->file.access == REQUEST_FILE_WRITE
                   : is_recent && writer->changed_ms != 0 && writer->id.stamp == id.stamp;
    }
    if (writer->only_created && version_id_compare(writer->id, id) != 0) {
        return false; /* another client has written it first */
    }
    return writer->writes && how != TRUNCATES;
}

static enum gfs_err alter_version(struct guard *guard, struct inode *file, enum alteration how)
{
    const struct request *request = guard->request;
    const uint8_t *client = request->rpc->peer_id;
    const struct version_writer writer = version_get_writer(guard->service, inode_id(file), client);
    bool is_archived = ns_is_archived(request->ns, file);
    if (is_archived && writer.restores) {
        return GFS_OK;
    }
    /* A file that was opened before it was archived goes on without a name. */
    if (is_archived && (how == OPENS || request->open_file == NULL)) {
        return refuse_archived_inode(guard, file, &writer);
    }
    if (how == OPENS) {
        open_version(guard, file);
        return guard->unkept == NULL ? check_quota(guard, file) : GFS_OK;
    }
    bool is_own = continues(request, file, &writer, how);
    enum gfs_err err = GFS_OK;
    if (is_archived || ns_identify(request->ns, file).is_recorded || (!is_own && how != COMMITS)) {
        guard->keep.keep = (struct ns_keep){how == RETIMES ? NS_KEEP_KNOWN : NS_KEEP_DATA, true};
        err = guard_find_unkept(guard, file);
    }
    if (err != GFS_OK || guard->unkept != NULL) {
        return err;
    }
    const struct ns_begin begin = {.drops_etag = outdates_etag(request->ns, file, how),
                                   .is_lease = request->change.write == REQUEST_LEASES};
    err = begin_version(guard->service, file, begin);
    if (err != GFS_OK) {
        return err;
    }
    if (how == RETIMES) {
        guard_watch(guard, file);
    }
    const struct version_writer next = {.writes = how != RETIMES || (is_own && writer.writes),
                                        .request = service_version_seed(request),
                                        .id = ns_identify(request->ns, file).id};
    version_set_writer(guard->service, inode_id(file), client, next);
    return GFS_OK;
}

enum gfs_err guard_alter(struct guard *guard, struct inode *file, enum alteration how)
{
    const struct namespace *ns = guard->request->ns;
    if (file == NULL || ns_file_format(file) != NS_FORMAT_REGULAR) {
        return GFS_OK;
    }
    enum gfs_err err = how != OPENS ? guard_need_archive(guard, file) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    if (ns_is_version(ns, file)) {
        return alter_version(guard, file, how);
    }
    /* Also if the file is in the trash, from where it may return to its key. */
    struct inode_attr attr;
    ns_attr(ns, file, &attr);
    bool is_outdated = !attr.anonymous && outdates_etag(ns, file, how);
    return is_outdated ? begin_version(guard->service, file, (struct ns_begin){.drops_etag = true})
                       : GFS_OK;
}

static bool sets_same_mtime(const struct request_change *change, const struct inode_attr *attr)
{
    const Gfs__Time *exact = change->mtime.exact;
    struct ns_time time = {change->mtime.ms, 0};
    if (exact != NULL && ns_time_of(exact->seconds, exact->nanoseconds, &time) != GFS_OK) {
        return false;
    }
    return !change->mtime.is_now && time.ms == attr->mtime_ms &&
           time.extra_ns == attr->mtime_extra_ns;
}

static enum gfs_err guard_setattr(struct guard *guard)
{
    const struct request_change *change = &guard->request->change;
    bool commits = change->write == REQUEST_COMMITS;
    struct inode *file = guard->request->paths[0].at.inode;
    struct inode_attr attr;
    if (file == NULL) {
        return GFS_OK;
    }
    ns_attr(guard->request->ns, file, &attr);
    if (change->mtime.is_set && (commits || !sets_same_mtime(change, &attr))) {
        /* The new mtime may make the record valid, and then nobody may be writing. */
        bool may_validate = attr.type == INODE_FILE && ns_has_etag(guard->request->ns, file) &&
                            !has_valid_record(guard->request->ns, file);
        return may_validate && ends_leases(guard, file) ? GFS_OK
                                                        : guard_alter(guard, file, RETIMES);
    }
    return commits ? guard_alter(guard, file, COMMITS) : GFS_OK;
}

/* New tags leave the version as it is. The handler refuses a user who may not write. */
static enum gfs_err guard_setxattr(struct guard *guard)
{
    const struct request *request = guard->request;
    const Gfs__Xattr *xattr = request->change.xattr;
    struct inode *file = request->paths[0].at.inode;
    if (file == NULL || xattr->name.len != strlen(OBJECT_RECORD_XATTR) ||
        memcmp(xattr->name.data, OBJECT_RECORD_XATTR, xattr->name.len) != 0 ||
        !ns_may(request->ns, &request->user, file, NS_MAY_WRITE) ||
        ns_file_format(file) != NS_FORMAT_REGULAR) {
        return GFS_OK;
    }
    enum gfs_err err = guard_need_archive(guard, file);
    if (err != GFS_OK) {
        return err;
    }
    const struct ns_bytes record = {xattr->value.data,
                                    request->change.removes_xattr ? 0 : xattr->value.len};
    const struct object_identity before = ns_identify(request->ns, file);
    const struct object_identity after = ns_identify_with(file, record);
    if ((after.is_recorded && !before.is_recorded && ends_leases(guard, file)) ||
        !ns_is_version(request->ns, file)) {
        return GFS_OK;
    }
    bool has_same_etag = strcmp(before.etag, after.etag) == 0;
    if (has_same_etag && version_id_compare(before.id, after.id) == 0) {
        return GFS_OK;
    }
    if (!has_same_etag || !before.is_recorded) {
        return alter_version(guard, file, RETIMES);
    }
    /* Otherwise a mirror whose source has another id would add a version with each run. */
    guard->after->applies = true;
    guard->after->relabeled = inode_id(file);
    guard->after->identity = before;
    return GFS_OK;
}

/* Anybody can give a file an id, so it has no say over another owner's copy. */
static enum gfs_err watch_twins(struct guard *guard, struct inode *file)
{
    const struct namespace *ns = guard->request->ns;
    struct ns_object object;
    struct inode_attr attr, twin_attr;
    const struct inode *twin = NULL;
    bool has_twin = false;
    ns_attr(ns, file, &attr);
    for (uint32_t at = 0; (twin = ns_version_next_twin(ns, file, &at, &object)) != NULL;) {
        ns_attr(ns, twin, &twin_attr);
        if (twin_attr.uid != attr.uid) {
            return GFS_OK;
        }
        enum gfs_err err = service_before_change(guard->service, twin);
        service_save(guard->service);
        if (err != GFS_OK) {
            return err;
        }
        has_twin = true;
    }
    if (has_twin) {
        guard->after->applies = true;
        guard->after->twinned.inode = inode_id(file);
        guard->after->twinned.change = ns_change(ns, file);
    }
    return GFS_OK;
}

enum gfs_err guard_attributes(struct guard *guard)
{
    const struct request *request = guard->request;
    struct inode *file = request->paths[0].at.inode;
    enum gfs_err err = request->change.xattr != NULL ? guard_setxattr(guard) : guard_setattr(guard);
    bool is_file = file != NULL && ns_file_format(file) == NS_FORMAT_REGULAR;
    return err == GFS_OK && is_file && guard->unkept == NULL ? watch_twins(guard, file) : err;
}
