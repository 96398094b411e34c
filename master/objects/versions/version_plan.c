#include "version_plan.h"

#include <assert.h>

#include "master/fs/inodes/internal.h"
#include "master/fs/retention/retention.h"

/* ---- planning ---- */

static void add_step(struct ns_version_plan *plan, struct ns_version_step step)
{
    assert(plan->count < NS_VERSION_STEPS_MAX);
    plan->steps[plan->count++] = step;
}

static bool is_same(const struct ns_version *a, const struct ns_version *b)
{
    return a->file != NULL && b->file != NULL && version_id_compare(a->id, b->id) == 0;
}

static bool holds_data(const struct ns_version *version)
{
    return version->file != NULL && !version_id_is_marker(version->id);
}

static bool is_locked(const struct namespace *ns, const struct ns_version *version, int64_t now_ms)
{
    return version->file != NULL && ns_retention_check(ns, version->file, now_ms, false) != GFS_OK;
}

enum gfs_err ns_plan_missing_marker(const struct namespace *ns, const struct ns_object *object,
                                    int64_t now_ms, struct ns_version_plan *ret_plan)
{
    struct ns_version newest;
    *ret_plan = (struct ns_version_plan){0};
    enum gfs_err err = ns_version_archived(ns, object, NULL, &newest);
    if (err == GFS_OK && holds_data(&newest) && ns_version_current(ns, object).file == NULL) {
        uint64_t stamp = ns_version_stamp(&newest, now_ms);
        ret_plan->id = (struct version_id){stamp, object_serial(stamp) | VERSION_ID_MARKER};
        add_step(ret_plan, (struct ns_version_step){NS_STEP_MARK, ret_plan->id});
    }
    return err;
}

/* Steps that can be undone come first. */
enum gfs_err ns_plan_add(const struct namespace *ns, const struct ns_object *object, bool is_marker,
                         uint64_t seed, int64_t now_ms, struct ns_version_plan *ret_plan)
{
    assert(object->archive != NULL);
    const struct ns_version current = ns_version_current(ns, object);
    struct ns_version newest;
    struct ns_version null = {0};
    *ret_plan = (struct ns_version_plan){0};
    enum gfs_err err = ns_version_archived(ns, object, NULL, &newest);
    /* A protected file takes the place of a copy that is not protected. */
    bool is_archived =
        is_same(&current, &newest) && (!current.file->retained || newest.file->retained);
    bool is_replaced =
        object->is_suspended && current.file != NULL && version_id_is_null(current.id);
    if (err == GFS_OK && object->is_suspended && (!is_replaced || is_archived)) {
        err = ns_version_find_archived(ns, object, (struct version_id){0}, &null);
    }
    /* A locked null version cannot be replaced, so a version with an id hides it. */
    bool is_null = object->is_suspended;
    if (is_locked(ns, &null, now_ms) || (is_replaced && is_locked(ns, &current, now_ms))) {
        is_null = is_replaced = false;
        null.file = NULL;
    }
    /* Otherwise undoing this upload would bring back a file that was removed with its tree. */
    if (err == GFS_OK && !is_marker && current.file == NULL && !is_same(&null, &newest)) {
        err = ns_plan_missing_marker(ns, object, now_ms, ret_plan);
        newest.id = ret_plan->count > 0 ? ret_plan->id : newest.id;
    }
    if (err != GFS_OK) {
        return err;
    }
    const struct version_id id = {
        .stamp = ns_version_stamp(current.file != NULL ? &current : &newest, now_ms),
        .serial = (is_null ? 0 : object_serial(seed)) | (is_marker ? VERSION_ID_MARKER : 0),
    };
    ret_plan->id = id;
    if (is_marker) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_MARK, id});
    }
    if (current.file != NULL && !is_archived && !is_replaced) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_ARCHIVE, current.id});
    } else if (current.file != NULL && is_marker) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_DROP_CURRENT, current.id});
    }
    if (!is_marker) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_PUBLISH, id});
    }
    if (null.file != NULL) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_DROP, null.id});
    }
    return GFS_OK;
}

enum gfs_err ns_plan_remove(const struct namespace *ns, const struct ns_object *object,
                            struct version_id wanted, struct ns_version_plan *ret_plan)
{
    const struct ns_version current = ns_version_current(ns, object);
    struct ns_version archived;
    struct ns_version next;
    *ret_plan = (struct ns_version_plan){0};
    enum gfs_err err = ns_version_find_archived(ns, object, wanted, &archived);
    if (err == GFS_OK) {
        err = ns_version_archived(ns, object, NULL, &next);
    }
    bool was_newest = err == GFS_OK && is_same(&archived, &next);
    if (was_newest) {
        err = ns_version_archived(ns, object, &archived.id, &next);
    }
    if (err != GFS_OK) {
        return err;
    }
    bool is_current = current.file != NULL && version_id_matches(wanted, current.id);
    /* Without a marker or a file at the key, the newest version was not visible either. */
    bool was_marker = was_newest && current.file == NULL && version_id_is_marker(archived.id);
    if ((is_current || was_marker) && holds_data(&next)) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_PROMOTE, next.id});
    } else if (is_current) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_DROP_CURRENT, current.id});
    }
    if (archived.file != NULL) {
        add_step(ret_plan, (struct ns_version_step){NS_STEP_DROP, archived.id});
    }
    if (is_current || archived.file != NULL) {
        ret_plan->id = is_current ? current.id : archived.id;
    }
    return GFS_OK;
}

/* ---- applying ---- */

/* Without memory an empty directory stays; no listing shows it. */
static void prune(const struct ns_version_change *change, const struct version_id *id)
{
    struct ns_version_name name;
    ns_version_resolve(change->ns, change->object, id, &name);
    const struct ns_resolved *at = &name.at;
    if (at->dir != NULL && !ns_is_exempt(change->ns, EXEMPT_VERSIONING)) {
        enum gfs_err ignored =
            ns_key_prune(change->ns, &(struct ns_user){0}, at->dir, at->base,
                         change->bin(change->arg, at, true), change->now_ms, change->changes);
        (void)ignored;
    }
}

enum gfs_err ns_version_make_name(const struct ns_version_change *change,
                                  const struct version_id *id, struct ns_version_name *ret_name)
{
    struct ns_resolved *at = &ret_name->at;
    ns_version_resolve(change->ns, change->object, id, ret_name);
    if (at->dir == NULL) {
        return GFS_ERR_INVAL; /* an escaped name that it needs was given to something else */
    }
    if (ns_resolved_missing(at) < 2) {
        return GFS_OK;
    }
    enum gfs_err err = ns_key_make_parents(change->ns, at, change->bin(change->arg, at, true),
                                           change->now_ms, change->changes);
    change->entered(change->arg, at);
    ns_version_resolve(change->ns, change->object, id, ret_name);
    return err;
}

/* A second file with the same key would take the place of the one that has left. */
static enum gfs_err remove_shadowed(const struct ns_version_change *change,
                                    const struct ns_resolved *at)
{
    return ns_key_remove_shadowed(change->ns, &(struct ns_user){0}, at,
                                  change->bin(change->arg, at, true), change->now_ms,
                                  change->changes);
}

static struct sharing permissions_of(const struct namespace *ns, const struct inode *dir)
{
    const struct ns_owner *owner = inode_owner(ns, dir);
    return sharing_of(owner->uid, owner->gid, dir->mode, owner->acl);
}

/* Whoever can read the bucket can search the archive. So a version there gives nobody the access
 * that the directories of its key deny. */
static uint32_t reachable_mode(const struct namespace *ns, const struct ns_object *object,
                               const struct inode *file)
{
    struct ns_version_name name;
    ns_version_resolve(ns, object, NULL, &name);
    uint32_t mode = file->mode & 0777U;
    const struct sharing shared = permissions_of(ns, object->bucket);
    for (const struct inode *dir = name.at.dir; dir != object->bucket;
         dir = inode_parent(ns, dir)) {
        bool is_same_group = inode_owner(ns, dir)->gid == inode_owner(ns, file)->gid;
        bool lets_others = (dir->mode & 01) != 0;
        if (!lets_others) {
            mode &= ~07U;
        }
        if (is_same_group ? (dir->mode & 010) == 0 : !lets_others) {
            mode &= ~070U;
        }
        const struct sharing own = permissions_of(ns, dir);
        if (sharing_keeps_out(&own, &shared)) {
            mode &= ~077U;
        }
    }
    return mode;
}

enum gfs_err ns_version_restrict(const struct ns_version_change *change, const struct inode *like,
                                 struct inode *file)
{
    const struct ns_setattr_args args = {.set_mode = true,
                                         .mode = reachable_mode(change->ns, change->object, like)};
    return args.mode != file->mode
               ? ns_setattr(change->ns, file, &args, change->now_ms, change->changes)
               : GFS_OK;
}

/* Between the key and the archive. The version keeps its id and its ETag. */
static enum gfs_err move(const struct ns_version_change *change, struct version_id id,
                         bool to_archive)
{
    struct ns_version_name from;
    struct ns_version_name to;
    enum gfs_err err = ns_version_make_name(change, to_archive ? &id : NULL, &to);
    if (err != GFS_OK) {
        return err;
    }
    ns_version_resolve(change->ns, change->object, to_archive ? NULL : &id, &from);
    assert(from.at.inode != NULL);
    struct object_identity identity = ns_identify(change->ns, from.at.inode);
    if (!identity.is_recorded || version_id_compare(identity.id, id) != 0) {
        identity.id = id;
        err =
            ns_identity_fix(change->ns, from.at.inode, &identity, change->now_ms, change->changes);
    }
    if (err == GFS_OK && to_archive) {
        err = ns_version_restrict(change, from.at.inode, from.at.inode);
    }
    if (err == GFS_OK) {
        err = ns_rename(change->ns, &from.at, &to.at, to_archive && !from.at.inode->retained,
                        change->bin(change->arg, &from.at, true),
                        change->bin(change->arg, &to.at, false), change->now_ms, change->changes);
    }
    if (err != GFS_OK) {
        return err;
    }
    change->entered(change->arg, &to.at);
    return remove_shadowed(change, &from.at);
}

static enum gfs_err mark(const struct ns_version_change *change, struct version_id id)
{
    const struct ns_create_args args = {.uid = change->uid, .gid = change->gid, .exclusive = true};
    struct ns_version_name name;
    struct inode *marker = NULL;
    bool created = false;
    enum gfs_err err = ns_version_make_name(change, &id, &name);
    if (err == GFS_OK) {
        err = ns_create(change->ns, &name.at, &args, change->now_ms, change->changes, &marker,
                        &created);
    }
    if (err == GFS_OK) {
        change->entered(change->arg, &name.at);
    }
    return err;
}

/* A delete marker does not go to the trash. */
static enum gfs_err drop(const struct ns_version_change *change, const struct version_id *id)
{
    struct ns_version_name name;
    ns_version_resolve(change->ns, change->object, id, &name);
    bool is_marker = id != NULL && version_id_is_marker(*id);
    enum gfs_err err = ns_remove(change->ns, &name.at, false, false,
                                 is_marker ? NULL : change->bin(change->arg, &name.at, false),
                                 change->now_ms, change->changes);
    return err == GFS_OK ? remove_shadowed(change, &name.at) : err;
}

static enum gfs_err run(const struct ns_version_change *change, const struct ns_version_step *step)
{
    switch (step->kind) {
    case NS_STEP_ARCHIVE:
    case NS_STEP_PROMOTE:
        return move(change, step->id, step->kind == NS_STEP_ARCHIVE);
    case NS_STEP_MARK:
        return mark(change, step->id);
    case NS_STEP_PUBLISH:
        return change->publish(change->arg);
    default:
        return drop(change, step->kind == NS_STEP_DROP ? &step->id : NULL);
    }
}

/* If that fails too, the key is left without a current version, and no version is lost. */
static void undo(const struct ns_version_change *change, const struct ns_version_plan *plan,
                 uint32_t done)
{
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && done-- > 0) {
        struct ns_version_step step = plan->steps[done];
        if (step.kind != NS_STEP_ARCHIVE && step.kind != NS_STEP_MARK) {
            return;
        }
        step.kind = step.kind == NS_STEP_ARCHIVE ? NS_STEP_PROMOTE : NS_STEP_DROP;
        err = run(change, &step);
    }
}

/* A full bucket could not be emptied otherwise. A marker that hides nothing is no deletion, so the
 * excess is bounded by what the bucket holds. */
static bool is_deletion(const struct ns_version_change *change, const struct ns_version_plan *plan)
{
    bool removes = change->keeps_directory;
    for (uint32_t i = 0; i < plan->count; i++) {
        if (plan->steps[i].kind == NS_STEP_PUBLISH) {
            return false;
        }
        removes |= plan->steps[i].kind != NS_STEP_MARK;
    }
    return removes;
}

enum gfs_err ns_plan_apply(const struct ns_version_change *change,
                           const struct ns_version_plan *plan)
{
    enum gfs_err err = GFS_OK;
    unsigned former = ns_add_exemptions(change->ns, is_deletion(change, plan) ? EXEMPT_QUOTAS : 0);
    for (uint32_t i = 0; err == GFS_OK && i < plan->count; i++) {
        err = run(change, &plan->steps[i]);
        if (err != GFS_OK) {
            undo(change, plan, i);
        }
    }
    ns_reset_exemptions(change->ns, former);
    for (uint32_t i = 0; i < plan->count; i++) {
        if (plan->steps[i].kind != NS_STEP_PUBLISH && plan->steps[i].kind != NS_STEP_DROP_CURRENT) {
            prune(change, &plan->steps[i].id);
        }
    }
    if (err == GFS_OK && plan->count > 0 && !change->keeps_directory) {
        prune(change, NULL);
    }
    return err;
}

static void ignore_entry(void *arg, const struct ns_resolved *at)
{
}

enum gfs_err ns_version_archive_current(struct namespace *ns, const struct ns_resolved *at,
                                        ns_bin_fn *bin, void *arg, int64_t now_ms,
                                        struct changes *changes)
{
    struct ns_object object;
    struct ns_version version;
    if (!ns_version_at(ns, at, &object, &version) || !version.is_current) {
        return GFS_ERR_INVAL;
    }
    const struct ns_version_change change = {.ns = ns,
                                             .object = &object,
                                             .now_ms = now_ms,
                                             .changes = changes,
                                             .keeps_directory = true,
                                             .arg = arg,
                                             .bin = bin,
                                             .entered = ignore_entry};
    const struct ns_version_plan plan = {.steps = {{NS_STEP_ARCHIVE, version.id}}, .count = 1};
    return changes != NULL ? ns_plan_apply(&change, &plan) : GFS_OK;
}
