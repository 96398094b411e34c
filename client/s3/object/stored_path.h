/* stored_path: the key of a file, from its path in the bucket (docs/reference/object-keys.md).
 * Layer 7. */
#ifndef S3_STORED_PATH_H
#define S3_STORED_PATH_H

#include "client/s3/request/s3_request.h"

/* False: no object has this path, or its key is too long for S3. */
bool stored_path_key(const char *path, char ret_key[REQUEST_KEY_MAX_BYTES + 1]);

#endif
