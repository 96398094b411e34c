#include "store_db.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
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

static void listing_path(const struct store_db *db, char ret_path[STORE_PATH_MAX])
{
    int dir_bytes = (int)(strrchr(db->path, '/') - db->path);
    snprintf(ret_path, STORE_PATH_MAX, "%.*s/" STORE_HAS_PREFIX "%016llx", dir_bytes, db->path,
             (unsigned long long)db->first_seq);
}

enum gfs_err store_db_list(const struct store_db *db)
{
    char path[STORE_PATH_MAX];
    listing_path(db, path);
    if (access(path, F_OK) == 0)
        return GFS_OK;
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    if (fd < 0)
        return errno_to_err(errno);
    close(fd);
    return GFS_OK;
}

enum gfs_err store_db_unlist(const struct store_db *db)
{
    char path[STORE_PATH_MAX];
    listing_path(db, path);
    if (unlink(path) != 0)
        return errno == ENOENT ? GFS_OK : errno_to_err(errno);
    *strrchr(path, '/') = '\0';
    return store_dir_sync(path);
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

struct store_db *store_set_find(const struct store_set *set, uint64_t seq)
{
    size_t low = 0;
    size_t high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (set->dbs[middle]->first_seq <= seq)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0 || seq > __atomic_load_n(&set->dbs[low - 1]->upto_seq, __ATOMIC_ACQUIRE))
        return NULL;
    return set->dbs[low - 1];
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
    /* If this fails, the database is checked again after the next start. */
    (void)(rename(db->path, to) != 0);
    (void)(store_db_unlist(db) != GFS_OK);
    db->bad_before = true;
}

enum gfs_err store_db_destroy(struct store_db *take_db)
{
    char to[STORE_PATH_MAX + sizeof(STORE_GONE_SUFFIX)];
    char parent[STORE_PATH_MAX];
    snprintf(to, sizeof(to), "%s" STORE_GONE_SUFFIX, take_db->path);
    snprintf(parent, sizeof(parent), "%s", take_db->path);
    *strrchr(parent, '/') = '\0';

    store_shelf_remove(take_db);
    /* The rename needs no descriptor, so it comes first: the old records must not be replayed. */
    enum gfs_err err = rename(take_db->path, to) == 0 ? store_db_unlist(take_db) : GFS_ERR_LOCAL;
    if (err == GFS_OK)
        err = store_dir_sync(parent);
    if (err == GFS_OK)
        err = take_db->medium->destroy(to);
    store_db_unref(take_db);
    return err;
}
