/* store_log_dir: the directories of the data log: finding, opening, making. */
#ifndef CHUNKSERVER_STORE_LOG_DIR_H
#define CHUNKSERVER_STORE_LOG_DIR_H

#include "store_db.h"

/* Fills log->set from the directory. */
enum gfs_err store_log_dir_load(struct store_log *log) GFS_MUST_CHECK;
/* Adds a database that began at first_seq and whose directory is gone; it is treated like one that
 * failed to open. Call before store_log_start. */
enum gfs_err store_log_add_gone(struct store_log *log, uint64_t first_seq) GFS_MUST_CHECK;
/* Calls store_log_add_gone for every database that is listed (store_db_list) but absent. */
enum gfs_err store_log_add_listed(struct store_log *log) GFS_MUST_CHECK;
/* Lists exactly the usable databases; older versions listed none. Call before the threads start. */
enum gfs_err store_log_relist(struct store_log *log) GFS_MUST_CHECK;
/* Makes the database that starts at first_seq with its HEAD record, synced. */
enum gfs_err store_log_dir_make(struct store_log *log, uint64_t first_seq,
                                struct store_db **ret_db) GFS_MUST_CHECK;

#endif
