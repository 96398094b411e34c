/* The walk, and the changes that it makes: see rollback.h. Layer 5. */
#include "rollback.h"

#include <stdlib.h>
#include <string.h>

#include "master/objects/versions/version_plan.h"
#include "step.h"

#define STALLS_MAX  100U /* after which a name is given up, so that the directory opens again */
#define DEPTH_MAX   GFS_PATH_MAX_BYTES
#define CHANGE_WORK 8U

/* A directory on the way to the current name. */
struct rollback_frame {
    uint64_t source; /* its number in the snapshot; 0: it is to be removed */
    uint64_t live;   /* 0: a dry run would have made it */
    uint8_t name[GFS_NAME_MAX_BYTES];
    uint8_t name_bytes;
    bool is_visiting;  /* that name is not finished */
    bool was_entered;  /* what has that name was emptied as far as possible */
    bool was_restored; /* that name is reported */
    struct restore former;
};

static void report(const struct step *step, enum rollback_finding finding, enum gfs_err err)
{
    const struct rollback_report found = {.finding = finding, .present = step->present, .err = err};
    if (step->is_last || finding == ROLLBACK_REMOVED) {
        step->job->report(step->job->arg, &found);
    }
}

/* Once for each name. A directory counts for the files that it has brought along. */
static void report_restored(const struct step *step, struct dir_use use)
{
    const struct rollback_report found = {.finding = ROLLBACK_RESTORED,
                                          .files = use.inodes - use.directories,
                                          .bytes = use.bytes,
                                          .source = step->restore.source};
    if (step->frame == NULL || !step->frame->was_restored) {
        step->job->report(step->job->arg, &found);
    }
    if (step->frame != NULL) {
        step->frame->was_restored = true;
    }
}

/* ---- changing one name ---- */

static struct ns_resolved resolve(const struct step *step, const struct inode *dir,
                                  struct path_name name)
{
    struct ns_resolved at;
    ns_resolve_at(step->ns,
                  &(struct ns_address){.base = dir->id,
                                       .path = name.data,
                                       .path_bytes = name.len_bytes},
                  &at);
    return at;
}

/* Such a directory is emptied first, so that its objects become earlier versions. */
static bool holds_objects(const struct step *step)
{
    return !step->job->is_dry && ns_is_populated(step->present) &&
           step_is_versioned_outside(step, step->present);
}

static enum gfs_err vacate(const struct step *step)
{
    const struct restore *restore = &step->restore;
    const struct ns_resolved at = resolve(step, step->dir, step->name);
    enum gfs_err err = step_check_removal(step, step->present);
    if (!step->present->is_dir && (err != GFS_OK || step_is_versioned_outside(step, step->dir))) {
        enum gfs_err archived =
            ns_version_archive_current(step->ns, &at, step->job->bin, step->job->arg,
                                       restore->now_ms, restore->changes);
        if (archived != GFS_ERR_INVAL && archived != GFS_ERR_EXISTS) {
            return archived;
        }
    }
    if (err != GFS_OK || step->job->is_dry) {
        return err;
    }
    if (holds_objects(step)) {
        return GFS_ERR_NOT_EMPTY;
    }
    return ns_remove(step->ns, &at, false, true, step->job->bin(step->job->arg, &at, false),
                     restore->now_ms, restore->changes);
}

static enum gfs_err bring(const struct step *step, struct inode *inode)
{
    struct namespace *ns = step->ns;
    const struct restore *restore = &step->restore;
    const struct ns_resolved to = resolve(step, step->dir, step->name);
    if (ns_has_lost_names(ns, inode)) {
        return ns_take_back(ns, inode, step->dir, step->name, restore->now_ms, restore->changes);
    }
    if (!inode->is_dir && (inode->has_links || step_had_links(step))) {
        return ns_link(ns, inode, &to, restore->now_ms, restore->changes);
    }
    uint8_t buffer[GFS_NAME_MAX_BYTES]; /* its own goes */
    struct path_name name = entries_name(ns, inode);
    name.data = memcpy(buffer, name.data, name.len_bytes);
    const struct ns_resolved from = resolve(step, inode_parent(ns, inode), name);
    return ns_rename(ns, &from, &to, true, step->job->bin(step->job->arg, &from, true), NULL,
                     restore->now_ms, restore->changes);
}

/* Gives the free name to *inout_inode, or to a new inode if that is NULL. */
static enum gfs_err place(struct step *step, struct inode **inout_inode)
{
    struct restore *restore = &step->restore;
    struct inode *inode = *inout_inode;
    const struct inode *from =
        inode != NULL && !ns_has_lost_names(step->ns, inode) ? inode_parent(step->ns, inode) : NULL;
    enum gfs_err err = GFS_OK;
    if (inode != NULL) {
        err = bring(step, inode);
    } else {
        err = restore_create(restore, step->dir, step->name, &step->job->work, &inode);
        restore->is_new = true;
    }
    if (err != GFS_OK) {
        return err;
    }
    step->present = *inout_inode = inode;
    restore->source = saved_or_live(step->ns, &step->span, restore->id);
    if (restore->is_new && inode->is_dir) {
        err = restore_attrs(restore, inode, &(unsigned){0});
        err = err == GFS_OK ? restore_policies(restore, inode, 0) : err;
    } else if (restore->is_new) {
        step->job->filling = inode->id;
        step->job->filling_end = UINT32_MAX;
        step->frame->former.is_new = true;
    }
    bool is_as_safe = from != NULL && restore->former_goal == 0 && !restore->was_encrypted &&
                      policy_goal(step->ns, from) >= policy_goal(step->ns, step->dir);
    return err != GFS_OK || is_as_safe ? err : restore_safety(restore, inode, step->dir);
}

/* ---- one name ---- */

static enum gfs_err enter(struct step *step, uint64_t source, const struct inode *live)
{
    struct rollback *job = step->job;
    if (job->depth == DEPTH_MAX) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    job->frames[job->depth++] =
        (struct rollback_frame){.source = source, .live = live != NULL ? live->id : 0};
    return GFS_OK;
}

/* A directory that cannot go loses what can, and is then visited again. False: it has been. */
static bool enter_to_empty(struct step *step, enum gfs_err err)
{
    bool holds_more = step->present->is_dir && !saved_has_snapshots(step->ns, step->present->id) &&
                      (err == GFS_ERR_RETAINED || err == GFS_ERR_NOT_EMPTY ||
                       step_pairing(step, step->present) == ROLLBACK_ABOVE_PAIR);
    if (!holds_more || !step->is_last || step->frame->was_entered ||
        enter(step, 0, step->present) != GFS_OK) {
        return false;
    }
    return step->frame->is_visiting = step->frame->was_entered = true;
}

static enum gfs_err remove_present(struct step *step)
{
    const struct inode *present = step->present;
    enum gfs_err err = vacate(step);
    if (err == GFS_ERR_NOT_EMPTY && step->job->is_dry && !step->frame->was_entered &&
        step_is_in_snapshot(step, step->job->target.snapshot, present)) {
        err = GFS_OK; /* it would have moved */
    }
    if (err == GFS_OK) {
        step->present = NULL;
        report(step, ROLLBACK_REMOVED, GFS_OK);
        return GFS_OK;
    }
    return enter_to_empty(step, err) || step->frame->was_entered ? GFS_OK : err;
}

static enum gfs_err finish_file(struct step *step, struct inode *file)
{
    struct rollback *job = step->job;
    const struct restore *restore = &step->restore;
    const struct dir_use use = {.inodes = 1, .bytes = restore->source->length_bytes};
    bool lacks_data = job->filling != 0 || !restore_has_same_data(restore, file);
    unsigned differences = 0;
    enum gfs_err err = step_note_copy(step, file);
    if (err == GFS_OK && lacks_data && !job->is_dry) {
        job->filling_end = job->filling != 0 ? job->filling_end : UINT32_MAX;
        job->filling = file->id;
        err = restore_data(restore, file, &job->filling_end);
        err = err == GFS_OK ? restore_safety(restore, file, step->dir) : err;
    }
    err = err == GFS_OK ? restore_attrs(restore, file, &differences) : err;
    if (err == GFS_OK && (lacks_data || differences != 0)) {
        report_restored(step, lacks_data ? use : (struct dir_use){.inodes = 1});
    }
    return err;
}

static void consider(const struct step *step, const struct inode *dir, struct path_name after,
                     struct path_name *inout_least)
{
    struct dentry *next = NULL;
    if (dir != NULL && dir->is_dir &&
        entries_list(step->ns, dir, after.len_bytes > 0 ? &after : NULL, &next, 1) > 0) {
        const struct path_name name = dentry_name(step->ns, next);
        if (inout_least->len_bytes == 0 || path_name_compare(&name, inout_least) < 0) {
            *inout_least = name;
        }
    }
}

/* The directory itself differs only in its saved names. Any other may differ in all. */
static bool next_name(const struct step *step, struct rollback_frame *frame)
{
    const struct path_name after = {frame->name, frame->name_bytes};
    struct path_name next = {0};
    for (uint32_t i = 0; frame->source != 0 && i < step->span.count; i++) {
        consider(step, saved_child(step->ns, step->span.snapshots[i], frame->source), after, &next);
    }
    if (frame->live != frame->source) {
        consider(step, inode_find(step->ns, frame->source), after, &next);
        consider(step, inode_find(step->ns, frame->live), after, &next);
    }
    if (frame == step->job->frames && step->job->target.name_bytes > 0) {
        next = after.len_bytes == 0 ? step_only_name(step) : (struct path_name){0};
    }
    if (next.len_bytes > 0) {
        *frame = (struct rollback_frame){.source = frame->source,
                                         .live = frame->live,
                                         .name_bytes = (uint8_t)next.len_bytes};
        memcpy(frame->name, next.data, next.len_bytes);
    }
    return next.len_bytes > 0;
}

static bool is_todays(const struct step *step, const struct inode *dir)
{
    const struct ns_rollback *target = &step->job->target;
    return dir != NULL && !target->is_standby &&
           (step->job->is_dry ? !ns_has_lost_names(step->ns, dir)
                              : step_is_in_snapshot(step, target->undo, dir));
}

static enum gfs_err enter_dir(struct step *step, const struct inode *dir)
{
    step->restore.is_todays = is_todays(step, dir);
    struct rollback_frame first = {.source = step->restore.id, .live = dir != NULL ? dir->id : 0};
    if (dir != NULL && !step->job->target.is_forced && restore_would_expose(&step->restore, dir) &&
        next_name(step, &first)) {
        return GFS_ERR_ACCESS;
    }
    return dir != step->restore.source ? enter(step, step->restore.id, dir) : GFS_OK;
}

static enum gfs_err restore_name(struct step *step)
{
    struct rollback_frame *frame = step->frame;
    struct inode *inode = step_choose(step);
    bool is_dir = step->restore.source->is_dir;
    bool is_in_place = inode != NULL && inode == step->present;
    if (!is_in_place && step->present != NULL) {
        bool was_dir = step->present->is_dir;
        restore_note_former(&step->restore, step->present);
        enum gfs_err err = vacate(step);
        if (err != GFS_OK) {
            bool may_empty = step->restore.is_standby || holds_objects(step);
            return may_empty && enter_to_empty(step, err) ? GFS_OK : err;
        }
        frame->former = step->restore;
        step->present = NULL;
        if (was_dir && !step->job->is_dry) { /* its events list it as it was */
            frame->is_visiting = true;
            return GFS_OK;
        }
    }
    enum gfs_err err = is_in_place || step->job->is_dry ? GFS_OK : place(step, &inode);
    if (err == GFS_OK && !is_in_place) {
        const struct dir_use file = {.inodes = 1, .bytes = step->restore.source->length_bytes};
        report_restored(step, !is_dir         ? file
                              : inode != NULL ? inode_use(step->ns, inode)
                                              : (struct dir_use){0});
    }
    if (err != GFS_OK || (!is_dir && inode == NULL)) {
        return err;
    }
    return is_dir ? enter_dir(step, inode) : finish_file(step, inode);
}

static void find_source(struct step *step, uint64_t id)
{
    bool is_shown = id != 0 && id < saved_span_oldest(&step->span)->id;
    step->restore.id = id;
    step->restore.source = is_shown ? saved_or_live(step->ns, &step->span, id) : NULL;
}

static enum gfs_err visit(struct step *step)
{
    struct rollback_frame *frame = step->frame;
    step->name = (struct path_name){frame->name, frame->name_bytes};
    step->present = step->dir != NULL ? entries_find(step->ns, step->dir, &step->name) : NULL;
    find_source(step, frame->source != 0
                          ? saved_look_up(step->ns, &step->span, frame->source, step->name)
                          : 0);
    step->restore.is_new = frame->former.is_new;
    step->restore.former_goal = frame->former.former_goal;
    step->restore.was_encrypted = frame->former.was_encrypted;
    step->restore.was_private = frame->former.was_private;
    frame->is_visiting = false;
    if (step->restore.source == step->present) {
        return GFS_OK;
    }
    if (step->present != NULL && step->present->is_dir &&
        step_pairing(step, step->present) == ROLLBACK_STANDBY) {
        return GFS_ERR_STANDBY;
    }
    if (step->restore.source != NULL) {
        return restore_name(step);
    }
    return step->is_last ? remove_present(step) : GFS_OK;
}

/* ---- the walk ---- */

/* Its attributes come last, because its entries change its times. */
static enum gfs_err leave(struct step *step)
{
    struct rollback *job = step->job;
    unsigned differences = 0;
    bool keeps_newer = job->keeping_depth >= job->depth;
    find_source(step, step->frame->source);
    step->present = step->dir;
    step->frame = --job->depth > 0 ? &job->frames[job->depth - 1] : NULL;
    job->keeping_depth = min_u64(job->keeping_depth, job->depth);
    if (!step->is_last || step->dir == NULL || step->restore.source == NULL ||
        (job->depth == 0 && job->target.name_bytes > 0)) {
        return GFS_OK;
    }
    step->restore.is_todays = is_todays(step, step->dir);
    step->restore.stays_closed = step_would_reopen(step, keeps_newer);
    enum gfs_err err = restore_attrs(&step->restore, step->dir, &differences);
    if (err == GFS_OK && step->restore.is_standby && !job->is_dry) {
        err = restore_policies(&step->restore, step->dir, GFS_PAIR_OWN_POLICIES);
    }
    if (err == GFS_OK && (differences & RESTORE_ATTRS) != 0) {
        report_restored(step, (struct dir_use){0});
    }
    if ((differences & RESTORE_KEPT_SETTINGS) != 0) {
        report(step, ROLLBACK_KEEPS_SETTINGS, GFS_OK);
    }
    if ((differences & RESTORE_KEPT_CLOSED) != 0) {
        report(step, ROLLBACK_STAYS_CLOSED, GFS_OK);
    }
    return err;
}

static enum gfs_err begin_pass(struct step *step)
{
    struct rollback *job = step->job;
    job->is_done = step->is_last;
    job->passes = job->is_dry ? 2 : job->passes + 1;
    step->is_last = job->passes == 2;
    step->present = inode_find(step->ns, job->target.dir);
    find_source(step, job->target.dir);
    if (job->is_done) {
        return GFS_OK;
    }
    return job->target.name_bytes > 0 ? enter(step, job->target.dir, step->present)
                                      : enter_dir(step, step->present);
}

/* False: the snapshot or the directory is gone, as after a rebuild. */
static bool step_init(struct step *step, struct rollback *job, int64_t now_ms,
                      struct changes *changes)
{
    struct namespace *ns = job->ns;
    const struct inode *snapshot = saved_by_number(ns, job->target.snapshot);
    step->job = job;
    step->ns = ns;
    step->is_last = job->passes >= 2;
    step->frame = job->depth > 0 ? &job->frames[job->depth - 1] : NULL;
    step->dir = step->frame != NULL ? inode_find(ns, step->frame->live) : NULL;
    step->present = NULL;
    step->restore = (struct restore){ns, job->is_dry ? NULL : changes, now_ms,
                                     .is_standby = job->target.is_standby};
    return snapshot != NULL && inode_find(ns, job->target.dir) != NULL &&
           saved_span_init(&step->span, ns, inode_parent(ns, snapshot), snapshot->id);
}

bool rollback_step(struct rollback *job, int64_t now_ms, struct changes *changes)
{
    struct step step;
    if (!ARRAY_RESERVE(job->frames, job->frame_cap, job->depth + 1)) {
        return false;
    }
    if (!step_init(&step, job, now_ms, changes)) {
        job->is_done = step.is_last = true;
        report(&step, ROLLBACK_NOT_RESTORED, GFS_ERR_NOT_FOUND);
        return true;
    }
    bool has_name = job->depth > 0 && (step.frame->is_visiting || next_name(&step, step.frame));
    size_t depth = job->depth;
    unsigned former = ns_add_exemptions(job->ns, job->target.is_standby ? EXEMPTIONS_OF_REPLICATION
                                                                        : EXEMPTIONS_OF_ROLLBACK);
    enum gfs_err err = has_name ? visit(&step) : depth > 0 ? leave(&step) : begin_pass(&step);
    ns_reset_exemptions(job->ns, former);
    job->work += (uint64_t)(step.span.count + depth) * 2 + changes->count * CHANGE_WORK;
    bool may_pass = has_name && (err == GFS_ERR_BUSY || err == GFS_ERR_NO_MEMORY);
    job->stalls = may_pass && changes_empty(changes) ? job->stalls + 1 : 0;
    if (may_pass && job->stalls < STALLS_MAX) {
        step.frame->is_visiting = true;
        return job->stalls == 0;
    }
    job->filling = job->stalls = 0;
    if (err != GFS_OK) {
        job->keeping_depth = job->depth;
        report(&step, step.restore.source != NULL ? ROLLBACK_NOT_RESTORED : ROLLBACK_NOT_REMOVED,
               err);
    }
    return true;
}

size_t rollback_path(const struct rollback *job, uint8_t *ret_path, size_t cap)
{
    size_t bytes = 0;
    for (size_t i = 0; i < job->depth && job->frames[i].name_bytes > 0; i++) {
        const struct rollback_frame *frame = &job->frames[i];
        if (bytes + 1 + frame->name_bytes <= cap) {
            ret_path[bytes] = '/';
            memcpy(ret_path + bytes + 1, frame->name, frame->name_bytes);
        }
        bytes += 1 + (size_t)frame->name_bytes;
    }
    return bytes;
}

bool rollback_is_between_names(const struct rollback *job)
{
    return job->depth > 0 && job->frames[job->depth - 1].name_bytes > 0 &&
           !job->frames[job->depth - 1].is_visiting;
}

static void ignore_report(void *arg, const struct rollback_report *report)
{
}

/* It visits the names of the path again, which enters the same directories. */
void rollback_seek(struct rollback *job, struct ns_bytes path, int64_t now_ms)
{
    const struct rollback speaking = *job;
    struct changes none;
    assert(job->is_dry && job->passes == 0);
    changes_init(&none);
    job->report = ignore_report;
    (void)rollback_step(job, now_ms, &none);
    for (size_t at = 1, depth = 1; at < path.len_bytes && job->depth == depth; depth++) {
        struct rollback_frame *frame = &job->frames[depth - 1];
        const uint8_t *slash = memchr(path.data + at, '/', path.len_bytes - at);
        size_t bytes = slash != NULL ? (size_t)(slash - path.data) - at : path.len_bytes - at;
        frame->name_bytes = (uint8_t)min_u64(bytes, GFS_NAME_MAX_BYTES);
        memcpy(frame->name, path.data + at, frame->name_bytes);
        frame->is_visiting = slash != NULL;
        if (frame->is_visiting) {
            (void)rollback_step(job, now_ms, &none);
        }
        at += bytes + 1;
    }
    job->report = speaking.report;
}

void rollback_release(struct rollback *job)
{
    free(job->frames);
    step_forget_copies(job);
}
