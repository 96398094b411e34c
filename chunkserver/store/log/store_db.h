/* store_db: one database of the data log, and the sets of them that readers hold. Floor 6. */
#ifndef CHUNKSERVER_STORE_DB_H
#define CHUNKSERVER_STORE_DB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "store_log_types.h"

/* Open or not, it is not known to be damaged beyond opening. */
static inline bool store_db_is_usable(const struct store_db *db)
{
    return !db->aside;
}
/* One that is not usable gets another name, and is not looked at again: once it is durable what
 * went with it, not before. */
void store_db_set_aside(struct store_db *db);
/* An empty file beside it, has-FIRSTSEQ, says that the log has it: without an index nothing else
 * tells one that is away from one that was compacted. Only unlisting syncs the directory. */
enum gfs_err store_db_list(const struct store_db *db) GFS_MUST_CHECK;
enum gfs_err store_db_unlist(const struct store_db *db) GFS_MUST_CHECK;
/* It is full or rolled, and will only be read: it may give back what it needs for appending. */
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
