#include "views.h"

#include <ctype.h>
#include <string.h>

#include "master/fs/files/files.h"
#include "views_impl.h"

/* Of a path that is followed upwards. It also ends a cycle, which a rebuild may have left. */
#define DEPTH_MAX GFS_PATH_MAX_BYTES

bool ns_is_view(const struct inode *inode)
{
    return inode->is_view;
}

bool ns_view_exists(const struct namespace *ns, uint64_t id)
{
    return ns_view_number(id) == NS_VIEW_ENTRANCE ? saved_has_snapshots(ns, id & NS_ID_MAX)
                                                  : saved_by_number(ns, ns_view_number(id)) != NULL;
}

/* # stands for a hexadecimal digit. */
static bool begins_like(ProtobufCBinaryData name, const char *pattern)
{
    size_t at = 0;
    while (at < name.len && pattern[at] != '\0' &&
           (pattern[at] == '#' ? isxdigit(name.data[at]) : name.data[at] == (uint8_t)pattern[at])) {
        at++;
    }
    return pattern[at] == '\0';
}

bool ns_view_is_private(const struct namespace *ns, uint64_t id)
{
    /* By name, because release 0.5.0 and its gfsctl mark them in no other way. */
    static const char *const AUTOMATIC[] = {
        (GFS_PAIR_SNAPSHOT_PREFIX "#"),   "archive-############-",
        "unfinished-####.##.##-",         "before-rollback-####.##.##-",
        "before-replication-####.##.##-", "before-demotion-####.##.##-",
        "before-recovery-####.##.##-",
    };
    const struct inode *snapshot =
        ns_view_number(id) != 0 ? saved_by_number(ns, ns_view_number(id)) : NULL;
    if (snapshot == NULL) {
        return false;
    }
    for (size_t i = 0; i < sizeof(AUTOMATIC) / sizeof(*AUTOMATIC); i++) {
        if (begins_like(rare_of(ns, snapshot)->snapshot->name, AUTOMATIC[i])) {
            return true;
        }
    }
    const struct inode *dir = inode_find(ns, saved_key_of(ns, inode_parent(ns, snapshot)));
    struct policy_value policy;
    return dir != NULL && ns_policy(ns, dir, POLICY_PRIVATE_SNAPSHOTS, &policy) &&
           policy.value != 0;
}

uint64_t ns_view_by_name(const struct namespace *ns, uint64_t dir, struct path_name name)
{
    const struct inode *snapshot = saved_by_name(ns, dir, name);
    return snapshot != NULL ? ns_view_id(rare_of(ns, snapshot)->snapshot->number, dir) : 0;
}

bool ns_view_is_outdated(struct namespace *ns, uint64_t id)
{
    struct view_moment moment;
    return view_moment_init(&moment, ns, ns_view_number(id)) != GFS_OK ||
           saved_inode(ns, &moment.span, id & NS_ID_MAX) != NULL;
}

/* ---- temporary inodes ---- */

static void set_parent(const struct namespace *ns, const struct inode *view,
                       const struct inode *dir)
{
    inode_dentry(ns, view)->parent = inode_ref(ns, dir);
}

/* ---- by name ---- */

enum gfs_err view_moment_init(struct view_moment *moment, struct namespace *ns, uint32_t number)
{
    moment->ns = ns;
    moment->number = number;
    moment->top = 0;
    moment->span.count = 0;
    if (number == 0) {
        return GFS_OK;
    }
    const struct inode *snapshot = saved_by_number(ns, number);
    const struct inode *history = snapshot != NULL ? inode_parent(ns, snapshot) : NULL;
    if (history == NULL || !saved_span_init(&moment->span, ns, history, snapshot->id)) {
        return GFS_ERR_STALE_HANDLE;
    }
    moment->top = saved_key_of(ns, history);
    return GFS_OK;
}

static struct inode *find_source(const struct view_moment *moment, uint64_t id)
{
    bool is_later = moment->number != 0 && id >= saved_span_oldest(&moment->span)->id;
    return id == 0 || is_later ? NULL : saved_or_live(moment->ns, &moment->span, id);
}

enum gfs_err view_child(const struct view_moment *moment, const struct inode *dir,
                        struct path_name name, uint64_t id, struct inode **ret_inode)
{
    struct inode *source = find_source(moment, id);
    if (source == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    if (moment->number == 0) {
        *ret_inode = source;
        return GFS_OK;
    }
    enum gfs_err err =
        view_new(moment->ns, source, ns_view_id(moment->number, id), name, ret_inode);
    if (err == GFS_OK && dir != NULL) {
        set_parent(moment->ns, *ret_inode, dir);
    }
    return err;
}

enum gfs_err view_top(struct namespace *ns, const struct inode *entrance,
                      const Gfs__SnapshotRecord *record, struct inode **ret_view)
{
    struct view_moment moment;
    if (view_moment_init(&moment, ns, record->number) != GFS_OK) {
        return GFS_ERR_NOT_FOUND;
    }
    return view_child(&moment, entrance, view_name_of(record), entrance->id, ret_view);
}

/* It has the directory's present permissions, and the time of the last snapshot or removal. */
static enum gfs_err view_entrance(struct namespace *ns, uint64_t id, struct inode **ret_view)
{
    const struct path_name name = {(const uint8_t *)GFS_SNAPSHOTS_DIR, strlen(GFS_SNAPSHOTS_DIR)};
    const struct inode *dir = inode_find(ns, id);
    if (dir == NULL || !saved_has_snapshots(ns, id)) {
        return GFS_ERR_NOT_FOUND;
    }
    struct inode *view = NULL;
    enum gfs_err err = view_new(ns, dir, ns_view_id(NS_VIEW_ENTRANCE, id), name, &view);
    if (err != GFS_OK) {
        return err;
    }
    const struct inode *history = saved_history(ns, id);
    view->has_rare = view->has_policy = 0;
    view->mtime_ms = history->ctime_ms;
    view->mtime_extra_ns = history->ctime_extra_ns;
    if (ns_change(ns, history) > ns_change(ns, view)) {
        view->ctime_ms = history->ctime_ms;
        view->ctime_extra_ns = history->ctime_extra_ns;
    }
    set_parent(ns, view, dir);
    *ret_view = view;
    return GFS_OK;
}

enum gfs_err ns_view_look_up(struct namespace *ns, const struct inode *dir, struct path_name name,
                             struct inode **ret_view)
{
    uint32_t number = ns_view_number(inode_id(dir));
    if (number == 0) {
        return view_entrance(ns, dir->id, ret_view);
    }
    if (number == NS_VIEW_ENTRANCE) {
        const struct inode *snapshot = saved_by_name(ns, dir->id, name);
        return snapshot != NULL ? view_top(ns, dir, rare_of(ns, snapshot)->snapshot, ret_view)
                                : GFS_ERR_NOT_FOUND;
    }
    struct view_moment moment;
    enum gfs_err err = view_moment_init(&moment, ns, number);
    if (err != GFS_OK) {
        return err;
    }
    return view_child(&moment, dir, name, saved_look_up(ns, &moment.span, dir->id, name), ret_view);
}

/* ---- by number ---- */

static uint32_t parent_count(const struct namespace *ns, const struct inode *source)
{
    const Gfs__SavedRecord *extra = rare_of(ns, source)->saved;
    return extra != NULL && extra->n_parents > 0 ? (uint32_t)extra->n_parents
                                                 : inode_dentry_count(ns, source);
}

static uint64_t parent_at(const struct namespace *ns, const struct inode *source, uint32_t i)
{
    if (source->saved) {
        const Gfs__SavedRecord *extra = rare_of(ns, source)->saved;
        return extra != NULL && extra->n_parents > 0 ? extra->parents[i] : saved_ref(ns, source);
    }
    const struct inode *dir = inode_at(ns, inode_dentry_at(ns, source, i)->parent);
    return dir != NULL ? dir->id : 0;
}

/* Makes the view with all those above it, through the file's nth directory. Their names are not
 * known, so their numbers stand for them. NOT_FOUND: that path does not lead to the top. */
static enum gfs_err open_through(const struct view_moment *moment, uint64_t id, uint32_t nth,
                                 struct inode **ret_view)
{
    struct namespace *ns = moment->ns;
    struct inode *first = NULL;
    enum gfs_err err = view_child(moment, NULL, SAVED_KEY(id), id, &first);
    struct inode *view = first;
    for (uint32_t depth = 0; err == GFS_OK && view->id_next != NS_VIEW_ENTRANCE; depth++) {
        struct inode *dir = NULL;
        id = depth < DEPTH_MAX ? parent_at(ns, view_source(ns, view), depth == 0 ? nth : 0) : 0;
        err = view->id == moment->top ? view_entrance(ns, moment->top, &dir)
                                      : view_child(moment, NULL, SAVED_KEY(id), id, &dir);
        if (err == GFS_OK) {
            set_parent(ns, view, dir);
            view = dir;
        }
    }
    if (err == GFS_OK) {
        *ret_view = first;
    }
    return err;
}

static enum gfs_err open_inode(const struct view_moment *moment, uint64_t id,
                               ns_view_prefer_fn *prefers, const void *arg)
{
    struct namespace *ns = moment->ns;
    const struct inode *source = find_source(moment, id);
    uint32_t count = source != NULL ? parent_count(ns, source) : 0;
    uint32_t found = 0;
    for (uint32_t i = 0; i < count && found < NS_SAVED_PARENTS_MAX; i++) {
        if (i > 0 && parent_at(ns, source, i) == parent_at(ns, source, i - 1)) {
            continue;
        }
        uint32_t mark = ns_views_mark(ns);
        struct inode *view = NULL;
        enum gfs_err err = open_through(moment, id, i, &view);
        if (err == GFS_OK && (prefers == NULL || prefers(ns, arg, view))) {
            return GFS_OK; /* ns_inode finds the latest */
        }
        if (err != GFS_OK || found++ > 0) {
            ns_views_release(ns, mark);
        }
        if (err == GFS_ERR_NO_MEMORY) {
            return err;
        }
    }
    return found > 0 ? GFS_OK : GFS_ERR_NOT_FOUND;
}

enum gfs_err ns_view_open(struct namespace *ns, uint64_t id, ns_view_prefer_fn *prefers,
                          const void *arg)
{
    assert(ns_view_number(id) != 0);
    struct view_moment moment;
    struct inode *entrance = NULL;
    enum gfs_err err = GFS_OK;
    if (ns_view_number(id) == NS_VIEW_ENTRANCE) {
        err = view_entrance(ns, id & NS_ID_MAX, &entrance);
    } else {
        err = view_moment_init(&moment, ns, ns_view_number(id));
        err = err == GFS_OK ? open_inode(&moment, id & NS_ID_MAX, prefers, arg) : err;
    }
    return err == GFS_ERR_NOT_FOUND ? GFS_ERR_STALE_HANDLE : err;
}

/* ---- one inode at two moments ---- */

/* A rollback brings the chunks back, but not the counter. */
static bool has_same_data(const struct namespace *ns, const struct inode *one,
                          const struct inode *other)
{
    return one->mtime_ms == other->mtime_ms && one->mtime_extra_ns == other->mtime_extra_ns &&
           (one->mtime_sets == other->mtime_sets || inode_has_same_chunks(ns, one, other)) &&
           (one->is_dir || one->length_bytes == other->length_bytes);
}

static bool has_same_policy(const struct ns_original *one, const struct ns_original *other)
{
    bool is_same = one->policy_set == other->policy_set;
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        is_same &= (one->policy_set >> key & 1) == 0 ||
                   one->policy_values[key] == other->policy_values[key];
    }
    return is_same;
}

static bool has_same_retention(const Gfs__RetentionRecord *one, const Gfs__RetentionRecord *other)
{
    return one->mode == other->mode && one->until_ms == other->until_ms &&
           one->legal_hold == other->legal_hold && one->days == other->days &&
           one->years == other->years;
}

/* Both are saved or live inodes. The owner includes the ACL. */
static bool is_same(const struct namespace *ns, const struct inode *one, const struct inode *other)
{
    uint8_t buffers[2][NS_RARE_BUFFER_BYTES];
    const ProtobufCBinaryData xattrs[] = {rare_whole(ns, one, buffers[0]).xattrs,
                                          rare_whole(ns, other, buffers[1]).xattrs};
    struct ns_original rest[2];
    ns_original(ns, NULL, one, &rest[0]);
    ns_original(ns, NULL, other, &rest[1]);
    return has_same_data(ns, one, other) && one->mode == other->mode &&
           one->owner == other->owner && one->atime_ms == other->atime_ms &&
           one->goal == other->goal && has_same_policy(&rest[0], &rest[1]) &&
           rest[0].has_retention == rest[1].has_retention &&
           has_same_retention(&rest[0].retention, &rest[1].retention) &&
           xattrs[0].len == xattrs[1].len &&
           (xattrs[0].len == 0 || memcmp(xattrs[0].data, xattrs[1].data, xattrs[0].len) == 0);
}

enum ns_view_relation ns_view_relate(struct namespace *ns, const struct inode *inode,
                                     const struct inode *other, uint32_t *inout_steps)
{
    struct view_moment own, moment;
    if (view_moment_init(&own, ns, ns_view_number(inode_id(inode))) != GFS_OK ||
        view_moment_init(&moment, ns, ns_view_number(inode_id(other))) != GFS_OK) {
        return NS_VIEW_SAME;
    }
    *inout_steps += 1 + own.span.count + 2 * moment.span.count;
    uint64_t top = own.number != 0 ? own.top : moment.top, id = inode->id;
    for (uint32_t depth = 0; inode->is_dir && id != top; depth++) {
        const struct inode *dir = depth < DEPTH_MAX ? find_source(&moment, id) : NULL;
        if (dir == NULL) {
            return NS_VIEW_ABSENT;
        }
        *inout_steps += 1 + moment.span.count;
        id = parent_at(ns, dir, 0);
    }
    const struct inode *then = find_source(&moment, inode->id);
    return then == NULL || is_same(ns, inode->is_view ? view_source(ns, inode) : inode, then)
               ? NS_VIEW_SAME
               : NS_VIEW_MODIFIED;
}
