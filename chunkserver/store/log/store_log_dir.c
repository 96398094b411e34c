#include "store_log_dir.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "store_medium.h"
#include "store_shelf.h"

#define STORE_OPEN_NEWEST 8u /* opened at a start, needed or not: they are read most */

static struct store_db *db_new(const struct store_log *log, uint64_t first_seq, const char *suffix)
{
    char path[STORE_PATH_MAX];
    int len = snprintf(path, sizeof(path), "%s/" STORE_DATA_PREFIX "%016llx%s", log->path,
                       (unsigned long long)first_seq, suffix);
    if (len < 0 || (size_t)len >= sizeof(path)) {
        return NULL;
    }
    struct store_db *db = calloc(1, sizeof(*db) + (size_t)len + 1);
    if (db == NULL)
        return NULL;
    memcpy(db->path, path, (size_t)len + 1);
    db->first_seq = first_seq;
    db->upto_seq = UINT64_MAX;
    db->refs = 1;
    db->medium = log->opts.medium;
    db->reader = kv_reader_new(db->path, store_record_clear);
    if (db->reader == NULL) {
        free(db);
        return NULL;
    }
    return db;
}

enum gfs_err store_log_dir_make(struct store_log *log, uint64_t first_seq, struct store_db **ret_db)
{
    struct store_db *db = db_new(log, first_seq, "");
    if (db == NULL)
        return GFS_ERR_NO_MEMORY;
    const struct store_set *set = log->set;
    struct store_record head = {
        .seq = first_seq,
        .kind = STORE_RECORD_HEAD,
        .as_of = set->count > 0 ? set->dbs[set->count - 1]->first_seq : 0,
        .data_crc = crc32c(0, "", 0),
    };
    /* A failed or crashed attempt may have left this directory; it holds no data. */
    enum gfs_err err = store_db_unlist(db);
    if (err == GFS_OK)
        err = store_medium_of(db->path)->destroy(db->path);
    if (err == GFS_OK)
        err = db->medium->make(db, &log->opts, &head);
    store_shelf_add(log->shelf, db);
    if (err == GFS_OK)
        err = store_dir_sync(log->path);
    /* Only now: a power cut must not leave the listing without the database. */
    if (err == GFS_OK)
        err = store_db_list(db);
    if (err == GFS_OK)
        err = store_dir_sync(log->path);
    if (err != GFS_OK) {
        store_db_unref(db);
        return err;
    }
    db->counted_seq = first_seq;
    *ret_db = db;
    return GFS_OK;
}

static bool name_parse(const char *name, const char *prefix, uint64_t *ret_seq,
                       const char **ret_suffix)
{
    size_t prefix_bytes = strlen(prefix);
    if (strncmp(name, prefix, prefix_bytes) != 0 || strlen(name) < prefix_bytes + 16)
        return false;
    char *end;
    char digits[17];
    memcpy(digits, name + prefix_bytes, 16);
    digits[16] = '\0';
    unsigned long long seq = strtoull(digits, &end, 16);
    if (*end != '\0' || seq == 0)
        return false;
    *ret_seq = seq;
    *ret_suffix = name + prefix_bytes + 16;
    return true;
}

/*
 * Only a database whose bytes were read and are wrong, or whose first file is gone, is set aside.
 * Lacking a descriptor, memory, permission or the disk proves nothing about it: open fails, and the
 * next one finds everything as it was.
 * NOT_FOUND: it holds nothing.
 */
static enum gfs_err db_load(struct store_db *db)
{
    enum gfs_err err = store_shelf_enter(db);
    if (err == GFS_OK)
        store_shelf_leave(db);
    return err == GFS_ERR_CORRUPT ? GFS_OK : err;
}

static int set_order(const void *a, const void *b)
{
    const struct store_db *left = *(struct store_db *const *)a;
    const struct store_db *right = *(struct store_db *const *)b;
    return left->first_seq < right->first_seq ? -1 : left->first_seq > right->first_seq;
}

static enum gfs_err set_add(struct store_set **set, struct store_db *take_db)
{
    size_t count = (*set)->count;
    struct store_set *grown = realloc(*set, sizeof(**set) + (count + 1) * sizeof((*set)->dbs[0]));
    if (grown == NULL) {
        store_db_unref(take_db);
        return GFS_ERR_NO_MEMORY;
    }
    grown->dbs[grown->count++] = take_db;
    *set = grown;
    return GFS_OK;
}

static void set_arrange(struct store_set *set)
{
    qsort(set->dbs, set->count, sizeof(set->dbs[0]), set_order);
    for (size_t i = 0; i + 1 < set->count; i++)
        store_db_end_at(set->dbs[i], set->dbs[i + 1]->first_seq - 1);
}

enum gfs_err store_log_add_gone(struct store_log *log, uint64_t first_seq)
{
    struct store_db *db = db_new(log, first_seq, "");
    if (db == NULL)
        return GFS_ERR_NO_MEMORY;
    db->medium = store_medium_of(db->path);
    db->is_gone = true;
    db->aside = true;
    store_shelf_add(log->shelf, db);
    enum gfs_err err = set_add(&log->set, db);
    if (err == GFS_OK)
        set_arrange(log->set);
    return err;
}

/* For every database that is listed and not in the set. */
static enum gfs_err absent_each(struct store_log *log,
                                enum gfs_err (*each)(struct store_log *log, uint64_t first_seq))
{
    DIR *dir = opendir(log->path);
    if (dir == NULL)
        return GFS_ERR_LOCAL;
    enum gfs_err err = GFS_OK;
    const char *name;
    while (err == GFS_OK && (err = dir_next(dir, &name)) == GFS_OK && name != NULL) {
        uint64_t seq;
        const char *suffix;
        if (!name_parse(name, STORE_HAS_PREFIX, &seq, &suffix) || *suffix != '\0')
            continue;
        const struct store_db *db = store_set_find(log->set, seq);
        if (db == NULL || db->first_seq != seq)
            err = each(log, seq);
    }
    closedir(dir);
    return err;
}

enum gfs_err store_log_add_listed(struct store_log *log)
{
    return absent_each(log, store_log_add_gone);
}

static enum gfs_err absent_unlist(struct store_log *log, uint64_t first_seq)
{
    struct store_db *db = db_new(log, first_seq, "");
    if (db == NULL)
        return GFS_ERR_NO_MEMORY;
    enum gfs_err err = store_db_unlist(db);
    store_db_unref(db);
    return err;
}

/* Applies the end markers to the set. With `prune`, removes those that apply to no database. */
static enum gfs_err markers_read(const struct store_log *log, const struct store_set *set,
                                 bool prune)
{
    DIR *dir = opendir(log->path);
    if (dir == NULL) {
        return GFS_ERR_LOCAL;
    }
    enum gfs_err err;
    const char *name;
    while ((err = dir_next(dir, &name)) == GFS_OK && name != NULL) {
        uint64_t first_seq, end_seq;
        const char *rest;
        if (!name_parse(name, STORE_END_PREFIX, &first_seq, &rest) ||
            !name_parse(rest, "-", &end_seq, &rest) || *rest != '\0' || end_seq < first_seq) {
            continue;
        }
        struct store_db *db = store_set_find(set, first_seq);
        bool applies = db != NULL && db->first_seq == first_seq;
        if (applies && (db->end_seq == 0 || end_seq <= db->end_seq)) {
            db->end_seq = end_seq;
            db->has_dead_tail = true;
            store_db_end_at(db, db->upto_seq);
        } else if (prune) {
            char path[STORE_PATH_MAX + 64];
            snprintf(path, sizeof(path), "%s/%.48s", log->path, name);
            (void)unlink(path);
        }
    }
    closedir(dir);
    return err;
}

enum gfs_err store_log_relist(struct store_log *log)
{
    enum gfs_err err = absent_each(log, absent_unlist);
    if (err == GFS_OK)
        err = markers_read(log, log->set, true);
    for (size_t i = 0; err == GFS_OK && i < log->set->count; i++) {
        const struct store_db *db = log->set->dbs[i];
        err = store_db_is_usable(db) ? store_db_list(db) : store_db_unlist(db);
        /* A full disk is still read from; the next start tries again. */
        err = err == GFS_ERR_NO_SPACE ? GFS_OK : err;
    }
    return err == GFS_OK ? store_dir_sync(log->path) : err;
}

static enum gfs_err entry_load(struct store_log *log, const char *name, struct store_set **set)
{
    uint64_t seq;
    const char *suffix;
    if (!name_parse(name, STORE_DATA_PREFIX, &seq, &suffix))
        return GFS_OK;
    struct store_db *db = db_new(log, seq, suffix);
    if (db == NULL)
        return GFS_ERR_NO_MEMORY;
    if (strcmp(suffix, STORE_GONE_SUFFIX) == 0) {
        enum gfs_err err = store_db_unlist(db);
        if (err == GFS_OK)
            err = store_medium_of(db->path)->destroy(db->path);
        store_db_unref(db);
        return err;
    }
    if (strcmp(suffix, STORE_BAD_SUFFIX) == 0) {
        db->medium = store_medium_of(db->path);
        db->aside = db->bad_before = true;
    } else if (strcmp(suffix, "") != 0) {
        store_db_unref(db);
        return GFS_ERR_BAD_FORMAT;
    }
    store_shelf_add(log->shelf, db);
    return set_add(set, db);
}

/*
 * NOT_FOUND: the last database opens, but a crash came before its HEAD record. It must be removed,
 * because the next database would get the same name.
 */
static enum gfs_err last_check(const struct store_log *log, struct store_db *db)
{
    if (db->upto_seq != UINT64_MAX || db->first_seq < log->opts.needed_seq || db->body == NULL ||
        db->suspect)
        return GFS_OK;
    uint64_t last;
    enum gfs_err err = db->medium->last_seq(db, &last);
    if (err != GFS_OK || last >= db->first_seq)
        return err;
    /* Records that cannot be read are damage, which recovery deals with. */
    db->suspect = db->medium->holds_data != NULL && db->medium->holds_data(db->path);
    if (db->suspect)
        return GFS_OK;
    store_shelf_remove(db);
    return GFS_ERR_NOT_FOUND;
}

/* Newest first: an empty database passes its upto_seq on to the one before it. */
static enum gfs_err set_open(struct store_log *log, struct store_set *set)
{
    size_t newest = log->opts.open_max < STORE_OPEN_NEWEST ? log->opts.open_max : STORE_OPEN_NEWEST;
    for (size_t i = set->count; i-- > 0;) {
        struct store_db *db = set->dbs[i];
        enum gfs_err err = GFS_OK;
        if (!db->bad_before && store_medium_is_absent(db->path))
            err = GFS_ERR_NOT_FOUND;
        else if (set->count - i <= newest || db->upto_seq >= log->opts.needed_seq)
            err = db_load(db);
        if (err == GFS_OK)
            err = last_check(log, db);
        if (err == GFS_OK)
            continue;
        if (err != GFS_ERR_NOT_FOUND)
            return err;
        if (i > 0)
            store_db_end_at(set->dbs[i - 1], db->upto_seq);
        set->count--;
        memmove(&set->dbs[i], &set->dbs[i + 1], (set->count - i) * sizeof(set->dbs[0]));
        err = set_add(&log->empty, db);
        if (err != GFS_OK)
            return err;
    }
    return GFS_OK;
}

enum gfs_err store_log_dir_load(struct store_log *log)
{
    struct store_set *set = calloc(1, sizeof(*set));
    DIR *dir = opendir(log->path);
    enum gfs_err err = GFS_OK;
    log->empty = calloc(1, sizeof(*log->empty));
    if (log->empty != NULL)
        log->empty->refs = 1;
    if (set == NULL || log->empty == NULL || dir == NULL) {
        err = dir == NULL ? GFS_ERR_LOCAL : GFS_ERR_NO_MEMORY;
        goto out;
    }
    set->refs = 1;
    const char *name = "";
    while (err == GFS_OK && (err = dir_next(dir, &name)) == GFS_OK && name != NULL)
        err = entry_load(log, name, &set);
    if (err != GFS_OK)
        goto out;
    set_arrange(set);
    err = markers_read(log, set, false);
    if (err == GFS_OK)
        err = set_open(log, set);
    if (err != GFS_OK)
        goto out;
    log->set = set;
    set = NULL;
out:
    if (set != NULL)
        set->refs = 1;
    store_set_unref(set);
    if (dir != NULL)
        closedir(dir);
    return err;
}
