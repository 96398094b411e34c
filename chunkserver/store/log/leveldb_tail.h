/*
 * leveldb_tail: frees the end of a LevelDB of the data log. Private to store_log. Floor 6.
 *
 * Its tables do not overlap. If all keys of the last tables are deleted and that range is
 * compacted, LevelDB removes these tables and rewrites no data. The functions are those of
 * struct store_medium.
 */
#ifndef CHUNKSERVER_LEVELDB_TAIL_H
#define CHUNKSERVER_LEVELDB_TAIL_H

#include "store_log_types.h"

bool leveldb_tail_needs_reopen(const struct store_db *db, uint64_t available_bytes);
enum gfs_err leveldb_tail_find(struct store_db *db, uint64_t max_bytes, uint64_t available_bytes,
                               uint64_t *ret_seq) GFS_MUST_CHECK;
enum gfs_err leveldb_tail_truncate(struct store_db *db, uint64_t from_seq) GFS_MUST_CHECK;

#endif
