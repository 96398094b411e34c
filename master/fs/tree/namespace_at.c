/*
 * The namespace as it was: resolves names at a past time.
 *
 * A name is either a current one that existed then (ns_since), or one in a record of the past
 * (past.h). The same holds inside a removed tree, which keeps its names in the trash. Contents are
 * always the current ones: only replaced files have versions.
 *
 * A name that is found did exist, however long ago. Absence is certain only as far back as history
 * is complete: for all directories (history_ms), or for one that has its own limit.
 */

#include "access.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"
#include "resolve.h"

/* ---- since when all is known --------------------------------------------------------------- */
enum gfs_err ns_history_keep(struct namespace *ns, bool on, int64_t now_ms, struct changes *changes)
{
    if (on == (trash_state(ns)->history_ms != NS_HISTORY_NONE)) {
        return GFS_OK;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_NAME_MAX_BYTES);
    if (err == GFS_OK) {
        trash_state(ns)->history_ms = on ? ns_clamp_time(now_ms) : NS_HISTORY_NONE;
        record_put_history(ns, changes);
    }
    return err;
}

bool ns_history_begin(const struct namespace *ns, int64_t *ret_since_ms)
{
    *ret_since_ms = trash_state(ns)->history_ms;
    return trash_state(ns)->history_ms != NS_HISTORY_NONE;
}

int64_t ns_past_age_ms(const struct namespace *ns, const struct past *past)
{
    int64_t made_ms = (int64_t)past->uptime_ms;
    return made_ms > 0 && made_ms <= ns_uptime_ms(ns) ? ns_uptime_ms(ns) - made_ms : 0;
}

/* The time from which a history is complete without this record. A time in the future came from a
 * clock that was ahead; keeping it would hide all history until then. */
static int64_t complete_from_ms(const struct namespace *ns, int64_t from_ms,
                                const struct past *past, int64_t now_ms)
{
    int64_t to_ms = past->to_ms <= now_ms ? past->to_ms : now_ms - ns_past_age_ms(ns, past);
    if (from_ms > now_ms || from_ms < to_ms) {
        return to_ms > 0 ? to_ms : 0;
    }
    return from_ms;
}

void ns_history_ends(struct namespace *ns, const struct past *past, int64_t now_ms,
                     struct changes *changes)
{
    int64_t from_ms = complete_from_ms(ns, trash_state(ns)->history_ms, past, now_ms);
    if (trash_state(ns)->history_ms != NS_HISTORY_NONE && trash_state(ns)->history_ms != from_ms) {
        trash_state(ns)->history_ms = from_ms;
        record_put_history(ns, changes);
    }
}

void ns_dir_forgets(struct namespace *ns, const struct past *past, int64_t now_ms,
                    struct changes *changes)
{
    const struct inode *dir =
        trash_state(ns)->history_ms != NS_HISTORY_NONE ? inode_find(ns, past->parent) : NULL;
    if (dir == NULL || !dir->is_dir) {
        return;
    }
    struct dir_more *more = dir_more_at(ns, dir);
    int64_t from_ms = complete_from_ms(ns, more->forgotten_ms, past, now_ms);
    if (more->forgotten_ms != from_ms) {
        more->forgotten_ms = from_ms;
        record_put_times(ns, dir, changes);
    }
}

int64_t ns_dir_known_ms(const struct namespace *ns, const struct inode *dir)
{
    return dir_more_at(ns, dir)->forgotten_ms;
}

/* ---- what was there ------------------------------------------------------------------------ */
/* The present entry was there, and nothing that is gone had its name. */
static bool was_there(const struct namespace *ns, const struct dentry *dentry, int64_t at_ms)
{
    struct path_name name = dentry_name(ns, dentry);
    return (int64_t)dentry->since_ms <= at_ms &&
           past_at(&trash_state(ns)->past, inode_at(ns, dentry->parent)->id, &name, at_ms) == NULL;
}

static struct inode *step_at(const struct namespace *ns, const struct inode *dir,
                             const struct path_name *name, int64_t at_ms, struct ns_trace *trace)
{
    const struct past *past = past_at(&trash_state(ns)->past, dir->id, name, at_ms);
    if (past != NULL) {
        trace->is_dated &= past->from_ms != 0;
        return inode_find(ns, past->inode);
    }
    const struct dentry *dentry = entries_lookup(ns, dir, name);
    if (dentry == NULL || (int64_t)dentry->since_ms > at_ms) {
        trace->known_ms = ns_dir_known_ms(ns, dir);
        return NULL;
    }
    trace->is_dated &= dentry->since_ms != 0;
    return dentry_inode(ns, dentry);
}

/* A base may be in the trash: a directory of the past often is. */
static enum gfs_err begin_at(const struct namespace *ns, const struct ns_user *user,
                             const struct ns_address *address, struct path *ret_path,
                             struct inode **ret_base)
{
    if (address->follow > NS_FOLLOW_ALL) {
        return GFS_ERR_INVAL;
    }
    if (address->base == 0) {
        *ret_base = ns_root(ns);
        return path_init(ret_path, address->path, address->path_bytes);
    }
    struct inode *base = inode_find(ns, address->base);
    if (base == NULL || (!ns_is_kept(ns, base) && !ns_is_below(ns, base, NS_ROOT_INODE))) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (!ns_may_see(ns, user, base)) {
        return GFS_ERR_ACCESS;
    }
    *ret_base = base;
    return path_init_relative(ret_path, address->path, address->path_bytes);
}

enum gfs_err ns_lookup_at(const struct namespace *ns, const struct ns_user *user,
                          const struct ns_address *address, int64_t at_ms, struct ns_trace *trace,
                          struct inode **ret_inode)
{
    struct path path;
    struct path_name name;
    struct inode *inode = NULL;
    enum gfs_err err = begin_at(ns, user, address, &path, &inode);
    if (err != GFS_OK) {
        return err;
    }
    if (address->base == 0 && !ns_confine_has_path(user->ids, address->path, address->path_bytes)) {
        return GFS_ERR_ACCESS;
    }
    trace->is_dated = path.depth > 0;
    while (path_next(&path, &name)) {
        if (!inode->is_dir) {
            return GFS_ERR_NOT_DIR;
        }
        if (!ns_may_search(ns, user, inode)) {
            return GFS_ERR_ACCESS;
        }
        inode = step_at(ns, inode, &name, at_ms, trace);
        if (inode == NULL || inode->trash || !ns_may_pass(ns, user, inode)) {
            return GFS_ERR_NOT_FOUND;
        }
        if (ns_follows(address, inode, name.data == path.last.data)) {
            return GFS_ERR_UNSUPPORTED;
        }
    }
    if (!ns_confine_has(ns, user->ids, inode)) {
        return GFS_ERR_NOT_FOUND;
    }
    *ret_inode = inode;
    return GFS_OK;
}

size_t ns_keep_at(const struct namespace *ns, int64_t at_ms, struct ns_entry *entries, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (was_there(ns, entries[i].dentry, at_ms)) {
            entries[kept++] = entries[i];
        }
    }
    return kept;
}

void ns_list_past(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                  int64_t at_ms, struct ns_trash_place *inout_place, size_t look,
                  struct ns_entry *ret_entries, size_t max, size_t *ret_count, bool *ret_more)
{
    size_t found = 0;
    struct past_place place = {inout_place->seq, inout_place->ref};
    const struct past *past = past_behind(&trash_state(ns)->past, &place);
    for (; past != NULL && look > 0 && found < max; look--) {
        if (past->parent == dir->id && past->from_ms <= at_ms && at_ms < past->to_ms) {
            struct inode *inode = inode_find(ns, past->inode);
            if (inode != NULL && !inode->trash && ns_may_see(ns, user, inode)) {
                ret_entries[found++] = (struct ns_entry){past_name(past), inode, NULL};
            }
        }
        place = past_place_of(&trash_state(ns)->past, past);
        past = past_next(&trash_state(ns)->past, past);
    }
    *inout_place = (struct ns_trash_place){place.seq, place.ref};
    *ret_count = found;
    *ret_more = past != NULL;
}
