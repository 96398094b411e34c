#include "copies.h"

#include <linux/xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "compare.h"
#include "metadata.h"

/* size_bytes: the file's size; copied_bytes: how much of it was sent. */
static void copies_count(struct copies *copies, enum tally_outcome outcome, uint64_t size_bytes,
                         uint64_t copied_bytes)
{
    copies->tally.counts[outcome]++;
    pthread_mutex_lock(&copies->tally.lock);
    copies->tree.files += outcome != TALLY_REMOVED;
    copies->tree.bytes += size_bytes;
    if (atomic_load(&copies->survey.is_complete)) {
        copies->tree.total_files = copies->survey.files;
        copies->tree.total_bytes = copies->survey.bytes;
    }
    pthread_mutex_unlock(&copies->tally.lock);
    tally_add_bytes(&copies->tally, copied_bytes);
}

void copies_unchanged(struct copies *copies, uint64_t size_bytes)
{
    copies_count(copies, TALLY_UNCHANGED, size_bytes, 0);
}

void copies_failed(struct copies *copies)
{
    copies_count(copies, TALLY_FAILED, 0, 0);
}

static void warn(struct copies *copies, enum warning warning, const char *reason)
{
    warnings_report(&copies->warnings, copies->to.ctl, warning, reason);
}

/* An older master reports no attributes, which does not mean that the source had none. */
static bool deletes_xattrs(const struct copies *copies)
{
    return copies->deletes && !copies->master_is_old;
}

static struct metadata metadata_of(struct copies *copies, const struct copy_job *job)
{
    return (struct metadata){.warnings = &copies->warnings,
                             .from_side = &copies->from,
                             .to_side = &copies->to,
                             .from = job->from,
                             .to = job->to,
                             .wanted = job->file,
                             .now = job->there,
                             .removes_xattrs = deletes_xattrs(copies),
                             .removes_acls = deletes_xattrs(copies) && !copies->keeps_acls};
}

/* As in rsync, a link's target is always compared. */
bool copies_is_up_to_date(const struct copies *copies, const struct copy_job *job)
{
    const struct side_entry *file = &job->file, *there = &job->there;
    return !copies->ignores_time && file->kind == SIDE_FILE && !file->may_be_lost &&
           !there->may_be_lost && compare_is_unchanged(job) &&
           file_time_rounds_to(there->mtime, file->mtime) && there->mode == file->mode &&
           file->nlink <= 1 && !file->has_xattrs && !(there->has_xattrs && deletes_xattrs(copies));
}

static struct modes_old old_of(const struct copies *copies, const struct side_entry *entry,
                               const struct side_entry *there)
{
    bool limits = copies->keeps_private && there->kind == entry->kind && entry->kind != SIDE_LINK;
    return (struct modes_old){limits, there->mode, there->gid,
                              there->kind == SIDE_FILE ? there->goal : 0};
}

struct side_entry copies_wanted(struct copies *copies, const struct side_entry *entry,
                                const struct side_entry *there)
{
    const struct modes_old old = old_of(copies, entry, there);
    struct side_entry wanted = *entry;
    wanted.name = NULL;
    wanted.mode = entry->kind == SIDE_LINK ? ACCESSPERMS : modes_limit(entry->mode, &old);
    long below_ms = wanted.mtime.tv_nsec % FILE_TIME_NS_PER_MS;
    if (below_ms != 0 && copies->master_is_old) {
        wanted.mtime.tv_nsec -= below_ms;
        warn(copies, WARNING_NANOSECONDS, WARNINGS_OLD_MASTER);
    }
    /* Asked only when needed: it takes the leader, which get --shadow does without. */
    if (entry->kind == SIDE_FILE && (entry->mode & SIDE_SET_ID_BITS) && !copies->is_identified) {
        uint32_t target_uid;
        copies->from.ops->identify(&copies->from, &copies->uid, &copies->gid);
        copies->to.ops->identify(&copies->to, &target_uid, &copies->target_gid);
        copies->is_identified = true;
    }
    /* A copy belongs to us. Another user's setuid program must not come to run as us. */
    if (entry->kind != SIDE_FILE || !(entry->mode & S_ISUID) || entry->uid == copies->uid) {
        wanted.uid = GFS_OWNER_KEEP;
    }
    if (entry->kind != SIDE_FILE || !(entry->mode & S_ISGID) || entry->gid == copies->gid) {
        wanted.gid = GFS_OWNER_KEEP;
    }
    return wanted;
}

static enum ctl_exit copy_link(const struct copies *copies, const char *from,
                               const struct side_file *file)
{
    char *target = copies->from.ops->read_link(&copies->from, from);
    enum ctl_exit result =
        target ? copies->to.ops->write_link(&copies->to, file, target) : CTL_FAILED;
    free(target);
    return result;
}

/* For a target that has yet to get its ACL. */
static void make_private(struct side_entry *entry)
{
    entry->mode = S_IRUSR | S_IWUSR;
    entry->uid = entry->gid = GFS_OWNER_KEEP;
}

/* Updates file->wanted: the source may have changed since it was listed. */
static enum ctl_exit copy_file(const struct copies *copies, const char *from,
                               struct side_file *file, bool stays_private)
{
    struct source source;
    if (copies->from.ops->open_file(&copies->from, from, &source) != CTL_OK) {
        return CTL_FAILED;
    }
    if (source.mtime_ms != file_time_ms(file->wanted.mtime)) {
        file->wanted.mode &= ~SIDE_SET_ID_BITS; /* maybe another file; the next run sets them */
        file->wanted.mtime = file_time_from_ms(source.mtime_ms);
    }
    file->wanted.mode &= source.mode | ~(uint32_t)ACCESSPERMS;
    const struct side_entry wanted = file->wanted;
    if (stays_private) {
        make_private(&file->wanted);
    }
    enum ctl_exit result = copies->to.ops->write_file(&copies->to, file, &source);
    file->wanted = wanted;
    file->wanted.size_bytes = source.offset;
    source_close(&source);
    return result;
}

static enum ctl_exit copy_special(const struct copies *copies, const char *from,
                                  struct side_file file, bool stays_private)
{
    if (stays_private) {
        make_private(&file.wanted);
    }
    enum side_result result = copies->to.ops->write_special(&copies->to, &file);
    if (result == SIDE_REFUSED) {
        char *reason = copies->to.ops->explain(file.path);
        (void)ctl_fail(copies->to.ctl, "%s: left out: cannot create this special file: %s", from,
                       reason);
        free(reason);
    }
    return result == SIDE_DONE ? CTL_OK : CTL_FAILED;
}

/* Gives a new, private target its attributes and then its permissions. */
static enum ctl_exit copy_metadata(struct copies *copies, const struct copy_job *job,
                                   const struct side_file *file)
{
    struct metadata metadata = metadata_of(copies, job);
    if (copies->to.ops->look(&copies->to, job->to, &metadata.now) != CTL_OK) {
        return CTL_FAILED;
    }
    metadata.wanted = file->wanted;
    metadata.removes_acls = job->inherits_acl;
    if (metadata.now.gid != file->old.gid) {
        metadata.wanted.mode = modes_limit_other_group(metadata.wanted.mode, &file->old);
    }
    return metadata_apply(&metadata);
}

static struct side_file file_of(const struct copies *copies, unsigned worker,
                                const struct copy_job *job)
{
    return (struct side_file){.path = job->to,
                              .wanted = job->file,
                              .old = old_of(copies, &job->file, &job->there),
                              .replaces = copies->replaces,
                              .exists = job->there.kind != SIDE_NOTHING,
                              .worker = worker};
}

/* A source with an ACL of its own says by that who may read the copy. */
static enum ctl_exit limit_by_old_acl(const struct copies *copies, const struct copy_job *job,
                                      struct side_file *file)
{
    struct side_bytes lost = {0};
    enum side_result result = SIDE_REFUSED;
    if (file->old.exists && job->there.has_xattrs &&
        (!job->file.has_xattrs ||
         side_find_xattr(&copies->from, job->from, XATTR_NAME_POSIX_ACL_ACCESS) != SIDE_DONE)) {
        result =
            copies->to.ops->get_xattr(&copies->to, job->to, XATTR_NAME_POSIX_ACL_ACCESS, &lost);
    }
    file->wanted.mode =
        modes_limit_acl(file->wanted.mode, (struct modes_acl){lost.data, lost.len_bytes},
                        (struct modes_acl){0});
    free(lost.data);
    return result == SIDE_FAILED ? CTL_FAILED : CTL_OK;
}

static enum ctl_exit copies_store(struct copies *copies, unsigned worker,
                                  const struct copy_job *job)
{
    struct side_file file = file_of(copies, worker, job);
    bool has_more = job->file.has_xattrs || (job->inherits_acl && job->file.kind != SIDE_LINK);
    enum ctl_exit result = CTL_OK;
    if (job->there.kind != SIDE_NOTHING && !copies->replaces) {
        return ctl_fail(copies->to.ctl, "%s: already exists, and %s; use --force to replace it",
                        job->to, job->there.may_be_lost ? "cannot be read" : "differs");
    }
    if (limit_by_old_acl(copies, job, &file) != CTL_OK) {
        return CTL_FAILED;
    }
    if (job->there.may_be_lost && job->there.kind == job->file.kind) {
        side_inherit_from_lost(&file.wanted, &job->there);
    }
    if (file.wanted.kind == SIDE_FILE && (file.wanted.mode & S_ISGID) &&
        file.wanted.gid == GFS_OWNER_KEEP) {
        file.wanted.gid = copies->target_gid; /* not the group of a setgid directory */
    }
    if (copies->is_dry) {
        tally_say(copies->to.ctl, "copy", job->to);
    } else if (job->file.kind == SIDE_LINK) {
        result = copy_link(copies, job->from, &file);
    } else if (job->file.kind == SIDE_OTHER) {
        result = copy_special(copies, job->from, file, has_more);
    } else {
        result = copy_file(copies, job->from, &file, has_more);
    }
    if (result == CTL_OK && has_more && !copies->is_dry) {
        result = copy_metadata(copies, job, &file);
    }
    if (result == CTL_OK) {
        copies_count(copies, TALLY_COPIED, file.wanted.size_bytes, file.wanted.size_bytes);
    }
    return result;
}

static bool is_same_inode(const struct side_entry *a, const struct side_entry *b)
{
    return a->kind != SIDE_NOTHING && b->kind != SIDE_NOTHING && a->id.device == b->id.device &&
           a->id.inode == b->id.inode;
}

/* Whether the target has names besides those of `names`, perhaps outside the tree. */
static bool has_other_names(const struct copy_job *names, const struct side_entry *there)
{
    uint32_t count = 0;
    for (; names; names = names->next) {
        count += is_same_inode(&names->there, there);
    }
    return there->nlink > count;
}

/* Settles may_be_lost on both sides. A source without replicas is still read, because its servers
 * may be about to return. Once that has failed, the others fail without waiting. */
static enum ctl_exit check_replicas(struct copies *copies, struct copy_job *job)
{
    const struct ctl *ctl = copies->from.ctl;
    job->there.may_be_lost = compare_check_replicas(copies->to.ctl, job->to, &job->there) != GFS_OK;
    enum gfs_err err =
        job->file.kind == SIDE_FILE ? compare_check_replicas(ctl, job->from, &job->file) : GFS_OK;
    job->file.may_be_lost = err != GFS_OK;
    bool is_hopeless = err == GFS_ERR_NO_REPLICA && atomic_load(&copies->has_lost_source);
    return is_hopeless || (err != GFS_OK && copies->is_dry) ? ctl_fail_gfs(ctl, err, NULL) : CTL_OK;
}

static void note_failure(struct copies *copies, const struct copy_job *job)
{
    if (job->file.may_be_lost) {
        atomic_store(&copies->has_lost_source, true);
    }
    copies_failed(copies);
}

/* Brings one name up to date; `names` are all of its source. A target with other names is replaced
 * rather than changed, so that they stay as they are. False: it failed. */
static bool copies_copy(struct copies *copies, unsigned worker, const struct copy_job *names,
                        struct copy_job *job)
{
    if (check_replicas(copies, job) != CTL_OK) {
        note_failure(copies, job);
        return false;
    }
    struct metadata metadata = metadata_of(copies, job);
    bool is_same = !job->file.may_be_lost && !job->there.may_be_lost &&
                   compare_contents(&copies->from, &copies->to, job, copies->ignores_time);
    bool is_shared =
        is_same && copies->replaces && job->there.nlink > 1 && has_other_names(names, &job->there);
    enum ctl_exit result = CTL_OK;
    if (ctl_is_over(copies->to.ctl)) {
        return false;
    }
    if (!is_same || (is_shared && metadata_differs(&metadata))) {
        result = copies_store(copies, worker, job);
        job->there.kind = SIDE_NOTHING; /* the old inode is gone from this name */
    } else {
        result = is_shared || copies->is_dry ? CTL_OK : metadata_apply(&metadata);
        if (result == CTL_OK) {
            copies_unchanged(copies, job->file.size_bytes);
        }
    }
    if (result != CTL_OK) {
        note_failure(copies, job);
    }
    return result == CTL_OK;
}

/* Makes the job's target another name of the target of `copied`. Counts it unless SIDE_REFUSED. */
static enum side_result copies_link(struct copies *copies, unsigned worker,
                                    const struct copy_job *copied, const struct copy_job *job)
{
    const struct side_file file = file_of(copies, worker, job);
    enum side_result result = SIDE_DONE;
    /* Neither replace without leave, nor open up a name that has to stay private. */
    if ((file.exists && !copies->replaces) || (copied->file.mode & ~job->file.mode) != 0) {
        return SIDE_REFUSED;
    }
    if (copies->is_dry) {
        if (!copies->master_is_old) {
            tally_say(copies->to.ctl, "link", job->to);
        } else {
            result = SIDE_REFUSED;
        }
    } else {
        result = copies->to.ops->write_hard_link(&copies->to, &file, copied->to);
        if (result == SIDE_REFUSED) {
            char *reason = copies->to.ops->explain(job->to);
            warn(copies, WARNING_HARD_LINKS, reason);
            free(reason);
        }
    }
    if (result == SIDE_DONE) {
        bool had_data = compare_size_and_time(job) && !job->there.may_be_lost;
        copies_count(copies, had_data ? TALLY_UNCHANGED : TALLY_COPIED, job->file.size_bytes, 0);
    } else if (result == SIDE_FAILED) {
        copies_failed(copies);
    }
    return result;
}

/* Copies one name, if possible one that is up to date, and links the others to it. A name that
 * cannot be linked, say under another quota, is copied, and is the second choice for the rest. */
static void copies_copy_names(struct copies *copies, unsigned worker, struct copy_job *names)
{
    struct copy_job *first = names;
    while (first && !compare_size_and_time(first)) {
        first = first->next;
    }
    first = first ? first : names;
    const struct copy_job *copied[2] = {copies_copy(copies, worker, names, first) ? first : NULL};
    for (struct copy_job *job = names; job && !ctl_is_over(copies->to.ctl); job = job->next) {
        enum side_result result = job == first ? SIDE_DONE : SIDE_REFUSED;
        for (size_t i = 0; i < 2 && result == SIDE_REFUSED && copied[i]; i++) {
            if (is_same_inode(&job->there, &copied[i]->there)) {
                copies_unchanged(copies, job->file.size_bytes);
                result = SIDE_DONE;
            } else {
                result = copies_link(copies, worker, copied[i], job);
            }
        }
        if (result == SIDE_REFUSED && copies_copy(copies, worker, names, job)) {
            copied[copied[0] ? 1 : 0] = job;
        }
    }
}

static void remove_target(struct copies *copies, const char *path)
{
    if (ctl_is_over(copies->to.ctl)) {
        return;
    }
    if (copies->is_dry) {
        tally_say(copies->to.ctl, "remove", path);
    }
    bool is_removed = copies->is_dry || copies->to.ops->remove(&copies->to, path) == CTL_OK;
    copies_count(copies, is_removed ? TALLY_REMOVED : TALLY_FAILED, 0, 0);
}

static void copies_run(void *arg, unsigned worker, void *take_job)
{
    struct copies *copies = arg;
    struct copy_job *copy = take_job;
    if (!copy->from) {
        remove_target(copies, copy->to);
    } else if (!ctl_is_over(copies->to.ctl)) {
        copies_copy_names(copies, worker, copy);
    }
    while (copy) {
        struct copy_job *next = copy->next;
        free(copy->from);
        free(copy->to);
        free(copy);
        copy = next;
    }
}

enum ctl_exit copies_begin(struct copies *copies, const char *source, const char *name)
{
    if (!tally_begin(&copies->tally, copies->to.ctl, name, copies_run, copies)) {
        return CTL_FAILED;
    }
    copies->tally.progress.tree = &copies->tree;
    if (copies->from.ops == &side_local && !local_xattr_is_available()) {
        warn(copies, WARNING_XATTRS, "/proc is not mounted");
    }
    if (source && copies->to.ctl->shows_progress)
        survey_begin(&copies->survey, &copies->from, source);
    return CTL_OK;
}

void copies_add(struct copies *copies, const struct copy_job *job)
{
    struct copy_job *copy = ctl_alloc(sizeof *copy);
    *copy = *job;
    copy->file.name = copy->there.name = NULL; /* they would dangle */
    if (copy->file.nlink > 1) {
        copy = hard_links_add(&copies->hard_links, copy);
    }
    if (!copy && copies->hard_links.held_count > HARD_LINKS_HELD_MAX) {
        warn(copies, WARNING_HARD_LINKS, "too many files are waiting for their other names");
        copy = hard_links_take_oldest(&copies->hard_links);
    }
    if (copy) {
        jobs_add(copies->tally.jobs, copy);
    }
}

void copies_remove(struct copies *copies, char *take_path)
{
    if (copies->from.ops == &side_cluster) {
        MEMORY_APPEND(copies->removals, copies->removal_count, take_path);
    } else {
        struct copy_job *copy = ctl_alloc(sizeof *copy);
        *copy = (struct copy_job){.to = take_path};
        jobs_add(copies->tally.jobs, copy);
    }
}

/* In the order of the walk. */
static void run_removals(struct copies *copies)
{
    bool is_unsafe = atomic_load(&copies->has_lost_source);
    if (copies->removal_count > 0 && is_unsafe && !ctl_is_over(copies->to.ctl)) {
        ctl_fail(copies->to.ctl, "--delete was skipped, because the source has unreadable files");
    }
    for (size_t i = 0; i < copies->removal_count; i++) {
        if (!is_unsafe && copies->only_adds) {
            ctl_fail(copies->to.ctl, "%s: kept, although the source lacks it", copies->removals[i]);
            copies_failed(copies);
        } else if (!is_unsafe) {
            remove_target(copies, copies->removals[i]);
        }
        free(copies->removals[i]);
    }
    free(copies->removals);
}

/* A directory with attributes is private until it has its access ACL. It gets its default ACL at
 * the end, so that its entries inherit nothing. */
enum ctl_exit copies_make_dir(struct copies *copies, struct copy_job *job, bool inherits_setgid)
{
    bool has_more = job->file.has_xattrs || job->inherits_acl;
    job->there =
        (struct side_entry){.kind = SIDE_DIR,
                            .mtime = FILE_TIME_UNKNOWN,
                            .has_xattrs = job->inherits_acl,
                            .mode =
                                (job->file.mode & ~(has_more ? S_IRWXG | S_IRWXO : 0U)) | S_IRWXU};
    if (copies->is_dry) {
        tally_say(copies->to.ctl, "mkdir", job->to);
        return CTL_OK;
    }
    enum ctl_exit result = copies->to.ops->make_dir(&copies->to, job->to, job->there.mode);
    job->there.mode |= inherits_setgid ? S_ISGID : 0;
    if (result == CTL_OK && has_more) {
        struct metadata metadata = metadata_of(copies, job);
        metadata.wanted.mode |= job->there.mode;
        metadata.wanted.mtime = metadata.now.mtime = (struct timespec){0}; /* set at the end */
        metadata.removes_acls = job->inherits_acl;
        metadata.skips_default_acl = true;
        result = metadata_apply(&metadata);
        job->there.mode = metadata.now.mode;
        job->there.has_xattrs = metadata.now.has_xattrs;
    }
    return result;
}

size_t copies_note_dir(struct copies *copies, const struct copy_job *job)
{
    struct copy_job dir = *job;
    dir.to = ctl_escape(job->to, false);
    dir.from = job->file.has_xattrs ? ctl_escape(job->from, false) : NULL; /* only they need it */
    MEMORY_APPEND(copies->dirs, copies->tally.directories, dir);
    return copies->tally.directories - 1;
}

static void copies_tell(const struct copies *copies, const char *path)
{
    if (copies->to.ctl->json) {
        out_json(tally_json(&copies->tally, path, copies->deletes));
    } else if (!copies->is_quiet) {
        tally_print(&copies->tally, copies->is_dry, true);
        putchar('\n');
    }
}

/* The deepest first: a directory's final mode may lock us out. */
static enum ctl_exit copies_end_dirs(struct copies *copies, bool is_over)
{
    enum ctl_exit result = CTL_OK;
    for (size_t i = copies->tally.directories; i > 0; i--) {
        const struct copy_job *dir = &copies->dirs[i - 1];
        struct metadata metadata = metadata_of(copies, dir);
        if (!copies->is_dry && !is_over && metadata_apply(&metadata) != CTL_OK)
            result = CTL_FAILED;
        free(dir->to);
        free(dir->from);
    }
    free(copies->dirs);
    return result;
}

enum ctl_exit copies_end(struct copies *copies, const char *path)
{
    /* These have further names outside the source. */
    while (copies->hard_links.held_count > 0) {
        jobs_add(copies->tally.jobs, hard_links_take_oldest(&copies->hard_links));
    }
    jobs_end(copies->tally.jobs);
    run_removals(copies);
    survey_end(&copies->survey);
    bool is_over = ctl_is_over(copies->to.ctl);
    if (!is_over && copies->tree.total_files == 0) { /* the copy has outrun the survey */
        copies->tree.total_files = copies->tree.files;
        copies->tree.total_bytes = copies->tree.bytes;
    }
    bool has_failed = is_over || copies->tally.counts[TALLY_FAILED] > 0;
    progress_end(&copies->tally.progress, copies->tally.bytes, has_failed);
    enum ctl_exit result = copies_end_dirs(copies, is_over);
    if (!is_over)
        copies_tell(copies, path);
    return has_failed ? CTL_FAILED : result;
}
