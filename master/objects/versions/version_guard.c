/*
 * Sees what a request would do to objects. Before it runs, the versions that it would destroy are
 * copied. Changes of a file itself are in version_alter.c, and what follows in version_after.c.
 *
 * Requests that name keys come from gateways. Unless they add a version, they pass: they remove one
 * on purpose, or keep it themselves as earlier releases do.
 */
#include <string.h>

#include "master/fs/retention/retention.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/snapshots/snapshots.h"
#include "versions_impl.h"

#define HELD_RETRY_MS 5U

/* ---- changes of names ---- */

/* The request may give a name in this directory to a file that its client goes on to set up. */
static enum gfs_err watch_new_file(struct guard *guard, const struct inode *dir)
{
    const struct namespace *ns = guard->request->ns;
    guard->after->restores = ns_is_in_archive(ns, dir);
    guard->after->applies = guard->after->creates =
        guard->after->restores || ns_versioned_bucket(ns, dir) != NULL;
    return GFS_OK;
}

static enum gfs_err guard_create(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct ns_resolved *at = &request->paths[request->path_count - 1].at;
    if (at->inode == NULL) {
        return watch_new_file(guard, at->dir);
    }
    return request->change.if_taken == REQUEST_OPENS_IT ? guard_alter(guard, at->inode, OPENS)
                                                        : GFS_OK;
}

/* The file or the tree at this path loses its key, and gets one in `to` unless that is NULL. */
static enum gfs_err leave(struct guard *guard, const struct ns_resolved *at, const struct inode *to)
{
    const struct namespace *ns = guard->request->ns;
    const struct inode *bucket = at->inode != NULL ? ns_versioned_bucket(ns, at->dir) : NULL;
    if (bucket == NULL || guard->unkept != NULL) {
        return GFS_OK;
    }
    /* Programs write under a temporary name first. Keeping those would double every file. */
    bool stays = to != NULL && ns_versioned_bucket(ns, to) == bucket;
    guard->keep.keep = (struct ns_keep){.rule = stays ? NS_KEEP_KNOWN : NS_KEEP_DATA};
    guard->keep.frees_space = !stays;
    guard->keep.gains = version_gains_by_leaving(guard->request, at, bucket, to);
    if (!ns_is_populated(at->inode)) {
        return guard_find_unkept(guard, at->inode);
    }
    const uint64_t *tops = guard->keep.kept.tops;
    if (ns_versioned_bucket(ns, at->inode) != NULL && tops[0] != inode_id(at->inode) &&
        tops[1] != inode_id(at->inode)) {
        guard->unkept = at->inode;
    }
    return GFS_OK;
}

/* The keys at this path get delete markers after the request if they are left without files. For a
 * single key it is too late by then to wait for leases. */
static enum gfs_err watch_keys(struct guard *guard, const struct ns_resolved *at)
{
    const struct namespace *ns = guard->request->ns;
    struct versions_after *after = guard->after;
    assert(after->vacated_count < REQUEST_PATHS_MAX);
    struct vacated *vacated = &after->vacated[after->vacated_count];
    struct ns_version version;
    vacated->is_tree = at->inode != NULL && ns_is_populated(at->inode);
    if (vacated->is_tree
            ? !ns_prefix_of(ns, at->inode, &vacated->object)
            : !ns_version_at(ns, at, &vacated->object, &version) || !version.is_current) {
        return GFS_OK;
    }
    struct inode_attr attr;
    ns_attr(ns, at->inode, &attr);
    after->applies = true;
    after->vacated_count++;
    vacated->uid = attr.uid;
    vacated->gid = attr.gid;
    if (vacated->is_tree) {
        return GFS_OK;
    }
    enum gfs_err err = version_prepare_name(guard->service, &vacated->object, &version.id);
    service_save(guard->service);
    return err;
}

/* The id belongs to the inode, so a new one would end the versions that it is under other keys. */
static enum gfs_err arrive(struct guard *guard, struct inode *file, const struct inode *dir)
{
    if (file == NULL || ns_versioned_bucket(guard->request->ns, dir) == NULL) {
        return GFS_OK;
    }
    guard_watch(guard, file);
    guard->after->renames = true;
    if (guard->unkept != NULL) {
        return GFS_OK;
    }
    guard->keep.gains = (struct version_gains){0};
    guard->keep.keep = (struct ns_keep){.rule = NS_KEEP_KNOWN};
    return guard_find_unkept(guard, file);
}

/* A file from a removed tree may still have other keys, and then arrives like a link. */
static enum gfs_err guard_undelete(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct ns_resolved *to = &request->paths[0].at;
    const ProtobufCBinaryData *path = request->change.trash_path;
    struct ns_trash_entry entry;
    struct inode *file = NULL;
    if (to->inode == NULL && ns_versioned_bucket(request->ns, to->dir) != NULL &&
        ns_trash_find(request->ns, path->data, path->len, &entry, &file) == GFS_OK &&
        ns_is_version(request->ns, file)) {
        return arrive(guard, file, to->dir);
    }
    return guard_create(guard);
}

static bool is_archived_at(const struct namespace *ns, const struct ns_resolved *at)
{
    struct ns_object object;
    struct ns_version version;
    return ns_version_at(ns, at, &object, &version) && !version.is_current;
}

static enum gfs_err guard_remove(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct ns_resolved *at = &request->paths[0].at;
    if (at->inode == NULL ||
        (!request->recursive && (request->change.only_dir || ns_is_populated(at->inode)))) {
        return GFS_OK;
    }
    /* Through a mount, rsync --delete and rm -rf would take all versions along with the objects. */
    if (!request->recursive && is_archived_at(request->ns, at)) {
        guard->why =
            "it is an earlier version of an object; delete it through S3 or with gfsctl rm -r";
        return GFS_ERR_PERM;
    }
    if (!request->recursive && !request->skips_trash && ns_is_in_uploads(request->ns, at->dir)) {
        guard->why = "it belongs to a multipart upload; abort that through S3, or use gfsctl rm -r";
        return GFS_ERR_PERM;
    }
    enum gfs_err err = guard_need_archive(guard, at->inode);
    err = err == GFS_OK ? watch_keys(guard, at) : err;
    return err == GFS_OK ? leave(guard, at, NULL) : err;
}

/* Whether it is .s3 of a versioned bucket, or a directory of its archive that is not empty. */
static bool holds_versions(const struct namespace *ns, const struct ns_resolved *at)
{
    if (at->inode == NULL || !ns_is_populated(at->inode)) {
        return false;
    }
    return ns_is_in_archive(ns, at->inode) ||
           (ns_versioned_bucket(ns, at->dir) != NULL && ns_versioned_bucket(ns, at->inode) == NULL);
}

static enum gfs_err guard_rename(struct guard *guard)
{
    const struct namespace *ns = guard->request->ns;
    bool fails = guard->request->change.if_taken == REQUEST_FAILS;
    bool exchanges = guard->request->change.if_taken == REQUEST_EXCHANGES_IT;
    const struct ns_resolved *from = &guard->request->paths[0].at;
    const struct ns_resolved *to = &guard->request->paths[1].at;
    if (from->inode == NULL || from->inode == to->inode ||
        (to->inode == NULL ? !request_path_is_free(&guard->request->paths[1])
                           : fails || (!exchanges && ns_is_populated(to->inode)))) {
        return GFS_OK;
    }
    if (is_archived_at(ns, to) || is_archived_at(ns, from)) {
        return guard_refuse_archived(guard);
    }
    if (holds_versions(ns, from) || holds_versions(ns, to)) {
        guard->why = "it holds the earlier versions of objects, which cannot be moved";
        return GFS_ERR_PERM;
    }
    enum gfs_err err = guard_need_archive(guard, to->inode);
    if (err == GFS_OK) {
        err = guard_need_archive(guard, from->inode);
    }
    err = err == GFS_OK ? watch_keys(guard, from) : err;
    if (err == GFS_OK && (exchanges || ns_file_format(from->inode) != NS_FORMAT_REGULAR)) {
        err = watch_keys(guard, to);
    }
    err = err == GFS_OK ? leave(guard, from, to->dir) : err;
    if (err == GFS_OK) {
        err = leave(guard, to, exchanges ? from->dir : NULL);
    }
    if (err == GFS_OK) {
        err = arrive(guard, from->inode, to->dir);
    }
    return err == GFS_OK && exchanges ? arrive(guard, to->inode, from->dir) : err;
}

/* Before a file that is locked or has hard links gets another id. */
static enum gfs_err keep_ids(struct guard *guard, struct inode *file)
{
    guard->keep.keep = (struct ns_keep){.rule = NS_KEEP_IDS};
    guard->keep.frees_space = true;
    return guard_find_unkept(guard, file);
}

/* A version that a gateway has written, or that is protected, has no writer. The request itself
 * moves it into the archive. */
static enum gfs_err guard_next_version(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct ns_resolved *at = &request->paths[request->path_count - 1].at;
    struct ns_object object;
    struct ns_version current;
    if (!ns_version_at(request->ns, at, &object, &current) || !current.is_current) {
        return GFS_OK;
    }
    enum gfs_err err = GFS_OK;
    uint64_t stamp = 0;
    bool has_links = ns_has_links(request->ns, current.file);
    if (!service_is_retained(request->ns, current.file) &&
        (has_links || !ns_identify(request->ns, current.file).is_recorded)) {
        guard->keep.keep = (struct ns_keep){.rule = NS_KEEP_ALL};
        guard->keep.frees_space = true;
        guard->keep.gains.replacement = version_gain_by_replacement(request, object.bucket);
        err = guard_find_unkept(guard, current.file);
    } else if (has_links || ns_version_would_lose_id(request->ns, &object)) {
        err = ns_version_next_stamp(request->ns, &object, false, service_wall_ms(), &stamp);
    }
    if (stamp != 0) {
        err = keep_ids(guard, current.file);
    }
    if (err != GFS_OK || guard->unkept != NULL) {
        return err;
    }
    return journal_full(service_journal(guard->service))
               ? GFS_ERR_BUSY
               : version_order(guard->service, &object, false);
}

/* The version that becomes current takes the id of its name in the archive. */
static enum gfs_err guard_version_remove(struct guard *guard)
{
    const struct namespace *ns = guard->request->ns;
    const struct request_path *path = &guard->request->paths[0];
    const Gfs__Version *removed = guard->request->change.removed_version;
    struct inode *bucket = path->at.base;
    const struct ns_bytes key = {path->address.path, path->address.path_bytes};
    const struct version_id wanted = {removed->stamp, removed->serial};
    struct ns_object object;
    struct ns_version_plan plan;
    if (bucket == NULL || ns_object_init(ns, bucket, key, &object) != GFS_OK) {
        return GFS_OK; /* the request fails */
    }
    enum gfs_err err = ns_plan_remove(ns, &object, wanted, &plan);
    if (err != GFS_OK || plan.count == 0 || plan.steps[0].kind != NS_STEP_PROMOTE) {
        return err;
    }
    struct ns_version_name next;
    ns_version_resolve(ns, &object, &plan.steps[0].id, &next);
    if (next.at.inode == NULL ||
        version_id_compare(ns_identify(ns, next.at.inode).id, plan.steps[0].id) == 0) {
        return GFS_OK;
    }
    return keep_ids(guard, next.at.inode);
}

static enum gfs_err guard_publish(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct request_path *path = &request->paths[request->path_count - 1];
    const struct ns_resolved *at = &path->at;
    struct inode *file = NULL;
    if (ns_inode_live(request->ns, request->file.id, &file) != GFS_OK ||
        ns_parent(request->ns, file) != NULL) {
        return GFS_OK; /* a retry, or an error */
    }
    if (path->address.follow == NS_FOLLOW_KEY) {
        return request->change.adds_version ? guard_next_version(guard) : GFS_OK;
    }
    if (at->inode != NULL &&
        (request->change.if_taken == REQUEST_FAILS || ns_is_populated(at->inode))) {
        return GFS_OK;
    }
    if (is_archived_at(request->ns, at)) {
        return guard_refuse_archived(guard);
    }
    enum gfs_err err = guard_need_archive(guard, at->inode);
    if (err == GFS_OK) {
        err = leave(guard, at, NULL);
    }
    return err == GFS_OK ? watch_new_file(guard, at->dir) : err;
}

/* ---- the stage ---- */

static bool adds_name(const struct request *request, uint32_t index)
{
    const struct request_path *path = &request->paths[index];
    return (path->effect == REQUEST_ADDS_NAME ||
            (request->change.source == REQUEST_COPIED && index > 0)) &&
           ns_resolved_has_name(&path->at);
}

/* Whether a directory from elsewhere arrives at this path of the request. */
static bool brings_tree(const struct request *request, uint32_t index)
{
    const struct request_change *change = &request->change;
    if (change->source != REQUEST_MOVED && change->source != REQUEST_COPIED) {
        return change->restores_tree;
    }
    const struct inode *source = request->paths[index == 0 ? 1 : 0].at.inode;
    return source != NULL && ns_file_format(source) == NS_FORMAT_DIR;
}

/* A lookup by id prefers the archive, where clients may add files. */
static bool hides_locked_version(const struct request *request)
{
    for (uint32_t i = 0; i < request->path_count && request->change.source != REQUEST_NEW_DIR;
         i++) {
        if (adds_name(request, i) &&
            ns_would_hide_locked(request->ns, &request->paths[i].at, brings_tree(request, i))) {
            return true;
        }
    }
    return false;
}

static bool evades_permissions(const struct request *request)
{
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        bool removes = path->effect == REQUEST_REMOVES_NAME && path->at.inode != NULL &&
                       ns_resolved_has_name(&path->at);
        if ((removes || adds_name(request, i)) && !ns_is_key(&path->address) &&
            !ns_may_change_archive(request->ns, &request->user, &path->at,
                                   removes ? ns_is_populated(path->at.inode)
                                           : brings_tree(request, i))) {
            return true;
        }
    }
    return false;
}

/* A key has a plain and an escaped path (docs/reference/object-keys.md). Objects at one of them
 * would lose their keys to a new file or directory at the other. */
static bool hides_objects(const struct request *request)
{
    const struct namespace *ns = request->ns;
    enum request_source from = request->change.source;
    const struct inode *source = request->path_count > 1 ? request->paths[0].at.inode : NULL;
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (!adds_name(request, i) || ns_is_key(&path->address)) {
            continue;
        }
        bool has_versions =
            ns_versioned_bucket(ns, path->at.dir) != NULL || ns_is_in_archive(ns, path->at.dir);
        if (!has_versions && ns_retention_count(ns, path->at.dir) == 0) {
            continue;
        }
        /* What comes from the trash or by an exchange may be of either type. */
        bool is_unknown = from == REQUEST_RESTORED || (from == REQUEST_MOVED && i == 0);
        bool is_dir = from == REQUEST_NEW_DIR || ns_resolved_missing(&path->at) > 1 ||
                      (source != NULL && ns_file_format(source) == NS_FORMAT_DIR);
        const struct inode *hidden = ns_key_would_hide(ns, &path->at, is_dir);
        if (hidden == NULL && is_unknown) {
            hidden = ns_key_would_hide(ns, &path->at, !is_dir);
        }
        /* A name that hides them already may be used, and an object may be given its other name. */
        bool is_taken =
            path->at.inode != NULL && from != REQUEST_MOVED && from != REQUEST_PUBLISHED;
        if (hidden != NULL && !is_taken && (from != REQUEST_MOVED || hidden != source) &&
            (has_versions || ns_retention_check(ns, hidden, service_wall_ms(), false) != GFS_OK)) {
            return true;
        }
    }
    return false;
}

/* A restore brings its versions along, but may lack the one that it replaces. A file with the same
 * id is being repaired, and a copy of it would outlast the good one. */
static enum gfs_err guard_restore(struct guard *guard)
{
    const struct request *request = guard->request;
    struct ns_object object;
    struct ns_version replaced;
    if (request->change.source != REQUEST_MOVED || request->paths[0].at.inode == NULL ||
        !ns_version_at(request->ns, &request->paths[1].at, &object, &replaced) ||
        !replaced.is_current) {
        return GFS_OK;
    }
    const struct inode *file = request->paths[0].at.inode;
    if (ns_file_format(file) == NS_FORMAT_REGULAR &&
        version_id_compare(ns_identify(request->ns, file).id, replaced.id) == 0) {
        return GFS_OK;
    }
    return leave(guard, &request->paths[1].at, NULL);
}

static enum gfs_err guard_new_name(struct guard *guard)
{
    const struct request *request = guard->request;
    const struct ns_resolved *to = &request->paths[request->path_count - 1].at;
    switch (request->change.source) {
    case REQUEST_NEW_FILE:
        return guard_create(guard);
    case REQUEST_RESTORED:
        return guard_undelete(guard);
    case REQUEST_LINKED:
        return to->inode == NULL ? arrive(guard, request->paths[0].at.inode, to->dir) : GFS_OK;
    case REQUEST_MOVED:
        return ns_is_key(&request->paths[0].address) ? GFS_OK : guard_rename(guard);
    case REQUEST_PUBLISHED:
        return guard_publish(guard);
    case REQUEST_NO_NAME:
    case REQUEST_NEW_DIR:
    case REQUEST_COPIED:
        break;
    }
    return GFS_OK;
}

static enum gfs_err guard_write(struct guard *guard)
{
    const struct request *request = guard->request;
    enum request_write write = request->change.write;
    struct inode *file = NULL;
    if (write == REQUEST_NO_WRITE || write == REQUEST_MAY_WRITE_LATER) {
        return GFS_OK;
    }
    if (request->file.access == REQUEST_NO_FILE) {
        file = request->paths[0].at.inode;
    } else if (ns_inode_live(request->ns, request->file.id, &file) != GFS_OK) {
        return GFS_OK;
    }
    if (write == REQUEST_OPENS_TO_WRITE || write == REQUEST_COMMITS) {
        return guard_alter(guard, file, write == REQUEST_COMMITS ? COMMITS : OPENS);
    }
    bool truncates = write == REQUEST_TRUNCATES && request->open_file == NULL;
    return guard_alter(guard, file, truncates ? TRUNCATES : WRITES);
}

static enum gfs_err inspect(struct guard *guard)
{
    if (request_is_exempt(guard->request, EXEMPT_VERSIONING)) {
        return request_is_exempt(guard->request, EXEMPT_KEEPING) ? GFS_OK : guard_restore(guard);
    }
    if (hides_locked_version(guard->request)) {
        guard->why = "in .s3/versions it could take the place of a locked version";
        return GFS_ERR_PERM;
    }
    if (evades_permissions(guard->request)) {
        guard->why =
            "a version in .s3/versions needs write permission in its key's directory, and a "
            "directory there the bucket's owner";
        return GFS_ERR_PERM;
    }
    if (hides_objects(guard->request)) {
        guard->why = "the name would hide versioned or protected objects that are stored beside it "
                     "under the same key; see docs/reference/object-keys.md";
        return GFS_ERR_PERM;
    }
    const struct request *request = guard->request;
    const struct request_change *change = &request->change;
    if (change->source != REQUEST_NO_NAME) {
        return guard_new_name(guard);
    }
    if (change->adds_version || change->removed_version != NULL) {
        return change->adds_version ? guard_next_version(guard) : guard_version_remove(guard);
    }
    enum request_effect effect = request->path_count > 0 ? request->paths[0].effect : REQUEST_READS;
    if (effect == REQUEST_REMOVES_NAME) {
        return ns_is_key(&request->paths[0].address) ? GFS_OK : guard_remove(guard);
    }
    if (effect == REQUEST_CHANGES_INODE) {
        return guard_attributes(guard);
    }
    return guard_write(guard);
}

/* A commit may still save what was written under a lease that is being ended. */
static bool is_held(const struct service *service, const struct request *request)
{
    struct inode *file = NULL;
    if ((request->type->flags & REQUEST_READ_ONLY) != 0 || !service_is_copying(service)) {
        return false;
    }
    if (request->file.access == REQUEST_FILE_WRITE &&
        ns_inode(request->ns, request->file.id, &file) == GFS_OK &&
        service_hold_covers(service, file, request->change.write == REQUEST_COMMITS)) {
        return true;
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        const struct inode *inode = path->at.inode != NULL ? path->at.inode : path->at.dir;
        bool changes = path->effect != REQUEST_READS || request->change.adds_version ||
                       request->change.removed_version != NULL;
        if (changes && inode != NULL && service_hold_covers(service, inode, false)) {
            return true;
        }
    }
    return false;
}

/* A retry of a finished request changes nothing. */
static bool is_done(const struct service *service, const struct request *request)
{
    struct opwindow_result result;
    return request->op_id.len > 0 &&
           opwindow_find(service_parts(service)->window, service_retrier(request->rpc),
                         request->op_id.data, request->op_id.len, request->rpc->type, &result);
}

/* False: it has taken the request, and refuses it or continues it once the versions that it would
 * destroy are copied. */
static bool admit(struct service *service, const struct request *request,
                  struct versions_after *ret_after)
{
    struct guard guard = {.service = service, .request = request, .after = ret_after};
    if (request->saved != NULL) {
        guard.keep.kept = *(const struct versions_kept *)request->saved;
    }
    memset(ret_after, 0, offsetof(struct versions_after, vacated));
    if (is_done(service, request)) {
        return true;
    }
    enum gfs_err err = GFS_ERR_BUSY;
    if (is_held(service, request)) {
        guard.why = "its present version is being saved";
    } else {
        err = inspect(&guard);
    }
    if (err == GFS_OK && guard.unkept == NULL) {
        if (ret_after->creates) {
            memcpy(ret_after->client, request->rpc->peer_id, GFS_UUID_BYTES);
        }
        return true;
    }
    struct op *op = op_new(service, request->rpc);
    if (op != NULL && err != GFS_OK) {
        op_fail(op, err, err == GFS_ERR_BUSY ? HELD_RETRY_MS : 0, guard.why);
    } else if (op != NULL) {
        version_keep_begin(op, guard.unkept, &guard.keep);
    }
    return false;
}

static void guard_request(struct service *service, struct request *request)
{
    struct versions_after after;
    if (admit(service, request, &after)) {
        pipeline_proceed(service, request);
        service_versions_end(service, request, &after);
    }
}

static bool may_resume(struct service *service, const struct request *request)
{
    struct versions_after after = {0};
    struct guard guard = {.service = service, .request = request, .after = &after};
    return !is_held(service, request) && inspect(&guard) == GFS_OK && guard.unkept == NULL;
}

/* On a standby, a locked version moves between its key and the earlier versions by a link. It may
 * then lose one of those two names. */
static enum gfs_err identify(struct service *service, struct request *request, const char **ret_why)
{
    struct ns_object object;
    struct ns_version version, twin;
    if (request_is_exempt(request, EXEMPT_GOVERNANCE) && request->path_count > 0 &&
        request->change.if_taken != REQUEST_EXCHANGES_IT &&
        ns_version_at(request->ns, &request->paths[request->path_count - 1].at, &object,
                      &version) &&
        ns_version_find_archived(request->ns, &object, version.id, &twin) == GFS_OK) {
        request->keeps_object = twin.file == version.file &&
                                ns_version_current(request->ns, &object).file == version.file;
    }
    return request->is_resumed && !may_resume(service, request) ? GFS_ERR_BUSY : GFS_OK;
}

const struct master_module versions_module = {
    .identify = identify,
    .guard = guard_request,
};
