#include "store_db.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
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
    kv_reader_free(db->reader);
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
    bool had_log = db->has_log;
    db->medium->seal(db);
    store_shelf_leave(db);
    /* Reads no longer need the LevelDB, which has many tables open. */
    if (had_log && !db->has_log) {
        store_shelf_close_idle(db);
    }
}

static void marker_path(const struct store_db *db, uint64_t end_seq, char ret_path[STORE_PATH_MAX])
{
    int dir_bytes = (int)(strrchr(db->path, '/') - db->path);
    snprintf(ret_path, STORE_PATH_MAX, "%.*s/" STORE_END_PREFIX "%016llx-%016llx", dir_bytes,
             db->path, (unsigned long long)db->first_seq, (unsigned long long)end_seq);
}

void store_db_end_at(struct store_db *db, uint64_t upto_seq)
{
    bool is_marked = db->end_seq != 0 && db->end_seq < upto_seq;
    __atomic_store_n(&db->upto_seq, is_marked ? db->end_seq : upto_seq, __ATOMIC_RELEASE);
}

enum gfs_err store_db_end_mark(struct store_db *db, uint64_t end_seq)
{
    char from[STORE_PATH_MAX];
    char to[STORE_PATH_MAX];
    marker_path(db, db->end_seq, from);
    marker_path(db, end_seq, to);
    if (db->end_seq == 0) {
        int fd = open(to, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
        if (fd < 0) {
            return errno_to_err(errno);
        }
        close(fd);
    } else if (rename(from, to) != 0) {
        return errno_to_err(errno);
    }
    db->end_seq = end_seq;
    return GFS_OK;
}

/* As store_shelf_enter, for a sealed database that is to be written. */
static enum gfs_err enter_writable(struct store_db *db, uint64_t available_bytes)
{
    enum gfs_err err = store_shelf_enter(db);
    if (err != GFS_OK || db->medium->needs_reopen == NULL ||
        !db->medium->needs_reopen(db, available_bytes)) {
        return err;
    }
    store_shelf_leave(db);
    store_shelf_close_idle(db);
    return store_shelf_enter(db);
}

enum gfs_err store_db_tail_find(struct store_db *db, uint64_t max_bytes, uint64_t available_bytes,
                                uint64_t *ret_seq)
{
    enum gfs_err err = enter_writable(db, available_bytes);
    if (err != GFS_OK) {
        return err;
    }
    err = db->medium->tail_find(db, max_bytes, available_bytes, ret_seq);
    store_shelf_leave(db);
    return err;
}

enum gfs_err store_db_truncate(struct store_db *db, uint64_t available_bytes)
{
    char dir[STORE_PATH_MAX];
    snprintf(dir, sizeof(dir), "%s", db->path);
    *strrchr(dir, '/') = '\0';
    store_db_end_at(db, db->upto_seq);
    /* A power cut must not leave the truncation without its marker. */
    enum gfs_err err = store_dir_sync(dir);
    if (err == GFS_OK) {
        err = enter_writable(db, available_bytes);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = db->medium->truncate(db, db->end_seq + 1);
    store_shelf_leave(db);
    db->has_dead_tail = err != GFS_OK;
    return err;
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
    if (err == GFS_OK && take_db->end_seq != 0) {
        char marker[STORE_PATH_MAX];
        marker_path(take_db, take_db->end_seq, marker);
        (void)unlink(marker); /* else the next start removes it */
    }
    if (err == GFS_OK)
        err = take_db->medium->destroy(to);
    store_db_unref(take_db);
    return err;
}
