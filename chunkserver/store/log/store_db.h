/* store_db: one database of the data log, and the sets of them that readers hold. Floor 6. */
#ifndef CHUNKSERVER_STORE_DB_H
#define CHUNKSERVER_STORE_DB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "store_log_types.h"

/* The database, open or not, is not known to be too damaged to open. */
static inline bool store_db_is_usable(const struct store_db *db)
{
    return !db->aside;
}
/* Renames an unusable database so that it is never opened again. Call only after the loss of its
 * data is durably recorded. */
void store_db_set_aside(struct store_db *db);
/* Create and remove the empty file has-FIRSTSEQ. Without an index, only this file tells a missing
 * database from a compacted one. Only store_db_unlist syncs the directory. */
enum gfs_err store_db_list(const struct store_db *db) GFS_MUST_CHECK;
enum gfs_err store_db_unlist(const struct store_db *db) GFS_MUST_CHECK;
/* The database is full or rolled, so read-only from now on: frees what appending needed. */
void store_db_seal(struct store_db *db);
/* The database that holds, or held, seq; NULL when it was destroyed. */
struct store_db *store_set_find(const struct store_set *set, uint64_t seq);
void store_db_unref(struct store_db *db);
void store_set_unref(struct store_set *set);
/* Closes and removes a database of which the caller has the only reference. Long. */
enum gfs_err store_db_destroy(struct store_db *take_db) GFS_MUST_CHECK;
/* fsync of a directory. */
enum gfs_err store_dir_sync(const char *path) GFS_MUST_CHECK;

#endif
