/* kv_error: maps LevelDB's error messages to error codes. Internal to common/kv. Floor 4. */
#ifndef COMMON_KV_ERROR_H
#define COMMON_KV_ERROR_H

#include <stdbool.h>
#include <stddef.h>

#include "gfs_err.h"

bool kv_ends_with(const char *words, const char *end);
/* take_words NULL: no error. ret_text NULL: the message is not wanted. */
enum gfs_err kv_error_take(char *take_words, char *ret_text, size_t text_bytes) GFS_MUST_CHECK;

#endif
