/*
 * store_log: the data log, an append-only sequence of records on a medium. Door of
 * chunkserver/store/log: append, read, scan, roll, destroy. Floor 6.
 *
 *      data-0000000000000001/   data-000000000001f3a2/   data-000000000003e77c/
 *      [1 ................. ]   [0x1f3a2 ........... ]   [0x3e77c ... -> grows
 *      sealed, only read        sealed                   active
 *
 * One database a directory, named by its first sequence number, on a medium of its own: LevelDB or
 * a segment file (store_medium.h). Sequences have no gaps from one to the next until a sealed one
 * is destroyed. Append, roll and remove belong to one thread at a time (the committer); reads go
 * through a pinned set from any thread.
 *
 * What can fail: an append. What the disk holds after a failed one is unknown, so the database is
 * never appended to again: it keeps serving reads, and the next append starts a new one whose name
 * cuts off any records that the failed append left.
 */
#ifndef CHUNKSERVER_STORE_LOG_H
#define CHUNKSERVER_STORE_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "store_db.h"
#include "store_log_dir.h"
#include "store_record.h"

/* The medium of that name, "leveldb" or "segment"; NULL for every other word. */
const struct store_medium *store_log_medium(const char *name);
const char *store_log_medium_name(const struct store_log *log); /* of its new databases */

/* Finds the databases in path and opens the newest; the others are opened on first read
 * (store_shelf.h). Damaged ones stay in the set; directories that hold nothing are not in it. */
enum gfs_err store_log_open(struct store_log *log, const char *path,
                            const struct store_log_options *opts) GFS_MUST_CHECK;
void store_log_release(struct store_log *log);
/* Removes empty directories: a crash interrupted their creation, or their loss was accepted. Call
 * once, before store_log_start. */
enum gfs_err store_log_remove_empty(struct store_log *log) GFS_MUST_CHECK;
/* Sets aside every database that failed to open. Call before the threads start. */
void store_log_set_aside(const struct store_log *log);
/* Closes excess databases, and tries to open one that was never open. Blocks; keeper only. */
void store_log_tend(struct store_log *log, const struct store_set *set);
size_t store_log_open_count(const struct store_log *log);
/* To be called once, after recovery: appending starts at next_seq, in the last database or, with
 * fresh, in a new one. */
void store_log_start(struct store_log *log, uint64_t next_seq, bool fresh);

/* Stages a record and returns its sequence number. Data is copied. */
uint64_t store_log_stage(struct store_log *log, struct store_record *record, const void *data);
void store_log_unstage(struct store_log *log);
/* Makes the staged records durable: all of them or, on failure, effectively none. */
enum gfs_err store_log_commit(struct store_log *log) GFS_MUST_CHECK;

/*
 * A bulk commit takes the place of store_log_commit. After a failure of any step the caller must
 * call store_log_abandon, once no flush is in progress.
 *
 *   bulk_begin, (stage..., bulk_step)..., bulk_end, flush_begin, flush, flush_end
 *                                                              `-> bulk_begin of the next one
 */
void store_log_bulk_begin(struct store_log *log);
/* Call between mutations: a crash may keep the records up to here. No effect in other commits. */
void store_log_bulk_step(struct store_log *log);
enum gfs_err store_log_bulk_end(struct store_log *log, bool is_hot) GFS_MUST_CHECK;
void store_log_flush_begin(struct store_log *log);
/* Blocks; any one thread. On success the commit is durable. */
enum gfs_err store_log_flush(struct store_log *log) GFS_MUST_CHECK;
void store_log_flush_end(struct store_log *log);
/* During a flush: may another commit follow in the same database? */
bool store_log_has_room(const struct store_log *log);
/* Gives up all records that are not known to be durable, and with them the active database. */
void store_log_abandon(struct store_log *log);

/* The active database is to be closed: the next store_log_prepare makes another. */
void store_log_roll(struct store_log *log);
/* Call before staging: ensures a database to append to. *ret_set is a new set to publish with
 * store_log_publish, or NULL if nothing changed. */
enum gfs_err store_log_prepare(struct store_log *log, struct store_set **ret_set) GFS_MUST_CHECK;
/* A new set without the database, which may be NULL. NULL when memory is out. */
struct store_set *store_log_without(struct store_log *log, const struct store_db *db);
/* Under the publish lock. */
void store_log_publish(struct store_log *log, struct store_set *take_set);

/* Under the publish lock (shared is enough). */
struct store_set *store_log_pin(struct store_log *log);
/* Is any database in the set older than seq's? */
bool store_set_has_older(const struct store_set *set, uint64_t seq);

/* Reads a record and verifies header and data CRC. CORRUPT: it is missing or damaged. IO, NO_FILES,
 * NO_MEMORY, NO_SPACE: the lookup itself failed. */
enum gfs_err store_log_read(const struct store_set *set, uint64_t seq,
                            struct store_pin *ret_pin) GFS_MUST_CHECK;
/* Reads and verifies up to `count` consecutive records at once, where the medium does that faster
 * than one by one. Returns how many of the first it has pinned. It reports no errors: the caller
 * reads the others with store_log_read. */
size_t store_log_read_run(const struct store_set *set, uint64_t first_seq, size_t count,
                          struct store_pin *ret_pins);
/* Reads only the record's header. */
enum gfs_err store_log_read_head(const struct store_set *set, uint64_t seq,
                                 struct store_record *ret_record) GFS_MUST_CHECK;
/* A hint: so many bytes that were appended after this record will be read soon. */
void store_pin_read_ahead(const struct store_pin *pin, size_t bytes);
void store_pin_release(struct store_pin *pin);

/* The newest sequence in the database that is not damaged, or first_seq - 1 if there is none. */
enum gfs_err store_db_last_seq(struct store_db *db, uint64_t *ret_seq) GFS_MUST_CHECK;

/* Steps over the headers of a database from a sequence number on. */
enum gfs_err store_scan_start(struct store_scan *scan, struct store_db *db,
                              uint64_t from_seq) GFS_MUST_CHECK;
/* NOT_FOUND at the end; SHORT instead if damage ended the scan or hid records. CORRUPT: a damaged
 * header; the scan may continue. Other errors mean a lack of resources, not damage. A map is valid
 * until the next call; a damaged map is NULL. */
enum gfs_err store_scan_next(struct store_scan *scan,
                             struct store_record *ret_record) GFS_MUST_CHECK;
void store_scan_release(struct store_scan *scan);

#endif
