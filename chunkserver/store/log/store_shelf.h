/*
 * store_shelf: which databases of a log are open. store_log's own. Floor 6.
 *
 * A disk has thousands, and each that is open takes descriptors and memory. So they are opened on
 * first use, and the least recently used one is closed above a limit on their number or on
 * their memory.
 *
 *     closed --enter--> open, in use <--enter, leave--> open, idle --trim--> closed
 *        `--its bytes are wrong--> aside, for good
 *
 * Never closed: one that is in use, and the last of the log. The lock is not held while the disk
 * works, so leaving never blocks, and entering waits only for its own database and a trim.
 */
#ifndef CHUNKSERVER_STORE_SHELF_H
#define CHUNKSERVER_STORE_SHELF_H

#include "store_log_types.h"

/* NULL when memory is out. It lives until its maker and all of its databases have let go. */
struct store_shelf *store_shelf_new(const struct store_log_options *opts);
void store_shelf_unref(struct store_shelf *shelf);
/* A database that no other thread knows yet: closed, or just made. */
void store_shelf_add(struct store_shelf *shelf, struct store_db *db);
/* Closes one that nobody uses any more. Fine if it is on no shelf. */
void store_shelf_remove(struct store_db *db);

/* Keeps db->body open until store_shelf_leave. Errors are those of the medium's open. CORRUPT and
 * NOT_FOUND set the database aside, so later calls give CORRUPT; others change nothing. */
enum gfs_err store_shelf_enter(struct store_db *db) GFS_MUST_CHECK;
void store_shelf_leave(struct store_db *db);
/* Closes a sealed database unless it is in use. Blocks. */
void store_shelf_close_idle(struct store_db *db);
/* Closes idle databases above the limit. Blocks. */
void store_shelf_trim(struct store_shelf *shelf);
size_t store_shelf_open_count(struct store_shelf *shelf);

#endif
