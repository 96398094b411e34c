/* kv_files: what a database's files show and LevelDB's API does not. Private to kv. Floor 4. */
#ifndef COMMON_KV_FILES_H
#define COMMON_KV_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

struct kv_files {
    uint64_t oldest_log; /* file numbers; UINT64_MAX and 0 if there is no log */
    uint64_t newest_log;
    uint64_t log_bytes; /* these two only with_sizes */
    uint64_t table_bytes;
};

enum gfs_err kv_files_list(const char *path, bool with_sizes,
                           struct kv_files *ret_files) GFS_MUST_CHECK;
/* If LevelDB cannot check for its file CURRENT, it assumes an empty directory, creates a new
 * database and deletes the files of the old one. So we look first. OK: a database, NOT_FOUND: none,
 * CORRUPT: one that has lost its CURRENT, IO: unknown. */
enum gfs_err kv_files_look(const char *path) GFS_MUST_CHECK;
/* The same, and creates a missing directory. LevelDB would ignore that this fails. */
enum gfs_err kv_files_prepare(const char *path) GFS_MUST_CHECK;
/* Why no file can be created in the directory; GFS_OK if one can, or if that is unknown. */
enum gfs_err kv_files_create_err(const char *path) GFS_MUST_CHECK;

#endif
