#include "view.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/archive_tree/archive_tree.h"

struct view {
    const struct tree *archive;
    const struct manifest *manifest;
    uint64_t first_offset;
    bool has_warned;
};

static void show_dir(struct view *view, int take_fd, const Gfs__ArchiveEntry *dir, bool is_top);

static void warn(struct view *view, const char *name)
{
    if (!view->has_warned) {
        (void)ctl_fail(view->archive->ctl,
                       "warning: some files are in the archive, but are not visible in %s: %s: %s",
                       view->archive->path, name, strerror(errno));
    }
    view->has_warned = true;
}

static int open_dir(int fd, const char *name)
{
    return openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool shows_file(const struct view *view, const struct stat *st,
                       const Gfs__ArchiveEntry *file)
{
    struct stat stored;
    char *content = tree_content_path(view->archive, file);
    bool is_same = stat(content, &stored) == 0 && stored.st_ino == st->st_ino;
    free(content);
    return is_same;
}

static void remove_stale(struct view *view, int fd, const char *name,
                         const Gfs__ArchiveEntry *wanted)
{
    struct stat st;
    if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
        (S_ISDIR(st.st_mode) && entry_is_dir(wanted)) ||
        (entry_is_file(wanted) && shows_file(view, &st, wanted))) {
        return;
    }
    if (S_ISDIR(st.st_mode)) {
        show_dir(view, open_dir(fd, name), NULL, false);
        (void)unlinkat(fd, name, AT_REMOVEDIR);
    } else if (wanted != NULL || S_ISLNK(st.st_mode) || st.st_nlink > 1) {
        (void)unlinkat(fd, name, 0);
    }
}

static void show_entry(struct view *view, int fd, const char *name, const Gfs__ArchiveEntry *entry)
{
    char *from = NULL;
    int result = 0;
    if (entry_is_dir(entry)) {
        result = mkdirat(fd, name, S_IRWXU);
    } else if (entry_is_file(entry)) {
        from = tree_content_path(view->archive, entry);
        result = linkat(AT_FDCWD, from, fd, name, 0);
    } else if (S_ISLNK(entry->attrs->mode)) {
        from = entry_text(entry->target);
        result = symlinkat(from, fd, name);
    }
    if (result != 0 && errno != EEXIST) {
        warn(view, name);
    } else if (entry_is_dir(entry) && (result == 0 || entry->inode >= view->first_offset)) {
        show_dir(view, open_dir(fd, name), entry, false);
    }
    free(from);
}

/* Another archive that was put inside this one stays whole. */
bool view_is_reserved(const char *name, bool is_top)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, ARCHIVE_DIR) == 0 ||
           (is_top && strcmp(name, "lost+found") == 0);
}

/* dir NULL: empties it. */
static void show_dir(struct view *view, int take_fd, const Gfs__ArchiveEntry *dir, bool is_top)
{
    DIR *stream = take_fd >= 0 ? fdopendir(take_fd) : NULL;
    if (stream == NULL) {
        warn(view, "a directory");
        return;
    }
    Gfs__ArchiveListing *listing = dir != NULL ? manifest_list(view->manifest, dir) : NULL;
    for (const struct dirent *found; (found = readdir(stream)) != NULL;) {
        if (!view_is_reserved(found->d_name, is_top)) {
            remove_stale(view, take_fd, found->d_name, entry_find(listing, found->d_name));
        }
    }
    for (size_t i = 0; listing != NULL && i < listing->n_entries; i++) {
        char *name = entry_text(listing->entries[i]->name);
        if (!view_is_reserved(name, is_top)) {
            show_entry(view, take_fd, name, listing->entries[i]);
        }
        free(name);
    }
    entry_free(listing);
    closedir(stream);
}

void view_update(const struct tree *archive, const struct manifest *manifest,
                 const Gfs__ArchiveEntry *top, uint64_t first_offset)
{
    struct view view = {.archive = archive, .manifest = manifest, .first_offset = first_offset};
    show_dir(&view, open(archive->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), top, true);
}
