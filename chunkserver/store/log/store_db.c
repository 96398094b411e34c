#include "store_db.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store_medium.h"
#include "store_shelf.h"

enum gfs_err store_dir_sync(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return GFS_ERR_IO;
    int failed = fsync(fd);
    close(fd);
    return failed ? GFS_ERR_IO : GFS_OK;
}

void store_db_unref(struct store_db *db)
{
    if (__atomic_sub_fetch(&db->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    store_shelf_remove(db);
    free(db);
}

void store_set_unref(struct store_set *set)
{
    if (set == NULL || __atomic_sub_fetch(&set->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    for (size_t i = 0; i < set->count; i++)
        store_db_unref(set->dbs[i]);
    free(set);
}

void store_db_seal(struct store_db *db)
{
    if (store_shelf_enter(db) != GFS_OK)
        return;
    db->medium->seal(db);
    store_shelf_leave(db);
}

void store_db_set_aside(struct store_db *db)
{
    char to[STORE_PATH_MAX + sizeof(STORE_BAD_SUFFIX)];
    snprintf(to, sizeof(to), "%s" STORE_BAD_SUFFIX, db->path);
    /* Where this fails it is judged again after the next start. */
    (void)(rename(db->path, to) != 0);
    db->bad_before = true;
}

enum gfs_err store_db_destroy(struct store_db *take_db)
{
    char to[STORE_PATH_MAX + sizeof(STORE_GONE_SUFFIX)];
    char parent[STORE_PATH_MAX];
    snprintf(to, sizeof(to), "%s" STORE_GONE_SUFFIX, take_db->path);
    snprintf(parent, sizeof(parent), "%s", take_db->path);
    *strrchr(parent, '/') = '\0';

    enum gfs_err err = GFS_OK;
    store_shelf_remove(take_db);
    if (rename(take_db->path, to) != 0)
        err = GFS_ERR_LOCAL;
    if (err == GFS_OK)
        err = store_dir_sync(parent);
    if (err == GFS_OK)
        err = take_db->medium->destroy(to);
    store_db_unref(take_db);
    return err;
}
