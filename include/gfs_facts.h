/* Keys of the master's records, of which chunkservers keep copies ("facts"). Floor 0. */
#ifndef GFS_FACTS_H
#define GFS_FACTS_H

#include <stddef.h>
#include <stdint.h>

#define GFS_FACT_NAME       'N' /* a directory's inode u64, then the name */
#define GFS_FACT_NAME_BYTES 9u  /* before the name */

/* kv_options.clear: encrypted disks hide file names, which occur only in GFS_FACT_NAME keys. */
static inline size_t gfs_fact_clear(const void *key, size_t key_bytes, size_t *ret_handle_at)
{
    *ret_handle_at = 0;
    return key_bytes > 0 && *(const uint8_t *)key == GFS_FACT_NAME ? GFS_FACT_NAME_BYTES
                                                                   : key_bytes;
}

#endif
