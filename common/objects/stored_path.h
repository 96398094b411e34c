/* stored_path: the key of a file, from its path in the bucket (docs/reference/object-keys.md).
 * Layer 4. */
#ifndef COMMON_OBJECTS_STORED_PATH_H
#define COMMON_OBJECTS_STORED_PATH_H

#include <stdbool.h>

#include "gfs_object.h"

#define STORED_PATH_KEY_MAX_BYTES 1024U

/* False: no object has this path, or its key is too long for S3. */
bool stored_path_key(const char *path, char ret_key[STORED_PATH_KEY_MAX_BYTES + 1]);
/* The same up to the length that listings show. */
bool stored_path_listed_key(const char *path, char ret_key[GFS_OBJECT_KEY_MAX_BYTES + 1]);

#endif
