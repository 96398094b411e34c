/*
 * leveldb_direct: reads a sealed LevelDB of the data log straight from its tables (kv_reader.h),
 * whether it is open or not. Private to store_log. Layer 6.
 *
 * A sequence number names one record for ever, and a record has its own checksums. So a record that
 * is found here is the right one. Whatever is not found is left to LevelDB, which alone decides
 * that something is damaged.
 */
#ifndef CHUNKSERVER_LEVELDB_DIRECT_H
#define CHUNKSERVER_LEVELDB_DIRECT_H

#include "store_log_types.h"

/* As store_log_read_run. 0 also if the database is not a sealed LevelDB. */
size_t leveldb_direct_read(struct store_db *db, uint64_t first_seq, size_t count,
                           struct store_pin *ret_pins);
/* Spares the first read the manifest. */
void leveldb_direct_prepare(struct store_db *db);

#endif
