/* store_log_dir: the directories of the data log: finding, opening, making. store_log's own. */
#ifndef CHUNKSERVER_STORE_LOG_DIR_H
#define CHUNKSERVER_STORE_LOG_DIR_H

#include "store_db.h"

/* Fills log->set from the directory. */
enum gfs_err store_log_dir_load(struct store_log *log) GFS_MUST_CHECK;
/* See store_log_add_gone. */
enum gfs_err store_log_dir_add_gone(struct store_log *log, uint64_t first_seq) GFS_MUST_CHECK;
/* See store_log_add_listed and store_log_relist. */
enum gfs_err store_log_dir_add_listed(struct store_log *log) GFS_MUST_CHECK;
enum gfs_err store_log_dir_relist(struct store_log *log) GFS_MUST_CHECK;
/* Makes the database that starts at first_seq with its HEAD record, synced. */
enum gfs_err store_log_dir_make(struct store_log *log, uint64_t first_seq,
                                struct store_db **ret_db) GFS_MUST_CHECK;

#endif
