/* Directory listings of gfs.h: the entries of gfs_list_at, one at a time. Layer 6. */
#include <stdlib.h>
#include <string.h>

#include "path.h"

#define DIR_PAGE_ENTRIES 1000U

struct gfs_dir {
    struct gfs *fs;
    bool counts_replicas;
    struct gfs_listing *page;
    size_t next;
    char after[GFS_NAME_MAX_BYTES + 1]; /* the last name fetched */
    char path[];
};

static enum gfs_err page_fetch(struct gfs_dir *dir)
{
    /* Each page of the past would cost the whole listing. */
    uint32_t limit = dir->fs->opts.at_ms == 0 ? DIR_PAGE_ENTRIES : 0;
    struct gfs_listing *page;
    enum gfs_err err =
        inode_list(dir->fs, dir->path, dir->after, limit, dir->counts_replicas, &page);
    if (err != GFS_OK) {
        return err;
    }
    gfs_free(dir->page);
    dir->page = page;
    dir->next = 0;
    size_t count = gfs_listing_count(page);
    if (count > 0) {
        strcpy(dir->after, gfs_listing_entry(page, count - 1, NULL));
    }
    return GFS_OK;
}

static enum gfs_err dir_open(struct gfs *fs, const char *path, bool counts_replicas,
                             struct gfs_dir **ret_dir)
{
    enum gfs_err err = call_check_path("list", path);
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_dir *dir = calloc(1, sizeof(*dir) + strlen(path) + 1);
    if (dir == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "list %s: out of memory", path);
    }
    strcpy(dir->path, path);
    dir->fs = fs;
    dir->counts_replicas = counts_replicas;
    err = page_fetch(dir);
    if (err != GFS_OK) {
        gfs_closedir(dir);
    } else {
        *ret_dir = dir;
    }
    return err;
}

enum gfs_err gfs_opendir(struct gfs *fs, const char *path, struct gfs_dir **ret_dir)
{
    return dir_open(fs, path, false, ret_dir);
}

enum gfs_err gfs_opendir_replicas(struct gfs *fs, const char *path, struct gfs_dir **ret_dir)
{
    return dir_open(fs, path, true, ret_dir);
}

int gfs_dir_replicas(const struct gfs_dir *dir)
{
    return dir->next > 0 ? inode_listing_replicas(dir->page, dir->next - 1) : -1;
}

int64_t gfs_dir_saved_bytes(const struct gfs_dir *dir)
{
    return dir->next > 0 ? inode_listing_saved_bytes(dir->page, dir->next - 1) : 0;
}

enum gfs_err gfs_readdir(struct gfs_dir *dir, struct gfs_dirent *ret_entry)
{
    return gfs_readdir_inode(dir, ret_entry, NULL);
}

enum gfs_err gfs_readdir_inode(struct gfs_dir *dir, struct gfs_dirent *ret_entry,
                               struct gfs_inode_attr *ret_inode)
{
    while (dir->next == gfs_listing_count(dir->page)) {
        if (!gfs_listing_more(dir->page)) {
            return failure_set(GFS_ERR_NOT_FOUND, "list %s: no more entries", dir->path);
        }
        enum gfs_err err = page_fetch(dir);
        if (err == GFS_ERR_NOT_FOUND) { /* the caller would take it for the end */
            return failure_set(GFS_ERR_STALE_HANDLE, "list %s: it was moved or removed meanwhile",
                               dir->path);
        }
        if (err != GFS_OK) {
            return err;
        }
    }
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    ret_entry->name = gfs_listing_entry(dir->page, dir->next++, &attr);
    ret_entry->attr = attr_plain(&attr);
    attr_give_inode(&attr, ret_inode);
    return GFS_OK;
}

void gfs_closedir(struct gfs_dir *dir)
{
    if (dir == NULL) {
        return;
    }
    gfs_free(dir->page);
    free(dir);
}
