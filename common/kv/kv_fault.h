/*
 * kv_fault: handles unreadable pages of memory-mapped tables. Floor 2.
 *
 * LevelDB maps its tables, and its C API has no switch for that. So an unreadable page raises
 * SIGBUS, which kills the process, instead of an error. With kv_fault_survive the page is replaced
 * by filler that LevelDB cannot parse as entries; the read continues and fails, at the latest at a
 * checksum. Data may then only seem missing or wrong: check kv_fault_in before calling it corrupt.
 *
 * Only shared, read-only mappings of LevelDB's tables and of a chunkserver's segments are handled.
 * A fault in the program, its libraries or swapped memory, a hardware memory error or a SIGBUS sent
 * by a process still kills the process. So does a fault in a table if only kv_fault_tell was
 * called.
 *
 * The record of faults is process-wide, like mappings and signals. It is never cleared: the filler
 * stays until LevelDB closes the table, which we cannot observe.
 */
#ifndef COMMON_KV_FAULT_H
#define COMMON_KV_FAULT_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"

#define KV_FAULT_NAME_BYTES 128

/* Once, before other threads are made. LOCAL. */
enum gfs_err kv_fault_survive(void) GFS_MUST_CHECK;
/* A fault still kills the process, but the table is named on stderr. For a database that has no
 * other copy, where a compaction would drop the page's data. */
enum gfs_err kv_fault_tell(void) GFS_MUST_CHECK;

/* Faults so far. */
uint64_t kv_fault_count(void);
/* Has a table in a directory of this name (the last part of its path) lost a page? */
bool kv_fault_in(const char *directory);
/* The newest table that lost a page, as directory/file; "" when there is none. */
void kv_fault_last(char ret_name[KV_FAULT_NAME_BYTES]);

#endif
