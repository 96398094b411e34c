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
static inline bool store_db_is_sealed(const struct store_db *db)
{
    return __atomic_load_n(&db->upto_seq, __ATOMIC_ACQUIRE) != UINT64_MAX;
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
/* Sets upto_seq, but not behind the end marker. */
void store_db_end_at(struct store_db *db, uint64_t upto_seq);
/* The first record of the longest tail that takes at most max_bytes on the disk and can be freed on
 * its own; at least one table or commit. May write, within available_bytes. */
enum gfs_err store_db_tail_find(struct store_db *db, uint64_t max_bytes, uint64_t available_bytes,
                                uint64_t *ret_seq) GFS_MUST_CHECK;
/* Creates or renames the empty file end-FIRSTSEQ-ENDSEQ. Without an index, only this file tells a
 * truncated tail from a lost one. REQUIRES: no replay needs the records behind end_seq. */
enum gfs_err store_db_end_mark(struct store_db *db, uint64_t end_seq) GFS_MUST_CHECK;
/* Frees the records behind the end marker. BUSY: not all space is free yet, repeat it soon.
 * REQUIRES: no reader refers to them. */
enum gfs_err store_db_truncate(struct store_db *db, uint64_t available_bytes) GFS_MUST_CHECK;
/* The database that holds, or held, seq; NULL when it was destroyed. */
struct store_db *store_set_find(const struct store_set *set, uint64_t seq);
void store_db_unref(struct store_db *db);
void store_set_unref(struct store_set *set);
/* Closes and removes a database of which the caller has the only reference. Long. */
enum gfs_err store_db_destroy(struct store_db *take_db) GFS_MUST_CHECK;
/* fsync of a directory. */
enum gfs_err store_dir_sync(const char *path) GFS_MUST_CHECK;

#endif
