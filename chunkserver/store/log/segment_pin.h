/*
 * segment_pin: reads records of a segment, verifies them and keeps them in memory. store_log's own.
 * Floor 6.
 *
 *   a run of records that is ...       is read                                   copies
 *   in the page cache                  from a mapping of the file                0
 *   large, and read for the first time with direct I/O, in one request           0
 *   anything else                      with pread, one record at a time          1
 *
 * Filling the page cache costs several times the CPU time of a direct read, and most bulk data is
 * read once. So only the second read of a range brings it into the cache.
 *
 * Only segment_pin_one reports errors. A run ends before a record that it cannot read or verify,
 * and the caller reads that one again: pread tells a bad sector (IO) from damage (CORRUPT).
 *
 * All functions REQUIRE segment_learn. Any thread may call them.
 */
#ifndef CHUNKSERVER_SEGMENT_PIN_H
#define CHUNKSERVER_SEGMENT_PIN_H

#include "store_log_types.h"

/* As store_log_read, store_log_read_run and store_pin_read_ahead. */
enum gfs_err segment_pin_one(struct store_db *db, uint64_t seq,
                             struct store_pin *ret_pin) GFS_MUST_CHECK;
size_t segment_pin_run(struct store_db *db, uint64_t first_seq, size_t count,
                       struct store_pin *ret_pins);
void segment_pin_read_ahead(const struct store_pin *pin, size_t bytes);
/* take_hold: of a pin. */
void segment_pin_release(void *take_hold);

#endif
