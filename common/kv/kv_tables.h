/* kv_tables: LevelDB's list of a database's tables. Part of kv.h. Layer 4, pure. */
#ifndef COMMON_KV_TABLES_H
#define COMMON_KV_TABLES_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

struct kv_table {
    uint64_t first_key; /* its first eight bytes, big-endian; they must not be encrypted */
    uint64_t bytes;
};

/* As kv_tables, from the property "leveldb.sstables". It changes the text. */
enum gfs_err kv_tables_parse(char *text, struct kv_table **ret_tables,
                             size_t *ret_count) GFS_MUST_CHECK;

#endif
