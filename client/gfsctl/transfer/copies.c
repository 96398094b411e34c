#include "copies.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"

#define COPIES_DIRS_FIRST 64u

struct copy {
    char *from; /* NULL: `to` is to be removed */
    char *to;
    struct side_entry file, there; /* without their names */
};

/* size_bytes: the file's size; copied_bytes: how much of it was sent. */
static void copies_count(struct copies *copies, uint64_t *counter, uint64_t size_bytes,
                         uint64_t copied_bytes)
{
    pthread_mutex_lock(&copies->lock);
    ++*counter;
    copies->bytes += copied_bytes;
    copies->tree.files = copies->stored + copies->unchanged + copies->failed;
    copies->tree.bytes += size_bytes;
    if (atomic_load(&copies->survey.is_complete)) {
        copies->tree.total_files = copies->survey.files;
        copies->tree.total_bytes = copies->survey.bytes;
    }
    progress_update(&copies->progress, copies->bytes);
    pthread_mutex_unlock(&copies->lock);
}

void copies_unchanged(struct copies *copies, uint64_t size_bytes)
{
    copies_count(copies, &copies->unchanged, size_bytes, 0);
}

void copies_failed(struct copies *copies)
{
    copies_count(copies, &copies->failed, 0, 0);
}

void copies_say(const struct copies *copies, const char *what, const char *path)
{
    if (copies->context.ctl->json)
        return;
    flockfile(stdout);
    printf("%s ", what);
    out_name(copies->context.ctl, path);
    putchar('\n');
    funlockfile(stdout);
}

/* If only the mtime differs (touched, or an interrupted copy did not set it), compare checksums
 * instead of sending the file again. */
static bool is_the_same(const struct copies *copies, const struct copy *copy)
{
    uint32_t here, there;
    bool is_link = copy->file.kind == SIDE_LINK;
    if (copy->there.kind != copy->file.kind || copy->there.size_bytes != copy->file.size_bytes)
        return false;
    if (!copies->by_crc && !is_link && copy->there.mtime_ms == copy->file.mtime_ms)
        return true;
    return copy->file.size_bytes == 0 ||
           (copies->to->crc(&copies->context, copy->to, is_link, &there) &&
            copies->from->crc(&copies->context, copy->from, is_link, &here) && here == there);
}

static void copies_keep(struct copies *copies, const struct copy *copy)
{
    if (!copies->is_dry &&
        copies->to->set_attr(&copies->context, copy->to, &copy->file, &copy->there) != CTL_OK)
        copies_failed(copies);
    else
        copies_unchanged(copies, copy->file.size_bytes);
}

static struct modes_old old_of(const struct copies *copies, const struct side_entry *entry,
                               const struct side_entry *there)
{
    bool limits = copies->keeps_private && there->kind == entry->kind && entry->kind != SIDE_LINK;
    return (struct modes_old){limits, there->mode, there->gid};
}

struct side_entry copies_wanted(struct copies *copies, const struct side_entry *entry,
                                const struct side_entry *there)
{
    const struct modes_old old = old_of(copies, entry, there);
    struct side_entry wanted = *entry;
    wanted.name = NULL;
    wanted.mode = entry->kind == SIDE_LINK ? ACCESSPERMS : modes_limit(entry->mode, &old);
    /* Asked only when needed: it takes the leader, which get --shadow does without. */
    if (entry->kind == SIDE_FILE && (entry->mode & SIDE_SET_ID_BITS) && !copies->is_identified) {
        copies->from->identify(&copies->context, &copies->uid, &copies->gid);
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
    char *target = copies->from->read_link(&copies->context, from);
    enum ctl_exit result =
        target ? copies->to->write_link(&copies->context, file, target) : CTL_FAILED;
    free(target);
    return result;
}

/* Updates file->wanted: the source may have changed since it was listed. */
static enum ctl_exit copy_file(const struct copies *copies, const char *from,
                               struct side_file *file)
{
    struct source source;
    if (copies->from->open_file(&copies->context, from, &source) != CTL_OK) {
        return CTL_FAILED;
    }
    if (source.mtime_ms != file->wanted.mtime_ms) {
        file->wanted.mode &= ~SIDE_SET_ID_BITS; /* maybe another file; the next run sets them */
    }
    file->wanted.mode &= source.mode | ~(uint32_t)ACCESSPERMS;
    file->wanted.mtime_ms = source.mtime_ms;
    enum ctl_exit result = copies->to->write_file(&copies->context, file, &source);
    file->wanted.size_bytes = source.offset;
    source_close(&source);
    return result;
}

static void copies_copy(struct copies *copies, unsigned worker, const struct copy *copy)
{
    struct side_file file = {copy->to, copy->file, old_of(copies, &copy->file, &copy->there),
                             copies->replaces, worker};
    enum ctl_exit result = CTL_OK;
    bool is_same = is_the_same(copies, copy);
    if (ctl_is_over(copies->context.ctl))
        return;
    if (is_same) {
        copies_keep(copies, copy);
        return;
    }
    if (copy->there.kind != SIDE_NOTHING && !copies->replaces) {
        ctl_fail(copies->context.ctl, "%s: already exists, and differs; use --force to replace it",
                 copy->to);
        copies_failed(copies);
        return;
    }
    if (copies->is_dry) {
        copies_say(copies, "copy", copy->to);
    } else if (copy->file.kind == SIDE_LINK) {
        result = copy_link(copies, copy->from, &file);
    } else {
        result = copy_file(copies, copy->from, &file);
    }
    if (result == CTL_OK) {
        copies_count(copies, &copies->stored, file.wanted.size_bytes, file.wanted.size_bytes);
    } else {
        copies_failed(copies);
    }
}

static void copies_run(void *arg, unsigned worker, void *take_job)
{
    struct copies *copies = arg;
    struct copy *copy = take_job;
    if (copy->from && !ctl_is_over(copies->context.ctl)) {
        copies_copy(copies, worker, copy);
    } else if (!ctl_is_over(copies->context.ctl)) {
        if (copies->is_dry)
            copies_say(copies, "remove", copy->to);
        if (copies->is_dry || copies->to->remove(&copies->context, copy->to) == CTL_OK)
            copies_count(copies, &copies->removed, 0, 0);
        else
            copies_failed(copies);
    }
    free(copy->from);
    free(copy->to);
    free(copy);
}

enum ctl_exit copies_begin(struct copies *copies, const char *source, const char *name)
{
    pthread_mutex_init(&copies->lock, NULL);
    progress_begin(&copies->progress, copies->context.ctl->shows_progress, name, UINT64_MAX);
    copies->progress.tree = &copies->tree;
    copies->jobs = jobs_new(copies_run, copies);
    if (!copies->jobs)
        return ctl_fail(copies->context.ctl, "cannot start threads: %s", strerror(errno));
    if (copies->context.ctl->shows_progress)
        survey_begin(&copies->survey, &copies->context, copies->from, source);
    return CTL_OK;
}

void copies_add(struct copies *copies, char *take_from, char *take_to,
                const struct side_entry *file, const struct side_entry *there)
{
    struct copy *copy = ctl_alloc(sizeof *copy);
    *copy = (struct copy){take_from, take_to, *file, *there};
    copy->file.name = copy->there.name = NULL; /* they would dangle */
    jobs_add(copies->jobs, copy);
}

void copies_remove(struct copies *copies, char *take_path)
{
    struct copy *copy = ctl_alloc(sizeof *copy);
    *copy = (struct copy){.to = take_path};
    jobs_add(copies->jobs, copy);
}

size_t copies_note_dir(struct copies *copies, const char *path, const struct side_entry *wanted,
                       const struct side_entry *now)
{
    if (copies->dir_count == copies->dir_max) {
        size_t max = copies->dir_max ? 2 * copies->dir_max : COPIES_DIRS_FIRST;
        struct copies_dir *dirs = ctl_alloc(max * sizeof *dirs);
        if (copies->dir_count > 0)
            memcpy(dirs, copies->dirs, copies->dir_count * sizeof *dirs);
        free(copies->dirs);
        copies->dirs = dirs;
        copies->dir_max = max;
    }
    copies->dirs[copies->dir_count] =
        (struct copies_dir){.path = ctl_escape(path, false), .wanted = *wanted, .now = *now};
    return copies->dir_count++;
}

static void copies_tell(const struct copies *copies, const char *path)
{
    char size[OUT_SIZE_TEXT_BYTES];
    if (copies->context.ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_u64(object, "files", copies->stored);
        out_add_u64(object, "size", copies->bytes);
        out_add_u64(object, "unchanged", copies->unchanged);
        if (copies->deletes)
            out_add_u64(object, "removed", copies->removed);
        out_add_u64(object, "failed", copies->failed);
        out_add_u64(object, "directories", copies->dir_count);
        out_json(object);
        return;
    }
    out_size(copies->bytes, size);
    printf("%" PRIu64 " %s in %zu %s %s, %s", copies->stored,
           copies->stored == 1 ? "file" : "files", copies->dir_count,
           copies->dir_count == 1 ? "directory" : "directories",
           copies->is_dry ? "to be copied" : "copied", size);
    if (copies->unchanged)
        printf("; %" PRIu64 " already up to date", copies->unchanged);
    if (copies->removed)
        printf("; %" PRIu64 " %s", copies->removed, copies->is_dry ? "to be removed" : "removed");
    if (copies->failed)
        printf("; %" PRIu64 " not copied", copies->failed);
    putchar('\n');
}

/* The deepest first: a directory's final mode may lock us out. */
static enum ctl_exit copies_end_dirs(struct copies *copies, bool is_over)
{
    enum ctl_exit result = CTL_OK;
    for (size_t i = copies->dir_count; i > 0; i--) {
        const struct copies_dir *dir = &copies->dirs[i - 1];
        if (!copies->is_dry && !is_over &&
            copies->to->set_attr(&copies->context, dir->path, &dir->wanted, &dir->now) != CTL_OK)
            result = CTL_FAILED;
        free(dir->path);
    }
    free(copies->dirs);
    return result;
}

enum ctl_exit copies_end(struct copies *copies, const char *path)
{
    jobs_end(copies->jobs);
    survey_end(&copies->survey);
    bool is_over = ctl_is_over(copies->context.ctl);
    progress_end(&copies->progress, copies->bytes, is_over || copies->failed > 0);
    enum ctl_exit result = copies_end_dirs(copies, is_over);
    if (!is_over)
        copies_tell(copies, path);
    pthread_mutex_destroy(&copies->lock);
    return is_over || copies->failed > 0 ? CTL_FAILED : result;
}
