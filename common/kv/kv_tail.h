/*
 * kv_tail: tells a torn last write from damage, in a database whose writes are all synced. Floor 4.
 * Part of kv.h.
 *
 * LevelDB cannot: with `paranoid` it refuses a torn record as it refuses a flipped bit, and it
 * silently drops what follows a zeroed sector or a damaged length field.
 *
 * A write is synced before the next one begins. So a bad record that has another record behind it
 * was once durable, and is damage. To make that hold for the last write too, the writer follows
 * each synced write with an empty record, the marker, before it acknowledges. A bad record with
 * nothing behind it is a torn tail. The marker is not synced: if a power cut takes it and the
 * record before it is damaged as well, that record is taken for torn. It is logged and kept aside.
 */
#ifndef COMMON_KV_TAIL_H
#define COMMON_KV_TAIL_H

#include <stddef.h>

#include "gfs_err.h"

struct kv;

/* Appends the marker. Call it after each synced write. Errors as those of kv_write. */
enum gfs_err kv_mark_synced(struct kv *kv) GFS_MUST_CHECK;

/*
 * Call before kv_open. Checks the logs and the manifest, and cuts a torn tail off: it logs
 * `torn_tail_dropped` and keeps the bytes in the file TORN. OK also if there is no database.
 * CORRUPT: damage; nothing was changed. On failure ret_text names the file.
 * REQUIRES: no process has the database open.
 */
enum gfs_err kv_check_tail(const char *path, char *ret_text, size_t text_bytes) GFS_MUST_CHECK;

/*
 * For a database whose writes are either synced or provisional. A provisional write is an unsynced
 * batch that begins with a deletion. Neither it nor any later write is acknowledged until kv_flush
 * has moved it into a table, and then its log is obsolete. A power cut may leave any part of such
 * writes in the logs, even a later one without an earlier one, because LevelDB never syncs a log
 * that it retires. That would look like damage.
 *
 * Call before kv_open. Cuts each log off at its first provisional write, and a torn record off the
 * manifest. Leaves all damage to kv_open. OK also if there is no database.
 * REQUIRES: no process has the database open.
 */
enum gfs_err kv_drop_provisional(const char *path) GFS_MUST_CHECK;

/*
 * For a database with unsynced writes, whose owner can recover from any prefix of what it wrote
 * since its last kv_flush. A power cut may lose a page in the middle of a log. LevelDB would then
 * refuse the database, or apply the records behind the hole without those in it.
 *
 * Call before kv_open. Drops the first bad record and every later one, synced or not, and logs
 * `log_suffix_dropped`. Cuts a torn record off the manifest. Leaves other damage to kv_open. A
 * crash during the call changes nothing about the next call's result. OK also if there is no
 * database. REQUIRES: no process has the database open.
 */
enum gfs_err kv_keep_intact_prefix(const char *path) GFS_MUST_CHECK;

#endif
