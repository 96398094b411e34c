#include "merge.h"

#include <errno.h>
#include <linux/xattr.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/objects/objects.h"
#include "compare.h"
#include "get_file.h"
#include "gfs_object.h"

/* A directory of both trees, while its entries are merged. */
struct merge_level {
    struct copies *copies;
    const char *from, *to;
    size_t number; /* in copies->dirs */
    bool is_changing;
    bool passes_acl; /* new entries may inherit the copy of the source's default ACL */
};

static enum ctl_exit merge_dir(struct copies *copies, struct copy_job job, bool inherits_setgid);

/* One side of a directory. */
struct merge_list {
    const struct side *side;
    void *dir; /* NULL: nothing is there */
    struct side_entry entry;
};

static enum ctl_exit merge_next(struct merge_list *list)
{
    return list->dir ? list->side->ops->next(list->side, list->dir, &list->entry) : CTL_OK;
}

/* The process that downloads to this local entry, or did until it was killed; 0: none. */
static pid_t merge_downloader(const struct merge_list *list)
{
    bool may_be =
        list->side->ops == &side_local && list->entry.name != NULL && list->entry.kind != SIDE_DIR;
    return may_be ? get_temporary_owner(list->entry.name) : 0;
}

static enum ctl_exit merge_next_source(struct merge_list *source)
{
    enum ctl_exit result = merge_next(source);
    while (result == CTL_OK && merge_downloader(source) != 0) {
        (void)ctl_fail(source->side->ctl, "warning: %s: left out: an unfinished download",
                       OUT_SAFE(source->entry.name));
        result = merge_next(source);
    }
    return result;
}

static bool merge_is_abandoned(const struct merge_list *target)
{
    pid_t pid = merge_downloader(target);
    return pid != 0 && target->entry.uid == geteuid() && kill(pid, 0) != 0 && errno == ESRCH;
}

bool merge_has_entries(const struct side *side, const char *path)
{
    struct merge_list list = {side, side->ops->open_dir(side, path), {0}};
    if (!list.dir) {
        return true; /* unknown */
    }
    bool has_some = merge_next(&list) != CTL_OK || list.entry.name;
    side->ops->close_dir(list.dir);
    return has_some;
}

/* Grants the owner `needed` on the target directory until copies_end sets its final mode. */
static void merge_unlock(const struct merge_level *level, uint32_t needed)
{
    struct copies *copies = level->copies;
    struct side_entry *now = &copies->dirs[level->number].there, unlocked = *now;
    if (copies->is_dry || (now->mode & needed) == needed) {
        return;
    }
    unlocked.mode |= needed;
    unlocked.uid = unlocked.gid = GFS_OWNER_KEEP;
    if (copies->to.ops->set_attr(&copies->to, level->to, &unlocked, now) == CTL_OK) {
        now->mode = unlocked.mode;
    } else {
        copies_failed(copies);
    }
}

/* Call before an entry of the target directory is created, replaced or removed. */
static void merge_will_change(struct merge_level *level)
{
    if (!level->is_changing) {
        level->is_changing = true;
        merge_unlock(level, S_IRWXU);
        level->copies->dirs[level->number].there.mtime = FILE_TIME_UNKNOWN;
    }
}

/* For a directory that replaces another type, or the reverse. A file, or a directory that has
 * entries, gives way only with --delete. */
static bool merge_may_remove(const struct copies *copies, const char *to,
                             const struct side_entry *there)
{
    bool is_dir = there->kind == SIDE_DIR;
    if (copies->deletes || (copies->replaces && (is_dir ? !merge_has_entries(&copies->to, to)
                                                        : there->kind != SIDE_FILE))) {
        return true;
    }
    ctl_fail(copies->to.ctl,
             "%s: already exists, and is %s; remove it, or use gfsctl mirror --delete", to,
             is_dir ? "a directory" : "not a directory");
    return false;
}

static bool merge_remove(const struct copies *copies, const char *to, struct side_entry *there)
{
    if (copies->is_dry) {
        tally_say(copies->to.ctl, "remove", to);
    } else if (copies->to.ops->remove(&copies->to, to) != CTL_OK) {
        return false;
    }
    *there = (struct side_entry){.kind = SIDE_NOTHING};
    return true;
}

static bool merge_must_keep(const struct copies *copies, const char *to,
                            const struct side_entry *entry, const struct side_entry *there)
{
    if (!copies->only_adds || there->kind == SIDE_NOTHING) {
        return false;
    }
    bool looks_same = entry->kind == there->kind &&
                      (entry->kind == SIDE_DIR || (entry->size_bytes == there->size_bytes &&
                                                   file_time_matches(entry->mtime, there->mtime)));
    if (!looks_same) {
        ctl_fail(copies->to.ctl, "%s: kept, although the source differs", to);
    }
    return !looks_same;
}

/* Whether the entry can be copied. Clears the way where a rename could not replace `there`. */
static bool merge_prepare(struct merge_level *level, const char *from, const char *to,
                          const struct side_entry *entry, struct side_entry *there)
{
    const struct copies *copies = level->copies;
    if (entry->kind == SIDE_OTHER && copies->master_is_old) {
        ctl_fail(copies->to.ctl,
                 "%s: left out: neither a file nor a directory; " WARNINGS_OLD_MASTER
                 ", which cannot store FIFOs, "
                 "sockets or devices",
                 from);
        return false;
    }
    if (entry->kind == SIDE_UNKNOWN || there->kind == SIDE_UNKNOWN) {
        return false; /* the listing reported it */
    }
    if (merge_must_keep(copies, to, entry, there)) {
        return false;
    }
    if (there->kind == SIDE_NOTHING || (entry->kind == SIDE_DIR) == (there->kind == SIDE_DIR)) {
        return true;
    }
    if (!merge_may_remove(copies, to, there)) {
        return false;
    }
    enum gfs_err err = compare_check_replicas(copies->from.ctl, from, entry);
    if (err != GFS_OK) {
        ctl_fail_gfs(copies->from.ctl, err, NULL);
        atomic_store(&level->copies->has_lost_source, true);
        return false;
    }
    merge_will_change(level);
    return merge_remove(copies, to, there);
}

static void merge_entry(struct merge_level *level, const struct side_entry *entry,
                        struct side_entry there)
{
    struct copies *copies = level->copies;
    char *from = ctl_join(level->from, entry->name), *to = ctl_join(level->to, entry->name);
    if (copies->inspect) {
        copies->inspect(copies, from, entry);
    }
    bool can_copy = merge_prepare(level, from, to, entry, &there);
    const struct copy_job job = {.from = from,
                                 .to = to,
                                 .file = copies_wanted(copies, entry, &there),
                                 .there = there,
                                 .inherits_acl = level->passes_acl};
    if (!can_copy) {
        copies_failed(copies);
    } else if (entry->kind == SIDE_DIR) {
        if (there.kind == SIDE_NOTHING) {
            merge_will_change(level);
        }
        /* Replacing an object adds its version below .s3, where the source may have it too. */
        bool goes_alone = strcmp(entry->name, GFS_OBJECT_PRIVATE_DIR) == 0;
        if (goes_alone) {
            jobs_wait(copies->tally.jobs);
        }
        merge_dir(copies, job, copies->dirs[level->number].there.mode & S_ISGID);
        if (goes_alone) {
            jobs_wait(copies->tally.jobs);
        }
    } else if (copies_is_up_to_date(copies, &job)) {
        copies_unchanged(copies, entry->size_bytes);
    } else {
        merge_will_change(level);
        copies_add(copies, &job);
        return;
    }
    free(from);
    free(to);
}

/* The earlier versions of a bucket outlive a source that has none. */
static bool merge_holds_versions(const struct merge_level *level, const char *name)
{
    static const char hidden[] = "/" GFS_OBJECT_PRIVATE_DIR;
    struct copies *copies = level->copies;
    const char *last = strrchr(level->to, '/');
    bool is_inside = last && strcmp(last, hidden) == 0 && strcmp(name, BUCKET_VERSIONS_DIR) == 0;
    if (copies->to.ops != &side_cluster ||
        (!is_inside && strcmp(name, GFS_OBJECT_PRIVATE_DIR) != 0)) {
        return false;
    }
    char *bucket = ctl_join(level->to, "");
    bucket[is_inside ? (size_t)(last - level->to) : strlen(level->to)] = '\0';
    enum side_result result =
        side_find_xattr(&copies->to, bucket[0] != '\0' ? bucket : "/", BUCKET_VERSIONING_XATTR);
    free(bucket);
    if (result == SIDE_FAILED) {
        copies_failed(copies);
    }
    return result != SIDE_REFUSED;
}

/* So do its multipart uploads, if the source has no hidden directory. */
static bool merge_holds_uploads(const struct merge_level *level, const struct side_entry *entry)
{
    struct copies *copies = level->copies;
    if (copies->to.ops != &side_cluster || entry->kind != SIDE_DIR ||
        strcmp(entry->name, GFS_OBJECT_PRIVATE_DIR) != 0) {
        return false;
    }
    struct side_entry uploads;
    char *path = ctl_join(level->to, GFS_OBJECT_PRIVATE_DIR "/" BUCKET_UPLOADS_DIR);
    enum ctl_exit result = copies->to.ops->look(&copies->to, path, &uploads);
    free(path);
    if (result != CTL_OK) {
        copies_failed(copies);
    }
    return result != CTL_OK || uploads.kind == SIDE_DIR;
}

/* Merges both listings in byte order. Stops if a listing fails, so that unseen entries are not
 * treated as missing. */
static enum ctl_exit merge_lists(struct merge_level *level, struct merge_list *source,
                                 struct merge_list *target)
{
    struct copies *copies = level->copies;
    const struct side_entry nothing = {.kind = SIDE_NOTHING};
    enum ctl_exit result = merge_next_source(source);
    if (result == CTL_OK)
        result = merge_next(target);
    while (result == CTL_OK && !ctl_is_over(copies->to.ctl) &&
           (source->entry.name || target->entry.name)) {
        int order = !source->entry.name   ? 1
                    : !target->entry.name ? -1
                                          : strcmp(source->entry.name, target->entry.name);
        if (order <= 0) {
            merge_entry(level, &source->entry, order == 0 ? target->entry : nothing);
        } else if (copies->deletes && !merge_holds_versions(level, target->entry.name) &&
                   !merge_holds_uploads(level, &target->entry)) {
            merge_will_change(level);
            copies_remove(copies, ctl_join(level->to, target->entry.name));
        } else if (merge_is_abandoned(target)) {
            char *path = ctl_join(level->to, target->entry.name);
            merge_will_change(level);
            (void)merge_remove(copies, path, &target->entry);
            free(path);
        }
        if (order <= 0)
            result = merge_next_source(source);
        if (result == CTL_OK && order >= 0)
            result = merge_next(target);
    }
    return result;
}

static bool has_default_acl(const struct side *side, const char *path,
                            const struct side_entry *entry)
{
    return entry->has_xattrs &&
           side_find_xattr(side, path, XATTR_NAME_POSIX_ACL_DEFAULT) == SIDE_DONE;
}

/* A bucket's mode decides on mounts, and in S3 until an upgrade is finished. */
static void keep_bucket_closed(struct copies *copies, struct copy_job *job)
{
    uint32_t added = job->file.mode & ~job->there.mode & (S_IRWXG | S_IRWXO);
    if (copies->to.ops == &side_cluster && job->there.has_xattrs && added != 0 &&
        side_find_xattr(&copies->to, job->to, SHARING_XATTR) != SIDE_REFUSED) {
        job->file.mode &= ~added;
    }
}

/* job.file: from copies_wanted. inherits_setgid: a new target may get that bit from its parent. */
static enum ctl_exit merge_dir(struct copies *copies, struct copy_job job, bool inherits_setgid)
{
    const char *from = job.from, *to = job.to;
    struct merge_list source = {&copies->from,
                                copies->from.ops->open_dir(&copies->from, from),
                                {0}};
    struct merge_list target = {&copies->to, NULL, {0}};
    bool is_new = job.there.kind == SIDE_NOTHING;
    enum ctl_exit result = source.dir ? CTL_OK : CTL_FAILED;
    if (source.dir && is_new) {
        result = copies_make_dir(copies, &job, inherits_setgid);
    } else if (source.dir) {
        keep_bucket_closed(copies, &job);
    }
    if (result == CTL_OK) {
        struct merge_level level = {.copies = copies,
                                    .from = from,
                                    .to = to,
                                    .number = copies_note_dir(copies, &job)};
        level.passes_acl = (is_new ? job.inherits_acl : job.there.has_xattrs) &&
                           has_default_acl(&copies->from, from, &job.file);
        merge_unlock(&level, S_IRUSR | S_IXUSR);
        target.dir = is_new ? NULL : copies->to.ops->open_dir(&copies->to, to);
        result = is_new || target.dir ? merge_lists(&level, &source, &target) : CTL_FAILED;
    }
    if (result != CTL_OK)
        copies_failed(copies);
    if (source.dir)
        copies->from.ops->close_dir(source.dir);
    if (target.dir)
        copies->to.ops->close_dir(target.dir);
    return result;
}

static enum ctl_exit merge_file(const struct merge *merge, const struct side_entry *self,
                                const struct side_entry *there)
{
    struct copies *copies = merge->copies;
    if (there->kind == SIDE_DIR) {
        return ctl_fail(copies->to.ctl, "%s: is a directory; choose another name", merge->to);
    }
    if (copies_begin(copies, NULL, ctl_basename(merge->told)) != CTL_OK) {
        return CTL_FAILED;
    }
    copies_add(copies, &(struct copy_job){.from = ctl_escape(merge->from, false),
                                          .to = ctl_escape(merge->to, false),
                                          .file = copies_wanted(copies, self, there),
                                          .there = *there});
    return copies_end(copies, merge->told);
}

static bool has_old_master(const struct ctl *ctl)
{
    struct gfs_inode_attr root = {.struct_size = sizeof root};
    return gfs_stat_inode(ctl->fs, "/", NULL, &root) == GFS_OK && root.change == 0;
}

static enum ctl_exit merge_trees(const struct merge *merge)
{
    struct copies *copies = merge->copies;
    const struct ctl *ctl = copies->to.ctl;
    struct side_entry self, there;
    if (copies->from.ops->look(&copies->from, merge->from, &self) != CTL_OK ||
        copies->to.ops->look(&copies->to, merge->to, &there) != CTL_OK)
        return CTL_FAILED;
    const struct ctl *from = copies->from.ctl;
    copies->master_is_old = has_old_master(ctl) || (from != ctl && has_old_master(from));
    if (merge->takes_file && self.kind != SIDE_DIR && self.kind != SIDE_NOTHING) {
        return merge_file(merge, &self, &there);
    }
    if (self.kind != SIDE_DIR)
        return ctl_fail(ctl, "%s: %s", merge->from,
                        self.kind == SIDE_NOTHING ? "no such directory" : "not a directory");
    /* Locally only a name inside the user's directory is seen as a link. */
    if (there.kind == SIDE_LINK && copies->to.ops == &side_local &&
        !merge_remove(copies, merge->to, &there)) {
        return CTL_FAILED;
    }
    if (there.kind != SIDE_NOTHING && there.kind != SIDE_DIR)
        return ctl_fail(ctl, "%s: already exists, and is not a directory", merge->to);
    enum ctl_exit result = copies_begin(copies, merge->from, ctl_basename(merge->told));
    if (result != CTL_OK)
        return result;
    if (copies->inspect) {
        copies->inspect(copies, merge->from, &self);
    }
    copies->keeps_acls = copies->deletes && has_default_acl(&copies->to, merge->to, &there) &&
                         !has_default_acl(&copies->from, merge->from, &self);
    const struct copy_job job = {.from = ctl_escape(merge->from, false),
                                 .to = ctl_escape(merge->to, false),
                                 .file = copies_wanted(copies, &self, &there),
                                 .there = there};
    result = merge_dir(copies, job, true);
    free(job.from);
    free(job.to);
    enum ctl_exit ended = copies_end(copies, merge->told);
    if (result == CTL_OK && ended == CTL_OK && !copies->is_dry)
        result = copies->to.ops->finish(&copies->to, merge->to);
    return ended == CTL_OK ? result : ended;
}

enum ctl_exit merge_run(const struct merge *merge)
{
    const struct copies *copies = merge->copies;
    struct local_root *root = copies->from.root ? copies->from.root : copies->to.root;
    if (!root) {
        return merge_trees(merge);
    }
    local_root_open(root);
    enum ctl_exit result = merge_trees(merge);
    local_root_close(root);
    return result;
}

/* Appends the operand in single quotes, so that pasting it into a shell runs nothing. */
static char *append_operand(char *end, const struct side *side, const char *path)
{
    char *printable = ctl_escape(path, true);
    end = stpcpy(end, side->ops == &side_cluster ? " 'gfs:" : " '");
    for (const char *c = printable; *c; c++) {
        if (*c == '\'') {
            end = stpcpy(end, "'\\'");
        }
        *end++ = *c;
    }
    free(printable);
    return stpcpy(end, "'");
}

enum ctl_exit merge_run_advising(struct ctl *ctl, const struct merge *merge)
{
    char *text = ctl_alloc(4 * (strlen(merge->from) + strlen(merge->to)) + 64);
    char *end = stpcpy(text, "resume with gfsctl mirror");
    end = append_operand(end, &merge->copies->from, merge->from);
    append_operand(end, &merge->copies->to, merge->to);
    ctl->go_on = ctl->number ? CTL_GO_ON_TREE : text;
    enum ctl_exit result = merge_run(merge);
    free(text);
    return result;
}
