#include "step.h"

#include <stdlib.h>
#include <uthash.h>

#include "master/objects/buckets/buckets.h"

#define NESTING_MAX 64U /* of removals, which are followed back to the directory */

/* The names of a file that cannot come back itself get one copy. */
struct rollback_copy {
    uint64_t source, live;
    UT_hash_handle hh;
};

static bool is_inside(const struct step *step, const struct dentry *dentry)
{
    const struct path_name name = step_only_name(step);
    const struct inode *top = inode_find(step->ns, step->job->target.dir);
    if (name.len_bytes > 0) {
        const struct dentry *entry = entries_lookup(step->ns, top, &name);
        top = entry != NULL ? dentry_inode(step->ns, entry) : NULL;
        if (top == NULL || !top->is_dir) {
            return dentry == entry;
        }
    }
    return dentry_is_below(step->ns, dentry, top->id);
}

enum rollback_pairing step_pairing(const struct step *step, const struct inode *inode)
{
    return ns_is_exempt(step->ns, EXEMPT_STANDBY) ? ROLLBACK_UNPAIRED
                                                  : step->job->pairing(step->job->arg, inode);
}

/* Whether it has a live name inside the rollback, or else one outside. */
static bool has_name(const struct step *step, const struct inode *inode, bool inside)
{
    for (uint32_t i = 0; i < inode_dentry_count(step->ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(step->ns, inode, i);
        step->job->work++;
        if (dentry_is_live(step->ns, dentry, &(uint32_t){0}) && is_inside(step, dentry) == inside) {
            return true;
        }
    }
    return false;
}

/* What was removed elsewhere stays in the trash, where its owner looks for it. */
static bool was_removed_here(const struct step *step, const struct inode *inode)
{
    const struct namespace *ns = step->ns;
    for (uint32_t i = 0; inode != NULL && i < NESTING_MAX; i++) {
        const struct dentry *top = inode_dentry(ns, inode);
        while (top->parent != 0) {
            top = dentry_above(ns, top);
        }
        if (!top->kept) {
            return dentry_inode(ns, top) != ns_root(ns) ||
                   ns_is_below(ns, inode, step->job->target.dir);
        }
        inode = inode_find(ns, dentry_past(ns, top)->parent);
    }
    return false;
}

bool step_is_in_snapshot(const struct step *step, uint32_t number, const struct inode *inode)
{
    uint32_t mark = ns_views_mark(step->ns);
    bool is_shown = ns_view_open(step->ns, ns_view_id(number, inode->id), NULL, NULL) == GFS_OK;
    ns_views_release(step->ns, mark);
    return is_shown;
}

bool step_is_versioned_outside(const struct step *step, const struct inode *dir)
{
    const struct inode *bucket = dir != NULL ? ns_versioned_bucket(step->ns, dir) : NULL;
    return bucket != NULL && !ns_is_exempt(step->ns, EXEMPT_KEEPING) &&
           !is_inside(step, inode_dentry(step->ns, bucket));
}

bool step_had_links(const struct step *step)
{
    const Gfs__SavedRecord *saved = rare_of(step->ns, step->restore.source)->saved;
    return step->restore.source->has_links || (saved != NULL && saved->names > 1);
}

/* Whether a name of the file outlasts the rollback, whatever the snapshot has. */
static bool is_pinned(const struct step *step, const struct inode *file)
{
    return !ns_has_lost_names(step->ns, file) &&
           (restore_is_protected(&step->restore, file) || has_name(step, file, false) ||
            step_pairing(step, file) == ROLLBACK_STANDBY);
}

/* The old permissions may have relied on a closed directory, which such a name is not in. */
static bool would_open_link(const struct step *step, const struct inode *file)
{
    const struct inode *source = step->restore.source;
    return file->has_links &&
           (ns_admits_more(step->ns, source, file, ACL_RIGHTS) ||
            (ns_setid_bits(source->mode) & ~ns_setid_bits(file->mode)) != 0) &&
           is_pinned(step, file);
}

/* Its objects must become earlier versions of their present keys, so a copy returns instead. */
static bool is_bound_to_key(const struct step *step, const struct inode *inode)
{
    return !ns_has_lost_names(step->ns, inode) && !inode->has_links &&
           step_is_versioned_outside(step, inode_parent(step->ns, inode));
}

/* Its newer data may be overwritten only if the snapshot from just before has it. */
static bool may_return_file(const struct step *step, const struct inode *file)
{
    uint32_t undo = step->job->target.undo;
    bool is_same = restore_has_same_data(&step->restore, file);
    bool is_removed = ns_has_lost_names(step->ns, file);
    step->job->work += file->count / NS_SEGMENT;
    if (would_open_link(step, file)) {
        return false;
    }
    if (is_same && file == step->present) {
        return true;
    }
    if (is_pinned(step, file)) {
        return is_same && step_had_links(step) && has_name(step, file, true);
    }
    if ((is_removed && !was_removed_here(step, file)) || is_bound_to_key(step, file)) {
        return false;
    }
    bool is_kept =
        undo != 0 ? step_is_in_snapshot(step, undo, file) : !is_removed || step->restore.is_standby;
    return is_same || (is_kept && !step_is_versioned_outside(step, inode_parent(step->ns, file)));
}

/* The --force of a promotion or demotion is about lost changes. */
static bool may_expose(const struct step *step)
{
    return step->job->target.is_forced && !step->job->target.is_standby;
}

/* The directory's own snapshots do not count: they have its permissions of their time. */
static bool has_newer_snapshots_below(const struct step *step, const struct inode *dir)
{
    const struct namespace *ns = step->ns;
    const struct inode *histories = saved_section(ns, SAVED_HISTORIES);
    for (const struct inode *at = NULL; (at = saved_next_child(ns, histories, at)) != NULL;) {
        const struct inode *holder = inode_find(ns, saved_key_of(ns, at));
        struct saved_span span;
        step->job->work++;
        if (holder != dir && ns_is_below(ns, holder, dir->id) &&
            saved_span_init(&span, ns, at, NS_ID_MAX) &&
            saved_span_oldest(&span)->id > saved_span_oldest(&step->span)->id) {
            return true;
        }
    }
    return false;
}

bool step_would_reopen(const struct step *step, bool keeps_newer)
{
    return !may_expose(step) &&
           ns_admits_more(step->ns, step->restore.source, step->dir, RESTORE_READING) &&
           (keeps_newer || has_newer_snapshots_below(step, step->dir));
}

/* Whether moving it to step->dir would take snapshots out of a closed directory. */
static bool would_uncover(const struct step *step, const struct inode *dir)
{
    const struct namespace *ns = step->ns;
    bool is_covered = false;
    for (const struct inode *above = inode_parent(ns, dir);
         above != NULL && above->id != step->job->target.dir &&
         !ns_is_below(ns, step->dir, above->id);
         above = inode_parent(ns, above)) {
        is_covered |= ns_admits_more(ns, NULL, above, NS_MAY_SEARCH);
    }
    return is_covered && !may_expose(step) && ns_has_snapshots_below(ns, dir);
}

static bool may_return_dir(const struct step *step, const struct inode *dir)
{
    if (ns_has_lost_names(step->ns, dir)) {
        return was_removed_here(step, dir);
    }
    return dir == step->present ||
           (has_name(step, dir, true) && !restore_is_protected(&step->restore, dir) &&
            step_pairing(step, dir) == ROLLBACK_UNPAIRED && !would_uncover(step, dir) &&
            !is_bound_to_key(step, dir));
}

enum gfs_err step_check_removal(const struct step *step, const struct inode *inode)
{
    if (inode->is_dir && step_pairing(step, inode) != ROLLBACK_UNPAIRED) {
        return GFS_ERR_PERM;
    }
    return restore_is_protected(&step->restore, inode) ? GFS_ERR_RETAINED
           : ns_has_snapshots_below(step->ns, inode)   ? GFS_ERR_NOT_EMPTY
                                                       : GFS_OK;
}

/* Whether an earlier rollback may have made it in the place of the source. */
static bool is_copy(const struct step *step, const struct inode *newer)
{
    return newer->is_dir
               ? restore_has_same_settings(&step->restore, newer)
               : (!newer->has_links || step_had_links(step)) &&
                     restore_has_same_data(&step->restore, newer) && !would_open_link(step, newer);
}

static struct inode *find_made(const struct step *step)
{
    const struct rollback_copy *copy = NULL;
    HASH_FIND(hh, step->job->copies, &step->restore.id, sizeof(uint64_t), copy);
    return inode_find(step->ns, copy != NULL ? copy->live : step->job->filling);
}

struct inode *step_choose(const struct step *step)
{
    const struct inode *source = step->restore.source;
    struct inode *own = inode_find(step->ns, step->restore.id), *made = find_made(step);
    struct inode *newer = step->present;
    if (made != NULL) {
        return made;
    }
    if (newer != NULL &&
        (newer->id < saved_span_oldest(&step->span)->id || newer->is_dir != source->is_dir)) {
        newer = NULL;
    }
    /* A directory that cannot go takes the entries, unless that would show them to more users. */
    if (newer != NULL && newer->is_dir && step_check_removal(step, newer) != GFS_OK &&
        !restore_admits_more(step->ns, source, newer)) {
        return newer;
    }
    if (newer != NULL && (own == NULL || ns_has_lost_names(step->ns, own)) &&
        newer->mtime_ms == source->mtime_ms && newer->mtime_extra_ns == source->mtime_extra_ns &&
        is_copy(step, newer)) {
        return newer;
    }
    if (own != NULL && (own->is_dir ? may_return_dir : may_return_file)(step, own)) {
        return own;
    }
    return own != NULL && newer != NULL && is_copy(step, newer) ? newer : NULL;
}

enum gfs_err step_note_copy(const struct step *step, const struct inode *file)
{
    struct rollback_copy *copy = NULL;
    HASH_FIND(hh, step->job->copies, &step->restore.id, sizeof(uint64_t), copy);
    if (copy != NULL || file->id == step->restore.id || !step_had_links(step)) {
        return GFS_OK;
    }
    if ((copy = malloc(sizeof(*copy))) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *copy = (struct rollback_copy){.source = step->restore.id, .live = file->id};
    HASH_ADD(hh, step->job->copies, source, sizeof(copy->source), copy);
    return GFS_OK;
}

void step_forget_copies(struct rollback *job)
{
    HASH_FREE_ALL(job->copies);
}
