/* kv_files: what a database's files show and LevelDB's API does not. Private to kv. Floor 4. */
#ifndef COMMON_KV_FILES_H
#define COMMON_KV_FILES_H

#include <stdint.h>

#include "gfs_err.h"

struct kv_files {
    uint64_t oldest_log; /* file numbers; UINT64_MAX and 0 if there is no log */
    uint64_t newest_log;
};

enum gfs_err kv_files_list(const char *path, struct kv_files *ret_files) GFS_MUST_CHECK;
/* Why no file can be created in the directory; GFS_OK if one can, or if that is unknown. */
enum gfs_err kv_files_create_err(const char *path) GFS_MUST_CHECK;

#endif
