#include "contents.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "delta.h"

#define PARTIAL_DIR TREE_DATA_DIR "/partial"

static bool make_parent(const struct ctl *ctl, const char *path)
{
    char *parent = ctl_format("%.*s", (int)(ctl_basename(path) - path), path);
    bool is_done = mkdir(parent, S_IRWXU) == 0 || errno == EEXIST || data_give_up(ctl, parent);
    free(parent);
    return is_done;
}

static void set_extents(Gfs__ArchiveEntry *file, const uint64_t *extents, size_t count)
{
    file->extents = (uint64_t *)entry_bytes(extents, count * sizeof *extents).data;
    file->n_extents = count;
}

/* Shares the blocks where the file system can. What is not copied is fetched from the source. */
static void clone_file(const char *base, const char *partial)
{
    int from = open(base, O_RDONLY | O_CLOEXEC);
    int to = from >= 0 ? open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    for (off_t at = 0, end = 0; to >= 0 && !interrupt_pending() && data_has_space(to);) {
        if (at == end) {
            at = lseek(from, at, SEEK_DATA);
            end = at >= 0 ? lseek(from, at, SEEK_HOLE) : -1;
        }
        size_t len_bytes = MIN((size_t)(end - at), DATA_PIECE_BYTES);
        if (end < 0 || copy_file_range(from, &at, to, &(off_t){at}, len_bytes, 0) <= 0) {
            break;
        }
    }
    if (to >= 0) {
        close(to);
    }
    if (from >= 0) {
        close(from);
    }
}

/* The partial file is named by the path, so that it is of use even if the source changes again. */
static bool fetch(struct run *run, const struct run_pair *pair, const struct data *from,
                  const char *content, struct data *ret_data)
{
    struct stat st;
    char *dir = ctl_join(run->target.store, PARTIAL_DIR "/");
    char *partial = entry_id_name(dir, pair->from);
    free(dir);
    bool is_done = make_parent(run->ctl, partial) && make_parent(run->ctl, content);
    if (lstat(partial, &st) == 0 && st.st_nlink > 1) { /* a copy of the archive shares it */
        (void)unlink(partial);
    }
    if (is_done && entry_is_file(pair->target)) {
        char *base = tree_content_path(&run->target, pair->target);
        clone_file(base, partial);
        free(base);
    }
    is_done = is_done &&
              data_open_local(ret_data, run->ctl, run->target.seal, partial, O_RDWR | O_CREAT) &&
              delta_copy(run, from, ret_data, pair) &&
              (rename(partial, content) == 0 || data_give_up(run->ctl, content));
    if (!is_done && !ctl_is_over(run->ctl)) {
        (void)unlink(partial);
        (void)ctl_fail(run->ctl, "%s: not copied", pair->from);
    }
    if (is_done && run->target.seal == NULL) { /* only for people who look */
        const struct timespec mtime = {.tv_sec = pair->source->attrs->mtime_ms / 1000};
        (void)futimens(ret_data->fd, (struct timespec[]){mtime, mtime});
        (void)fchmod(ret_data->fd, S_IRUSR);
    }
    free(partial);
    return is_done;
}

static bool is_listed(const struct run_pair *pair)
{
    return entry_is_file(pair->target) &&
           entry_compare_bytes(pair->target->content_id, pair->source->content_id) == 0;
}

/* All names of the file arrive at the same id. */
static enum tally_outcome store_under_next_id(struct run *run, const struct run_pair *pair)
{
    char text[ENTRY_ID_TEXT_BYTES];
    entry_id_text(pair->source->content_id.data, text);
    entry_make_id(text, pair->source->content_id.data);
    return contents_store(run, pair);
}

/* A file may get a new id for the same bytes, as all do in a restored site. They then take no new
 * space. False: they differ, or cannot be linked. */
static bool link_previous(const struct run *run, const struct run_pair *pair,
                          const struct data *from, const char *content, struct data *ret_data)
{
    const Gfs__ArchiveEntry *old = pair->target;
    if (!entry_is_file(old) || old->size != from->size_bytes || old->n_extents == 0 ||
        old->n_extents != from->bound_count ||
        memcmp(old->extents, from->extents, old->n_extents * sizeof *old->extents) != 0) {
        return false;
    }
    char *base = tree_content_path(&run->target, old);
    bool is_linked = access(base, F_OK) == 0 &&
                     data_open_local(ret_data, run->ctl, run->target.seal, base, O_RDONLY);
    if (is_linked) {
        data_set_extents(ret_data, from->extents, from->bound_count);
        is_linked = delta_is_surely_equal(from, ret_data, pair->source->chunk_size) &&
                    tree_confirm(&run->source) && make_parent(run->ctl, content) &&
                    link(base, content) == 0;
    }
    free(base);
    return is_linked;
}

/* Existing data may have decayed. After a recovery it may also be an earlier state of the file,
 * which a name that the archive keeps still needs. */
static enum tally_outcome store(struct run *run, const struct run_pair *pair, const char *content,
                                bool exists)
{
    Gfs__ArchiveEntry *file = pair->source;
    struct data from = DATA_CLOSED, to = DATA_CLOSED;
    bool is_done = tree_open_file(&run->source, pair->from, file, &from);
    bool has_it =
        is_done && exists && data_open_local(&to, run->ctl, run->target.seal, content, O_RDONLY);
    if (has_it) {
        data_set_extents(&to, from.extents, from.bound_count);
        has_it = delta_is_equal(&from, &to, file->chunk_size);
    }
    if (is_done && exists && !has_it && !run->deletes && !is_listed(pair)) {
        data_close(&from);
        data_close(&to);
        return store_under_next_id(run, pair);
    }
    if (is_done && !exists && !run->is_dry && !file->unreadable) {
        has_it = link_previous(run, pair, &from, content, &to);
    }
    if (is_done && !has_it && !run->is_dry) {
        data_close(&to);
        is_done = fetch(run, pair, &from, content, &to);
    }
    if (is_done && !run->is_dry) {
        set_extents(file, from.extents, from.bound_count);
        data_set_extents(&to, from.extents, from.bound_count);
        is_done = data_fingerprint(&to, &file->fingerprint);
    }
    data_close(&from);
    data_close(&to);
    if (!is_done) {
        return TALLY_FAILED;
    }
    return has_it ? TALLY_UNCHANGED : TALLY_COPIED;
}

enum tally_outcome contents_store(struct run *run, const struct run_pair *pair)
{
    const Gfs__ArchiveEntry *old = pair->target;
    Gfs__ArchiveEntry *file = pair->source;
    char *content = tree_content_path(&run->target, file);
    struct stat st;
    bool exists = stat(content, &st) == 0 &&
                  (uint64_t)st.st_size == data_stored_bytes(run->target.seal, file->size);
    enum tally_outcome outcome = TALLY_UNCHANGED;
    if (exists && !run->compares_all && is_listed(pair)) {
        file->fingerprint = entry_bytes(old->fingerprint.data, old->fingerprint.len);
        set_extents(file, old->extents, old->n_extents);
    } else {
        outcome = store(run, pair, content, exists);
    }
    free(content);
    /* The name is new, even if the archive had the bytes under another. */
    return outcome == TALLY_UNCHANGED && !is_listed(pair) ? TALLY_COPIED : outcome;
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, ENTRY_ID_BYTES);
}

static int compare_name(const void *name, const void *id)
{
    char text[ENTRY_ID_TEXT_BYTES];
    entry_id_text(id, text);
    return strcmp(name, text);
}

static void sweep_dir(char *take_path, const struct contents_id *used, size_t count)
{
    DIR *dir = opendir(take_path);
    free(take_path);
    if (dir == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        if (strlen(entry->d_name) == ENTRY_ID_TEXT_BYTES - 1 &&
            (count == 0 || !bsearch(entry->d_name, used, count, sizeof *used, compare_name))) {
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
        }
    }
    closedir(dir);
}

void contents_sweep(const struct tree *archive, struct contents_id *used, size_t count)
{
    if (count > 0) {
        qsort(used, count, sizeof *used, compare_ids);
    }
    for (unsigned i = 0; i <= UINT8_MAX; i++) {
        sweep_dir(ctl_format("%s/" TREE_DATA_DIR "/%02x", archive->store, i), used, count);
    }
    sweep_dir(ctl_join(archive->store, PARTIAL_DIR), used, count);
}

void contents_drop(const struct tree *archive, struct contents_id *used, size_t count,
                   struct contents_id *dropped, size_t dropped_count)
{
    if (count > 0) {
        qsort(used, count, sizeof *used, compare_ids);
    }
    for (size_t i = 0; i < dropped_count; i++) {
        if (count == 0 || bsearch(&dropped[i], used, count, sizeof *used, compare_ids) == NULL) {
            const Gfs__ArchiveEntry file = {.content_id = {ENTRY_ID_BYTES, dropped[i].bytes}};
            char *path = tree_content_path(archive, &file);
            (void)unlink(path);
            free(path);
        }
    }
}
