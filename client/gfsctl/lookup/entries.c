#include "entries.h"

#include <stdlib.h>

struct entries entries_open(struct gfs *fs, const char *path)
{
    struct entries entries = {.dir_path = path};
    entries.err = gfs_opendir(fs, path, &entries.dir);
    return entries;
}

bool entries_next(struct entries *entries)
{
    if (entries->err != GFS_OK) {
        return false;
    }
    entries->inode.struct_size = sizeof entries->inode;
    enum gfs_err err = gfs_readdir_inode(entries->dir, &entries->entry, &entries->inode);
    entries->err = err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
    free(entries->path);
    entries->path = err == GFS_OK ? ctl_join(entries->dir_path, entries->entry.name) : NULL;
    return err == GFS_OK;
}

enum gfs_err entries_close(struct entries *entries)
{
    gfs_closedir(entries->dir);
    free(entries->path);
    return entries->err;
}
