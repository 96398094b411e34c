#include "store_shelf.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <utlist.h>

#include "store_medium.h"

#define STORE_SHELF_MEMORY_BYTES (256u << 20)

struct store_shelf {
    struct store_log_options opts;
    _Atomic size_t refs;
    pthread_mutex_t lock;  /* guards what follows, and the shelf's fields of each database */
    pthread_cond_t moved;  /* one has been opened or closed */
    struct store_db *open; /* the one used last is last */
    _Atomic size_t open_count;
    size_t memory_bytes; /* of the open ones */
};

struct store_shelf *store_shelf_new(const struct store_log_options *opts)
{
    struct store_shelf *shelf = calloc(1, sizeof(*shelf));
    if (shelf == NULL)
        return NULL;
    shelf->opts = *opts;
    shelf->refs = 1;
    pthread_mutex_init(&shelf->lock, NULL);
    pthread_cond_init(&shelf->moved, NULL);
    return shelf;
}

void store_shelf_unref(struct store_shelf *shelf)
{
    if (shelf == NULL || --shelf->refs > 0)
        return;
    pthread_mutex_destroy(&shelf->lock);
    pthread_cond_destroy(&shelf->moved);
    free(shelf);
}

size_t store_shelf_open_count(struct store_shelf *shelf)
{
    return shelf->open_count;
}

/* ---- under the lock -------------------------------------------------------------------------- */

static void move_begin(struct store_db *db)
{
    db->moving = true;
    pthread_mutex_unlock(&db->shelf->lock);
}

static void move_end(struct store_db *db)
{
    pthread_mutex_lock(&db->shelf->lock);
    db->moving = false;
    pthread_cond_broadcast(&db->shelf->moved);
}

static void move_wait(const struct store_db *db)
{
    while (db->moving)
        pthread_cond_wait(&db->shelf->moved, &db->shelf->lock);
}

static void memory_set(struct store_db *db, size_t bytes)
{
    assert(db->shelf->memory_bytes >= db->memory_bytes);
    db->shelf->memory_bytes += bytes - db->memory_bytes;
    db->memory_bytes = bytes;
}

static void db_opened(struct store_db *db)
{
    memory_set(db, db->medium->memory_bytes(db));
    DL_APPEND(db->shelf->open, db);
    db->shelf->open_count++;
    db->was_open = true;
}

static enum gfs_err db_open(struct store_db *db)
{
    if (db->aside)
        return GFS_ERR_CORRUPT;
    move_begin(db);
    if (!db->was_open)
        db->medium = store_medium_of(db->path);
    /* A missing directory may come back; LevelDB would create a new one in its place. */
    enum gfs_err err =
        db->medium->is_absent(db->path) ? GFS_ERR_IO : db->medium->open(db, &db->shelf->opts);
    move_end(db);
    if (err == GFS_OK)
        db_opened(db);
    db->aside = err == GFS_ERR_CORRUPT || err == GFS_ERR_NOT_FOUND;
    return err;
}

static void db_close(struct store_db *db)
{
    assert(db->users == 0);
    DL_DELETE(db->shelf->open, db);
    db->shelf->open_count--;
    memory_set(db, 0);
    move_begin(db);
    db->medium->close(db);
    move_end(db);
}

/* NULL: the limits are kept, or none can be closed. */
static struct store_db *next_to_close(const struct store_shelf *shelf)
{
    bool too_many = shelf->open_count > shelf->opts.open_max;
    if (!too_many && shelf->memory_bytes <= STORE_SHELF_MEMORY_BYTES) {
        return NULL;
    }
    for (struct store_db *db = shelf->open; db != NULL; db = db->next) {
        bool is_last = __atomic_load_n(&db->upto_seq, __ATOMIC_ACQUIRE) == UINT64_MAX;
        /* A log that could not be flushed stays open: a full disk must remain readable. */
        if (db->users == 0 && !is_last && (too_many || !db->has_log)) {
            return db;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------------------------------------- */

void store_shelf_trim(struct store_shelf *shelf)
{
    struct store_db *db;
    pthread_mutex_lock(&shelf->lock);
    while ((db = next_to_close(shelf)) != NULL)
        db_close(db);
    pthread_mutex_unlock(&shelf->lock);
}

void store_shelf_close_idle(struct store_db *db)
{
    pthread_mutex_lock(&db->shelf->lock);
    move_wait(db);
    if (db->body != NULL && db->users == 0) {
        db_close(db);
    }
    pthread_mutex_unlock(&db->shelf->lock);
}

void store_shelf_add(struct store_shelf *shelf, struct store_db *db)
{
    shelf->refs++;
    db->shelf = shelf;
    pthread_mutex_lock(&shelf->lock);
    if (db->body != NULL)
        db_opened(db);
    pthread_mutex_unlock(&shelf->lock);
}

void store_shelf_remove(struct store_db *db)
{
    struct store_shelf *shelf = db->shelf;
    if (shelf == NULL)
        return;
    pthread_mutex_lock(&shelf->lock);
    move_wait(db);
    if (db->body != NULL)
        db_close(db);
    pthread_mutex_unlock(&shelf->lock);
    db->shelf = NULL;
    store_shelf_unref(shelf);
}

enum gfs_err store_shelf_enter(struct store_db *db)
{
    struct store_shelf *shelf = db->shelf;
    pthread_mutex_lock(&shelf->lock);
    move_wait(db);
    bool opens = db->body == NULL;
    enum gfs_err err = opens ? db_open(db) : GFS_OK;
    if (err == GFS_OK) {
        db->users++;
        DL_DELETE(shelf->open, db);
        DL_APPEND(shelf->open, db);
    }
    pthread_mutex_unlock(&shelf->lock);
    /* Trim only after a successful open: if the disk can open nothing, keep what is open. */
    if (opens && err == GFS_OK)
        store_shelf_trim(shelf);
    return err;
}

void store_shelf_leave(struct store_db *db)
{
    pthread_mutex_lock(&db->shelf->lock);
    db->users--;
    memory_set(db, db->medium->memory_bytes(db));
    pthread_mutex_unlock(&db->shelf->lock);
}
